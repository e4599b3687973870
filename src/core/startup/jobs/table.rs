//! The table of all background jobs of a member.
//!
//! To add a job, write a function `async fn(server: &ServerHandle, rounds: Rounds)` with a loop that
//! calls `rounds.wait()`, and give it a row. The process and the simulator then run it.
//! `QUORATE_UPDATE_SCRIPTS=1 cargo test -p quorate-startup manual` updates `ARCHITECTURE.md`.

use std::time::Duration;

use futures_util::future::BoxFuture;
use quorate_http::v2::expire_nodes;
use quorate_server::{
    Rounds, ServerHandle,
    commit_check::check_commits,
    corruption::{compare_all_data, compare_changes, stop_if_excluded},
    disk::{
        auto_compaction::{compact_automatically, round_interval},
        space::{disarm_nospace, warn_of_short_space},
    },
    follow_memory,
    idle_time::record_idle_time,
    leases::{
        checkpoints::{CHECKPOINT_INTERVAL, checkpoint_leases, clear_checkpoints},
        expiry::expire_leases,
    },
    members::{cluster_version::decide_versions, preference::prefer_leaders, standby::measure_lag},
    notices::announce_leadership,
    request_timeouts::expire_requests,
    rounds::{
        Period::{self, Every, Second, Setting},
        Role,
    },
    tokens::{measure_token_age, renew_tokens},
};

use super::machine::{
    Machine, check_reachability, estimate_recovery, guard_history, look_up_peers,
    remove_etcd_files, report_histories, save_last_run, share_disk_space,
};
use super::moved::follow_moved_members;

/// A row of [`JOBS`].
pub(crate) struct Job {
    pub name: &'static str,
    pub role: Role,
    pub period: Period,
    pub function: Function,
    #[cfg_attr(
        not(test),
        expect(dead_code, reason = "a test writes it into the manual")
    )]
    pub purpose: &'static str,
}

/// The function of a job, by its first argument.
pub(crate) enum Function {
    Server(for<'a> fn(&'a ServerHandle, Rounds) -> BoxFuture<'a, ()>),
    /// It needs real files or sockets, so the simulator leaves it out.
    Machine(for<'a> fn(&'a Machine, Rounds) -> BoxFuture<'a, ()>),
}

macro_rules! jobs {
    ($($name:literal: $role:ident, $period:expr, $function:ident($needs:ident), $purpose:literal;)*) => {
        pub(crate) const JOBS: &[Job] = &[$(Job {
            name: $name,
            role: Role::$role,
            period: $period,
            function: Function::$needs(|it, rounds| Box::pin($function(it, rounds))),
            purpose: $purpose,
        }),*];
    };
}

jobs! {
    // name: role, period, function(what it needs),
    "request timeouts": Member, Second, expire_requests(Server),
        "ends the requests that have waited too long";
    "memory": Member, Second, follow_memory(Server),
        "divides the memory again, as resident data or its limit changes";
    "commit check": Member, Second, check_commits(Server),
        "notices that the cluster has a leader but commits nothing";
    "versions": Leader, Second, decide_versions(Server),
        "decides the cluster version, and the first format";
    "election event": Leader, Second, announce_leadership(Server),
        "records its election, and a recovery before that, among the events";
    "idle time": Leader, Second, record_idle_time(Server),
        "records the time while nothing is written, if a pause would mislead";
    "preferred leader": Member, Second, prefer_leaders(Server),
        "returns leadership to a preferred member";
    "standby lag": Standby, Every(Duration::from_millis(200)), measure_lag(Server),
        "measures the lag with a linearizable read";
    "recovery space": Standby, Second, estimate_recovery(Server),
        "reports the free space that a recovery would need";

    "lease expiry": Leader, Second, expire_leases(Server),
        "revokes the leases that were not renewed";
    "lease checkpoints": Leader, Every(CHECKPOINT_INTERVAL), checkpoint_leases(Server),
        "replicates the remaining time of long leases, if that is turned on";
    "old checkpoints": Member, Second, clear_checkpoints(Server),
        "clears the checkpoints that a renewal has overtaken";
    "node expiry": Leader, Second, expire_nodes(Server),
        "deletes the expired nodes of the HTTP keys API";
    "token age": Member, TOKEN_PERIOD, measure_token_age(Server),
        "notes the applied index, from which the age of a token follows";
    "token renewal": Member, Second, renew_tokens(Server),
        "renews the tokens in use; the leader deletes expired ones";

    "compaction": Member, COMPACTION_PERIOD, compact_automatically(Server),
        "samples the revision; the leader compacts";
    "space warning": Serving, Second, warn_of_short_space(Server),
        "logs that the space quota or the disk is nearly full";
    "end of NOSPACE": Serving, Second, disarm_nospace(Server),
        "disarms the alarm when there is space again";

    "hash of changes": Serving, CHANGES_PERIOD, compare_changes(Server),
        "compares new changes and compactions between the members";
    "hash of all data": Serving, ALL_DATA_PERIOD, compare_all_data(Server),
        "compares all data between the members";
    "exclusion": Serving, Second, stop_if_excluded(Server),
        "stops this member when an alarm names it as damaged";

    "history guard": Member, Second, guard_history(Machine),
        "asks the processes without a link for their history";
    "history alarm": Member, Second, report_histories(Machine),
        "reports other histories; the leader raises an alarm";
    "peer lookup": Member, Every(Duration::from_secs(1)), look_up_peers(Machine),
        "finds the other members until this one has applied its own addition";
    "moved members": Member, Second, follow_moved_members(Machine),
        "finds members at their new addresses through the list";
    "disk reports": Serving, Second, share_disk_space(Machine),
        "exchanges the free disk space with the other voters";
    "reachability": Serving, Second, check_reachability(Machine),
        "hands leadership over if no voter can connect to the leader";
    "last run": Serving, Second, save_last_run(Machine),
        "saves the peers, which a repair needs";
    "etcd's files": Serving, Second, remove_etcd_files(Machine),
        "removes them when etcd mode has ended";
}

const TOKEN_PERIOD: Period = Setting("1/4 of `--auth-token-ttl`", |server| {
    Some(server.auth.token_expiry.interval())
});
const COMPACTION_PERIOD: Period = Setting("1/10 of the retention, at most 10 s", round_interval);
/// The comparison runs twice per interval, so that a difference is found within one interval.
const CHANGES_PERIOD: Period = Setting("1/2 of `--compact-hash-check-time`", |server| {
    Some(server.config.hash_check_interval? / 2)
});
const ALL_DATA_PERIOD: Period = Setting("`--corrupt-check-time`", |server| {
    Some(server.config.corrupt_check_interval).filter(|interval| !interval.is_zero())
});
