//! The format of the replicated state and its commands, and the entry that raises it.
//!
//! Members of different builds must apply each entry in the same way. So a release that changes what
//! an entry does gets the next format number, and behaves as before until the cluster has that
//! format. Until then the previous release can return. One entry raises the format, when the
//! operator finishes the upgrade.
//!
//! Each such change is a [`Feature`] with a row in [`FEATURES`]. So is a new command, because
//! members that do not know it would stop, and a new field between members that the receiver must
//! not ignore.
//!
//! A new cluster has no format until all its members have met, and etcd mode sets none. Such a
//! cluster has no witness, standby or preferred leader, and its proposals have no memory limit.

use quorate_storage::backend::{BackendError, Result};

/// The oldest format that this build applies: that of 0.1.0. Members and states with a lower one are
/// refused.
pub const OLDEST_FORMAT: u32 = 12;
/// The newest format that this build knows.
pub const FORMAT: u32 = 13;

/// Something that a cluster may use only from a certain format on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    RevisionRaise,
    Retirement,
    SiteSwitch,
    History,
}

/// Each feature, the format that turns it on, and its description for operators, in ASCII.
const FEATURES: &[(Feature, u32, &str)] = &[
    (Feature::SiteSwitch, 13, "`quorate member switch`"),
    (
        Feature::RevisionRaise,
        13,
        "a recovery into several members raises the revision by the clock",
    ),
    (
        Feature::Retirement,
        13,
        "removed members stay out of a cluster with --join",
    ),
    (
        Feature::History,
        13,
        "the times and authors of revisions, and `quorate events`",
    ),
];

impl Feature {
    /// Returns the format that turns this feature on.
    pub fn format(self) -> u32 {
        let row = FEATURES.iter().find(|(feature, ..)| *feature == self);
        let (_, format, _) = row.expect("each feature has a row");
        *format
    }
}

/// Describes the features that a cluster of this format lacks.
pub(super) fn features_above(format: u32) -> impl Iterator<Item = &'static str> {
    let lacking = FEATURES.iter().filter(move |(_, first, _)| *first > format);
    lacking.map(|(.., description)| *description)
}

/// The command that raises the format of the cluster.
#[derive(Clone, PartialEq, prost::Message)]
pub struct FormatChange {
    #[prost(uint32, tag = "1")]
    pub format: u32,
    /// The members that have reported it. The command has no effect if another one was added since.
    #[prost(fixed64, repeated, tag = "2")]
    pub members: Vec<u64>,
}

/// Returns the format in the version that a member reports, such as `3.7.5+12`. 0 if it has none.
pub fn format_of(version: &str) -> u32 {
    version
        .split_once('+')
        .and_then(|(_, format)| format.parse().ok())
        .unwrap_or(0)
}

/// Fails if this build does not know a format.
pub(super) fn check_format(found: u32) -> Result<u32> {
    if found > FORMAT {
        Err(BackendError::NewerFormat {
            found,
            known: FORMAT,
        })
    } else if found < OLDEST_FORMAT {
        Err(BackendError::OlderFormat { found })
    } else {
        Ok(found)
    }
}
