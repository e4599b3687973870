//! Says which clients have most of a list.

use std::{cmp::Reverse, collections::BTreeMap};

/// Clients that are named.
const NAMED_MAX: usize = 3;

/// Returns a sentence such as `Of 903 leases, "app" has 900, "cron" has 3.` `clients` has the client
/// of each item, which is empty if it is not known.
pub(super) fn by_client<'a>(
    what: &str,
    clients: impl ExactSizeIterator<Item = &'a str>,
) -> Option<String> {
    let total = clients.len();
    let mut counts = BTreeMap::<&str, usize>::new();
    for client in clients.filter(|client| !client.is_empty()) {
        *counts.entry(client).or_default() += 1;
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| Reverse(*count));
    let named = counts
        .iter()
        .take(NAMED_MAX)
        .map(|(name, count)| format!("{name:?} has {count}"));
    let named: Vec<_> = named.collect();
    (total > 1 && !named.is_empty()).then(|| format!("Of {total} {what}, {}.", named.join(", ")))
}
