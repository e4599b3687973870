//! The inner parts of a member, for the simulator, disk tests, fuzz targets and micro-benchmarks.
//!
//! They connect these parts to their own clock, network and disk. Commands use none of them.

pub use crate::{
    api::{
        auth::AuthService,
        cluster::ClusterService,
        coordination::{Claim, LocalClient, Won},
        grpc::{
            credentials::RequestCredentials,
            error::{ApiError, PREFIX_QUOTA_EXCEEDED},
        },
        json_gateway::object_scanner::ObjectScanner,
        kv::{
            local::{delete_range, local_range, local_txn, put},
            writes::compact,
        },
        lease::LeaseService,
        watch::{message::WatchMessage, spec},
    },
    offline::recovery::force_new_cluster,
    peer::{
        Detour, EtcdCluster, Inbound, LeaderFuture, LeaderLink, Routes, SnapshotReceiver,
        SnapshotSender, StreamDecoder, StreamKind, Transport,
        join::{KnownMember, MemberReport, NewcomerReport, Query, Report, Standing, Stopping},
        message_type,
    },
    security::users::{
        Authenticator, RandomNumbers,
        passwords::{Hashing, PasswordError, Passwords},
    },
    server::{
        ApplyTask, Assembly, BackendFiles, BackendSnapshotSource, Defragmentation, Flushing,
        Identity, NewStateFile, OnDisk, Parts, Progress, RequestLimits, ServerHandle, StoreHistory,
        SweepProgress, Wake,
        consensus::{
            group_writer::{GroupWriter, Persisted, StartWriter},
            node_handle::NodeStatus,
            node_loop::{LoopOptions, Turn},
        },
        first_proposal_id,
        join::{
            link::{JoinLink, Participant},
            manager::Manager,
            newcomer::Newcomer,
            rules::{entering::Entry, leaderless::Diagnosis},
        },
        metrics::Metrics,
        peers_of, publish, run_background_jobs,
        watch::{
            handle::WatchHandle,
            stream::{WatchRequests, WatchResponses},
        },
    },
    startup::{OpenedMember, open_member, replace_state_and_log},
    watch::ranges::{End, RangeIndex},
};
