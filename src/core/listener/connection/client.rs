//! Who is at the other end of a connection, for `quorate client`.

use std::{
    net::{IpAddr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use quorate_proto::storage::ClientSelection;
use quorate_runtime::clock;
use quorate_server::ClientIdentity;

/// The client of a connection.
#[derive(Default)]
pub struct Client {
    /// Such as `10.0.0.7:41234`.
    pub address: Arc<str>,
    pub identity: ClientIdentity,
    /// When it connected, in milliseconds since 1970.
    pub opened_millis: u64,
    calls: AtomicU64,
}

impl Client {
    /// Describes a client that has just connected.
    pub fn new(address: Arc<str>, certificate: Arc<str>) -> Self {
        let host = match address.parse::<SocketAddr>() {
            Ok(socket) => socket.ip().to_canonical().to_string().into(),
            Err(_) => Arc::clone(&address),
        };
        Self {
            address,
            identity: ClientIdentity { certificate, host },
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

    /// Returns its name in reports while it has no user: that of its certificate, or else its host.
    pub fn name(&self) -> &Arc<str> {
        let ClientIdentity { certificate, host } = &self.identity;
        if certificate.is_empty() {
            host
        } else {
            certificate
        }
    }

    /// Returns its name in reports about a call of `user`, which may be empty.
    pub fn name_as<'a>(&'a self, user: &'a str) -> &'a str {
        if user.is_empty() { self.name() } else { user }
    }

    /// Whether it matches all fields of the selection that are not empty. `own_user` is the user of
    /// its connection.
    pub fn is_selected_by(&self, selection: &ClientSelection, own_user: &str) -> bool {
        let ClientSelection { address, user } = selection;
        let has_address = address.is_empty() || **address == *self.address || self.is_on(address);
        let has_user = user.is_empty()
            || **user == *self.identity.certificate
            || cut_name(user) == cut_name(own_user)
            // Reports name a client by its host if it has neither a user nor a certificate.
            || (own_user.is_empty() && **user == **self.name());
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

/// Cuts the name of a user to the 256 bytes that reports have.
pub fn cut_name(user: &str) -> &str {
    &user[..user.floor_char_boundary(256)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selection_matches_whole_hosts_and_names() {
        let client = Client::new("[::ffff:10.0.0.12]:41234".into(), "node-1".into());
        let selection = |address: &str, user: &str| ClientSelection {
            address: address.into(),
            user: user.into(),
        };
        let is_selected = |address, user| client.is_selected_by(&selection(address, user), "alice");
        assert!(is_selected("", ""));
        assert!(is_selected("10.0.0.12", "") && is_selected("[::ffff:10.0.0.12]:41234", ""));
        assert!(is_selected("", "alice") && is_selected("10.0.0.12", "node-1"));
        assert!(!is_selected("10.0.0.1", "") && !is_selected("[::ffff:10.0.0.12]:4123", ""));
        assert!(!is_selected("", "ali") && !is_selected("10.0.0.12", "bob"));
        let long = "x".repeat(1000);
        assert!(client.is_selected_by(&selection("", cut_name(&long)), &long));
    }

    #[test]
    fn client_without_user_or_certificate_is_named_by_its_host() {
        let client = Client::new("[::ffff:10.0.0.12]:41234".into(), "".into());
        assert_eq!(
            [client.name_as(""), client.name_as("ann")],
            ["10.0.0.12", "ann"]
        );
        let by_name = ClientSelection {
            user: "10.0.0.12".into(),
            ..ClientSelection::default()
        };
        assert!(client.is_selected_by(&by_name, "") && !client.is_selected_by(&by_name, "ann"));
    }
}
