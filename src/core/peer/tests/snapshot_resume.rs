//! Tests of interrupted snapshot transfers: when they are resumed, and when they are discarded.

use std::sync::atomic::{AtomicUsize, Ordering};

use quorate_proto::peer::{snapshot_answer::Answer, snapshot_chunk::Part};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    sync::mpsc,
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status, Streaming};

use super::{
    snapshots::{chunk, header, request, rows, trailer},
    *,
};
use crate::{
    SnapshotReceiver, SnapshotSender,
    keep_alive::KeepAlive,
    link_limits::{CHUNK_BYTES, CHUNKS_QUEUED_MAX, SNAPSHOT_RESUME_TIMEOUT},
    links::dial::{Dialled, dial},
};

/// A small snapshot with many chunks. The tests interrupt it after each of them.
fn small_snapshot() -> Source {
    Source::new(
        rows("record", 9, 30)
            .chain(rows("index", 4, 10))
            .chain(rows("meta", 1, 5)),
    )
}

const SMALL_CHUNK: usize = 70;

fn sink(recorded: &Recorder) -> Box<dyn SnapshotSink> {
    recorded.begin_snapshot(&request(1, 2)).unwrap()
}

/// Transfers until the receiver has `chunks` chunks. Returns the applied index if the snapshot is
/// complete before that.
fn transfer(
    sending: &mut SnapshotSender,
    receiving: SnapshotReceiver,
    chunks: u64,
) -> Result<u64, SnapshotReceiver> {
    let mut receiving = receiving;
    while receiving.tally().chunks() < chunks {
        match sending.next_part().unwrap() {
            Part::Rows(chunk) => receiving.take(&chunk).unwrap(),
            Part::Trailer(trailer) => return Ok(receiving.finish(trailer).unwrap()),
            other => panic!("{other:?}"),
        }
    }
    Err(receiving)
}

#[test]
fn snapshot_resumes_after_any_chunk() {
    let source = small_snapshot();
    let all = source.all();
    // `lost` chunks were sent but did not arrive. `confirmed` is whether the sender knows what the
    // receiver has.
    for (lost, confirmed) in [(0, true), (0, false), (1, false), (3, true), (3, false)] {
        let mut chunks = 0;
        loop {
            *source.read.lock() = 0;
            let recorded = Recorder::default();
            let mut sending = SnapshotSender::new(source.opened(request(1, 2)), 7, SMALL_CHUNK);
            let Err(receiving) = transfer(
                &mut sending,
                SnapshotReceiver::new(1, 7, sink(&recorded)),
                chunks,
            ) else {
                break;
            };
            let taken = recorded.0.lock().rows.len();
            for _ in 0..lost {
                sending.next_part().unwrap();
            }
            if confirmed {
                sending.confirm(chunks);
            }
            let read = *source.read.lock();
            sending.resume_at(receiving.tally().into()).unwrap();
            assert_eq!(transfer(&mut sending, receiving, u64::MAX).ok(), Some(42));
            assert!(
                recorded.0.lock().rows == all,
                "broken behind chunk {chunks}"
            );
            assert_eq!(
                *source.read.lock(),
                read + all.len() - taken,
                "what had arrived is not read again"
            );
            chunks += 1;
        }
        assert!(chunks > 6, "only {chunks} places");
    }
}

/// Regression: it stayed open while the receiver checked it, and the state file grew by 5 GB.
#[test]
fn snapshot_is_closed_when_all_chunks_are_confirmed() {
    let source = small_snapshot();
    let is_open = || Arc::strong_count(&source.read) > 1;
    let mut sending = SnapshotSender::new(source.opened(request(1, 2)), 7, SMALL_CHUNK);
    let totals = loop {
        if let Part::Trailer(totals) = sending.next_part().unwrap() {
            break totals;
        }
    };
    sending.confirm(totals.chunks - 1);
    assert!(is_open());
    sending.confirm(totals.chunks);
    assert!(!is_open());

    // The trailer may have been lost.
    sending.resume_at(totals).unwrap();
    assert_eq!(sending.next_part(), Ok(Part::Trailer(totals)));
}

