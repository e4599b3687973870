//! Tests of connections that do not come from members: their number and duration are limited.

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

use super::*;

/// What every HTTP/2 client sends at once: the preface and an empty SETTINGS frame.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

async fn connect(member: &Member, words: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(member.address).await.unwrap();
    stream.write_all(words).await.unwrap();
    stream
}

/// Returns whether the other side closes the connection in this time.
async fn is_closed_within(stream: &mut TcpStream, within: Duration) -> bool {
    let mut rest = Vec::new();
    timeout(within, stream.read_to_end(&mut rest)).await.is_ok()
}

#[tokio::test]
async fn connection_without_http2_preface_times_out() {
    let member = Member::start(1).await;
    let mut silent = Vec::new();
    for words in [&b""[..], &PREFACE[..10], &PREFACE[..PREFACE.len() - 1]] {
        silent.push((connect(&member, words).await, words.len()));
    }
    // One byte at a time does not extend the timeout.
    let mut slow = connect(&member, b"").await;
    let began = Instant::now();
    for byte in PREFACE {
        tokio::time::sleep(LIMITS.half_open_timeout / 20).await;
        if slow.write_all(&[*byte]).await.is_err()
            || began.elapsed() > LIMITS.half_open_timeout + DEADLINE
        {
            break;
        }
    }
    assert!(is_closed_within(&mut slow, DEADLINE).await);
    for (mut stream, bytes) in silent {
        assert!(
            is_closed_within(&mut stream, DEADLINE).await,
            "{bytes} bytes of it"
        );
    }
    member.stop().await;
}

#[tokio::test]
async fn silent_connections_evict_the_oldest_and_never_block_a_member() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    let mut silent = Vec::new();
    for _ in 0..=LIMITS.half_open_max {
        silent.push(connect(&one, b"").await);
    }
    assert!(
        is_closed_within(&mut silent[0], DEADLINE).await,
        "the oldest goes"
    );
    introduce(&[&one, &two]);
    two.connected_to(1).await;
    // The very last one may have been refused, because all slots were taken.
    let is_closed = is_closed_within(
        &mut silent[LIMITS.half_open_max - 1],
        Duration::from_millis(10),
    )
    .await;
    assert!(
        !is_closed,
        "the member waited until the silent connections timed out"
    );
    one.stop().await;
    two.stop().await;
}

#[tokio::test]
async fn established_connections_are_limited_and_their_slots_reused() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    let mut open = Vec::new();
    for _ in 0..LIMITS.connections_max {
        let mut stream = connect(&one, PREFACE).await;
        // The SETTINGS frame of the server shows that the connection was accepted.
        let mut answer = [0; 9];
        timeout(DEADLINE, stream.read_exact(&mut answer))
            .await
            .unwrap()
            .unwrap();
        open.push(stream);
    }
    let mut surplus = connect(&one, PREFACE).await;
    let mut answer = Vec::new();
    let ended = timeout(DEADLINE, surplus.read_to_end(&mut answer))
        .await
        .expect("it is closed at once");
    assert!(ended.is_err() || answer.is_empty(), "{answer:?}");
    drop(open);
    introduce(&[&one, &two]);
    two.connected_to(1).await;
    one.stop().await;
    two.stop().await;
}
