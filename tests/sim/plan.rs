//! Parameters of a run: drawn from its seed, or set by options.

use std::{collections::BTreeSet, ops::Range};

use super::{
    fault_pairs::{PAIRS, Pair},
    faults::{self, Kind},
    network::Nanos,
    random::Random,
    scenario::Scenario,
};

/// Options of a run, as on the command line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Options {
    pub seed: u64,
    /// Number of members. Drawn if `None`.
    pub members: Option<usize>,
    /// Duration of the faults in seconds. Drawn if `None`.
    pub fault_secs: Option<u64>,
    /// Kinds of faults that are excluded.
    pub without: BTreeSet<Kind>,
    /// Number of faults after which no more happen.
    pub faults_max: Option<usize>,
    /// Limit of clients.
    pub clients_max: Option<usize>,
    /// Uses the parameters of this scenario.
    pub scenario: Option<Scenario>,
    /// Records a line of text for each event.
    pub trace: bool,
}

impl Options {
    /// Options for a run with this seed and no other settings.
    pub fn seed(seed: u64) -> Self {
        Self {
            seed,
            ..Self::default()
        }
    }

    /// Returns the command that repeats this run.
    pub fn command(&self) -> String {
        let mut command = format!("cargo run --release -p quorate-sim -- --seed {}", self.seed);
        let mut add = |flag: &str, value: Option<String>| {
            if let Some(value) = value {
                command.push_str(&format!(" --{flag} {value}"));
            }
        };
        add(
            "scenario",
            self.scenario.map(|scenario| scenario.name().to_owned()),
        );
        add("members", self.members.map(|members| members.to_string()));
        add("fault-secs", self.fault_secs.map(|secs| secs.to_string()));
        let without: Vec<_> = self.without.iter().map(|kind| kind.name()).collect();
        add("without", (!without.is_empty()).then(|| without.join(",")));
        add("faults", self.faults_max.map(|faults| faults.to_string()));
        add(
            "clients",
            self.clients_max.map(|clients| clients.to_string()),
        );
        command
    }
}

/// Parameters of a run. Times are in nanoseconds.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub members: usize,
    pub clients: usize,
    /// Whether clients give up many requests early.
    pub gives_up: bool,
    /// Number of clients of the Lock and Election services. A run has either these or `clients`.
    pub lockers: usize,
    pub watchers: usize,
    pub keys: usize,
    /// Pause of a client between requests.
    pub think_time: Range<Nanos>,
    pub fault_time: Nanos,
    /// Pause between faults.
    pub fault_pause: Range<Nanos>,
    pub network_delay: Range<Nanos>,
    /// Whether messages on a link arrive in the order in which they were sent.
    pub ordered: bool,
    pub doubled_permille: u32,
    /// Delay until a part of a member handles its input.
    pub turn: Range<Nanos>,
    pub sync: Range<Nanos>,
    pub apply: Range<Nanos>,
    pub flush: Range<Nanos>,
    /// Pause between periodic flushes.
    pub flush_pause: Range<Nanos>,
    pub catch_up_entries: u64,
    pub window_bytes_max: usize,
    pub cut_entries_min: u64,
    pub append_bytes_max: u64,
    pub pause: Range<Nanos>,
    /// Time until a crashed or stopped process restarts.
    pub restart: Range<Nanos>,
    pub pre_vote: bool,
    pub drift_ppm_max: i64,
    /// Compactions per thousand requests.
    pub compact_permille: u32,
    /// The history that automatic compaction keeps.
    pub retention: Option<Nanos>,
    /// Whether at most one wall clock is wrong at a time, and the recorded times are checked.
    pub checks_times: bool,
    /// The space quota; negative for none.
    pub quota_bytes: i64,
    pub traffic: Traffic,
    /// Usual length of a value.
    pub value_bytes: usize,
    /// Frequency of each kind of fault.
    pub weights: Vec<(u32, Kind)>,
    pub watching: Watching,
    /// Number of operators that change the membership.
    pub operators: usize,
    /// Pause of an operator between requests.
    pub operator_pause: Range<Nanos>,
    /// Machines without an initial member.
    pub spare_machines: usize,
    /// Whether changes that endanger the quorum are refused.
    pub strict_reconfig: bool,
    pub learners_max: u64,
    /// Whether a majority of the voters loses its disks. Operators wait until then.
    pub loses_quorum: bool,
    pub begins_in_etcd_mode: bool,
    /// Whether an operator adds a witness to the `members`.
    pub has_witness: bool,
    /// Whether each new leader is isolated.
    pub isolates_new_leaders: bool,
    /// Whether a single fault happens, and the time of each request is checked.
    pub checks_pauses: bool,
    /// The only two faults of the run, in place of that single one.
    pub pair: Option<Pair>,
    /// Whether members use relays. Most partitions cut a single link then.
    pub routes_around_cuts: bool,
    /// Number of users, and of roles. With 0 authentication stays off.
    pub users: usize,
    pub administrators: usize,
    /// Pause of an administrator between requests.
    pub administrator_pause: Range<Nanos>,
    /// Lifetime of an unused token. `None`: longer than any run.
    pub token_ttl_secs: Option<u64>,
}

