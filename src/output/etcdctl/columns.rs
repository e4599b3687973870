//! Replies about members and endpoints as rows of texts. `simple` joins them with commas and
//! `table` draws them.

use quorate_client::gotext::human_bytes;
use quorate_offline::etcd_files::{FileHash, FileStatus};
use quorate_proto::etcdserverpb::{
    HashKvResponse, MemberAddResponse, MemberListResponse, StatusResponse,
};

/// The health of one endpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Health {
    pub endpoint: String,
    /// Duration of the request as printed. Empty if there was no connection.
    pub took: String,
    /// Why it is not healthy.
    pub error: Option<String>,
}

/// Column titles and the rows below them.
pub(crate) struct Rows<const N: usize> {
    pub titles: [&'static str; N],
    pub rows: Vec<[String; N]>,
}

pub(crate) fn members(reply: &MemberListResponse) -> Rows<6> {
    let rows = reply.members.iter().map(|member| {
        [
            format!("{:x}", member.id),
            if member.name.is_empty() {
                "unstarted"
            } else {
                "started"
            }
            .to_owned(),
            member.name.clone(),
            member.peer_ur_ls.join(","),
            member.client_ur_ls.join(","),
            member.is_learner.to_string(),
        ]
    });
    Rows {
        titles: [
            "ID",
            "Status",
            "Name",
            "Peer Addrs",
            "Client Addrs",
            "Is Learner",
        ],
        rows: rows.collect(),
    }
}

pub(crate) fn health(list: &[Health]) -> Rows<4> {
    let rows = list.iter().map(|health| {
        let error = health.error.clone().unwrap_or_default();
        [
            health.endpoint.clone(),
            health.error.is_none().to_string(),
            health.took.clone(),
            error,
        ]
    });
    Rows {
        titles: ["endpoint", "health", "took", "error"],
        rows: rows.collect(),
    }
}

pub(crate) fn status(list: &[(String, StatusResponse)]) -> Rows<16> {
    let titles = [
        "endpoint",
        "ID",
        "version",
        "storage version",
        "db size",
        "in use",
        "percentage not in use",
        "quota",
        "is leader",
        "is learner",
        "raft term",
        "raft index",
        "raft applied index",
        "errors",
        "downgrade target version",
        "downgrade enabled",
    ];
    let rows = list.iter().map(|(endpoint, status)| {
        let member = status.header.as_ref().map_or(0, |header| header.member_id);
        let downgrade = status.downgrade_info.clone().unwrap_or_default();
        [
            endpoint.clone(),
            format!("{member:x}"),
            status.version.clone(),
            status.storage_version.clone(),
            human_bytes(bytes(status.db_size)),
            human_bytes(bytes(status.db_size_in_use)),
            format!("{}%", percent_unused(status.db_size, status.db_size_in_use)),
            human_bytes(bytes(status.db_size_quota)),
            (status.leader == member).to_string(),
            status.is_learner.to_string(),
            status.raft_term.to_string(),
            status.raft_index.to_string(),
            status.raft_applied_index.to_string(),
            status.errors.join(", "),
            downgrade.target_version,
            downgrade.enabled.to_string(),
        ]
    });
    Rows {
        titles,
        rows: rows.collect(),
    }
}

pub(crate) fn hashes(list: &[(String, HashKvResponse)]) -> Rows<3> {
    let rows = list.iter().map(|(endpoint, reply)| {
        [
            endpoint.clone(),
            reply.hash.to_string(),
            reply.hash_revision.to_string(),
        ]
    });
    Rows {
        titles: ["endpoint", "hash", "hash_revision"],
        rows: rows.collect(),
    }
}

/// Returns the row for a backup. As in etcdutl, the hash is hexadecimal.
pub(crate) fn file_status(status: &FileStatus) -> Rows<5> {
    let FileStatus {
        hash,
        revision,
        keys,
        bytes,
        version,
    } = status;
    let row = [
        format!("{hash:x}"),
        revision.to_string(),
        keys.to_string(),
        human_bytes(*bytes),
        version.clone(),
    ];
    Rows {
        titles: ["hash", "revision", "total keys", "total size", "version"],
        rows: vec![row],
    }
}

pub(crate) fn file_hash(hash: &FileHash) -> Rows<3> {
    let row = [
        hash.hash.to_string(),
        hash.revision.to_string(),
        hash.compact_revision.to_string(),
    ];
    Rows {
        titles: ["hash", "hash revision", "compact revision"],
        rows: vec![row],
    }
}

/// Converts a size, which is signed in the protocol but never negative.
fn bytes(size: i64) -> u64 {
    size.max(0).unsigned_abs()
}

/// Unused part of the file in percent, rounded up.
fn percent_unused(size: i64, in_use: i64) -> i128 {
    match size {
        0 => 0,
        size => 100 - i128::from(in_use) * 100 / i128::from(size),
    }
}

/// Returns the entries of `--initial-cluster` for an added member, which will be called `name`.
pub(crate) fn initial_cluster(name: &str, reply: &MemberAddResponse) -> Vec<String> {
    let added = reply.member.as_ref().map_or(0, |member| member.id);
    let entries = reply.members.iter().flat_map(|member| {
        let name = if member.id == added {
            name
        } else {
            &member.name
        };
        member
            .peer_ur_ls
            .iter()
            .map(move |url| format!("{name}={url}"))
    });
    entries.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_unused_part_is_in_whole_percent() {
        assert_eq!(percent_unused(20_480, 20_480), 0);
        assert_eq!(percent_unused(20_480, 16_384), 20);
        assert_eq!(percent_unused(1000, 999), 1);
        assert_eq!(percent_unused(0, 0), 0);
    }
}
