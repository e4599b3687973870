//! Applies the entries of a chain to its snapshot, up to a moment.
//!
//! Events are taken up to the moment. Leases, users and prefix quotas are those of the first poll
//! after it, so that what was removed before the moment stays removed. Later entries only add
//! missing TTLs and passwords.

use std::{
    collections::{BTreeMap, HashMap},
    fs::File,
    io::{
        BufWriter, Read, Seek, Write, {self},
    },
};

use bytes::Bytes;
use prost::Message;
use quorate_proto::{
    authpb::User,
    mvccpb::{Event, KeyValue, event::EventType},
};
use quorate_state::etcd::{
    AddRecord, EtcdFileError, Raise, Survivors, Unversioned, Users, advance, for_each_record,
};
use quorate_storage::{
    bbolt::{BboltError, Buckets, digest::DigestWriter, measure, write},
    revision::Revision,
};

use crate::{
    catalog::Moment,
    error::{Error, Result},
    object::{Millis, Object},
    segment::{Content, Entry, Hash, Poll, frames, write_frame},
    snapshot::Snapshot,
    store::scratch_file,
};

/// The TTL of a lease that no poll has seen. Such a lease has usually lived for less than a second.
const UNKNOWN_TTL_SECS: i64 = 60;

/// The database of a moment.
#[derive(Debug)]
pub struct Rebuilt {
    /// A snapshot in etcd's format, in a temporary file.
    pub file: File,
    pub revision: i64,
    pub time: Millis,
    pub history: u64,
    /// The file has it too.
    pub raise: Raise,
    /// The TTL of each lease, in seconds.
    pub leases: BTreeMap<i64, i64>,
}

/// What a database is rebuilt for.
#[derive(Clone, Copy)]
pub(crate) enum Purpose {
    /// It lacks the compacted records.
    Restore(Raise),
    /// It has all records, because a hash may be from before the last compaction.
    Verify,
}

pub(crate) struct Replay {
    base: Object,
    base_compact: i64,
    snapshot: Snapshot,
    moment: Moment,
    /// The events after the snapshot, and their size.
    events: BufWriter<File>,
    event_bytes: u64,
    /// The revision and time that are reached.
    revision: i64,
    time: Millis,
    /// Whether the first poll after the moment is applied.
    is_polled: bool,
    has_all_ttls: bool,
    state: Unversioned,
    /// The TTLs of all leases that were seen, also of ended ones.
    ttls: HashMap<i64, i64>,
    /// The lease of each key that has one.
    attached: HashMap<Bytes, i64>,
    /// The newest users with passwords.
    passwords: Users,
    /// Those of earlier entries. A user of the moment may be removed before the next download.
    earlier_users: HashMap<Bytes, User>,
    hashes: Vec<Hash>,
}

impl Replay {
    pub(crate) fn begin(base: Object, snapshot: Snapshot, moment: Moment) -> Result<Self> {
        let state = Unversioned::read(&snapshot.database).map_err(|error| base.damaged(error))?;
        let mut attached = HashMap::new();
        if !state.leases.is_empty() {
            let track = |record: &[u8]| {
                // The restore refuses a malformed record. A key whose lease does not exist never
                // expires.
                let kv = KeyValue::decode(record).unwrap_or_default();
                attach(
                    &mut attached,
                    &kv.key,
                    if state.leases.contains_key(&kv.lease) {
                        kv.lease
                    } else {
                        0
                    },
                );
                true
            };
            for_each_record(&snapshot.database, track).map_err(|error| base.damaged(error))?;
        }
        Ok(Self {
            base,
            base_compact: state.compact_revision,
            snapshot,
            moment,
            events: BufWriter::with_capacity(1 << 16, scratch_file()?),
            event_bytes: 0,
            revision: base.last,
            time: base.ended,
            is_polled: false,
            has_all_ttls: true,
            ttls: state.leases.clone().into_iter().collect(),
            attached,
            passwords: state.users.clone(),
            earlier_users: HashMap::new(),
            state,
            hashes: Vec::new(),
        })
    }

    /// Whether further segments could make leases or users more exact.
    pub(crate) fn wants_more(&self) -> bool {
        self.moment != Moment::Newest
            && !(self.is_polled && self.has_all_ttls && !self.lacks_passwords())
    }

