//! Counts the handshakes and logins that a member has refused, for `quorate client list`.
//!
//! Strangers choose what enters the table. So its rows and its texts are limited, and one host
//! cannot displace the rows of the others.

use std::{net::SocketAddr, sync::Arc};

use parking_lot::Mutex;
use quorate_proto::storage::RefusedClient;

use crate::clock;

/// Rows of the table. A further one replaces the row whose last refusal is the oldest.
const ROWS_MAX: usize = 256;
/// Rows of one host. A further one replaces a row of that host.
const ROWS_PER_HOST_MAX: usize = 16;
/// Longer names and reasons are cut.
const TEXT_BYTES_MAX: usize = 256;

/// The refusals of one member since its start. Clones share the table.
#[derive(Clone, Default)]
pub struct RefusedClients(Arc<Mutex<Vec<RefusedClient>>>);

/// Counts the refusals at one kind of port.
#[derive(Clone, Default)]
pub struct PortRefusals {
    table: RefusedClients,
    port: &'static str,
}

/// Counts the refusals of one connection.
#[derive(Clone, Default)]
pub struct ClientRefusals {
    port: PortRefusals,
    /// `None` for a Unix socket.
    remote: Option<SocketAddr>,
    certificate: Arc<str>,
}

impl RefusedClients {
    /// Returns the counter for a kind of port: `client`, `peer` or `metrics`.
    pub fn at_port(&self, port: &'static str) -> PortRefusals {
        let table = self.clone();
        PortRefusals { table, port }
    }

    /// Returns the rows in the order of their last refusals.
    pub fn list(&self) -> Vec<RefusedClient> {
        self.0.lock().clone()
    }

    fn add(&self, mut new: RefusedClient) {
        let mut rows = self.0.lock();
        let is_of_host = |row: &RefusedClient| row.host == new.host;
        if let Some(place) = rows.iter().position(|row| is_repeated(row, &new)) {
            let earlier = rows.remove(place);
            new.count += earlier.count;
            new.first_millis = earlier.first_millis;
        } else if rows.iter().filter(|row| is_of_host(row)).count() == ROWS_PER_HOST_MAX {
            let oldest = rows.iter().position(is_of_host);
            rows.remove(oldest.expect("the host has rows"));
        } else if rows.len() == ROWS_MAX {
            rows.remove(0);
        }
        rows.push(new);
    }
}

impl PortRefusals {
    /// Returns the counter for a connection. `certificate` is a common name, or empty.
    pub fn of(&self, remote: Option<SocketAddr>, certificate: Arc<str>) -> ClientRefusals {
        ClientRefusals {
            port: self.clone(),
            remote,
            certificate,
        }
    }
}

impl ClientRefusals {
    /// Counts a refusal. `user` must be empty unless that user exists, because any other name may be
    /// a password that was typed in the wrong place.
    pub fn count(&self, user: &str, reason: &str) {
        let cut = |text: &str| text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned();
        let host = self.remote.map(|remote| remote.ip().to_string());
        let now_millis = clock::unix_millis();
        self.port.table.add(RefusedClient {
            port: self.port.port.to_owned(),
            host: host.unwrap_or_else(|| "unix".to_owned()),
            user: cut(user),
            certificate: cut(&self.certificate),
            reason: cut(reason),
            count: 1,
            first_millis: now_millis,
            last_millis: now_millis,
        });
    }
}

/// Whether two refusals belong in one row. Numbers in the reasons may differ, because that of an
/// expired certificate contains the present time.
fn is_repeated(row: &RefusedClient, new: &RefusedClient) -> bool {
    fn letters(reason: &str) -> impl Iterator<Item = u8> {
        reason.bytes().filter(|byte| !byte.is_ascii_digit())
    }
    row.host == new.host
        && row.port == new.port
        && row.user == new.user
        && row.certificate == new.certificate
        && letters(&row.reason).eq(letters(&new.reason))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refuse(table: &RefusedClients, host: u16, certificate: &str, reason: &str) {
        let [high, low] = host.to_be_bytes();
        let remote = SocketAddr::from(([10, 0, high, low], 4000));
        let client = table.at_port("client").of(Some(remote), certificate.into());
        client.count("", reason);
    }

    #[test]
    fn repeated_refusal_is_one_row_with_the_last_reason() {
        let table = RefusedClients::default();
        refuse(&table, 1, "app", "expired 9 seconds ago");
        refuse(&table, 1, "app", "revoked");
        refuse(&table, 1, "app", "expired 10 seconds ago");
        let rows = table.list();
        let rows: Vec<_> = rows.iter().map(|it| (&*it.reason, it.count)).collect();
        assert_eq!(rows, [("revoked", 1), ("expired 10 seconds ago", 2)]);
    }

    #[test]
    fn table_is_limited_and_one_host_displaces_no_other() {
        let table = RefusedClients::default();
        refuse(&table, 1, "app", "expired");
        for number in 0..1000 {
            refuse(&table, 2, &format!("{number}{}", "ä".repeat(999)), "bad");
        }
        let rows = table.list();
        assert_eq!(rows.len(), 1 + ROWS_PER_HOST_MAX);
        assert_eq!(rows[0].certificate, "app");
        assert!(rows[1].certificate.len() <= TEXT_BYTES_MAX);

        (3..1000).for_each(|host| refuse(&table, host, "", "bad"));
        assert_eq!(table.list().len(), ROWS_MAX);
    }
}
