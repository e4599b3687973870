//! The settings that all loads have.

use std::{sync::Arc, time::Duration};

use quorate_net::tls::ClientTls;
use quorate_proto::etcdserverpb::AuthenticateRequest;

use crate::{
    data::keys::KeySpace,
    error::Error,
    settings::{
        endpoint::Endpoint,
        limits::{check_count, check_rate},
        pace::Pace,
        place::Place,
    },
};

/// Upper limits that catch typing errors. More clients or connections would exhaust the machine.
const CLIENTS_MAX: usize = 1_000_000;
const CONNECTIONS_MAX: usize = 20_000;

/// Where a run sends its requests, from how many clients, and at which pace.
#[derive(Clone)]
pub struct Settings {
    /// The servers. Connections are spread over them in turn.
    pub endpoints: Vec<Endpoint>,
    /// Whether only the endpoint that is the leader gets requests.
    pub target_leader: bool,
    /// For `https` endpoints, and for endpoints without a scheme.
    pub tls: Option<Arc<ClientTls>>,
    /// The user to log in as.
    pub user: Option<AuthenticateRequest>,
    /// Clients, from 1 to 1,000,000. Each has one request in flight.
    pub clients: usize,
    /// Connections, from 1 to 20,000. The clients use them in turn.
    pub connections: usize,
    /// How many requests are sent, and at which rate.
    pub pace: Pace,
    /// Time limit of a request, above zero.
    pub timeout: Duration,
    /// Time limit for establishing a connection.
    pub dial_timeout: Duration,
    /// Whether a connection that fails is tried again within that time.
    pub dials_again: bool,
    /// Where the keys are, and whether they stay.
    pub place: Place,
    /// Seed for random keys and values.
    pub seed: u64,
    /// Whether keys and defaults are those of etcd's tool `benchmark`.
    pub as_benchmark: bool,
    /// Local server processes to measure. Without any, `/metrics` of the endpoints is read.
    pub server_pids: Vec<u32>,
    /// The text beside the progress bar.
    pub title: String,
}

impl Settings {
    /// Checks the numbers in the settings. Each run begins with this check.
    ///
    /// # Errors
    /// If the number of connections or clients or the rate is out of range, or if the timeout, the
    /// duration or the total is zero.
    pub fn check(&self) -> Result<(), Error> {
        check_count("--connections", self.connections, CONNECTIONS_MAX)?;
        check_count("--clients", self.clients, CLIENTS_MAX)?;
        if let Some(rate) = self.pace.rate {
            check_rate("--rate", rate)?;
        }
        if self.timeout.is_zero() || self.pace.duration == Some(Duration::ZERO) {
            return Err(Error::new("--timeout and --duration must be above zero"));
        }
        if self.pace.total == Some(0) {
            return Err(Error::new("--total must be above zero"));
        }
        Ok(())
    }

    /// Returns `keys` keys of `key_bytes` each.
    pub(crate) fn key_space(&self, keys: u64, key_bytes: usize) -> anyhow::Result<KeySpace> {
        if self.as_benchmark {
            KeySpace::binary(keys, key_bytes)
        } else {
            KeySpace::new(keys, key_bytes)
        }
    }
}
