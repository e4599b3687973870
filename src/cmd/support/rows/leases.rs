//! Leases, and the queues of locks.

use quorate_proto::storage::LeaseFacts;
use quorate_tools::activity::{leases::client_of, locks::Contender};

use super::{
    summary::by_client,
    time::{seconds_between, seconds_text},
};
use crate::cmd::support::output::{Cell, Row, row};

/// Describes a lease as of `now_millis`.
pub(crate) fn lease_row(lease: &LeaseFacts, now_millis: u64, with_details: bool) -> Row<'static> {
    let first_key = lease.keys.first().cloned().map_or(Cell::NULL, Cell::Key);
    let mut row = row!["lease" => Cell::lease(lease.id)];
    row.extend(if with_details {
        row!["ttl_seconds" => lease.granted_secs]
    } else {
        row!["ttl" => seconds_text(lease.granted_secs.unsigned_abs())]
    });
    row.extend(use_cells(Some(lease), now_millis, with_details));
    row.extend(row!["keys" => lease.key_count, "first_key" => first_key]);
    row
}

/// Describes a holder of a lock, or a client that waits for it.
pub(crate) fn contender_row(
    contender: &Contender,
    now_millis: u64,
    with_details: bool,
) -> Row<'static> {
    let Contender {
        lock,
        position,
        key,
        lease,
    } = contender;
    let state = match (position, lease) {
        (0, None) => "blocks",
        (0, Some(_)) => "holds",
        _ => "waits",
    };
    let mut row = row![
        "lock" => Cell::Key(lock.clone()),
        "state" => state,
        "lease" => Cell::lease(key.lease),
    ];
    row.extend(use_cells(lease.as_ref(), now_millis, with_details));
    if !with_details && lease.is_none() {
        let blocker = row.iter_mut().find(|(name, _)| *name == "client");
        blocker.expect("it was just added").1 =
            Cell::Key([&b"the key "[..], &key.key].concat().into());
    }
    if with_details {
        row.extend(row![
            "position" => *position,
            "key" => Cell::Key(key.key.clone()),
            "value" => Cell::Value(key.value.clone()),
            "create_revision" => key.create_revision,
        ]);
    }
    row
}

/// Names the clients with the most leases.
pub(crate) fn summary(leases: &[LeaseFacts]) -> Option<String> {
    by_client("leases", leases.iter().map(client_of))
}

/// Returns the time that a lease has left, and who has last used it.
fn use_cells(lease: Option<&LeaseFacts>, now_millis: u64, with_details: bool) -> Row<'static> {
    let left = lease.and_then(|lease| lease.left_secs);
    let used = lease.and_then(|lease| lease.last_use.as_ref());
    let client = used.map(|used| used.client.as_str());
    let age = used.map(|used| seconds_between(used.millis, now_millis));
    if with_details {
        return row![
            "left_seconds" => left,
            "client" => client,
            "address" => used.map(|used| used.address.as_str()),
            "last_use" => used.map(|used| if used.is_renewal { "renewal" } else { "grant" }),
            "last_use_age_seconds" => age,
        ];
    }
    let renewed = used.zip(age).map(|(used, age)| {
        if used.is_renewal {
            format!("{} ago", seconds_text(age))
        } else {
            "never".to_owned()
        }
    });
    row![
        "left" => left.map(|left| seconds_text(left.unsigned_abs())),
        "client" => client,
        "renewed" => renewed,
    ]
}
