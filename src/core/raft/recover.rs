//! Prepares a log before a node runs on it: the first entries of a new cluster, and repairs after a
//! crash.

use bytes::Bytes;

use super::{
    AppliedState, MembershipChange, conf_change,
    log_store::{HardState, LogEntry, LogFault, LogKind, LogPoint, LogState, LogStore, LogWrite},
};

/// Writes the first entries of a new cluster's log: one committed entry of term 1 for each member.
/// By applying them, every member arrives at the same configuration. `members` are ids with the
/// context of their entries, in any order.
///
/// # Errors
/// [`LogFault::Io`] if the write or the sync fails, and [`LogFault::Failed`] if the log accepts no
/// more writes.
///
/// # Panics
/// If the log isn't empty or there are no members. Callers check both.
///
/// Source: `bootstrap.go` in `go.etcd.io/raft/v3`.
pub fn bootstrap(log: &dyn LogStore, mut members: Vec<(u64, Bytes)>) -> Result<(), LogFault> {
    assert!(
        log.state()?.is_empty(),
        "only an empty log can be given its first entries"
    );
    assert!(!members.is_empty(), "a cluster has members");
    members.sort_by_key(|(id, _)| *id);
    let mut entries = Vec::new();
    for (index, (id, context)) in (1..).zip(members) {
        entries.push(change_entry(
            index,
            1,
            MembershipChange::AddVoter(id),
            context,
        ));
    }
    let commit = entries.len() as u64;
    let hard_state = Some(HardState {
        term: 1,
        vote: 0,
        commit,
    });
    log.write(&[LogWrite {
        entries,
        hard_state,
        ..LogWrite::default()
    }])
}

/// Starts the empty log of a repaired member after the snapshot that it has fetched.
///
/// # Errors
/// [`LogFault::Io`] if the write or the sync fails, and [`LogFault::Failed`] if the log accepts no
/// more writes.
pub fn start_after_repair(
    log: &dyn LogStore,
    applied: &AppliedState,
    member: u64,
) -> Result<(), LogFault> {
    // The member's earlier vote is lost. A vote for itself keeps it from voting twice in this term.
    let hard_state = Some(HardState {
        term: applied.term,
        vote: member,
        commit: applied.index,
    });
    log.write(&[LogWrite {
        reset: Some(applied.point()),
        hard_state,
        ..LogWrite::default()
    }])
}

/// Returns the log entry of a membership change, for a log that no node runs on. The state machine
/// gets `context`.
pub fn change_entry(index: u64, term: u64, change: MembershipChange, context: Bytes) -> LogEntry {
    LogEntry {
        index,
        term,
        kind: LogKind::ConfChange,
        data: conf_change::encode(change),
        context,
    }
}

/// Records in the log that the snapshot of this index is about to replace the state file. Call it
/// before that happens, or [`recover`] takes the log for an older copy.
///
/// # Errors
/// [`LogFault::Io`] if the write or the sync fails, and [`LogFault::Failed`] if the log accepts no
/// more writes.
pub fn announce_snapshot(log: &dyn LogStore, index: u64) -> Result<(), LogFault> {
    log.write(&[LogWrite {
        snapshot_index: index,
        ..LogWrite::default()
    }])
}

/// Makes the log consistent with the backend's state, and returns its extent.
///
/// # Errors
/// Those of [`recovered_state`], and a failed write.
pub fn recover(log: &dyn LogStore, applied: &AppliedState) -> Result<LogState, LogFault> {
    let found = log.state()?;
    let state = recovered_state(log, applied)?;
    if state.start != found.start {
        log.write(&[LogWrite {
            reset: Some(state.start),
            hard_state: Some(state.hard_state),
            ..LogWrite::default()
        }])?;
    }
    Ok(state)
}

/// Returns the extent that [`recover`] would return, and changes nothing.
///
/// A flush never puts an entry into the state that the log has not synced. But a member can crash
/// after it has installed a snapshot and before it has reset the log. Then the log lacks the applied
/// position, or has another term there. All its entries are obsolete, and it starts again after the
/// applied position.
///
/// # Errors
/// [`LogFault::Gap`] if entries after the applied position are missing. [`LogFault::Behind`] if the
/// log lacks that position without such a snapshot. It may then also lack entries and votes on which
/// other members rely.
pub fn recovered_state(log: &dyn LogStore, applied: &AppliedState) -> Result<LogState, LogFault> {
    let mut state = log.state()?;
    if applied.index < state.start.index {
        return Err(LogFault::Gap {
            place: log.place(),
            first: state.start.index + 1,
            applied: applied.index,
        });
    }
    state.hard_state.term = state.hard_state.term.max(applied.term).max(state.last.term);
    if term_at(log, &state, applied.index)? != Some(applied.term) {
        let is_snapshot =
            state.start.index < applied.index && applied.index <= state.snapshot_index;
        if !is_snapshot {
            return Err(LogFault::Behind {
                place: log.place(),
                last: state.last.index,
                applied: applied.point(),
            });
        }
        state.start = applied.point();
        state.last = applied.point();
    }
    // The commit index is written with other records, so it may lag. It must lie within the log.
    let commit = state.hard_state.commit;
    state.hard_state.commit = commit.clamp(applied.index, state.last.index);
    Ok(state)
}

