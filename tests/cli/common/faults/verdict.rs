//! Checks the recorded history of a run.

use std::{collections::BTreeMap, fmt::Write, fs, path::Path};

use quorate_proto::{
    etcdserverpb::{DeleteRangeRequest, PutRequest},
    mvccpb::{Event, event::EventType},
};
use quorate_verify::{
    check::{Options, Quiet, check_all},
    history::{Call, History, LedgerRevision, ObservedHash, Operation, Outcome},
};
use tokio::time::timeout;

use super::{context::RunContext, mutations, nemesis::EventLog, observer::extend};
use crate::common::{Clients, DEADLINE, StoreWatch};

/// All processes share one clock. The server counts lease time in ticks, and one tick may have
/// begun.
const CLOCK_ERROR_PERMILLE: u64 = 0;
/// Prefix of the keys that Go's client writes. Its requests are not in our history.
const EXTERNAL_PREFIX: &[u8] = b"porcupine/";
/// Client numbers for external writes. Our clients have lower numbers.
const EXTERNAL_CLIENTS: u32 = 1 << 16;

/// Checks that all members have the same hash at one revision, and the ledger's history above their
/// compact revisions.
pub async fn compare_members(
    context: &RunContext,
    members: &[usize],
    last: i64,
    findings: &mut Vec<String>,
) {
    let mut hashes: BTreeMap<(u32, i64), Vec<u64>> = BTreeMap::new();
    for &at in members {
        let endpoint = &context.direct[at];
        let member = context.ids[at];
        let member_history = timeout(DEADLINE, async {
            let mut clients = Clients::to(endpoint).await;
            let hash = clients
                .hash_kv(last)
                .await
                .map_err(|status| status.to_string())?;
            context.recorder.hash(ObservedHash {
                member,
                revision: last,
                compact_revision: hash.compact_revision,
                hash: hash.hash,
            });
            hashes
                .entry((hash.hash, hash.compact_revision))
                .or_default()
                .push(member);
            let mut next = hash.compact_revision.max(1) + 1;
            let mut own: Vec<LedgerRevision> = Vec::new();
            let mut watch = StoreWatch::from(&clients, next)
                .await
                .map_err(|status| status.to_string())?;
            while next <= last {
                extend(
                    &mut own,
                    &mut next,
                    watch.next().await.map_err(|status| status.to_string())?,
                )?;
            }
            Ok::<_, String>(own)
        });
        match member_history.await {
            Ok(Ok(own)) => findings.extend(
                context
                    .recorder
                    .compare(&own)
                    .map(|text| format!("member {member:x}: {text}")),
            ),
            Ok(Err(text)) => findings.push(format!(
                "the history of member {member:x} cannot be read: {text}"
            )),
            Err(_) => findings.push(format!(
                "the history of member {member:x} was not read within {DEADLINE:?}"
            )),
        }
    }
    if hashes.len() > 1 {
        findings.push(format!(
            "members have different hashes at revision {last}: {hashes:x?}"
        ));
    }
}

/// Adds the writes of external clients as requests with an unknown outcome.
pub fn add_unrecorded_writes(history: &mut History) {
    let end = history
        .operations
        .iter()
        .map(|operation| operation.ended)
        .max()
        .unwrap_or(0);
    let events = history
        .ledger
        .revisions
        .iter()
        .flat_map(|revision| &revision.events);
    let external: Vec<Call> = events.filter_map(external_write).collect();
    for (client, call) in (EXTERNAL_CLIENTS..).zip(external) {
        let outcome = Outcome::Unknown("sent by another client".to_owned());
        history.operations.push(Operation {
            client,
            member: 0,
            call,
            begun: 0,
            ended: end,
            outcome,
        });
    }
}

fn external_write(event: &Event) -> Option<Call> {
    let kv = event
        .kv
        .as_ref()
        .filter(|kv| kv.key.starts_with(EXTERNAL_PREFIX))?;
    Some(if event.r#type == EventType::Delete as i32 {
        Call::DeleteRange(DeleteRangeRequest {
            key: kv.key.clone(),
            ..Default::default()
        })
    } else {
        Call::Put(PutRequest {
            key: kv.key.clone(),
            value: kv.value.clone(),
            ..Default::default()
        })
    })
}

/// Applies each mutation to a valid history. Returns those that the checkers do not detect.
pub fn undetected_mutations(history: &History) -> Vec<String> {
    let mut undetected_mutations = Vec::new();
    for (what, mutate) in mutations::ALL {
        let mut mutated = history.clone();
        if !mutate(&mut mutated) {
            undetected_mutations.push(format!(
                "the history contains nothing to change so that {what}"
            ));
        } else if check_all(&mutated, &Options::default()).findings.is_empty() {
            undetected_mutations.push(format!("the checkers do not detect that {what}"));
        }
    }
    undetected_mutations
}

/// Runs all checkers on the history. An undecided check is a finding too.
pub fn check(history: &History, quiet: Quiet, has_etcd: bool, event_log: &EventLog) -> Vec<String> {
    let options = Options {
        clock_error_permille: CLOCK_ERROR_PERMILLE,
        quiet: Some(quiet),
        headers_report_progress: !has_etcd,
        may_lack_prev_kv: has_etcd,
        may_report_overdue_leases: has_etcd,
        ..Options::default()
    };
    let report = check_all(history, &options);
    event_log.note(&format!("{:?}", report.judged));
    let open = report
        .undecided
        .iter()
        .map(|text| format!("undecided: {text}"));
    report
        .findings
        .iter()
        .map(ToString::to_string)
        .chain(open)
        .collect()
}

/// Writes findings, faults and history into the run's directory.
pub fn report(dir: &Path, event_log: &EventLog, history: &History, findings: &[String]) {
    let mut text = String::new();
    let mut operations: Vec<&Operation> = history.operations.iter().collect();
    operations.sort_by_key(|operation| operation.begun);
    for operation in operations {
        writeln!(text, "{operation:?}").expect("writing to a string succeeds");
    }
    for stream in &history.streams {
        writeln!(text, "{stream:?}").expect("writing to a string succeeds");
    }
    for revision in &history.ledger.revisions {
        writeln!(text, "{revision:?}").expect("writing to a string succeeds");
    }
    for (name, text) in [
        ("findings.txt", findings.join("\n")),
        ("faults.txt", event_log.text()),
        ("history.txt", text),
    ] {
        if let Err(error) = fs::write(dir.join(name), text) {
            println!("{name} cannot be written: {error}");
        }
    }
}
