//! Converts between the entries of etcd's log and ours. Requests keep their bytes.

use bytes::Bytes;
use prost::Message;
use quorate_raft::{LogEntry, LogKind, change_entry};
use quorate_storage::etcd_log::EtcdEntry;

use crate::{
    apply::{Command, Proposal},
    membership::MemberChange,
};

/// Converts an entry of etcd. `None` if this build cannot apply it.
pub fn to_log_entry(entry: &EtcdEntry) -> Option<LogEntry> {
    let EtcdEntry {
        kind,
        term,
        index,
        data,
    } = entry.clone();
    match kind {
        EtcdEntry::REQUEST if is_request_of_etcd(&data) => Some(LogEntry {
            index,
            term,
            kind: LogKind::Proposal,
            data,
            context: Bytes::new(),
        }),
        EtcdEntry::CONF_CHANGE => MemberChange::from_etcd(data)
            .map(|change| change_entry(index, term, change.step(), change.encode_to_vec().into())),
        _ => None,
    }
}

/// The reverse of [`to_log_entry`]. `None` if etcd does not know the entry.
pub fn to_etcd_entry(
    LogEntry {
        index,
        term,
        kind,
        data,
        context,
    }: LogEntry,
) -> Option<EtcdEntry> {
    match kind {
        LogKind::ConfChange => Some(EtcdEntry {
            kind: EtcdEntry::CONF_CHANGE,
            term,
            index,
            data: MemberChange::from_context(&context)?.to_etcd(),
        }),
        LogKind::Proposal => is_request_of_etcd(&data).then_some(EtcdEntry {
            kind: EtcdEntry::REQUEST,
            term,
            index,
            data,
        }),
    }
}

fn is_request_of_etcd(data: &Bytes) -> bool {
    // etcd logs an alarm of any kind that a client sends.
    let is_known =
        |command: Command| command.is_known_to_etcd() || matches!(command, Command::Alarm(_));
    data.is_empty()
        || Proposal::decode(data.clone()).is_ok_and(|proposal| is_known(proposal.command))
}
