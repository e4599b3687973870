//! What each system must provide.

#![expect(clippy::disallowed_methods, reason = "the timer takes real times")]

use std::{
    fs::File,
    io::Write,
    net::{TcpListener, TcpStream},
    num::NonZero,
    os::{fd::AsRawFd, unix::fs::FileExt},
    time::Instant,
};

use rustix::time::{ClockId, clock_gettime};

use super::*;

#[test]
fn socket_whose_peer_does_not_read_has_undelivered_bytes() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut socket = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    assert_eq!(undelivered_bytes(socket.as_raw_fd()).unwrap(), 0);

    socket.set_nonblocking(true).unwrap();
    while socket.write(&[0; 4096]).is_ok() {}
    assert!(undelivered_bytes(socket.as_raw_fd()).unwrap() > 0);
}

#[test]
fn file_without_a_name_is_read_through_its_path() {
    let file = tempfile::tempfile().unwrap();
    file.write_all_at(b"data", 0).unwrap();
    let path = path_of(&file);
    assert_eq!(path.metadata().unwrap().len(), 4);

    let opened = File::open(path).unwrap();
    start_reading(&opened, 0, NonZero::new(4).unwrap()).unwrap();
    let mut read = [0; 4];
    opened.read_exact_at(&mut read, 0).unwrap();
    assert_eq!(&read, b"data");
}

#[test]
fn usage_agrees_with_the_clock_of_the_process() {
    let clock = || Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap();
    let busy = Duration::from_millis(200);
    while clock() < busy {
        std::hint::spin_loop();
    }
    let usage = process_usage(std::process::id()).unwrap();
    assert!((busy / 2..clock() * 2).contains(&usage.cpu), "{usage:?}");
    assert!((1 << 16..memory_bytes()).contains(&usage.memory_bytes));
}

#[tokio::test]
async fn timer_fires_at_its_last_setting() {
    let timer = Timer::new().unwrap();
    let at = Instant::now() + Duration::from_millis(20);
    timer.set(at + Duration::from_secs(3600));
    let fired = tokio::time::timeout(Duration::from_secs(120), timer.fired());
    let (fired, ()) = tokio::join!(fired, async { timer.set(at) });
    fired.unwrap().unwrap();
    assert!(Instant::now() >= at);
}
