//! Who is at the other end of a connection, for `quorate client`.

use std::{
    net::{IpAddr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use parking_lot::Mutex;
use quorate_proto::storage::ClientSelection;
use quorate_runtime::clock;

/// Bytes that are kept of the name of a user.
const USER_BYTES_MAX: usize = 256;

/// The client of a connection.
#[derive(Default)]
pub struct Client {
    /// Such as `10.0.0.7:41234`.
    pub address: Arc<str>,
    /// The common name of its verified certificate; empty without one.
    pub certificate: Arc<str>,
    /// When it connected, in milliseconds since 1970.
    pub opened_millis: u64,
    calls: AtomicU64,
    user: Mutex<String>,
}

impl Client {
    /// Describes a client that has just connected.
    pub fn new(address: Arc<str>, certificate: Arc<str>) -> Self {
        Self {
            address,
            certificate,
            opened_millis: clock::unix_millis(),
            ..Self::default()
        }
    }

    /// Returns the number of calls that it has begun.
    pub fn calls(&self) -> u64 {
        self.calls.load(Ordering::Relaxed)
    }

    pub(crate) fn count_call(&self) {
        self.calls.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the user of its last call that had one, cut to 256 bytes.
    pub fn user(&self) -> String {
        self.user.lock().clone()
    }

    /// Records the user of a call.
    pub fn set_user(&self, user: &str) {
        cut(user).clone_into(&mut self.user.lock());
    }

    /// Whether it matches all fields of the selection that are not empty.
    pub fn is_selected_by(&self, ClientSelection { address, user }: &ClientSelection) -> bool {
        let has_address = address.is_empty() || **address == *self.address || self.is_on(address);
        let has_user =
            user.is_empty() || **user == *self.certificate || cut(user) == *self.user.lock();
        has_address && has_user
    }

    /// Whether it connects from this IP address.
    fn is_on(&self, host: &str) -> bool {
        match (host.parse::<IpAddr>(), self.address.parse::<SocketAddr>()) {
            (Ok(host), Ok(own)) => host.to_canonical() == own.ip().to_canonical(),
            _ => false,
        }
    }
}

fn cut(user: &str) -> &str {
    &user[..user.floor_char_boundary(USER_BYTES_MAX)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selection_matches_whole_hosts_and_names() {
        let client = Client::new("[::ffff:10.0.0.12]:41234".into(), "node-1".into());
        client.set_user("alice");
        let is_selected = |address: &str, user: &str| {
            client.is_selected_by(&ClientSelection {
                address: address.into(),
                user: user.into(),
            })
        };
        assert!(is_selected("", ""));
        assert!(is_selected("10.0.0.12", "") && is_selected("[::ffff:10.0.0.12]:41234", ""));
        assert!(is_selected("", "alice") && is_selected("10.0.0.12", "node-1"));
        assert!(!is_selected("10.0.0.1", "") && !is_selected("[::ffff:10.0.0.12]:4123", ""));
        assert!(!is_selected("", "ali") && !is_selected("10.0.0.12", "bob"));
        let long = "x".repeat(1000);
        client.set_user(&long);
        assert!(is_selected("", &long));
    }
}
