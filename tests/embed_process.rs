//! What an embedded member does to its process.
//!
//! This program has a single test, because the runtime of any other one would open files.

use std::{fs, time::Duration};

use quorate_core::embed::Member;
use rustix::process::{Resource, getrlimit, setrlimit};
use tokio::time::{interval, timeout};

/// Ends a test that hangs.
const DEADLINE: Duration = Duration::from_secs(120);

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
async fn member_changes_no_setting_of_the_process_and_leaves_no_files_open() {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = Some(1000);
    setrlimit(Resource::Nofile, limit).unwrap();
    let settings = process_settings();
    let files = open_files();

    let member = Member::start().await.unwrap();
    member.client().unwrap().put("key", "value").await.unwrap();
    assert_eq!(process_settings(), settings);
    assert!(!tracing::dispatcher::has_been_set());
    assert_eq!(
        tracing_log::log::max_level(),
        tracing_log::log::LevelFilter::Off
    );
    member.stop().await.unwrap();

    // A task of this runtime closes the client's socket.
    let all_closed = async {
        let mut checks = interval(Duration::from_millis(10));
        while open_files() > files {
            checks.tick().await;
        }
    };
    timeout(DEADLINE, all_closed).await.unwrap();
}

/// Returns the resource limits, the umask, the handled signals and the use of huge pages.
fn process_settings() -> String {
    const FIELDS: [&str; 4] = ["Umask", "SigIgn", "SigCgt", "THP_enabled"];
    let mut settings = fs::read_to_string("/proc/self/limits").unwrap();
    for line in fs::read_to_string("/proc/self/status").unwrap().lines() {
        if FIELDS.iter().any(|field| line.starts_with(field)) {
            settings += line;
        }
    }
    settings
}

fn open_files() -> usize {
    fs::read_dir("/proc/self/fd").unwrap().count()
}
