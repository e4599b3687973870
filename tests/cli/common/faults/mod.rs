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

pub mod changes;
mod client;
pub mod context;
pub mod disk;
pub mod mounts;
mod mutations;
pub mod nemesis;
pub mod network;
mod observer;
mod owner;
pub mod plan;
mod porcupine;
mod recorder;
pub mod run;
mod traffic;
mod verdict;
mod watchers;
