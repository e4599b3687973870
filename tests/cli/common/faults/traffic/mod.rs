//! The load: clients of many kinds. Each task sends one request after another until the run is
//! stopped.

mod kubernetes;
mod leases;
mod ranges;
mod registers;
mod requests;
mod upkeep;

use std::sync::Arc;

use tokio::task::JoinHandle;

use super::{client::Client, context::RunContext};

/// Starts all clients. After [`RunContext::stop`], each ends with its current request.
pub fn start(context: &Arc<RunContext>) -> Vec<JoinHandle<()>> {
    let client = |number| Client::new(context.clone(), number);
    vec![
        tokio::spawn(registers::run(client(1))),
        tokio::spawn(registers::run(client(2))),
        tokio::spawn(registers::run(client(3))),
        tokio::spawn(ranges::run(client(11))),
        tokio::spawn(ranges::run(client(12))),
        tokio::spawn(leases::run(client(21))),
        tokio::spawn(leases::run(client(22))),
        tokio::spawn(kubernetes::control(client(31))),
        tokio::spawn(kubernetes::control(client(32))),
        tokio::spawn(kubernetes::informer(client(33))),
        tokio::spawn(upkeep::compact(client(41))),
        tokio::spawn(upkeep::hash(client(42))),
    ]
}
