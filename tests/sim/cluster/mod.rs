//! Event loop of a simulated cluster.
//!
//! Each event is one step of a member, the arrival of a message, or an action of a client, an
//! operator or the fault injector. The queue is ordered by simulated time. Delays are random, so
//! steps that run in parallel on real threads can occur here in any order.
//!
//! | module | events |
//! |---|---|
//! | `steps` | steps of members: consensus, log syncs, applying, watches, flushes, timers |
//! | `links` | messages, snapshots and leader requests between members |
//! | `machines` | which machine runs which member, and removed members |
//! | `clients`, `watchers`, `users` | requests and watches of clients |
//! | `lockers` | clients of the Lock and Election services |
//! | `operator` | membership changes |
//! | `witness` | the witness and its faults; preferred leaders |
//! | `nemesis`, `leader_isolation`, `lost_quorum`, `pauses`, `double_faults` | faults |
//! | `times` | wrong wall clocks; the times of revisions, and automatic compaction |
//! | `ending` | repair of all faults, and the final checks |

mod clients;
mod detours;
mod double_faults;
mod ending;
mod etcd_mode;
mod leader_isolation;
mod links;
mod lockers;
mod lost_quorum;
mod machines;
mod nemesis;
mod operator;
mod pauses;
mod quotas;
mod repairs;
mod space;
mod steps;
mod times;
mod users;
mod watchers;
mod witness;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use quorate_core::{internals::Metrics, runtime::clock};
use quorate_verify::{history::History, users::UsersHistory};

use self::{
    clients::Calls,
    links::Transfer,
    operator::{Acknowledged, ChangeCall, Operator, OperatorEvent},
    users::admit_users,
    watchers::Watcher,
};
use super::{
    applied_log::AppliedLog,
    faults::Kind,
    member::{Member, MemberOptions, Process, UsersOptions},
    network::{Nanos, Network},
    plan::{MILLIS, Options, Plan, SECONDS},
    planted::Bug,
    random::Random,
    recorder::Recorder,
    trace::Trace,
    workload::Client,
};

/// Limit of events in a run. Above it the run is stopped and reported, since it does not terminate.
const EVENTS_MAX: u64 = 20_000_000;

/// How often a request in the backlog of a client port checks whether the port is open.
const BACKLOG_RETRY: Nanos = 5 * MILLIS;

/// Separates the random numbers of operators from all others.
const OPERATORS_SEED: u64 = 0x6f70_6572_6174_6f72;

/// Separates the random numbers of users and administrators from all others.
const USERS_SEED: u64 = 0x7573_6572_7300_0000;
/// 30 years: longer than any run.
const TOKEN_TTL_SECS: u64 = 1_000_000_000;

/// The kinds of steps that a member takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Raft,
    Sync,
    Apply,
    Watch,
    Hash,
    Tasks,
    Flush,
    Timer,
}

const STEP_KINDS: usize = 8;

enum Event {
    /// A step of the process with this incarnation.
    Step {
        member: usize,
        incarnation: u64,
        step: Step,
    },
    Link(links::LinkEvent),
    Client(clients::ClientEvent),
    Locker(lockers::LockerEvent),
    Watcher {
        watcher: usize,
        event: watchers::WatcherEvent,
    },
    Fault(nemesis::FaultEvent),
    Pair(double_faults::PairEvent),
    Operator(OperatorEvent),
    Witness(witness::WitnessEvent),
    LostQuorum(lost_quorum::LostQuorumEvent),
    Ending(ending::EndingEvent),
}