    pub(crate) fn apply(
        &mut self,
        segment: &Object,
        entries: impl Iterator<Item = Result<Entry>>,
    ) -> Result<()> {
        for entry in entries {
            let Entry { time, content } = entry?;
            match content.ok_or_else(|| segment.damaged("it has an entry of an unknown kind"))? {
                Content::Event(event) => self.event(event, time, segment)?,
                Content::Poll(poll) => self.poll(poll, time),
                Content::Tree(changed) => {
                    if (self.base.last + 1..=segment.last).contains(&changed.revision)
                        && self.reach(changed.revision, time)
                    {
                        self.state
                            .tree
                            .add(&changed)
                            .map_err(|error| segment.damaged(error))?;
                    }
                }
                Content::Hash(hash) => self.add_hash(hash),
                Content::Passwords(users) if !self.is_polled || self.lacks_passwords() => {
                    let earlier = std::mem::replace(&mut self.passwords, users).users;
                    self.earlier_users
                        .extend(earlier.into_iter().map(|user| (user.name.clone(), user)));
                }
                Content::Passwords(_) => {}
            }
        }
        // The last revisions may have changed no key.
        self.reach(segment.last, segment.ended);
        Ok(())
    }

    /// Advances to a revision and time, and returns whether they are not after the moment.
    fn reach(&mut self, revision: i64, time: Millis) -> bool {
        let is_after = match self.moment {
            Moment::Revision(last) => {
                revision > last || (self.revision == last && time > self.time)
            }
            Moment::Time(last) => time > last,
            Moment::Newest => false,
        };
        if !is_after {
            self.revision = self.revision.max(revision);
            self.time = self.time.max(time);
        }
        !is_after
    }

    fn event(&mut self, event: Event, time: Millis, segment: &Object) -> Result<()> {
        let kv = event
            .kv
            .as_ref()
            .ok_or_else(|| segment.damaged("it has an event without a key"))?;
        // A revision after the last is incomplete. The next segment has it again.
        if (self.base.last + 1..=segment.last).contains(&kv.mod_revision)
            && self.reach(kv.mod_revision, time)
        {
            attach(&mut self.attached, &kv.key, kv.lease);
            self.event_bytes += write_frame(&mut self.events, &event)?;
        }
        Ok(())
    }

    fn poll(&mut self, poll: Poll, time: Millis) {
        let is_before = self.reach(poll.revision, time);
        // The first poll of a connection has the compactions that nothing has followed. They may
        // precede the moment.
        let ends_pause = poll.has_all_leases && !self.is_polled;
        if is_before || ends_pause {
            self.state.compact_revision =
                self.state
                    .compact_revision
                    .max(if poll.compact_revision > 0 {
                        poll.compact_revision
                    } else {
                        -1
                    });
        }
        for lease in poll.leases.iter().filter(|lease| lease.ttl_secs > 0) {
            if !self.is_polled || !self.ttls.contains_key(&lease.id) {
                self.ttls.insert(lease.id, lease.ttl_secs);
            }
        }
        if self.is_polled {
            self.has_all_ttls |= !poll.is_partial;
            return;
        }
        if poll.has_all_leases {
            self.state.leases.clear();
        }
        self.state
            .leases
            .extend(poll.leases.iter().map(|lease| (lease.id, 0)));
        for id in &poll.ended_leases {
            self.state.leases.remove(id);
        }
        if let Some(users) = poll.users {
            self.state.users = users;
        }
        if let Some(listed) = poll.quotas {
            self.state.quotas = Some(listed.quotas);
        }
        self.has_all_ttls = !poll.is_partial;
        self.is_polled = match self.moment {
            Moment::Revision(revision) => poll.revision >= revision && time >= self.base.ended,
            Moment::Time(moment) => time >= moment,
            Moment::Newest => false,
        };
    }

    /// Notes a hash to compare, unless it covers records that the snapshot no longer has.
    pub(crate) fn add_hash(&mut self, hash: Hash) {
        if hash.revision >= self.base.last && hash.compact_revision >= self.base_compact {
            self.hashes.push(hash);
        }
    }

    /// Returns the last hash that is reached for each compact revision. It covers the records of
    /// the earlier ones.
    pub(crate) fn hashes(&self) -> BTreeMap<i64, Hash> {
        let mut reached: Vec<_> = self
            .hashes
            .iter()
            .filter(|hash| hash.revision <= self.revision)
            .collect();
        reached.sort_by_key(|hash| hash.revision);
        reached
            .into_iter()
            .map(|hash| (hash.compact_revision, *hash))
            .collect()
    }

    fn lacks_passwords(&self) -> bool {
        self.passwords.revision < self.state.users.revision && !self.state.users.users.is_empty()
    }