/// Behaviour of clients that watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Watching {
    /// Percentage of streams that are read slowly.
    pub slow_percent: u32,
    /// Percentage of watches that start at a future revision.
    pub future_percent: u32,
    /// Percentage of watches that start at the compacted revision.
    pub compacted_percent: u32,
    /// Percentage of actions on a stream that request progress.
    pub progress_percent: u32,
    /// Whether the only action is a GET of Kubernetes 1.38, which waits for the watch cache.
    pub has_cached_gets: bool,
    /// Longest pause between actions on a stream.
    pub act: Nanos,
}

/// What most requests do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Traffic {
    Mixed,
    Writes,
    Deletes,
    Leases,
    /// Like Kubernetes' API server: creates, updates and deletes that compare the last revision,
    /// paged lists, and its compactions.
    Kubernetes,
}

pub(crate) const MICROS: Nanos = 1_000;
pub(crate) const MILLIS: Nanos = 1_000_000;
pub(crate) const SECONDS: Nanos = 1_000_000_000;

impl Plan {
    /// Draws the parameters that the options leave open.
    pub(crate) fn draw(options: &Options, random: &mut Random) -> Self {
        let members = random.weighted(&[(1, 1), (6, 3), (3, 5)]);
        let clients = random.within(3..9) as usize;
        let fault_secs = random.within(4..16);
        let slow = random.percent(20);
        let mut plan = Self {
            members,
            clients,
            gives_up: false,
            lockers: 0,
            watchers: random.within(2..6) as usize,
            keys: random.within(3..16) as usize,
            think_time: MILLIS..random.pick(&[60, 200, 600]) * MILLIS,
            fault_time: fault_secs * SECONDS,
            fault_pause: 20 * MILLIS..random.pick(&[800, 2_000, 4_000]) * MILLIS,
            network_delay: 50 * MICROS..random.pick(&[1, 5, 30]) * MILLIS,
            ordered: random.percent(70),
            doubled_permille: random.pick(&[0, 0, 5, 50]),
            turn: 5 * MICROS..random.pick(&[200, 3_000]) * MICROS,
            sync: 100 * MICROS..random.pick(&[2, 10, 40]) * MILLIS,
            apply: 5 * MICROS..if slow { 60 * MILLIS } else { MILLIS },
            flush: 100 * MICROS..random.pick(&[5, 50, 300]) * MILLIS,
            flush_pause: 10 * MILLIS..random.pick(&[100, 1_000]) * MILLIS,
            catch_up_entries: random.pick(&[5, 50, 500, 5_000]),
            window_bytes_max: random.pick(&[500, 1 << 20]),
            cut_entries_min: random.pick(&[1, 10, 256]),
            append_bytes_max: random.pick(&[1, 100, 1 << 20]),
            pause: 20 * MILLIS..5 * SECONDS,
            restart: MILLIS..5 * SECONDS,
            pre_vote: random.percent(90),
            drift_ppm_max: random.pick(&[0, 500]),
            compact_permille: random.pick(&[0, 5, 30]),
            retention: None,
            checks_times: false,
            quota_bytes: -1,
            traffic: random.pick(&[
                Traffic::Mixed,
                Traffic::Mixed,
                Traffic::Writes,
                Traffic::Deletes,
                Traffic::Leases,
                Traffic::Kubernetes,
            ]),
            value_bytes: 10,
            weights: faults::WEIGHTS.to_vec(),
            watching: Watching {
                slow_percent: 30,
                future_percent: 10,
                compacted_percent: 10,
                progress_percent: 40,
                has_cached_gets: false,
                act: 2 * SECONDS,
            },
            operators: 0,
            operator_pause: 20 * MILLIS..3 * SECONDS,
            spare_machines: 0,
            strict_reconfig: true,
            learners_max: 1,
            loses_quorum: false,
            routes_around_cuts: false,
            begins_in_etcd_mode: false,
            has_witness: false,
            isolates_new_leaders: false,
            checks_pauses: false,
            pair: None,
            users: 0,
            administrators: 0,
            administrator_pause: 20 * MILLIS..SECONDS,
            token_ttl_secs: None,
        };
        plan.draw_operators(random);
        plan.draw_users(random);
        plan.gives_up = random.percent(30);
        // The checker of users expects a client for each compaction.
        if plan.users == 0 && random.percent(30) {
            plan.retention = Some(random.pick(&[1, 3]) * SECONDS);
        }
        plan.apply_options(options);
        plan
    }