#[test]
fn unknown_or_confirmed_resume_point_is_refused() {
    let source = small_snapshot();
    let mut sending = SnapshotSender::new(source.opened(request(1, 2)), 7, SMALL_CHUNK);
    let recorded = Recorder::default();
    let Err(receiving) = transfer(
        &mut sending,
        SnapshotReceiver::new(1, 7, sink(&recorded)),
        3,
    ) else {
        panic!("longer than that")
    };
    let at: wire::SnapshotTally = receiving.tally().into();
    for wrong in [
        wire::SnapshotTally {
            crc32c: at.crc32c ^ 1,
            ..at
        },
        wire::SnapshotTally {
            rows: at.rows + 1,
            ..at
        },
        wire::SnapshotTally {
            chunks: at.chunks + 1,
            ..at
        },
    ] {
        assert!(sending.resume_at(wrong).is_err());
    }
    sending.resume_at(wire::SnapshotTally::default()).unwrap();
    let Err(receiving) = transfer(
        &mut sending,
        SnapshotReceiver::new(1, 7, sink(&recorded)),
        3,
    ) else {
        panic!("longer than that")
    };
    sending.confirm(3);
    assert!(
        sending.resume_at(wire::SnapshotTally::default()).is_err(),
        "a receiver that lost what it had wants a newer state"
    );
    sending.resume_at(receiving.tally().into()).unwrap();
}

/// Forwards connections to a member and cuts them.
struct CuttingProxy {
    url: String,
    made: Arc<AtomicUsize>,
    /// Bytes that were forwarded to the member.
    passed: Arc<AtomicUsize>,
}

impl CuttingProxy {
    /// Cuts each connection after `bytes` bytes towards the member, up to `cuts` times. With
    /// `shuts`, no connection gets through after that.
    async fn start(to: SocketAddr, cuts: usize, bytes: usize, shuts: bool) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let made = Arc::new(AtomicUsize::new(0));
        let passed = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&made);
        let all = Arc::clone(&passed);
        tokio::spawn(async move {
            while let Ok((near, _)) = listener.accept().await {
                if !shuts || count.load(Ordering::Relaxed) < cuts {
                    let far = TcpStream::connect(to).await.unwrap();
                    tokio::spawn(Self::pass(
                        near,
                        far,
                        cuts,
                        bytes,
                        Arc::clone(&count),
                        Arc::clone(&all),
                    ));
                }
            }
        });
        Self { url, made, passed }
    }

    async fn pass(
        near: TcpStream,
        far: TcpStream,
        cuts: usize,
        bytes: usize,
        made: Arc<AtomicUsize>,
        all: Arc<AtomicUsize>,
    ) {
        let (mut near_in, mut near_out) = near.into_split();
        let (mut far_in, mut far_out) = far.into_split();
        let back = tokio::spawn(async move { tokio::io::copy(&mut far_in, &mut near_out).await });
        let mut passed = 0;
        let mut buffer = vec![0; 16 * 1024];
        while let Ok(count @ 1..) = near_in.read(&mut buffer).await {
            passed += count;
            if passed > bytes && made.load(Ordering::Relaxed) < cuts {
                made.fetch_add(1, Ordering::Relaxed);
                break;
            }
            if far_out.write_all(&buffer[..count]).await.is_err() {
                break;
            }
            all.fetch_add(count, Ordering::Relaxed);
        }
        back.abort();
    }

    fn made(&self) -> usize {
        self.made.load(Ordering::Relaxed)
    }
}

#[tokio::test]
async fn snapshot_survives_repeated_disconnects_without_resending_or_reporting() {
    const CUTS: usize = 5;
    let source = Source::new(rows("kv", 60_000, 1000).chain(rows("meta", 3, 10)));
    let ids = Ids {
        cluster_id: CLUSTER,
        member_id: 1,
    };
    let one = Member::start_with(ids, "127.0.0.1:0".parse().unwrap(), source.clone()).await;
    let two = Member::start(2).await;
    let proxy = CuttingProxy::start(two.address, CUTS, 10 << 20, false).await;
    one.outbox.set_peers(vec![(2, vec![proxy.url.clone()])]);
    one.connected_to(2).await;
    one.outbox.send(vec![request(1, 2)]);
    until("sending ended", || {
        !one.recorded.0.lock().snapshots_sent.is_empty()
    })
    .await;
    assert_eq!(
        (one.recorded.0.lock().snapshots_sent.clone(), proxy.made()),
        (vec![(2, true)], CUTS)
    );
    let recorded = two.recorded.0.lock();
    assert_eq!(
        (recorded.begun, recorded.installed, recorded.discarded),
        (1, 1, 0)
    );
    assert!(recorded.rows == source.all());
    // Chunks in flight when a connection breaks are sent twice, and queued ones are read twice.
    // Windows and queues limit both. Without resuming, half of the snapshot would be sent again
    // each time.
    let passed = proxy.passed.load(Ordering::Relaxed);
    let bytes = source.rows.len() * 1000;
    assert!(
        (bytes..bytes * 3 / 2).contains(&passed),
        "{passed} bytes were sent for {bytes}"
    );
    let read = *source.read.lock();
    let rows = source.rows.len();
    assert!(
        read < rows + CUTS * (CHUNKS_QUEUED_MAX + 8) * CHUNK_BYTES / 1000,
        "{read} rows were read to send {rows}"
    );
    // One transfer, however many attempts.
    assert_eq!(one.recorded.0.lock().transfers.len(), 2);
}

