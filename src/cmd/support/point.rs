//! A point in the history: a revision, or a time that the cluster converts to one.
//!
//! A number is a revision, and any other text is a [`Time`]. A time stands for the revision that was
//! current then. Where a range of changes begins, it stands for the first revision from then on.

use std::str::FromStr;

use bytes::Bytes;
use jiff::tz::TimeZone;
use quorate_backup::{Millis, RestorePoint, now};
use quorate_client::{Client, gotext::flag_int, history::find_revision, keys::requests};
use quorate_proto::history::FindRevisionResponse;
use quorate_tools::reason::Reason;

use super::{
    args::time::Time,
    error::{CliError, Kind},
    rows::origin::time_text,
};

/// A time that is this close to the cluster's present counts as the present, because clocks differ.
const AHEAD_MILLIS_MAX: Millis = 1000;
/// The revision of a store that was never written. It has no time.
const EMPTY_STORE: i64 = 1;

/// A revision or a time, as the user has written it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Point {
    Revision(i64),
    Time(Time),
}

impl FromStr for Point {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.parse() {
            Ok(revision) => Ok(Self::Revision(revision)),
            Err(_) => text.parse().map(Self::Time).map_err(|why: String| {
                why.replace(
                    "expected a time, such",
                    "expected a revision or a time, such",
                )
            }),
        }
    }
}

impl Default for Point {
    fn default() -> Self {
        Self::Revision(0)
    }
}

impl Point {
    /// Parses the value of a flag that etcdctl has too. Those also take numbers such as `0x1f`.
    pub(crate) fn of_go_flag(text: &str) -> Result<Self, String> {
        flag_int(text).map_or_else(|_| text.parse(), |revision| Ok(Self::Revision(revision)))
    }

    /// Parses the value of a flag for which 0 has no meaning.
    pub(crate) fn positive(text: &str) -> Result<Self, String> {
        match text.parse()? {
            Self::Revision(..1) => Err("revisions begin at 1".into()),
            point => Ok(point),
        }
    }

    /// Returns the revision where no cluster can be asked.
    ///
    /// # Errors
    /// It is a time. `place` names what cannot take one.
    pub(crate) fn number(&self, place: &str) -> Result<i64, CliError> {
        match self {
            Self::Revision(revision) => Ok(*revision),
            Self::Time(_) => Err(CliError::bad_args(format!(
                "{place} needs a revision, not a time"
            ))
            .hint("`quorate log --until TIME --last 1` shows the revision of a time.")),
        }
    }

    /// Returns the restore point of a backup, which has its own record of times.
    pub(crate) fn restore_point(&self) -> Result<RestorePoint, CliError> {
        Ok(match self {
            Self::Revision(revision) => RestorePoint::Revision(*revision),
            Self::Time(time) => RestorePoint::Time(time.millis(now()).map_err(CliError::bad_args)?),
        })
    }

    /// Returns the revision at which a key must have been changed last. For a time, that is the
    /// version that the key had then, or 0 if it had none.
    ///
    /// # Errors
    /// As [`Self::revision`].
    pub(crate) async fn mod_revision(&self, client: &Client, key: &Bytes) -> Result<i64, CliError> {
        let revision = self.revision(client).await?;
        if let Self::Revision(_) = self {
            return Ok(revision);
        }
        let (found, _) = requests::get(client, key, revision).await?;
        Ok(found.map_or(0, |kv| kv.mod_revision))
    }

    /// Returns the revision that was current at this point. A revision needs no request.
    ///
    /// # Errors
    /// The cluster has no times, or the time is in the future, compacted or before the first known one.
    pub(crate) async fn revision(&self, client: &Client) -> Result<i64, CliError> {
        match self {
            Self::Revision(revision) => Ok(*revision),
            Self::Time(time) => {
                let millis = cluster_millis(client, time).await?;
                Lookup::of(client, millis).await?.in_past()?.revision()
            }
        }
    }

