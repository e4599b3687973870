//! The check that all voters have the same data.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_client::{Connection, keys::requests::with_prefix};
use quorate_planner::view::View;
use quorate_proto::etcdserverpb::{HashKvResponse, RangeRequest};

use super::{
    facts::Facts,
    finding::{Finding, Verdict},
};

pub(super) const DIFFERS: &str =
    "Save a snapshot of each member. Then replace the one that differs from the majority.";

/// Compares the hashes. Returns `None` if [`unhashed_etcd`] explains that no two were compared.
pub(super) fn compare(view: &View, members: &[Facts]) -> Option<Verdict> {
    let mut hashes = Vec::new();
    let mut errors = Vec::new();
    for member in members {
        match &member.hash {
            Some(Ok(hash)) => hashes.push((member.name.as_str(), hash)),
            Some(Err(error)) => errors.push((member.name.as_str(), error.as_str())),
            None => {}
        }
    }
    // Hashes are comparable only after the same compaction.
    let compactions: BTreeSet<_> = hashes
        .iter()
        .map(|(_, hash)| hash.compact_revision)
        .collect();
    let distinct: BTreeSet<_> = hashes
        .iter()
        .map(|(_, hash)| (hash.compact_revision, hash.hash))
        .collect();
    if distinct.len() > compactions.len() {
        return Some(difference(&hashes));
    }
    if let Some(verdict) = worst_error(&errors) {
        return Some(verdict);
    }

    Some(match hashes[..] {
        [] | [_] if members.iter().any(|member| member.is_hash_too_long) => return None,
        [] => Verdict::unknown("no voter was asked", "Run without --skip-hash."),
        [_] if view.tally().voters > 1 => Verdict::unknown(
            "only one voter answers",
            "Run again when the others are back.",
        ),
        [_] => Verdict::ok("there is no second voter to compare with"),
        _ if compactions.len() > 1 => {
            Verdict::unknown("the members have different compact revisions", "Run again.")
        }
        [(_, first), ..] => Verdict::ok(format!(
            "{} voters agree at revision {}",
            hashes.len(),
            first.hash_revision
        )),
    })
}

/// Names the members of etcd that were not asked for their hashes.
pub(super) fn unhashed_etcd(members: &[Facts]) -> Option<Finding> {
    let names: Vec<_> = members
        .iter()
        .filter(|member| member.is_hash_too_long)
        .map(|member| member.name.as_str())
        .collect();
    let reason = format!(
        "{} (needs --hash-etcd, because etcd applies no write while it hashes)",
        names.join(", ")
    );
    let remedy = "Run with --hash-etcd when a pause of 1 to 2 seconds per GB of data does no harm.";
    (!names.is_empty()).then(|| Verdict::unknown(&reason, remedy).of("hashes of etcd", None))
}

/// Whether etcd may have included compacted records in a hash. It does that if no key exists at the
/// hashed revision, until it has deleted them. `hash_revision` must be set.
///
/// Source: etcd 3.5 to 3.7, `WriteKeyValue` in `server/storage/mvcc/hash.go`.
pub async fn may_be_wrong_in_etcd(connection: &Connection, hash: &HashKvResponse) -> bool {
    if hash.compact_revision <= 0 {
        return false;
    }
    let all_keys = RangeRequest {
        count_only: true,
        serializable: true,
        ..with_prefix(&Bytes::new(), hash.hash_revision)
    };
    let found = connection.clone().kv().range(all_keys).await;
    !found.is_ok_and(|found| found.get_ref().count > 0)
}

/// Describes the differing hashes of the members with these names.
fn difference(hashes: &[(&str, &HashKvResponse)]) -> Verdict {
    let (_, first) = hashes[0];
    let each: Vec<_> = hashes
        .iter()
        .map(|(name, hash)| format!("{name} has {}", hash.hash))
        .collect();
    let evidence = format!(
        "the data differs at revision {}: {}",
        first.hash_revision,
        each.join(", ")
    );
    Verdict::ok(evidence).critical(DIFFERS)
}

/// Rates the errors that the members with these names have returned instead of a hash.
fn worst_error(errors: &[(&str, &str)]) -> Option<Verdict> {
    let find = |part: &str| errors.iter().find(|(_, error)| error.contains(part));
    if let Some((name, error)) = find("DataLoss") {
        return Some(Verdict::ok(format!("{name}: {error}")).critical(
            "Its data is damaged. Run `quorate member repair NAME`, or in etcd mode `quorate \
             member replace`.",
        ));
    }
    if let Some((name, _)) = find("future revision") {
        let evidence = format!("the data differs: {name} lacks a revision that another member has");
        return Some(Verdict::ok(evidence).critical(DIFFERS));
    }
    let (name, error) = errors.first()?;
    Some(Verdict::unknown(
        &format!("{name}: {error}"),
        "Run again when all voters are healthy, as a user with the role root.",
    ))
}