/// Whether the log is durable up to the committed entry at `point`.
///
/// # Errors
/// If the entry at that index cannot be read, or is damaged or missing. If the log has changed
/// during the read, the result is `false` instead.
pub fn is_logged(log: &dyn LogStore, point: LogPoint) -> Result<bool, LogFault> {
    let state = log.state()?;
    if point.index <= state.start.index {
        return Ok(true);
    }
    if state.last.term == point.term {
        return Ok(state.last.index >= point.index);
    }
    // The log may still have an entry of another leader at that index.
    match term_at(log, &state, point.index) {
        Ok(term) => Ok(term == Some(point.term)),
        // A write has removed the entry meanwhile. The caller asks again.
        Err(_) if log.state()? != state => Ok(false),
        Err(fault) => Err(fault),
    }
}

/// Returns the term of the entry at `index`, or `None` after the end of the log.
fn term_at(log: &dyn LogStore, state: &LogState, index: u64) -> Result<Option<u64>, LogFault> {
    let LogPoint { index: start, term } = state.start;
    if index == start {
        return Ok(Some(term));
    }
    if index > state.last.index {
        return Ok(None);
    }
    Ok(log
        .entries(index, index + 1, u64::MAX)?
        .first()
        .map(|entry| entry.term))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::memory_log::MemoryLog;

    fn log(terms: &[u64], start: LogPoint) -> MemoryLog {
        let log = MemoryLog::default();
        let entries = (start.index + 1..)
            .zip(terms)
            .map(|(index, &term)| LogEntry {
                index,
                term,
                kind: LogKind::Proposal,
                data: Bytes::new(),
                context: Bytes::new(),
            })
            .collect();
        let hard_state = Some(HardState {
            term: 5,
            vote: 2,
            commit: start.index,
        });
        log.write(&[LogWrite {
            reset: Some(start),
            entries,
            hard_state,
            ..LogWrite::default()
        }])
        .unwrap();
        log
    }

    fn applied(index: u64, term: u64) -> AppliedState {
        AppliedState {
            index,
            term,
            ..AppliedState::default()
        }
    }

    #[test]
    fn entry_of_another_leader_does_not_count_as_logged() {
        let log = log(&[2, 2, 4], LogPoint { index: 5, term: 1 });
        let has = |index, term| is_logged(&log, LogPoint { index, term }).unwrap();
        assert!(has(3, 1) && has(7, 2) && has(8, 4));
        assert!(!has(9, 4) && !has(8, 3) && !has(8, 5));
    }

    #[test]
    fn a_log_that_has_the_applied_point_is_kept() {
        let log = log(&[1, 1, 4], LogPoint { index: 0, term: 0 });
        let state = recover(&log, &applied(2, 1)).unwrap();
        assert_eq!(
            (state.start.index, state.last),
            (0, LogPoint { index: 3, term: 4 })
        );
        assert_eq!(
            state.hard_state,
            HardState {
                term: 5,
                vote: 2,
                commit: 2
            }
        );
    }

    #[test]
    fn a_log_that_ends_before_the_installed_state_begins_anew_and_the_vote_is_kept() {
        let log = log(&[1, 1], LogPoint { index: 0, term: 0 });
        announce_snapshot(&log, 9).unwrap();
        let state = recover(&log, &applied(9, 5)).unwrap();
        assert_eq!(state.start, LogPoint { index: 9, term: 5 });
        assert_eq!(
            state.hard_state,
            HardState {
                term: 5,
                vote: 2,
                commit: 9
            }
        );
        assert_eq!(log.state().unwrap(), state);
    }

    #[test]
    fn a_log_with_another_term_at_the_installed_state_begins_anew() {
        let log = log(&[1, 1, 2, 2], LogPoint { index: 0, term: 0 });
        announce_snapshot(&log, 3).unwrap();
        assert_eq!(
            recover(&log, &applied(3, 4)).unwrap().last,
            LogPoint { index: 3, term: 4 }
        );
    }

    /// Regression: an older copy of a log was emptied, and its member then voted for a leader that
    /// lacked confirmed writes.
    #[test]
    fn a_log_that_lacks_the_state_without_a_snapshot_is_damaged_and_stays_unchanged() {
        let log = log(&[1, 1, 2, 2], LogPoint { index: 5, term: 1 });
        announce_snapshot(&log, 7).unwrap();
        let before = log.state().unwrap();
        for (index, term) in [(10, 2), (9, 3), (5, 2)] {
            let fault = recover(&log, &applied(index, term)).unwrap_err();
            assert!(matches!(fault, LogFault::Behind { .. }), "{fault}");
            assert_eq!(log.state().unwrap(), before);
        }
    }

    #[test]
    fn a_log_that_begins_above_the_state_is_a_fault_with_a_remedy() {
        let log = log(&[3], LogPoint { index: 10, term: 3 });
        let fault = recover(&log, &applied(9, 3)).unwrap_err().to_string();
        assert!(
            fault.contains("begins at index 11") && fault.contains("backup"),
            "{fault}"
        );
    }

    #[test]
    fn first_entries_are_in_order_of_id_and_committed() {
        let log = MemoryLog::default();
        bootstrap(
            &log,
            vec![(30, "c".into()), (4, "a".into()), (12, "b".into())],
        )
        .unwrap();
        let state = log.state().unwrap();
        assert_eq!(
            (state.last, state.hard_state),
            (
                LogPoint { index: 3, term: 1 },
                HardState {
                    term: 1,
                    vote: 0,
                    commit: 3
                }
            )
        );
        assert_eq!(
            log.all()
                .iter()
                .map(|entry| entry.context.clone())
                .collect::<Vec<_>>(),
            ["a", "b", "c"]
        );
    }
}
