//! Scenarios: kinds of runs that would show known bugs of etcd.
//!
//! Users or years of robustness tests found these bugs in etcd. Here each is a set of parameters,
//! and runs with them must have no findings.

use std::str::FromStr;

use super::{
    faults::Kind,
    plan::{MILLIS, Plan, SECONDS, Traffic, Watching},
};

/// A known bug of etcd, by the number of its issue, or another difficult situation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scenario {
    /// The applied index and the data were flushed separately. A crash under load fell between
    /// them.
    Issue13766,
    /// A single-member cluster acknowledged a write before its log was synced, and lost it in a
    /// crash.
    Issue14370,
    /// A crash during defragmentation left a mixture of two database files.
    Issue14685,
    /// A progress notification was sent before events of earlier revisions.
    Issue15220,
    /// A watch resumed on another member after a partition, and delivered old events.
    Issue15271,
    /// An event of a transaction was delivered twice.
    Issue17247,
    /// Events for a slow watcher were lost.
    Issue17529,
    /// The revision decreased when a crash interrupted a compaction and the newest revisions were
    /// deletions.
    Issue17780,
    /// Two snapshots arrived in quick succession.
    Issue18055,
    /// The event of a deletion was lost when exactly its revision was compacted.
    Issue18089,
    /// A transaction read at a compacted revision. Some members refused it and others did not.
    Issue18667,
    /// A watch from the compacted revision missed a deletion.
    Issue19179,
    /// A watch from a future revision received progress notifications and earlier events.
    Issue20221,
    /// A leader that had been paused answered a linearizable read with stale data.
    Issue20418,
    /// Not an etcd bug: each new leader is isolated, alone or with one follower.
    ManyLeaders,
    /// Not an etcd bug: members restart while several of them are candidates.
    SplitVotes,
    /// Not an etcd bug: links are cut and routed around, so requests are lost and repeated.
    CutLinks,
    /// Not an etcd bug: machines are suspended with their clocks while others lead.
    SleepingLeaders,
    /// Not an etcd bug: members join and leave all the time.
    Members,
    /// Not an etcd bug: the quorum is lost for good, one survivor continues as a new cluster, and
    /// the lost members return.
    LostQuorum,
    /// Not an etcd bug: members that join or were away receive snapshots, while the sender compacts
    /// and defragments.
    Snapshots,
    /// Permissions change while members leave, pause and fall behind (etcd issues 14571, 14648 and
    /// others). etcd's robustness tests have no users.
    Users,
    /// Not an etcd bug: members are repaired, and so forget their votes and logs, while leaders
    /// change.
    Repairs,
    /// Not an etcd bug: a prefix quota refuses writes while members crash, catch up and are
    /// repaired.
    PrefixQuotas,
    /// Not an etcd bug: history fills the space quota. Automatic compaction frees it, and the alarm
    /// must end, while members crash and catch up.
    SpaceQuota,
    /// Not an etcd bug: the cluster is in etcd mode, which ends while members crash and catch up.
    EtcdMode,
    /// Not an etcd bug: leaders fail and disks stall, messages come late and twice, and all members
    /// lose power while some have applied more than they have synced.
    Failover,
    /// Not an etcd bug: one member fails in a healthy cluster, and clients may pause only briefly.
    Pauses,
    /// Not an etcd bug: two faults happen at once and leave a quorum, so writes must resume soon.
    /// The seed selects the layout and the pair.
    FaultPairs,
    /// Clients give up calls of `Lock` and `Campaign`, and repeat them with the same lease. In etcd,
    /// the clean-up of the first call can delete the key with which the second has won.
    Locks,
    /// Not an etcd bug: each GET of Kubernetes 1.38 waits until its watch has reached the current
    /// revision, and requests progress meanwhile. It must never wait until its fallback.
    WatchCache,
    /// Not an etcd bug: two or four members have a witness. All faults happen, and in some runs the
    /// members change.
    Witness,
    /// Not an etcd bug: one wall clock is hours or years off, while members restart more often than
    /// the retention. The seed selects one member, two with a witness, three or five.
    Clocks,
}

