//! Fault runs that need no other programs. `common/faults` explains them.

mod abandoned;
mod cut_off;
mod failover;
mod leases;
#[cfg(target_os = "linux")]
mod long_write;
mod old_leader;
#[cfg(target_os = "linux")]
mod slow_apply;
#[cfg(target_os = "linux")]
mod stalled_disk;
mod thawed;

use crate::common::{
    ServerCommand,
    faults::{
        changes,
        plan::Class,
        run::{RunConfig, run},
    },
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
async fn checkers_accept_a_run_with_kills_and_detect_mutations() {
    run(RunConfig {
        proves_checkers: true,
        ..RunConfig::new(3, &[Class::Kill, Class::Stop])
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "a long search, which `.ci/run --full` runs"]
async fn members_are_paused() {
    run(RunConfig::new(3, &[Class::Pause])).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "a long search, which `.ci/run --full` runs"]
async fn members_are_partitioned() {
    run(RunConfig::new(5, &[Class::Partition])).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "a long search, which `.ci/run --full` runs"]
async fn links_are_slow_or_reset() {
    run(RunConfig::new(3, &[Class::Links])).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "a long search, which `.ci/run` runs"]
async fn processes_and_network_fail_together() {
    run(RunConfig::new(
        3,
        &[
            Class::Kill,
            Class::Stop,
            Class::Pause,
            Class::Partition,
            Class::Links,
        ],
    ))
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "a long search, which `.ci/run --full` runs"]
async fn members_are_added_replaced_and_removed_under_load() {
    if !ServerCommand::is_reference_server() {
        changes::run(None).await;
    }
}