    /// Writes the database. `warn` is told what is not exact.
    pub(crate) fn finish(mut self, purpose: Purpose, warn: &dyn Fn(String)) -> Result<Rebuilt> {
        if let Moment::Revision(revision) = self.moment {
            self.revision = revision;
        }
        self.settle_leases(warn);
        self.settle_users(warn);
        self.state.compact_revision = self.state.compact_revision.min(self.revision);
        let swept_to = match purpose {
            Purpose::Restore(raise) => {
                self.state.raise = raise;
                self.state.compact_revision
            }
            Purpose::Verify => 0,
        };
        let events = self.events.into_inner().map_err(io::Error::from)?;
        let later = |add: &mut AddRecord<'_>| records(&events, self.event_bytes, add);
        let fill = |file: &mut dyn Buckets| {
            advance(
                &self.snapshot.database,
                later,
                self.revision,
                &self.state,
                file,
            )
        };
        let file = scratch_file()?;
        let mut writer = BufWriter::with_capacity(1 << 18, DigestWriter::new(&file));
        write_swept(&mut writer, swept_to, &fill).map_err(|error| match error {
            EtcdFileError::File(BboltError::Io(error)) => Error::Scratch(error),
            error => self.base.damaged(error),
        })?;
        let digest = writer.into_inner().map_err(io::Error::from)?.digest();
        (&file).write_all(&digest)?;
        Ok(Rebuilt {
            file,
            revision: self.revision,
            time: self.time,
            history: self.base.run.history,
            raise: self.state.raise,
            leases: self.state.leases,
        })
    }

    /// Gives each lease its TTL. The lease of a key exists, even if it ended before the poll.
    fn settle_leases(&mut self, warn: &dyn Fn(String)) {
        let leases = &mut self.state.leases;
        leases.extend(self.attached.values().map(|id| (*id, 0)));
        let unknown = leases
            .keys()
            .filter(|id| !self.ttls.contains_key(id))
            .count();
        if unknown > 0 {
            warn(format!(
                "the TTL of {unknown} of the leases was not recorded; they get {UNKNOWN_TTL_SECS} s"
            ));
        }
        leases
            .iter_mut()
            .for_each(|(id, ttl)| *ttl = self.ttls.get(id).copied().unwrap_or(UNKNOWN_TTL_SECS));
    }

    /// Gives each user its password.
    fn settle_users(&mut self, warn: &dyn Fn(String)) {
        if self.lacks_passwords() {
            warn("the passwords after the last change of users were not recorded; a changed one is the old one".into());
        }
        let users = &mut self.state.users;
        let exact = std::mem::take(&mut self.passwords);
        if users.revision == exact.revision {
            *users = Users {
                is_enabled: users.is_enabled,
                ..exact
            };
            return;
        }
        self.earlier_users.extend(
            exact
                .users
                .into_iter()
                .map(|user| (user.name.clone(), user)),
        );
        for user in &mut users.users {
            match self.earlier_users.remove(&user.name) {
                Some(known) => (user.password, user.options) = (known.password, known.options),
                None => warn(format!(
                    "the password of the user {:?} was not recorded; set a new one",
                    String::from_utf8_lossy(&user.name)
                )),
            }
        }
    }
}

/// Adds the rows of a database to a file. It can be called several times.
type Fill<'a> = dyn Fn(&mut dyn Buckets) -> Result<(), EtcdFileError> + 'a;

/// Writes a database without the records that a compaction at `compact_revision` deletes.
fn write_swept(
    to: &mut dyn Write,
    compact_revision: i64,
    fill: &Fill<'_>,
) -> Result<(), EtcdFileError> {
    let survivors = Survivors::find(compact_revision, fill)?;
    let swept = |file: &mut dyn Buckets| fill(&mut survivors.filter(file));
    write(to, measure(swept)?, swept)
}

fn attach(attached: &mut HashMap<Bytes, i64>, key: &[u8], lease: i64) {
    if lease != 0 {
        // A copy, so that the value is not kept.
        attached.insert(Bytes::copy_from_slice(key), lease);
    } else if !attached.is_empty() {
        attached.remove(key);
    }
}

/// Turns events into etcd's records. Source: etcd 3.7, `server/storage/mvcc/kvstore_txn.go`.
fn records(mut events: &File, bytes: u64, add: &mut AddRecord<'_>) -> Result<(), EtcdFileError> {
    events.rewind()?;
    let mut at = Revision::default();
    for event in frames::<Event>(events.take(bytes)) {
        let event = event?;
        let is_delete = event.r#type() == EventType::Delete;
        let kv = event.kv.unwrap_or_default();
        at = Revision::new(
            kv.mod_revision,
            if kv.mod_revision == at.main {
                at.sub + 1
            } else {
                0
            },
        );
        let record = if is_delete {
            KeyValue {
                key: kv.key,
                ..KeyValue::default()
            }
        } else {
            kv
        };
        add(at, is_delete, &record.encode_to_vec())?;
    }
    Ok(())
}