    /// Replaces the parameters that the options or their scenario set.
    fn apply_options(&mut self, options: &Options) {
        if let Some(scenario) = options.scenario {
            self.operators = 0;
            self.users = 0;
            self.retention = None;
            scenario.apply_to(self);
        }
        if self.checks_times {
            self.members = [1, 2, 3, 5][options.seed as usize % 4];
            self.has_witness = self.members == 2;
        }
        if self.operators == 0 || options.without.contains(&Kind::Members) {
            self.operators = 0;
            self.spare_machines = 0;
        }
        if self.users == 0 || options.without.contains(&Kind::Users) {
            self.users = 0;
            self.administrators = 0;
        }
        if let Some(members) = options.members {
            self.members = members;
        }
        if let Some(secs) = options.fault_secs {
            self.fault_time = secs * SECONDS;
        }
        if let Some(max) = options.clients_max {
            self.clients = self.clients.min(max);
        }
        if options.scenario == Some(Scenario::FaultPairs) {
            let pair = PAIRS[options.seed as usize % PAIRS.len()];
            self.pair = Some(pair);
            self.members = pair.layout.full_voters;
            self.has_witness = pair.layout.has_witness;
            self.spare_machines = usize::from(pair.layout.has_standby);
        }
    }

    /// Adds operators to some runs. Drawn last, so that all other parameters stay the same without
    /// them.
    fn draw_operators(&mut self, random: &mut Random) {
        self.operators = random.weighted(&[(65, 0), (25, 1), (10, 2)]);
        self.operator_pause = 20 * MILLIS..random.pick(&[500, 2_000]) * MILLIS;
        self.spare_machines = random.within(1..4) as usize;
        self.strict_reconfig = random.percent(40);
        self.learners_max = random.within(1..3);
    }

    /// Adds users to some runs without operators. Drawn last for the same reason.
    fn draw_users(&mut self, random: &mut Random) {
        let has_users = random.percent(35);
        let users = random.within(2..6) as usize;
        if has_users && self.operators == 0 {
            self.users = users;
        }
        self.administrators = random.pick(&[1, 1, 2]);
        self.administrator_pause = 20 * MILLIS..random.pick(&[500, 3_000]) * MILLIS;
        self.token_ttl_secs = random.percent(30).then(|| random.within(3..9));
    }
}
