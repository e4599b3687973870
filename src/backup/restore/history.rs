//! The origins of revisions and the events of a cluster, during a restore or a verification.
//!
//! They wait in a temporary state that has no keys. So a replay adds and forgets origins as a member
//! does.

use std::{fs::File, sync::Arc};

use quorate_proto::history::{Origin, Requester};
use quorate_state::{
    etcd::{EtcdFileError, compact_revision, export_history, import_history_of},
    history::Origins,
};
use quorate_storage::{
    backend::{Backend, Durable, Table},
    bbolt::{Buckets, Database},
};

use crate::{contents::temporary_state, names::Millis};

/// Origins that are stored in one commit.
const BATCH_ORIGINS: usize = 20_000;

type Result<T> = std::result::Result<T, EtcdFileError>;

/// The history of a snapshot, and the origins that were added to it.
pub(super) struct SavedHistory {
    store: Arc<dyn Durable>,
    pending: Vec<Origin>,
    /// The origins of a later snapshot, with which the added ones are compared.
    pub expected: Option<Origins>,
    /// The first added revision that has another author or cause there.
    pub conflict: Option<i64>,
}

/// A revision that the backup's clock puts before a time, and the cluster's after it.
pub(crate) struct Lateness {
    pub revision: i64,
    pub millis: Millis,
    /// The last revision before that time by the cluster's clock, if it is known.
    pub last_in_time: Option<i64>,
}

impl SavedHistory {
    /// Reads and checks the history of a snapshot at `revision`.
    pub(super) fn read(snapshot: &Database<File>, revision: i64) -> Result<Self> {
        let store: Arc<dyn Durable> = Arc::new(temporary_state()?);
        import_history_of(snapshot, &store, compact_revision(snapshot)?..=revision)?;
        Ok(Self {
            store,
            pending: Vec::new(),
            expected: None,
            conflict: None,
        })
    }

    /// Adds the origin of a later revision.
    pub(super) fn add(&mut self, origin: Origin) -> Result<()> {
        self.pending.push(origin);
        if self.pending.len() == BATCH_ORIGINS {
            self.store_from(0)?;
        }
        Ok(())
    }

    /// Stores the added origins, and forgets those before the revision `first`.
    pub(super) fn store_from(&mut self, first: i64) -> Result<()> {
        let added = std::mem::take(&mut self.pending);
        if let (Some(expected), None) = (&self.expected, self.conflict) {
            self.conflict = first_conflict(&added, expected)?;
        }
        let next_event = self.last_event()? + 1;
        Ok(Origins::edit(&self.store, |origins| {
            for origin in &added {
                origins.import(origin, next_event);
            }
            origins.forget_before(first)
        })?)
    }

    /// Adds what is stored to a file.
    pub(super) fn export(&self, file: &mut dyn Buckets) -> Result<()> {
        export_history(self.store.read()?.as_ref(), file)
    }

    /// Returns the stored origins for reading.
    pub(super) fn origins(&self) -> Result<Origins> {
        let backend = Backend::open(Arc::clone(&self.store))?;
        Ok(Origins::load(Arc::new(backend))?)
    }

    /// Checks whether the cluster has made `revision` after a time.
    pub(super) fn lateness(&mut self, revision: i64, time: Millis) -> Result<Option<Lateness>> {
        self.store_from(0)?;
        let origins = self.origins()?;
        let made = origins.read(&[revision])?.pop().map(|it| it.millis);
        let Some(made) = made.filter(|made| made.cast_signed() > time) else {
            return Ok(None);
        };
        Ok(Some(Lateness {
            revision,
            millis: made.cast_signed() - time,
            last_in_time: origins.find(time.try_into().unwrap_or(0))?,
        }))
    }

    /// Returns the number of the snapshot's last event, or 0.
    fn last_event(&self) -> Result<u64> {
        let disk = self.store.read()?;
        let key = disk.last(Table::Event)?.map(|(key, _)| key);
        let number = key.and_then(|key| key.try_into().ok());
        Ok(number.map_or(0, u64::from_be_bytes))
    }
}

/// Returns the first revision for which `expected` has another author or cause. Times may differ,
/// because the cluster corrects those of a wrong clock.
fn first_conflict(added: &[Origin], expected: &Origins) -> Result<Option<i64>> {
    let revisions: Vec<_> = added.iter().map(|origin| origin.revision).collect();
    let conflicts = |other: &&Origin| {
        let Ok(place) = revisions.binary_search(&other.revision) else {
            return false;
        };
        let own = &added[place];
        // A process gets no authors while its user lacks the role root.
        let is_other_author = |own: &Requester| Some(own) != other.requester.as_ref();
        own.requester.as_ref().is_some_and(is_other_author)
            || (own.cause, own.lease) != (other.cause, other.lease)
    };
    let known = expected.read(&revisions)?;
    Ok(known.iter().find(conflicts).map(|origin| origin.revision))
}

#[cfg(test)]
mod tests {
    use quorate_proto::history::Cause;

    use super::*;

    fn origin(revision: i64, millis: u64, user: Option<&str>) -> Origin {
        let requester = |user: &str| Requester {
            user: user.into(),
            ..Requester::default()
        };
        Origin {
            revision,
            millis,
            requester: user.map(requester),
            ..Origin::default()
        }
    }

    fn empty() -> SavedHistory {
        SavedHistory {
            store: Arc::new(temporary_state().unwrap()),
            pending: Vec::new(),
            expected: None,
            conflict: None,
        }
    }

    fn stored(origins: impl IntoIterator<Item = Origin>) -> Origins {
        let mut history = empty();
        for origin in origins {
            history.add(origin).unwrap();
        }
        history.store_from(0).unwrap();
        history.origins().unwrap()
    }

    #[test]
    fn only_another_author_or_cause_is_a_conflict() {
        let undo = Origin {
            cause: Cause::Undo.into(),
            ..origin(5, 10, Some("a"))
        };
        for (recorded, conflict) in [
            (origin(4, 10, Some("b")), None),
            (origin(5, 99, Some("a")), None),
            (origin(5, 10, None), None),
            (origin(5, 10, Some("b")), Some(5)),
            (undo, Some(5)),
        ] {
            let mut history = empty();
            history.expected = Some(stored([3, 5].map(|it| origin(it, 10, Some("a")))));
            history.add(recorded).unwrap();
            history.store_from(0).unwrap();
            assert_eq!(history.conflict, conflict);
        }
    }

    #[test]
    fn revision_is_late_by_its_recorded_time() {
        let mut history = empty();
        for (revision, millis) in [(2, 100), (3, 200), (4, 300)] {
            history.add(origin(revision, millis, None)).unwrap();
        }
        let mut late = |revision, time| {
            let lateness = history.lateness(revision, time).unwrap();
            lateness.map(|it| (it.millis, it.last_in_time))
        };
        assert_eq!(late(4, 300), None);
        assert_eq!(late(4, 299), Some((1, Some(3))));
        assert_eq!(late(4, 50), Some((250, None)));
        assert_eq!(late(5, 50), None);
    }

    #[test]
    fn wrong_clock_does_not_spoil_later_times() {
        let hours = [10, 900, 12, 13].map(|hours| hours * 3_600_000);
        let origins = stored((2..).zip(hours).map(|(at, time)| origin(at, time, None)));
        let read = origins.read(&[2, 3, 4, 5]).unwrap();
        let shown: Vec<_> = read.iter().map(|it| it.millis / 3_600_000).collect();
        assert_eq!(shown, [10, 12, 12, 13]);
    }
}