/// The cluster, its clients and the event queue.
pub(crate) struct Cluster {
    pub(super) now: Nanos,
    sequence: u64,
    queue: BTreeMap<(Nanos, u64), Event>,
    pub(super) plan: Plan,
    options: Options,
    member_options: MemberOptions,
    members: Vec<Member>,
    witness: witness::WitnessMachine,
    /// When each kind of step is scheduled, by member.
    scheduled: Vec<[Option<Nanos>; STEP_KINDS]>,
    /// Factor by which syncs are slower, by member.
    disk_slowdown: Vec<u64>,
    /// The time until which the log syncs nothing, by member.
    stalled_until: Vec<Nanos>,
    /// The single fault of a run that checks pauses.
    outage: Option<pauses::Outage>,
    pause_meter: double_faults::PauseMeter,
    times: times::TrueTimes,
    /// Members that were told to stop.
    stopping: Vec<bool>,
    /// Members with an injected fault that stops them. Others must not stop.
    expects_failure: Vec<bool>,
    network: Network,
    last_arrival: BTreeMap<(usize, usize), Nanos>,
    transfers: BTreeMap<u64, Transfer>,
    next_transfer: u64,
    replies: links::Replies,
    clients: Vec<Client>,
    calls: Calls,
    lockers: Vec<lockers::Locker>,
    locker_replies: lockers::LockerReplies,
    watchers: Vec<Watcher>,
    /// Position of the member that issued each token.
    token_issuers: BTreeMap<String, usize>,
    /// Indexed by member.
    token_tracking: Vec<users::TokenTracking>,
    operators: Vec<Operator>,
    /// All requests of operators, by number.
    changes: BTreeMap<u64, ChangeCall>,
    next_change: u64,
    /// Membership changes that were confirmed to an operator.
    acknowledged: Vec<Acknowledged>,
    /// Until this time a change may still take effect although its operator timed out.
    unsettled_until: Nanos,
    /// The scenario will lose the quorum, and has not yet done so.
    quorum_loss_pending: bool,
    random: Random,
    fault_random: Random,
    faults: VecDeque<(Nanos, String)>,
    fault_count: usize,
    phase: Phase,
    metrics: Arc<Metrics>,
    pub(super) recorder: Recorder,
    pub(super) history: History,
    pub(super) trace: Trace,
    pub(super) findings: Vec<String>,
    /// When clients stopped sending requests.
    quiet_since: Option<Nanos>,
    finished: bool,
}

/// Phase of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    /// Faults happen.
    Faults,
    /// All faults are repaired. Clients continue, and their requests must succeed.
    Healed,
    /// Clients have stopped. Leases expire.
    Quiet,
}

/// What happened in a run: input of the checkers and of the report.
pub(crate) struct RunRecord {
    pub now: Nanos,
    pub history: History,
    pub trace: Trace,
    pub findings: Vec<String>,
    pub faults: VecDeque<(Nanos, String)>,
    pub elections: u64,
    pub installs: u64,
    pub starts: u64,
    pub longest_pause: Nanos,
    pub plan: Plan,
    pub quiet_since: Option<Nanos>,
}

impl Cluster {
    /// Starts all members and schedules the first events.
    pub(crate) fn new(options: &Options, metrics: Arc<Metrics>, bug: Option<Bug>) -> Self {
        let mut random = Random::new(options.seed);
        let plan = Plan::draw(options, &mut random.fork());
        let member_options = member_options(&plan, options.seed, bug);
        let mut network = Network::new(plan.network_delay.clone());
        network.doubled_permille = plan.doubled_permille;
        let mut clients: Vec<Client> = (0..plan.clients as u32)
            .map(|id| Client::new(id, &plan, &mut random))
            .collect();
        let watchers = (0..plan.watchers)
            .map(|id| Watcher::new(id as u32, &mut random))
            .collect();
        let members = set_up_machines(&plan, &member_options, &mut random);
        let machines = members.len();
        if plan.users > 0 {
            let mut user_random = Random::new(options.seed ^ USERS_SEED);
            admit_users(&mut clients, &plan, &mut user_random);
        }
        // A separate source keeps the run of a seed the same with and without operators.
        let mut operator_random = Random::new(options.seed ^ OPERATORS_SEED);
        let operators = (0..plan.operators)
            .map(|_| Operator::new(operator_random.fork(), plan.members))
            .collect();
        let mut cluster = Self {
            now: 0,
            sequence: 0,
            queue: BTreeMap::new(),
            options: options.clone(),
            scheduled: vec![[None; STEP_KINDS]; machines],
            disk_slowdown: vec![1; machines],
            stalled_until: vec![0; machines],
            outage: None,
            pause_meter: double_faults::PauseMeter::default(),
            times: times::TrueTimes::default(),
            stopping: vec![false; machines],
            expects_failure: vec![false; machines],
            members,
            witness: witness::WitnessMachine::default(),
            member_options,
            network,
            last_arrival: BTreeMap::new(),
            transfers: BTreeMap::new(),
            next_transfer: 0,
            replies: links::Replies::default(),
            clients,
            calls: Calls::default(),
            lockers: (0..plan.lockers).map(|_| Default::default()).collect(),
            locker_replies: Default::default(),
            watchers,
            token_issuers: BTreeMap::new(),
            token_tracking: std::iter::repeat_with(users::TokenTracking::default)
                .take(machines)
                .collect(),
            operators,
            changes: BTreeMap::new(),
            next_change: 0,
            acknowledged: Vec::new(),
            unsettled_until: 0,
            quorum_loss_pending: plan.loses_quorum,
            fault_random: random.fork(),
            random,
            faults: VecDeque::new(),
            fault_count: 0,
            phase: Phase::Faults,
            metrics,
            recorder: Recorder::new((plan.users > 0).then(AppliedLog::default)),
            history: History {
                users: (plan.users > 0).then(UsersHistory::default),
                tenures: (plan.lockers > 0).then(Vec::new),
                ..History::default()
            },
            trace: Trace::new(options.trace),
            findings: Vec::new(),
            quiet_since: None,
            finished: false,
            plan,
        };
        cluster.begin();
        cluster
    }

