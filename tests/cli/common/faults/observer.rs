//! The observer: watches all keys from the first revision on, and builds the ledger.
//!
//! When a member fails, the watch is resumed at the next one.

use std::{sync::Arc, time::Duration};

use quorate_proto::etcdserverpb::WatchResponse;
use quorate_verify::history::LedgerRevision;
use tokio::time::timeout;

use super::context::RunContext;
use crate::common::{Clients, StoreWatch};

/// After this time without a response, the observer changes to the next member.
const SILENCE_MAX: Duration = Duration::from_millis(700);
const FIRST_REVISION: i64 = 2;

/// Adds the events of a response to the ledger. The error is a finding: a revision is missing or
/// repeated.
pub fn extend(
    ledger: &mut Vec<LedgerRevision>,
    next: &mut i64,
    response: WatchResponse,
) -> Result<(), String> {
    if response.canceled {
        let reason = response.cancel_reason;
        let compacted = response.compact_revision;
        return Err(format!(
            "a watch from revision {next} is cancelled: {reason:?}, compacted {compacted}"
        ));
    }
    let first = *next;
    for event in response.events {
        let revision = event.kv.as_ref().map_or(0, |kv| kv.mod_revision);
        match ledger.last_mut() {
            Some(last) if last.revision == revision && revision >= first => last.events.push(event),
            _ if revision == *next => {
                ledger.push(LedgerRevision {
                    revision,
                    events: vec![event],
                });
                *next += 1;
            }
            _ => {
                return Err(format!(
                    "received revision {revision}, expected {next}: {event:?}"
                ));
            }
        }
    }
    Ok(())
}

/// Watches until the last revision of the run. The error is a finding.
pub async fn observe(context: Arc<RunContext>) -> Result<Vec<LedgerRevision>, String> {
    let mut ledger: Vec<LedgerRevision> = Vec::new();
    let mut next = FIRST_REVISION;
    for index in (0..context.direct.len()).cycle() {
        let opened = timeout(context.patience(SILENCE_MAX), async {
            let clients = Clients::try_to(&context.direct[index]).await?;
            StoreWatch::from(&clients, next).await.ok()
        });
        let Ok(Some(mut watch)) = opened.await else {
            tokio::time::sleep(Duration::from_millis(20)).await;
            continue;
        };
        loop {
            if context.last_revision().is_some_and(|last| next > last) {
                return Ok(ledger);
            }
            match timeout(context.patience(SILENCE_MAX), watch.next()).await {
                Ok(Ok(response)) => {
                    extend(&mut ledger, &mut next, response)
                        .map_err(|text| format!("observer at member {index}: {text}"))?;
                    context.observe(next - 1);
                }
                Ok(Err(_)) | Err(_) => break,
            }
        }
    }
    unreachable!("a cycle of members does not end")
}
