//! The process of a member crashes, as it does when the disk cannot deliver a mapped page.
//! The tests send the signal themselves.

use std::{
    fs,
    os::unix::{fs::FileExt, process::ExitStatusExt},
};

use rustix::process::Signal;

use super::{STATE, first_values, outcome, value};
use crate::common::{
    Cluster, Member, forbid_core_dumps, migration::text, put, storage::compact_all, wait_for,
};

const CHECKING: &str = "checking all pages of the state file";

/// Regression: the process ended without a word.
#[tokio::test]
async fn crash_is_reported_and_only_the_next_start_checks_all_pages() {
    forbid_core_dumps();
    let mut cluster = Cluster::single().await;
    put(&mut cluster.clients().await, "0", value("own", 0)).await;
    let member = &mut cluster.members[0];
    for (signal, name) in [
        (Signal::BUS, "SIGBUS"),
        (Signal::SEGV, "SIGSEGV"),
        (Signal::ABORT, "SIGABRT"),
    ] {
        crash(member, signal).await;
        let log = member.log_of_this_run();
        let last_line = log.lines().last().unwrap();
        assert!(last_line.contains(name), "{log}");
        assert!(last_line.contains(text(&member.data_dir.join(STATE))));

        member.start();
        assert_eq!(outcome(member).await, Ok(first_values(1)));
        assert!(member.log_of_this_run().contains(CHECKING));
    }
    member.kill();
    member.restart().await;
    assert!(!member.log_of_this_run().contains(CHECKING));
}

/// Regression: a start does not check the leaves of a large file. So a member with a damaged one
/// could crash again and again, and was never marked for its repair.
#[tokio::test]
async fn start_after_a_crash_finds_a_damaged_leaf_of_a_large_file() {
    const LARGE_FILE_BYTES: u64 = 3 << 30;
    forbid_core_dumps();
    let mut cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    for key in 0..300 {
        put(&mut clients, key.to_string(), format!("value {key:03}")).await;
    }
    compact_all(&mut clients).await;
    let member = &mut cluster.members[0];
    crash(member, Signal::BUS).await;

    // Each leaf with this value loses its last row. The rest of the file is a hole.
    let path = member.data_dir.join(STATE);
    let state = fs::read(&path).unwrap();
    let file = fs::File::options()
        .read(true)
        .write(true)
        .open(&path)
        .unwrap();
    let page_bytes = rustix::param::page_size();
    for (number, page) in state.chunks(page_bytes).enumerate() {
        if page.windows(9).any(|bytes| bytes == b"value 150") {
            let table_end = u16::from_le_bytes([page[12], page[13]]);
            let at = (number * page_bytes + 12) as u64;
            file.write_all_at(&(table_end - 2).to_le_bytes(), at)
                .unwrap();
        }
    }
    file.set_len(LARGE_FILE_BYTES).unwrap();

    // The mark stays, so a second start does not serve either.
    let meta_pages = &state[..2 * page_bytes];
    for _ in 0..2 {
        member.start();
        let refusal = outcome(member).await.unwrap_err();
        assert!(refusal.contains("do not fill it"), "{refusal}");
        assert!(!refusal.contains("opened data directory"), "{refusal}");
        let mut found = vec![0; meta_pages.len()];
        file.read_exact_at(&mut found, 0).unwrap();
        assert!(found == meta_pages, "a refused start has changed the file");
    }
}

async fn crash(member: &mut Member, signal: Signal) {
    member.signal(signal);
    let status = wait_for("the member has crashed", async || member.exited()).await;
    assert_eq!(status.signal(), Some(signal.as_raw()));
}
