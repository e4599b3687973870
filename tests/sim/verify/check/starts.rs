//! Checks restarts: a member does not return state that is older than what was seen
//! before it started.
//!
//! Serializable reads may be old, but not that old. A member serves clients only after it has
//! caught up. Otherwise keys would disappear for clients, and requests would bypass users that were
//! set up while the member was down.

use super::{
    super::history::{History, Moment, Start},
    finding::{self, Finding, Findings, seconds},
    known::ObservedRevisions,
};

pub(crate) const BEHIND: &str = "a member that has started is not behind what was seen before";

pub(crate) fn check(history: &History, known: &ObservedRevisions) -> Vec<Finding> {
    let mut findings = Findings::default();
    for (index, operation) in history.operations.iter().enumerate() {
        let Some((start, floor)) =
            revision_before_start(history, known, operation.member, operation.begun)
        else {
            continue;
        };
        if let Some(returned) = operation
            .header_revision()
            .filter(|returned| *returned < floor)
        {
            findings.add(BEHIND, || {
                format!(
                    "{floor} was seen before the start at {}, {returned} in {}",
                    seconds(start),
                    finding::operation(history, index)
                )
            });
        }
    }
    for (index, stream) in history.streams.iter().enumerate() {
        let Some((start, floor)) =
            revision_before_start(history, known, stream.member, stream.begun)
        else {
            continue;
        };
        let created = stream
            .responses
            .iter()
            .filter(|(_, response)| response.created && !response.canceled);
        let returned = created
            .filter_map(|(_, response)| Some(response.header.as_ref()?.revision))
            .min();
        if let Some(returned) = returned.filter(|returned| *returned < floor) {
            findings.add(BEHIND, || {
                let client = stream.client;
                let member = stream.member;
                let start = seconds(start);
                format!(
                    "{floor} was seen before the start at {start}, {returned} by stream {index} of client {client} from {member:x}"
                )
            });
        }
    }
    findings.into_vec()
}

/// Returns the member's last start before a request, and the highest revision seen
/// before that start.
fn revision_before_start(
    history: &History,
    known: &ObservedRevisions,
    member: u64,
    begun: Moment,
) -> Option<(Moment, i64)> {
    let starts = history.starts.iter().filter(
        |Start {
             member: started,
             at,
         }| *started == member && *at <= begun,
    );
    let start = starts.map(|start| start.at).max()?;
    Some((start, known.floor(start)))
}

#[cfg(test)]
mod tests {
    use quorate_proto::etcdserverpb::{ResponseHeader, WatchResponse};

    use super::{
        super::{
            super::history::WatchStream,
            testing::{Run, STEP, put, serializable},
        },
        *,
    };

    /// A put, a start of the member, and a serializable read that returns the state before the put.
    fn history() -> (History, usize) {
        let mut run = Run::default();
        run.ok(put("a", "1"));
        let start = run.clock + 1;
        let read = run.ok(serializable("a"));
        let mut history = run.history();
        history.starts.push(Start {
            member: 1,
            at: start,
        });
        history
            .answer_mut(read)
            .header_mut()
            .as_mut()
            .unwrap()
            .revision = 1;
        (history, read)
    }

    fn rules(history: &History) -> Vec<&'static str> {
        check(history, &ObservedRevisions::of(history))
            .iter()
            .map(|finding| finding.rule)
            .collect()
    }

    #[test]
    fn stale_response_after_a_start_is_found() {
        let (mut history, read) = history();
        assert_eq!(rules(&history), [BEHIND]);
        history
            .answer_mut(read)
            .header_mut()
            .as_mut()
            .unwrap()
            .revision = 2;
        assert!(rules(&history).is_empty());
    }

    #[test]
    fn member_without_a_restart_may_be_behind() {
        let (mut history, _) = history();
        history.starts[0].at = 0;
        assert!(rules(&history).is_empty());
        history.starts[0] = Start {
            member: 2,
            at: STEP * 2 + 1,
        };
        assert!(rules(&history).is_empty(), "another member has started");
    }

    #[test]
    fn stale_watch_after_a_start_is_found() {
        let (mut history, read) = history();
        history.operations.remove(read);
        let header = Some(ResponseHeader {
            revision: 1,
            ..ResponseHeader::default()
        });
        let created = WatchResponse {
            header,
            created: true,
            ..WatchResponse::default()
        };
        let begun = history.starts[0].at;
        history.streams.push(WatchStream {
            member: 1,
            begun,
            responses: vec![(begun, created)],
            ..WatchStream::default()
        });
        assert_eq!(rules(&history), [BEHIND]);
    }
}