    /// Returns the first revision from this point on. It may not exist yet.
    ///
    /// # Errors
    /// As [`Self::revision`].
    pub(crate) async fn first_revision(&self, client: &Client) -> Result<i64, CliError> {
        match self {
            Self::Revision(revision) => Ok(*revision),
            Self::Time(time) => {
                let millis = cluster_millis(client, time).await?;
                let before = Lookup::of(client, millis - 1).await?.in_past()?;
                Ok(before.revision()? + 1)
            }
        }
    }
}

/// Converts a time by the clock of the cluster.
///
/// # Errors
/// The cluster has no times.
pub(crate) async fn cluster_millis(client: &Client, time: &Time) -> Result<Millis, CliError> {
    let cluster_now = Lookup::of(client, 0).await?.now();
    time.millis_in_cluster(cluster_now)
        .map_err(CliError::bad_args)
}

/// What a cluster knows about a time.
pub(crate) struct Lookup {
    millis: Millis,
    pub found: FindRevisionResponse,
}

impl Lookup {
    /// Asks the cluster about a time.
    ///
    /// # Errors
    /// The cluster has no times.
    pub(crate) async fn of(client: &Client, millis: Millis) -> Result<Self, CliError> {
        match find_revision(client, millis.max(0).cast_unsigned()).await? {
            Some(found) => Ok(Self { millis, found }),
            None => Err(no_times()),
        }
    }

    /// Returns the present time of the cluster.
    pub(crate) fn now(&self) -> Millis {
        self.found.now_millis.cast_signed()
    }

    /// Refuses a time in the future.
    pub(crate) fn in_past(self) -> Result<Self, CliError> {
        if self.millis <= self.now() + AHEAD_MILLIS_MAX {
            return Ok(self);
        }
        let text = format!("{} is in the future", local_text(self.millis));
        Err(CliError::new(Kind::General, text)
            .because(Reason::FutureRevision)
            .hint(format!("The cluster's time is {}.", local_text(self.now()))))
    }

    /// Whether a compaction has removed the revisions before the oldest one with a time.
    pub(crate) fn is_limited_by_compaction(&self) -> bool {
        let oldest = self.found.oldest_revision;
        oldest != 0 && self.found.compact_revision >= oldest
    }

    /// Returns the revision that was current at the time.
    ///
    /// # Errors
    /// The time is before the oldest known one.
    pub(crate) fn revision(&self) -> Result<i64, CliError> {
        let found = &self.found;
        if found.revision != 0 {
            return Ok(found.revision);
        }
        if found.current_revision == EMPTY_STORE || found.oldest_revision == EMPTY_STORE + 1 {
            return Ok(EMPTY_STORE);
        }
        if found.oldest_revision == 0 {
            return Err(no_times());
        }
        let asked = local_text(self.millis);
        let error = if self.is_limited_by_compaction() {
            let text = format!("the history of {asked} has been compacted");
            CliError::new(Kind::General, text).because(Reason::Compacted)
        } else {
            let text = format!("{asked} is before the first time that the cluster has recorded");
            CliError::new(Kind::General, text).because(Reason::NotFound)
        };
        Err(error.hint(format!(
            "The known times begin at {}, with revision {}. For an earlier time, read a continuous \
             backup with --source and --at.",
            local_text(found.oldest_millis.cast_signed()),
            found.oldest_revision
        )))
    }
}

/// Formats a time for a message.
pub(crate) fn local_text(millis: Millis) -> String {
    time_text(millis.cast_unsigned(), &TimeZone::system())
}

fn no_times() -> CliError {
    CliError::new(Kind::Unsupported, "the times of the revisions are unknown").hint(
        "Give a revision. Times are recorded neither by etcd, nor in etcd mode, nor before \
         `quorate upgrade finish`. A restore keeps them only with --keep-revision.",
    )
}
