//! Kinds of faults, their names and their frequency.

use std::{fmt, str::FromStr};

/// A kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// A process is killed, and restarts later.
    Crash,
    /// All processes are killed at the same time.
    CrashAll,
    /// A process is stopped in an orderly way, and restarts.
    Stop,
    /// A process is paused while its clock continues.
    Pause,
    /// A process is paused together with its monotonic clock, as when a machine sleeps.
    Suspend,
    /// Links are cut: between two groups, or in one direction only.
    Partition,
    /// Messages are lost.
    Loss,
    /// Messages are delayed.
    Delay,
    /// Syncs of a member are slow.
    SlowDisk,
    /// The log of a member syncs nothing for some seconds.
    StalledDisk,
    /// Writes to a member's log fail. It stops, and restarts with a working disk.
    LogFails,
    /// A member's disk is full. It stops, and restarts with free space.
    DiskFull,
    /// A member's wall clock jumps.
    WallClock,
    /// A leader is told to transfer its leadership.
    Transfer,
    /// A member defragments its database.
    Defragment,
    /// A member replaces its state and log by a snapshot. Happens only in the scenario `repairs`.
    Repair,
    /// An operator changes the clients' prefix quota. Happens only in the scenario `quotas`.
    Quota,
    /// An operator ends etcd mode. Happens only in the scenario `etcd-mode`.
    Finish,
    /// The witness crashes, pauses or is replaced, or another leader is preferred.
    Witness,
    /// Operators change the membership. They act on their own, so this kind has no weight.
    Members,
    /// Clients act as users, and administrators change permissions. Not a fault, but it can be
    /// excluded like one.
    Users,
    /// A machine loses its disk, and an operator replaces its member. Happens only with
    /// [`Self::Members`].
    LostDisk,
}

/// Default frequency of each kind. Kinds without a weight are caused by operators and
/// administrators.
pub(crate) const WEIGHTS: [(u32, Kind); 15] = [
    (20, Kind::Crash),
    (4, Kind::CrashAll),
    (4, Kind::Stop),
    (12, Kind::Pause),
    (4, Kind::Suspend),
    (24, Kind::Partition),
    (6, Kind::Loss),
    (6, Kind::Delay),
    (4, Kind::SlowDisk),
    (4, Kind::StalledDisk),
    (4, Kind::LogFails),
    (3, Kind::DiskFull),
    (6, Kind::WallClock),
    (6, Kind::Transfer),
    (4, Kind::Defragment),
];

impl Kind {
    pub(crate) const ALL: [Self; 22] = [
        Self::Crash,
        Self::CrashAll,
        Self::Stop,
        Self::Pause,
        Self::Suspend,
        Self::Partition,
        Self::Loss,
        Self::Delay,
        Self::SlowDisk,
        Self::StalledDisk,
        Self::LogFails,
        Self::DiskFull,
        Self::WallClock,
        Self::Transfer,
        Self::Defragment,
        Self::Repair,
        Self::Quota,
        Self::Finish,
        Self::Witness,
        Self::Members,
        Self::Users,
        Self::LostDisk,
    ];

    /// Returns the name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Crash => "crash",
            Self::CrashAll => "crash-all",
            Self::Stop => "stop",
            Self::Pause => "pause",
            Self::Suspend => "suspend",
            Self::Partition => "partition",
            Self::Loss => "loss",
            Self::Delay => "delay",
            Self::SlowDisk => "slow-disk",
            Self::StalledDisk => "stalled-disk",
            Self::LogFails => "log-fails",
            Self::DiskFull => "disk-full",
            Self::WallClock => "wall-clock",
            Self::Transfer => "transfer",
            Self::Defragment => "defragment",
            Self::Repair => "repair",
            Self::Quota => "quota",
            Self::Finish => "finish",
            Self::Witness => "witness",
            Self::Members => "members",
            Self::Users => "users",
            Self::LostDisk => "lost-disk",
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Kind {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::ALL
            .into_iter()
            .find(|kind| kind.name() == text)
            .ok_or_else(|| {
                let names: Vec<_> = Self::ALL.iter().map(|kind| kind.name()).collect();
                format!(
                    "no fault is called {text:?}; there are {}",
                    names.join(", ")
                )
            })
    }
}
