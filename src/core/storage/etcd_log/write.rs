//! Writes a log for etcd that begins with a snapshot.
//!
//! Without the snapshot, etcd would send only the log to a member that joins later. That member
//! would serve without the data.

use std::io::{self, Write};

use prost::Message;
use quorate_raft::{Configuration, HardState, LogPoint};

use super::records::{
    CRC, ENTRY, EtcdLog, HARD_STATE, HardStateRecord, METADATA, Metadata, Record, SNAPSHOT,
    SnapshotRecord,
};

/// Name of the first file of a log.
pub const FIRST_FILE: &str = "0000000000000000-0000000000000000.wal";

/// Writes the only file of a log. Its snapshot is at `log.start`, where `configuration` is in
/// force.
///
/// # Errors
/// If a write to `file` fails.
pub fn write_etcd_log(
    log: &EtcdLog,
    configuration: &Configuration,
    file: &mut dyn Write,
) -> io::Result<()> {
    let mut frame = Vec::new();
    let mut crc = 0;
    let mut add = |kind, data| {
        frame.clear();
        push(&mut frame, &mut crc, kind, data);
        file.write_all(&frame)
    };
    add(CRC, Vec::new())?;
    add(
        METADATA,
        Metadata {
            member_id: log.member_id,
            cluster_id: log.cluster_id,
        }
        .encode_to_vec(),
    )?;
    add(SNAPSHOT, SnapshotRecord::default().encode_to_vec())?;
    let LogPoint { index, term } = log.start;
    let configuration = ConfState::of(configuration).encode_to_vec();
    if index > 0 {
        add(
            SNAPSHOT,
            SnapshotRecord {
                index,
                term,
                configuration,
            }
            .encode_to_vec(),
        )?;
    }
    for entry in &log.entries {
        add(ENTRY, entry.encode_to_vec())?;
    }
    let HardState { term, vote, commit } = log.hard_state;
    add(
        HARD_STATE,
        HardStateRecord { term, vote, commit }.encode_to_vec(),
    )
}

/// Appends a frame with a record.
pub(super) fn push(file: &mut Vec<u8>, crc: &mut u32, kind: u64, data: Vec<u8>) {
    *crc = crc32c::crc32c_append(*crc, &data);
    let record = Record {
        kind,
        crc: *crc,
        data: data.into(),
    }
    .encode_to_vec();
    let padding = record.len().next_multiple_of(8) - record.len();
    let top = if padding == 0 {
        0
    } else {
        0x80 | padding as u64
    };
    file.extend_from_slice(&(record.len() as u64 | top << 56).to_le_bytes());
    file.extend_from_slice(&record);
    file.resize(file.len() + padding, 0);
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct ConfState {
    #[prost(uint64, repeated, packed = "false", tag = "1")]
    voters: Vec<u64>,
    #[prost(uint64, repeated, packed = "false", tag = "2")]
    learners: Vec<u64>,
    #[prost(bool, optional, tag = "5")]
    auto_leave: Option<bool>,
}

impl ConfState {
    pub(super) fn of(configuration: &Configuration) -> Self {
        Self {
            voters: configuration.voters.clone(),
            learners: configuration.learners.clone(),
            auto_leave: Some(false),
        }
    }

    pub(super) fn into_configuration(mut self) -> Configuration {
        self.voters.sort_unstable();
        self.learners.sort_unstable();
        Configuration {
            voters: self.voters,
            learners: self.learners,
            ..Configuration::default()
        }
    }
}