impl Scenario {
    pub(crate) const ALL: [Self; 33] = [
        Self::Issue13766,
        Self::Issue14370,
        Self::Issue14685,
        Self::Issue15220,
        Self::Issue15271,
        Self::Issue17247,
        Self::Issue17529,
        Self::Issue17780,
        Self::Issue18055,
        Self::Issue18089,
        Self::Issue18667,
        Self::Issue19179,
        Self::Issue20221,
        Self::Issue20418,
        Self::ManyLeaders,
        Self::SplitVotes,
        Self::CutLinks,
        Self::SleepingLeaders,
        Self::Members,
        Self::LostQuorum,
        Self::Snapshots,
        Self::Users,
        Self::Repairs,
        Self::PrefixQuotas,
        Self::SpaceQuota,
        Self::EtcdMode,
        Self::Failover,
        Self::Pauses,
        Self::FaultPairs,
        Self::Locks,
        Self::WatchCache,
        Self::Witness,
        Self::Clocks,
    ];

    /// Returns the name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Issue13766 => "etcd-13766",
            Self::Issue14370 => "etcd-14370",
            Self::Issue14685 => "etcd-14685",
            Self::Issue15220 => "etcd-15220",
            Self::Issue15271 => "etcd-15271",
            Self::Issue17247 => "etcd-17247",
            Self::Issue17529 => "etcd-17529",
            Self::Issue17780 => "etcd-17780",
            Self::Issue18055 => "etcd-18055",
            Self::Issue18089 => "etcd-18089",
            Self::Issue18667 => "etcd-18667",
            Self::Issue19179 => "etcd-19179",
            Self::Issue20221 => "etcd-20221",
            Self::Issue20418 => "etcd-20418",
            Self::ManyLeaders => "many-leaders",
            Self::SplitVotes => "split-votes",
            Self::CutLinks => "cut-links",
            Self::SleepingLeaders => "sleeping-leaders",
            Self::Members => "members",
            Self::LostQuorum => "lost-quorum",
            Self::Snapshots => "snapshots",
            Self::Users => "users",
            Self::Repairs => "repairs",
            Self::PrefixQuotas => "quotas",
            Self::SpaceQuota => "space-quota",
            Self::EtcdMode => "etcd-mode",
            Self::Failover => "failover",
            Self::Pauses => "pauses",
            Self::FaultPairs => "fault-pairs",
            Self::Locks => "locks",
            Self::WatchCache => "watch-cache",
            Self::Witness => "witness",
            Self::Clocks => "clocks",
        }
    }

    /// Returns trace events that the scenario depends on. If none of them occurs in any run, the
    /// runs prove nothing.
    pub fn required_events(self) -> &'static [&'static str] {
        match self {
            Self::Issue13766 | Self::Issue17780 => &["crash in a flush"],
            Self::Issue14370 | Self::SplitVotes => &["crash"],
            Self::Issue14685 => &["crash after defragmenting"],
            Self::Issue15220 => &["progress requested while behind"],
            Self::Issue15271 => &["watch resumed elsewhere"],
            Self::Issue17247 => &["watched transaction"],
            Self::Issue17529 => &["watcher blocked"],
            Self::Issue18055 => &["two snapshots within a second"],
            Self::Issue18089 | Self::Issue19179 => &["watch from the compacted revision"],
            Self::Issue18667 => &["transaction reads compacted"],
            Self::Issue20221 => &["watch from the future"],
            Self::Issue20418 | Self::SleepingLeaders => &["request soon after a pause"],
            Self::CutLinks => &["route changed"],
            Self::ManyLeaders => &["new leader isolated"],
            Self::Members => &["disk lost", "stops because it was removed"],
            Self::LostQuorum => &["lost member returned"],
            Self::Snapshots => &[
                "sender compacted and defragmented",
                "snapshot newer than announced",
            ],
            Self::Users => &["snapshot with users"],
            Self::Repairs => &["repaired"],
            Self::PrefixQuotas => &["over quota"],
            Self::SpaceQuota => &["no space"],
            Self::EtcdMode => &["etcd mode ended"],
            Self::Failover => &["power lost with unsynced entries applied"],
            Self::Pauses => &["pause checked"],
            Self::FaultPairs => &["pair checked"],
            Self::Locks => &["won after giving up"],
            Self::WatchCache => &["get waited for progress"],
            Self::Witness => &["stale member campaigns"],
            Self::Clocks => &["compacted by recorded times"],
        }
    }

    /// Changes the parameters of a run to those of the scenario.
    pub(super) fn apply_to(self, plan: &mut Plan) {
        plan.think_time = MILLIS..40 * MILLIS;
        plan.fault_pause = 20 * MILLIS..700 * MILLIS;
        let watching = &mut plan.watching;
        match self {
            Self::Issue13766 => {
                plan.weights = vec![(3, Kind::Crash), (1, Kind::CrashAll)];
                plan.flush = MILLIS..200 * MILLIS;
                plan.flush_pause = MILLIS..50 * MILLIS;
            }
            Self::CutLinks => {
                plan.members = plan.members.max(3);
                plan.routes_around_cuts = true;
                plan.weights = vec![(8, Kind::Partition), (1, Kind::Crash), (1, Kind::Transfer)];
            }
            Self::PrefixQuotas => {
                plan.weights = vec![
                    (6, Kind::Quota),
                    (2, Kind::Crash),
                    (1, Kind::Partition),
                    (1, Kind::Defragment),
                    (1, Kind::Repair),
                ];
            }
            Self::SpaceQuota => {
                plan.quota_bytes = 40_000;
                plan.retention = Some(3 * SECONDS);
                plan.compact_permille = 0;
                plan.traffic = Traffic::Writes;
                plan.value_bytes = 400;
                plan.think_time = MILLIS..150 * MILLIS;
                // Near the quota, each write waits for flushes.
                plan.flush = MILLIS / 10..5 * MILLIS;
                plan.weights = vec![
                    (3, Kind::Crash),
                    (2, Kind::Partition),
                    (1, Kind::Defragment),
                ];
            }
            Self::EtcdMode => {
                plan.weights = vec![
                    (1, Kind::Finish),
                    (3, Kind::Quota),
                    (3, Kind::Crash),
                    (2, Kind::Partition),
                    (1, Kind::Pause),
                ];
                plan.begins_in_etcd_mode = true;
                plan.users = 0;
                plan.administrators = 0;
                plan.operators = 0;
            }
            Self::Failover => {
                plan.members = plan.members.max(3);
                plan.think_time = 10 * MILLIS..400 * MILLIS;
                plan.doubled_permille = 50;
                plan.restart = MILLIS..SECONDS;
                plan.pause = 20 * MILLIS..2 * SECONDS;
                plan.fault_pause = 100 * MILLIS..1_500 * MILLIS;
                plan.weights = vec![
                    (6, Kind::StalledDisk),
                    (3, Kind::Crash),
                    (3, Kind::CrashAll),
                    (2, Kind::Partition),
                    (2, Kind::Pause),
                    (1, Kind::SlowDisk),
                    (1, Kind::Delay),
                    (1, Kind::Transfer),
                ];
            }
            Self::Pauses => {
                plan.members = plan.members.max(3);
                plan.checks_pauses = true;
                plan.gives_up = false;
                plan.routes_around_cuts = true;
                plan.fault_time = 10 * SECONDS;
                plan.think_time = 10 * MILLIS..200 * MILLIS;
                // A healthy cluster with default flags.
                plan.pre_vote = true;
                plan.ordered = true;
                plan.doubled_permille = 0;
                plan.network_delay = 50_000..MILLIS;
                plan.turn = 5_000..200_000;
                plan.sync = 100_000..2 * MILLIS;
                plan.apply = 5_000..MILLIS;
                plan.catch_up_entries = 5_000;
                plan.append_bytes_max = 1 << 20;
            }
            Self::FaultPairs => {
                Self::Pauses.apply_to(plan);
                plan.clients = 1;
                plan.watchers = 0;
                plan.fault_time = 30 * SECONDS;
                // The check delays the first addition by five seconds.
                plan.strict_reconfig = false;
            }
            Self::Locks => {
                plan.lockers = plan.clients.max(4);
                plan.clients = 0;
                plan.watchers = 0;
                plan.fault_pause = 200 * MILLIS..3 * SECONDS;
                plan.restart = MILLIS..SECONDS;
                plan.pause = 20 * MILLIS..2 * SECONDS;
                plan.weights = vec![
                    (3, Kind::Pause),
                    (3, Kind::Partition),
                    (2, Kind::Crash),
                    (2, Kind::Delay),
                    (1, Kind::SlowDisk),
                    (1, Kind::Transfer),
                ];
            }
            Self::Repairs => {
                plan.members = plan.members.max(3);
                plan.weights = vec![
                    (4, Kind::Repair),
                    (2, Kind::Partition),
                    (1, Kind::Crash),
                    (1, Kind::Transfer),
                    (1, Kind::Delay),
                ];
                plan.fault_pause = 200 * MILLIS..3 * SECONDS;
                plan.flush_pause = MILLIS..50 * MILLIS;
            }
            Self::Issue14370 => {
                plan.members = 1;
                plan.weights = vec![(1, Kind::Crash)];
            }
            Self::Issue14685 => {
                plan.weights = vec![(3, Kind::Defragment), (2, Kind::Crash)];
                plan.flush = MILLIS..100 * MILLIS;
            }
            Self::WatchCache => {
                *watching = Watching {
                    slow_percent: 0,
                    future_percent: 0,
                    has_cached_gets: true,
                    act: 100 * MILLIS,
                    ..*watching
                };
                plan.weights = vec![(1, Kind::Defragment)];
            }
            Self::Issue15220 => {
                *watching = Watching {
                    slow_percent: 70,
                    progress_percent: 90,
                    act: 100 * MILLIS,
                    ..*watching
                };
                plan.turn = 10_000..5 * MILLIS;
            }
            Self::Issue15271 => {
                plan.weights = vec![(4, Kind::Partition), (1, Kind::Pause), (1, Kind::Crash)];
                plan.members = plan.members.max(3);
                *watching = Watching {
                    act: 400 * MILLIS,
                    progress_percent: 10,
                    ..*watching
                };
            }
            Self::Issue17247 => plan.traffic = Traffic::Mixed,
            Self::Issue17529 => {
                plan.value_bytes = 40_000;
                plan.traffic = Traffic::Writes;
                plan.fault_time = 6 * SECONDS;
                *watching = Watching {
                    slow_percent: 100,
                    ..*watching
                };
            }
            Self::Issue17780 => {
                plan.traffic = Traffic::Deletes;
                plan.compact_permille = 60;
                plan.weights = vec![(2, Kind::Crash), (1, Kind::CrashAll)];
                plan.flush_pause = MILLIS..100 * MILLIS;
            }
            Self::Issue18055 => {
                plan.members = plan.members.max(3);
                plan.catch_up_entries = 1;
                plan.cut_entries_min = 1;
                plan.flush_pause = MILLIS..20 * MILLIS;
                plan.flush = 100_000..10 * MILLIS;
                plan.traffic = Traffic::Writes;
                plan.think_time = MILLIS..20 * MILLIS;
                plan.network_delay = 50_000..60 * MILLIS;
                // A leader keeps its log for a follower that has just received a snapshot. Only
                // the next leader, which has cut its log already, sends a second one.
                plan.weights = vec![
                    (12, Kind::Transfer),
                    (1, Kind::Partition),
                    (1, Kind::Crash),
                    (1, Kind::Loss),
                ];
                plan.fault_pause = 20 * MILLIS..500 * MILLIS;
                plan.restart = MILLIS..SECONDS;
            }
            Self::Issue18089 | Self::Issue19179 => {
                plan.traffic = Traffic::Deletes;
                plan.compact_permille = 60;
                *watching = Watching {
                    compacted_percent: 90,
                    act: 200 * MILLIS,
                    progress_percent: 10,
                    ..*watching
                };
            }
            Self::Issue18667 => {
                plan.compact_permille = 60;
                plan.traffic = Traffic::Mixed;
                plan.apply = 5_000..60 * MILLIS;
            }
            Self::Issue20221 => {
                plan.members = plan.members.max(3);
                plan.apply = 5_000..60 * MILLIS;
                *watching = Watching {
                    future_percent: 90,
                    act: 200 * MILLIS,
                    progress_percent: 40,
                    ..*watching
                };
            }
            Self::Issue20418 => {
                plan.members = plan.members.max(3);
                plan.weights = vec![(3, Kind::Pause), (2, Kind::Suspend), (1, Kind::Partition)];
                plan.fault_pause = 20 * MILLIS..3 * SECONDS;
                plan.pause = 500 * MILLIS..9 * SECONDS;
                if plan.keys.is_multiple_of(2) {
                    plan.traffic = Traffic::Leases;
                }
            }
            Self::SleepingLeaders => {
                plan.members = 3;
                plan.clients = plan.clients.max(6);
                plan.traffic = Traffic::Leases;
                plan.weights = vec![(1, Kind::Suspend)];
                plan.fault_pause = SECONDS..3 * SECONDS;
                plan.pause = 3 * SECONDS..11 * SECONDS;
                plan.fault_time = plan.fault_time.max(15 * SECONDS);
            }
            Self::Members => {
                plan.members = plan.members.min(3);
                plan.operators = 1 + plan.keys % 2;
                plan.spare_machines = 4;
                plan.operator_pause = 20 * MILLIS..600 * MILLIS;
                plan.fault_pause = 100 * MILLIS..4 * SECONDS;
                plan.restart = MILLIS..2 * SECONDS;
                plan.pause = 20 * MILLIS..2 * SECONDS;
                plan.fault_time = plan.fault_time.max(15 * SECONDS);
                plan.catch_up_entries = plan.catch_up_entries.min(50);
            }
            Self::LostQuorum => {
                plan.members = if plan.keys.is_multiple_of(2) { 3 } else { 5 };
                plan.operators = 1;
                plan.spare_machines = 3;
                plan.loses_quorum = true;
                plan.operator_pause = 20 * MILLIS..600 * MILLIS;
                plan.restart = MILLIS..SECONDS;
                plan.pause = 20 * MILLIS..2 * SECONDS;
                plan.fault_time = plan.fault_time.max(12 * SECONDS);
            }
            Self::Snapshots => {
                plan.members = 3;
                plan.operators = 1;
                plan.spare_machines = 3;
                plan.operator_pause = 20 * MILLIS..600 * MILLIS;
                plan.traffic = Traffic::Writes;
                plan.compact_permille = 30;
                plan.catch_up_entries = 1;
                plan.cut_entries_min = 1;
                plan.flush_pause = MILLIS..50 * MILLIS;
                // Transfers last about a second.
                plan.keys = 100;
                plan.value_bytes = 500;
                plan.network_delay = 5 * MILLIS..60 * MILLIS;
                plan.weights = vec![
                    (6, Kind::Defragment),
                    (4, Kind::Partition),
                    (2, Kind::Crash),
                    (1, Kind::Loss),
                ];
                plan.fault_pause = 20 * MILLIS..400 * MILLIS;
                plan.restart = MILLIS..SECONDS;
                plan.fault_time = plan.fault_time.max(12 * SECONDS);
            }
            Self::Users => {
                plan.members = plan.members.max(3);
                plan.users = 2 + plan.keys % 4;
                plan.catch_up_entries = plan.catch_up_entries.min(50);
                plan.cut_entries_min = plan.cut_entries_min.min(10);
                plan.flush_pause = MILLIS..100 * MILLIS;
                plan.think_time = MILLIS..100 * MILLIS;
                plan.administrator_pause = 20 * MILLIS..600 * MILLIS;
                plan.fault_pause = 20 * MILLIS..2 * SECONDS;
                plan.weights = vec![
                    (6, Kind::Partition),
                    (4, Kind::Crash),
                    (1, Kind::CrashAll),
                    (3, Kind::Pause),
                    (1, Kind::Loss),
                    (1, Kind::Transfer),
                    (1, Kind::WallClock),
                ];
            }
            Self::Witness => {
                plan.members = if plan.members == 5 { 4 } else { 2 };
                plan.has_witness = true;
                plan.operators = usize::from(plan.keys.is_multiple_of(3));
                // The check delays the first addition by five seconds.
                plan.strict_reconfig &= plan.operators > 0;
                plan.weights
                    .extend([(16, Kind::Witness), (4, Kind::Repair)]);
                plan.clients = plan.clients.min(4);
                plan.watchers = 1;
                plan.think_time = 10 * MILLIS..400 * MILLIS;
                plan.fault_pause = 100 * MILLIS..3 * SECONDS;
                plan.restart = MILLIS..3 * SECONDS;
                plan.pause = 20 * MILLIS..3 * SECONDS;
                plan.fault_time = plan.fault_time.max(12 * SECONDS);
            }
            Self::Clocks => {
                plan.checks_times = true;
                plan.retention = Some(12 * SECONDS);
                plan.compact_permille = 0;
                plan.traffic = Traffic::Writes;
                plan.clients = 2;
                plan.watchers = 0;
                plan.strict_reconfig = false;
                plan.weights = vec![
                    (4, Kind::WallClock),
                    (3, Kind::CrashAll),
                    (1, Kind::Crash),
                    (1, Kind::Transfer),
                    (1, Kind::Suspend),
                ];
                plan.think_time = 50 * MILLIS..900 * MILLIS;
                plan.fault_pause = 500 * MILLIS..3 * SECONDS;
                plan.restart = MILLIS..SECONDS;
                plan.pause = 20 * MILLIS..2 * SECONDS;
                plan.fault_time = 25 * SECONDS;
            }
            Self::SplitVotes => {
                plan.members = 3;
                plan.pre_vote = false;
                plan.ordered = false;
                plan.network_delay = 50_000..900 * MILLIS;
                plan.sync = 50_000..2 * MILLIS;
                plan.weights = vec![(12, Kind::Crash), (2, Kind::CrashAll)];
                plan.fault_pause = 10 * MILLIS..400 * MILLIS;
                plan.restart = MILLIS..40 * MILLIS;
                plan.think_time = 20 * MILLIS..600 * MILLIS;
                plan.fault_time = plan.fault_time.max(12 * SECONDS);
            }
            Self::ManyLeaders => {
                plan.members = 5;
                plan.append_bytes_max = 1;
                plan.pre_vote = false;
                plan.ordered = false;
                plan.network_delay = 50_000..400 * MILLIS;
                plan.isolates_new_leaders = true;
                plan.weights = vec![(6, Kind::Crash), (1, Kind::CrashAll)];
                plan.restart = MILLIS..600 * MILLIS;
                plan.fault_pause = 200 * MILLIS..5 * SECONDS;
                plan.think_time = 20 * MILLIS..600 * MILLIS;
                plan.fault_time = plan.fault_time.max(20 * SECONDS);
            }
        }
    }
}

impl FromStr for Scenario {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::ALL
            .into_iter()
            .find(|scenario| scenario.name() == text)
            .ok_or_else(|| {
                let names: Vec<_> = Self::ALL.iter().map(|scenario| scenario.name()).collect();
                format!(
                    "no scenario is called {text:?}; there are {}",
                    names.join(", ")
                )
            })
    }
}