    /// Starts the members and schedules the first event of each client, operator and fault.
    fn begin(&mut self) {
        if self.plan.checks_times {
            let at = self.victim();
            self.fault_happens(Kind::WallClock, |cluster| cluster.set_wall_clock(at));
        }
        for member in 0..self.members.len() {
            self.start(member);
        }
        for client in 0..self.clients.len() {
            self.schedule_client(client);
        }
        for locker in 0..self.lockers.len() {
            self.schedule_locker(locker, MILLIS);
        }
        for watcher in 0..self.watchers.len() {
            self.schedule_after(
                50 * MILLIS,
                Event::Watcher {
                    watcher,
                    event: watchers::WatcherEvent::Connect,
                },
            );
        }
        for operator in 0..self.operators.len() {
            self.schedule_operator(operator);
        }
        self.schedule_quorum_loss();
        if self.plan.pair.is_some() {
            self.pair_event(double_faults::PairEvent::Prepare);
        } else if self.plan.checks_pauses {
            self.schedule_outage();
        } else {
            self.schedule_next_fault();
        }
        if self.plan.isolates_new_leaders {
            self.check_leader(None);
        }
        self.schedule_ending();
        if !self.operators.is_empty() || self.plan.loses_quorum {
            self.notify_removed_members();
        }
        if self.plan.routes_around_cuts {
            self.start_routing();
        }
        if self.plan.has_witness {
            self.witness_event(witness::WitnessEvent::Tick);
            self.witness_event(witness::WitnessEvent::Check);
        }
    }

