//! The inner parts of a member, for the simulator, disk tests, fuzz targets and micro-benchmarks.
//!
//! They connect these parts to their own clock, network and disk. Commands use none of them.

pub use quorate_api::{
    auth::AuthService,
    cluster::ClusterService,
    coordination::{Claim, LocalClient, Won},
    grpc::credentials::RequestCredentials,
    kv::{
        local::{delete_range, local_range, local_txn, put},
        writes::compact,
    },
    lease::LeaseService,
    watch::{message::WatchMessage, spec},
};
pub use quorate_http::json_gateway::object_scanner::ObjectScanner;
pub use quorate_offline::recovery::force_new_cluster;
pub use quorate_peer::{
    Detour, EtcdCluster, HashScope, Inbound, LeaderFuture, LeaderLink, Routes, SnapshotReceiver,
    SnapshotSender, SnapshotSource, StreamDecoder, StreamKind, Transport,
    history::Meetings,
    join::{KnownMember, MemberReport, NewcomerReport, Query, Report, Standing, Stopping},
    message_type,
};
pub use quorate_security::users::{
    Authenticator, RandomNumbers,
    passwords::{Hashing, PasswordError, Passwords},
};
pub use quorate_server::{
    ApplyTask, Assembly, BackendFiles, BackendSnapshotSource, Defragmentation, Flushing, Identity,
    Initiator, NewStateFile, OnDisk, Parts, Progress, ServerHandle, StoreHistory, SweepProgress,
    Waiting, Wake,
    api_error::{ApiError, PREFIX_QUOTA_EXCEEDED},
    consensus::{
        group_writer::{GroupWriter, Persisted, StartWriter},
        node_handle::NodeStatus,
        node_loop::{LoopOptions, Turn},
    },
    corruption::check_data_at_start,
    first_proposal_id,
    history::{
        guard::{Findings, Guard, Network},
        rules::{conflicts::Duty, recovery::Prospect},
    },
    join::{
        link::{JoinLink, Participant},
        manager::Manager,
        newcomer::Newcomer,
        rules::{entering::Entry, leaderless::Diagnosis},
    },
    members::changes::{NewRole, add_member},
    metrics::Metrics,
    peers_of, publish,
    watch::{
        handle::WatchHandle,
        stream::{WatchRequests, WatchResponses},
    },
};
pub use quorate_startup::{OpenedMember, job_tasks, open_member, replace_state_and_log};
pub use quorate_watch::ranges::{End, RangeIndex};
