//! Deterministic simulator: runs a whole cluster on one thread, with all randomness from one seed.
//!
//! ```text
//! seed -> plan -> cluster: members, clients, operators, faults -> history -> checkers -> findings
//! ```
//!
//! Members are the same objects that a server runs on threads ([`quorate_core::internals::Assembly`]).
//! Client requests go through the services of the client port. Time, network, disks and the order
//! of steps are simulated. The same seed therefore repeats a run exactly.
//!
//! A run has three phases:
//!
//! 1. Clients send requests while faults happen ([`faults`]).
//! 2. All faults are repaired. From then on each request must succeed.
//! 3. Clients stop. Leases must expire and all members must reach the same state.
//!
//! Afterwards the checkers in [`quorate_verify`] compare what clients saw with reference models.
//!
//! | module | content |
//! |---|---|
//! | `plan`, `scenario` | parameters of a run: drawn from the seed, or set for a known kind of bug |
//! | `fault_pairs` | all pairs of faults after which writes must resume |
//! | `cluster` | event queue, members, clients, faults |
//! | `member`, `disk`, `network` | one member and its simulated environment |
//! | `workload`, `session`, `administrator` | what clients request |
//! | `recorder`, `configurations` | checks on members during a run |
//! | `planted` | deliberate bugs, which the simulator must find |
//! | `managed` | a separate search for members with `--join` |
//! | `histories` | a separate search for rollbacks and recoveries |
//! | `report` | runs a seed, and reduces a run with findings to a smaller one |
//!
//! Not simulated: HTTP/2, real files (`tests/disk` covers them), and threads that run in parallel
//! within a step.

mod administrator;
mod applied_log;
mod backup;
mod calls;
mod changes;
mod clock;
mod cluster;
mod configurations;
mod disk;
mod fault_pairs;
pub mod faults;
#[cfg(test)]
mod histories;
#[cfg(test)]
mod managed;
mod member;
mod member_time;
mod network;
mod observed_lease;
mod passwords;
mod plan;
mod planted;
mod pool;
mod random;
mod recorder;
mod report;
mod scenario;
mod session;
mod trace;
mod transport;
mod workload;

pub use plan::Options;
pub use planted::Bug;
pub use report::{Report, Simulator};
pub use scenario::Scenario;

#[cfg(test)]
mod tests;