    /// Runs until the end.
    pub(crate) fn run(mut self) -> RunRecord {
        while !self.finished
            && let Some(((now, _), event)) = self.queue.pop_first()
        {
            self.now = now;
            self.handle(event);
            if self.trace.events() > EVENTS_MAX {
                self.finding(format!("after {EVENTS_MAX} events the run does not end"));
                break;
            }
            // Later findings mostly follow from the first ones.
            if self.findings.len() + self.recorder.findings.len() > 10 {
                break;
            }
        }
        self.recorder.check_logs(&self.members);
        self.findings.append(&mut self.recorder.findings);
        let starts = self.members.iter().map(|member| member.incarnation).sum();
        self.export_user_history();
        self.history.operations = self.calls.into_operations();
        self.history.ledger = std::mem::take(&mut self.recorder.ledger);
        for operation in &self.history.operations {
            let outcome = crc32c::crc32c(format!("{:?}", operation.outcome).as_bytes());
            self.trace.fold(u64::from(outcome));
        }
        RunRecord {
            now: self.now,
            history: self.history,
            trace: self.trace,
            findings: self.findings,
            faults: self.faults,
            elections: self.recorder.elections,
            installs: self.recorder.installs,
            starts,
            longest_pause: self.pause_meter.longest,
            plan: self.plan,
            quiet_since: self.quiet_since,
        }
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Step {
                member,
                incarnation,
                step,
            } => self.run_step(member, incarnation, step),
            Event::Link(event) => self.link_event(event),
            Event::Client(event) => self.client_event(event),
            Event::Locker(event) => self.locker_event(event),
            Event::Watcher { watcher, event } => self.watcher_event(watcher, event),
            Event::Fault(event) => self.fault_event(event),
            Event::Pair(event) => self.pair_event(event),
            Event::Operator(event) => self.operator_event(event),
            Event::Witness(event) => self.witness_event(event),
            Event::LostQuorum(event) => self.lost_quorum_event(event),
            Event::Ending(event) => self.ending_event(event),
        }
    }

    /// Adds an event to the queue, `delay` from now.
    fn schedule_after(&mut self, delay: Nanos, event: Event) {
        self.schedule_at(self.now + delay, event);
    }

    fn schedule_at(&mut self, when: Nanos, event: Event) {
        self.sequence += 1;
        self.queue
            .insert((when.max(self.now), self.sequence), event);
    }

    fn finding(&mut self, text: String) {
        self.trace.log(self.now, || format!("FINDING {text}"));
        self.findings.push(format!(
            "at {:.6} s: {text}",
            self.now as f64 / SECONDS as f64
        ));
    }

    /// Returns whether a request reaches the member now. If its client port is still closed, the
    /// request waits in the backlog: `event` is scheduled again.
    fn reaches_client_port(&mut self, member: usize, event: Event) -> bool {
        let serves = self.members[member]
            .process
            .as_ref()
            .is_none_or(Process::serves_clients);
        if !serves {
            self.schedule_after(BACKLOG_RETRY, event);
        }
        serves
    }

    /// Returns the event if the member can handle it now. If the member is paused, schedules the
    /// event for the end of the pause.
    fn defer_if_paused(&mut self, member: usize, event: Event) -> Option<Event> {
        let until = self.members[member].paused_until;
        if until <= self.now {
            return Some(event);
        }
        let delay = until - self.now + self.random.within(0..100_000);
        self.schedule_after(delay, event);
        None
    }
}

fn member_options(plan: &Plan, seed: u64, bug: Option<Bug>) -> MemberOptions {
    MemberOptions {
        ids: (1..=plan.members as u64).collect(),
        catch_up_entries: plan.catch_up_entries,
        pre_vote: plan.pre_vote,
        window_bytes_max: plan.window_bytes_max,
        cut_entries_min: plan.cut_entries_min,
        append_bytes_max: plan.append_bytes_max,
        quota_bytes: plan.quota_bytes,
        retention: plan.retention.map(Duration::from_nanos),
        strict_reconfig: plan.strict_reconfig,
        learners_max: plan.learners_max,
        users: (plan.users > 0).then(|| UsersOptions {
            token_ttl: Duration::from_secs(plan.token_ttl_secs.unwrap_or(TOKEN_TTL_SECS)),
            seed: seed ^ USERS_SEED,
        }),
        bug,
        origin: clock::now() + Duration::from_secs(1),
    }
}

/// Sets up the initial members, whose clocks drift, the spare machines, and that of the witness.
fn set_up_machines(plan: &Plan, options: &MemberOptions, random: &mut Random) -> Vec<Member> {
    let drift = plan.drift_ppm_max;
    let initial = options.ids.iter().map(|&id| {
        let mut member = Member::new(id, options);
        if plan.begins_in_etcd_mode {
            etcd_mode::begin(&member);
        }
        member.time.drift_ppm = random
            .within(0..(2 * drift + 1).cast_unsigned())
            .cast_signed()
            - drift;
        member
    });
    initial
        .chain((0..plan.spare_machines).map(|_| Member::spare()))
        .chain(plan.has_witness.then(Member::for_witness))
        .collect()
}
