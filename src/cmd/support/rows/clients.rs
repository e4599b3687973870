//! Connections, watchers and refused clients.

use std::collections::BTreeSet;

use quorate_proto::storage::{ClientConnection, ClientWatcher, RefusedClient};

use super::{
    summary::by_client,
    time::{seconds_between, seconds_text},
};
use crate::cmd::support::output::{Cell, Row, row};

/// Refusals within this time are mentioned beside the connections.
const RECENT_SECONDS: u64 = 600;

/// Describes a connection as of `now_millis`.
pub(crate) fn connection_row(
    member: &str,
    connection: &ClientConnection,
    now_millis: u64,
    with_details: bool,
) -> Row<'static> {
    let mut row = row!["member" => member, "address" => connection.address.as_str()];
    row.extend(name_cells(
        &connection.user,
        &connection.certificate,
        &connection.address,
        with_details,
    ));
    let age_seconds = seconds_between(connection.opened_millis, now_millis);
    row.extend(if with_details {
        row!["age_seconds" => age_seconds]
    } else {
        row!["age" => seconds_text(age_seconds)]
    });
    row.extend(row![
        "calls" => connection.calls,
        "watchers" => connection.watchers,
        "unread" => Cell::Size(connection.unread_bytes.cast_signed()),
    ]);
    row
}

pub(crate) fn watcher_row(
    member: &str,
    watcher: &ClientWatcher,
    with_details: bool,
) -> Row<'static> {
    let mut row = row!["member" => member, "address" => watcher.address.as_str()];
    row.extend(name_cells(
        &watcher.user,
        &watcher.certificate,
        &watcher.address,
        with_details,
    ));
    row.extend(row![
        "key" => Cell::Key(watcher.key.clone()),
        "lag" => watcher.lag,
        "state" => watcher.state.as_str(),
    ]);
    if with_details {
        row.extend(row![
            "range_end" => Cell::Key(watcher.range_end.clone()),
            "watch_id" => watcher.watch_id,
        ]);
    }
    row
}

/// Describes a refused client as of `now_millis`.
pub(crate) fn refused_row(
    member: &str,
    client: &RefusedClient,
    now_millis: u64,
    with_details: bool,
) -> Row<'static> {
    let mut row = row![
        "member" => member,
        "port" => client.port.as_str(),
        "host" => client.host.as_str(),
    ];
    let last_seconds = seconds_between(client.last_millis, now_millis);
    row.extend(if with_details {
        row![
            "user" => client.user.as_str(),
            "certificate" => client.certificate.as_str(),
            "first_seconds_ago" => seconds_between(client.first_millis, now_millis),
            "last_seconds_ago" => last_seconds,
        ]
    } else {
        row![
            "name" => claimed_name(client),
            "last" => format!("{} ago", seconds_text(last_seconds)),
        ]
    });
    row.extend(row!["count" => client.count, "reason" => client.reason.as_str()]);
    row
}

/// Describes the recently refused client with the most refusals, and counts the other hosts.
pub(crate) fn refused_summary(
    refused: &[(String, RefusedClient)],
    now_millis: u64,
) -> Option<String> {
    let recent = refused
        .iter()
        .map(|(_, client)| client)
        .filter(|client| seconds_between(client.last_millis, now_millis) <= RECENT_SECONDS);
    let hosts: BTreeSet<_> = recent.clone().map(|client| &client.host).collect();
    let most = recent.max_by_key(|client| client.count)?;
    let name = claimed_name(most).map_or_default(|name| format!(" as {name:?}"));
    let others = match hosts.len() - 1 {
        0 => String::new(),
        1 => ", and 1 other host".to_owned(),
        count => format!(", and {count} other hosts"),
    };
    Some(format!(
        "Recently refused: {}{name} ({:?}){others}. See `quorate client list --refused`.",
        most.host, most.reason
    ))
}

fn claimed_name(client: &RefusedClient) -> Option<&str> {
    let names = [client.user.as_str(), client.certificate.as_str()];
    names.into_iter().find(|name| !name.is_empty())
}

/// Names the clients with the most connections.
pub(crate) fn connections_summary(connections: &[(String, ClientConnection)]) -> Option<String> {
    let names = connections
        .iter()
        .map(|(_, it)| name_of(&it.user, &it.certificate, &it.address));
    by_client("connections", names)
}

/// Names a client. Without details, that takes one cell.
fn name_cells(user: &str, certificate: &str, address: &str, with_details: bool) -> Row<'static> {
    if with_details {
        row!["user" => user, "certificate" => certificate]
    } else {
        row!["client" => name_of(user, certificate, address)]
    }
}

/// Returns the name that `top` has for a client: its user, or else its certificate, or else its host.
fn name_of<'a>(user: &'a str, certificate: &'a str, address: &'a str) -> &'a str {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let host = host.trim_matches(['[', ']']).trim_start_matches("::ffff:");
    [user, certificate]
        .into_iter()
        .find(|name| !name.is_empty())
        .unwrap_or(host)
}