/// One connection, which breaks when this is dropped.
struct Connection(JoinHandle<()>);

impl Connection {
    async fn start(to: SocketAddr) -> (Self, String) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let passing = async move {
            let (mut near, _) = listener.accept().await.unwrap();
            let mut far = TcpStream::connect(to).await.unwrap();
            // Either side may break it too.
            let _ = tokio::io::copy_bidirectional(&mut near, &mut far).await;
        };
        (Self(tokio::spawn(passing)), url)
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// An attempt to send a snapshot, as another member would make it. Dropping it breaks the
/// connection.
struct Attempt {
    /// The first field, so that no message gets through while the other fields are dropped.
    connection: Connection,
    parts: mpsc::Sender<wire::SnapshotChunk>,
    answers: Streaming<wire::SnapshotAnswer>,
    /// The last response. The receiver repeats it as a sign of life.
    last: Option<Answer>,
}

impl Attempt {
    /// Begins an attempt. Returns what the receiver has stored.
    async fn begin(member: &Member, header: Part) -> Result<(Self, wire::SnapshotTally), Status> {
        let mut attempt = Self::connect(member, header).await?;
        match attempt.answer().await? {
            Answer::Stored(stored) => Ok((attempt, stored)),
            Answer::Result(result) => panic!("{result:?} without rows"),
        }
    }

    async fn connect(member: &Member, header: Part) -> Result<Self, Status> {
        let Part::Header(of) = &header else {
            panic!("no header")
        };
        let ids = Ids {
            cluster_id: CLUSTER,
            member_id: of.message.as_ref().unwrap().from,
        };
        let (connection, url) = Connection::start(member.address).await;
        let Dialled { mut client, .. } =
            dial(&[url], &caller(ids), member.id(), KeepAlive::BULK_CALL)
                .await
                .unwrap();
        let (parts, body) = mpsc::channel(16);
        parts
            .try_send(wire::SnapshotChunk { part: Some(header) })
            .unwrap();
        let answers = client
            .snapshot(ReceiverStream::new(body))
            .await?
            .into_inner();
        Ok(Self {
            connection,
            parts,
            answers,
            last: None,
        })
    }

    async fn answer(&mut self) -> Result<Answer, Status> {
        loop {
            let answer = self
                .answers
                .message()
                .await?
                .expect("no end without a result or a status")
                .answer;
            if answer != self.last {
                self.last.clone_from(&answer);
                return Ok(answer.unwrap());
            }
        }
    }

    async fn send(&self, part: Part) {
        self.parts
            .send(wire::SnapshotChunk { part: Some(part) })
            .await
            .unwrap();
    }

    /// Sends a chunk and waits until it is stored.
    async fn store(&mut self, chunk: &wire::Rows) {
        self.send(Part::Rows(chunk.clone())).await;
        assert!(matches!(self.answer().await.unwrap(), Answer::Stored(_)));
    }

