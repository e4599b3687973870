//! Fault injection with real processes, checked by the simulator's checkers.
//!
//! ```text
//!  clients ──► proxies ──► member ◄── proxies ◄── other members
//!     │           ▲           ▲
//!  recorder       └─ nemesis ─┘   injects the faults of a plan drawn from a seed
//!     │
//!  verdict        checks the recorded history
//! ```
//!
//! 1. A [`run`] starts 3 or 5 members. All their connections go through the proxies of [`network`].
//! 2. Clients of many kinds ([`traffic`], [`watchers`]) record every request and response
//!    ([`recorder`]). One [`observer`] watches all keys from the first revision; its events are the
//!    ledger.
//! 3. The [`nemesis`] injects the faults of a [`plan`], and then heals everything.
//! 4. Each member must accept a write within a limit.
//! 5. The [`verdict`] checks the whole history.
//!
//! Two tests check the checkers. [`mutations`] changes a valid history in small ways that must be
//! detected. [`porcupine`] checks a history recorded by Go's client during the same run.
//!
//! `QUORATE_TEST_FAULT_SECS` sets how long the faults of each run last. `QUORATE_TEST_FAULT_SEED`
//! sets the seed: the plan repeats, but not the exact run. A run with a finding prints its seed and
//! faults, and keeps its directory with logs, data and history.

mod changes;
mod client;
pub mod context;
pub mod disk;
mod failover;
mod mutations;
pub mod nemesis;
pub mod network;
mod observer;
mod old_leader;
mod owner;
mod plan;
mod porcupine;
mod recorder;
pub mod run;
mod traffic;
mod verdict;
mod watchers;

use std::env;

use rand::Rng;

use plan::Class;
use run::{RunConfig, run};

const ALL_FAULTS: &[Class] =
    &[Class::Kill, Class::Kill, Class::Stop, Class::Pause, Class::FullDisk, Class::Partition, Class::Links];

fn config(size: usize, classes: &'static [Class], default_secs: u64) -> RunConfig {
    let number =
        |variable: &str| env::var(variable).ok().map(|text| text.parse().unwrap_or_else(|_| panic!("{variable} is a number")));
    let secs = number("QUORATE_TEST_FAULT_SECS").unwrap_or(default_secs);
    let seed = number("QUORATE_TEST_FAULT_SEED").unwrap_or_else(|| rand::rng().random());
    RunConfig { size, classes, secs, seed, with_porcupine: false, proves_checkers: false }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn checkers_accept_a_run_with_kills_and_detect_mutations() {
    run(RunConfig { proves_checkers: true, ..config(3, &[Class::Kill, Class::Stop], 4) }).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_are_paused() {
    run(config(3, &[Class::Pause], 4)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_are_partitioned() {
    run(config(5, &[Class::Partition], 4)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn links_are_slow_or_reset() {
    run(config(3, &[Class::Links], 4)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disks_are_full() {
    run(config(3, &[Class::FullDisk], 4)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_members_survive_all_faults() {
    run(RunConfig { with_porcupine: true, ..config(3, ALL_FAULTS, 6) }).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn five_members_survive_all_faults() {
    run(RunConfig { with_porcupine: true, ..config(5, ALL_FAULTS, 6) }).await;
}