    async fn finish(mut self, part: Part) -> Result<u64, Status> {
        assert!(!self.connection.0.is_finished());
        self.send(part).await;
        match self.answer().await? {
            Answer::Result(result) => Ok(result.applied_index),
            Answer::Stored(stored) => panic!("{stored:?} instead of a result"),
        }
    }
}

#[tokio::test]
async fn interrupted_snapshot_resumes_after_the_last_stored_chunk() {
    let two = Member::start(2).await;
    let first = chunk("kv", 10);
    let second = chunk("lease", 20);
    let (mut attempt, stored) = Attempt::begin(&two, header(1, 2, 7)).await.unwrap();
    assert_eq!(stored, wire::SnapshotTally::default());
    attempt.store(&first).await;
    drop(attempt);
    let (mut attempt, stored) = Attempt::begin(&two, header(1, 2, 7)).await.unwrap();
    assert_eq!(Part::Trailer(stored), trailer(&[&first]));
    attempt.store(&second).await;
    // The trailer covers all attempts, not only the last.
    assert_eq!(
        attempt.finish(trailer(&[&first, &second])).await.unwrap(),
        42
    );
    let recorded = two.recorded.0.lock();
    assert_eq!(
        (
            recorded.begun,
            recorded.installed,
            recorded.discarded,
            recorded.rows.len()
        ),
        (1, 1, 0, 30)
    );
}

/// Regression: a member stalled while it finished a snapshot, so its result was lost. The next
/// attempt began at the first chunk, and the sender took the transfer for a failure.
#[tokio::test]
async fn attempt_at_a_complete_snapshot_gets_its_result() {
    let two = Member::start(2).await;
    let only = chunk("kv", 10);
    let (mut attempt, _) = Attempt::begin(&two, header(1, 2, 7)).await.unwrap();
    attempt.store(&only).await;
    attempt.send(trailer(&[&only])).await;
    until("it is installed", || two.recorded.0.lock().installed == 1).await;
    drop(attempt);
    for _ in 0..2 {
        let mut attempt = Attempt::connect(&two, header(1, 2, 7)).await.unwrap();
        let result = wire::SnapshotResult { applied_index: 42 };
        assert_eq!(attempt.answer().await.unwrap(), Answer::Result(result));
    }
    assert_eq!(two.recorded.0.lock().begun, 1);

    let (_newer, stored) = Attempt::begin(&two, header(1, 2, 8)).await.unwrap();
    assert_eq!(stored, wire::SnapshotTally::default());
}

#[tokio::test]
async fn trailer_must_cover_all_attempts() {
    let two = Member::start(2).await;
    let first = chunk("kv", 10);
    let second = chunk("lease", 20);
    let (mut attempt, _) = Attempt::begin(&two, header(1, 2, 7)).await.unwrap();
    attempt.store(&first).await;
    drop(attempt);
    let (mut attempt, _) = Attempt::begin(&two, header(1, 2, 7)).await.unwrap();
    attempt.store(&second).await;
    assert_eq!(
        attempt
            .finish(trailer(&[&second]))
            .await
            .unwrap_err()
            .code(),
        Code::DataLoss
    );
    until("it is forgotten", || two.recorded.0.lock().discarded == 1).await;
    // A refused snapshot is not resumed.
    let (_attempt, stored) = Attempt::begin(&two, header(1, 2, 7)).await.unwrap();
    assert_eq!(stored, wire::SnapshotTally::default());
}

/// A connection may be dead for seconds before the receiver detects it.
#[tokio::test]
async fn new_attempt_replaces_one_on_a_dead_connection() {
    let two = Member::start(2).await;
    let first = chunk("kv", 10);
    let second = chunk("lease", 20);
    let (mut dead, _) = Attempt::begin(&two, header(1, 2, 7)).await.unwrap();
    dead.store(&first).await;
    let (mut attempt, stored) = Attempt::begin(&two, header(1, 2, 7)).await.unwrap();
    assert_eq!(Part::Trailer(stored), trailer(&[&first]));
    assert_eq!(dead.answer().await.unwrap_err().code(), Code::Aborted);
    attempt.store(&second).await;
    assert_eq!(
        attempt.finish(trailer(&[&first, &second])).await.unwrap(),
        42
    );
}

#[tokio::test]
async fn different_snapshot_discards_an_interrupted_one() {
    let two = Member::start(2).await;
    let first = chunk("kv", 10);
    // Another snapshot of the same member, first with a broken connection, then with one that is
    // still open. The last one is from another member.
    for (at, (from, nonce, is_broken)) in [(1, 8, true), (1, 9, false), (3, 9, true)]
        .into_iter()
        .enumerate()
    {
        let (mut before, _) = Attempt::begin(&two, header(1, 2, 7)).await.unwrap();
        before.store(&first).await;
        let _held = if is_broken {
            drop(before);
            let ended = |event: &SnapshotTransferEvent| {
                matches!(event, SnapshotTransferEvent::ReceiveEnded { .. })
            };
            until("the break is noticed", || {
                two.recorded
                    .0
                    .lock()
                    .transfers
                    .iter()
                    .filter(|event| ended(event))
                    .count()
                    == 2 * at + 1
            })
            .await;
            None
        } else {
            Some(before)
        };
        let (mut attempt, stored) = Attempt::begin(&two, header(from, 2, nonce)).await.unwrap();
        assert_eq!(stored, wire::SnapshotTally::default());
        assert_eq!(two.recorded.0.lock().discarded, at + 1);
        attempt.store(&first).await;
        assert_eq!(attempt.finish(trailer(&[&first])).await.unwrap(), 42);
    }
    assert_eq!(two.recorded.0.lock().installed, 3);
}

#[tokio::test]
async fn active_snapshot_is_replaced_only_by_a_leader_of_a_later_term() {
    let two = Member::start(2).await;
    let of_term = |from, term| {
        let message = Some(wire::Message {
            term,
            ..request(from, 2)
        });
        Part::Header(wire::SnapshotHeader { message, nonce: 1 })
    };
    let (mut attempt, _) = Attempt::begin(&two, of_term(1, 5)).await.unwrap();
    attempt.store(&chunk("kv", 10)).await;
    let refused = Attempt::begin(&two, of_term(3, 5)).await.err().unwrap();
    assert_eq!(refused.code(), Code::Unavailable);
    attempt.store(&chunk("kv", 10)).await;
    let (_newer, _) = Attempt::begin(&two, of_term(3, 6)).await.unwrap();
    assert_eq!(attempt.answer().await.unwrap_err().code(), Code::Aborted);
    let recorded = two.recorded.0.lock();
    assert_eq!((recorded.begun, recorded.discarded), (2, 1));
}

#[tokio::test]
async fn interrupted_snapshot_expires() {
    let two = Member::start(2).await;
    let (mut attempt, _) = Attempt::begin(&two, header(1, 2, 7)).await.unwrap();
    attempt.store(&chunk("kv", 10)).await;
    let broken = Instant::now();
    drop(attempt);
    until("the receiver forgot", || {
        two.recorded.0.lock().discarded == 1
    })
    .await;
    assert!(broken.elapsed() >= SNAPSHOT_RESUME_TIMEOUT);
    let (_attempt, stored) = Attempt::begin(&two, header(1, 2, 7)).await.unwrap();
    assert_eq!(stored, wire::SnapshotTally::default());
    assert_eq!(two.recorded.0.lock().installed, 0);
}

#[tokio::test]
async fn sender_closes_the_snapshot_when_its_peer_does_not_return() {
    let source = Source::new(rows("kv", 60_000, 1000));
    let ids = Ids {
        cluster_id: CLUSTER,
        member_id: 1,
    };
    let one = Member::start_with(ids, "127.0.0.1:0".parse().unwrap(), source.clone()).await;
    let two = Member::start_hidden(2).await;
    let proxy = CuttingProxy::start(two.address, 1, 10 << 20, true).await;
    one.outbox.set_peers(vec![(2, vec![proxy.url.clone()])]);
    one.connected_to(2).await;
    let closed = Arc::strong_count(&source.open);
    let sent = Instant::now();
    one.outbox.send(vec![request(1, 2)]);
    until("the connection is cut", || proxy.made() == 1).await;
    assert!(Arc::strong_count(&source.open) > closed);
    until("sending ended", || {
        one.recorded.0.lock().snapshots_sent == [(2, false)]
    })
    .await;
    until("the state is closed", || {
        Arc::strong_count(&source.open) == closed
    })
    .await;
    assert!(sent.elapsed() >= SNAPSHOT_RESUME_TIMEOUT);
    until("the receiver forgot too", || {
        two.recorded.0.lock().discarded == 1
    })
    .await;
    let recorded = two.recorded.0.lock();
    assert_eq!((recorded.installed, recorded.begun), (0, 1));
}

#[tokio::test]
async fn stopping_member_discards_active_and_interrupted_snapshots() {
    for is_broken in [false, true] {
        let two = Member::start(2).await;
        let (mut attempt, _) = Attempt::begin(&two, header(1, 2, 7)).await.unwrap();
        attempt.store(&chunk("kv", 10)).await;
        let attempt = (!is_broken).then_some(attempt);
        let ended = |recorded: &Recorder| {
            matches!(
                recorded.0.lock().transfers[..],
                [_, SnapshotTransferEvent::ReceiveEnded { ok: false, .. }]
            )
        };
        until("the break is noticed", || ended(&two.recorded) == is_broken).await;
        let recorded = two.recorded.clone();
        two.stop().await;
        until("the receiver forgot", || recorded.0.lock().discarded == 1).await;
        if let Some(mut attempt) = attempt {
            assert!(attempt.answer().await.is_err());
        }
    }
}
