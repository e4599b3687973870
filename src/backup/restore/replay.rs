//! Applies the entries of a chain to its snapshot, up to a restore point.
//!
//! Events are taken up to the restore point. Leases, users and prefix quotas are those of the first poll
//! after it, so that what was removed before the restore point stays removed. Later entries only add
//! missing TTLs and passwords.

use std::{
    collections::{BTreeMap, HashMap},
    fs::File,
    io::{self, BufWriter, Read, Seek, Write},
};

use bytes::Bytes;
use prost::Message;
use quorate_proto::{
    authpb::User,
    history::Origin,
    mvccpb::{Event, KeyValue, event::EventType},
};
use quorate_state::{
    etcd::{
        AddRecord, EtcdFileError, Raise, Survivors, Unversioned, Users, advance, for_each_record,
    },
    history::Origins,
};
use quorate_storage::{
    bbolt::{BboltError, Buckets, digest::DigestWriter, measure, write},
    revision::Revision,
};

use super::{
    history::{Lateness, SavedHistory},
    rebuilt::Rebuilt,
};
use crate::{
    catalog::RestorePoint,
    contents::{
        Snapshot, conversion_error,
        segment::{Content, Entry, Hash, Poll, frames, write_frame},
    },
    error::{Error, Result},
    names::{Millis, Object},
    store::{BUFFER_BYTES, scratch_file},
};

/// The TTL of a lease that no poll has seen. Such a lease has usually lived for less than a second.
const UNKNOWN_TTL_SECS: i64 = 60;
/// The compact revision of a database that was never compacted. A poll has 0 instead.
const NEVER_COMPACTED: i64 = -1;
const DATABASE_BUFFER_BYTES: usize = 256 << 10;

/// What a database is rebuilt for.
#[derive(Clone, Copy)]
pub(crate) enum Purpose {
    /// It lacks the compacted records.
    Restore(Raise),
    /// It has all records, and all revisions can be read that the snapshot has or precedes.
    History,
    /// It has all records, because a hash may be from before the last compaction.
    Verify,
}

/// A snapshot, and the changes after it that were read so far.
pub(crate) struct Replay {
    /// The name of the snapshot, and its compact revision.
    base: Object,
    base_compact: i64,
    snapshot: Snapshot,
    point: RestorePoint,
    /// The events after the snapshot, and their size.
    events: BufWriter<File>,
    event_bytes: u64,
    history: SavedHistory,
    /// The revision and time that are reached.
    revision: i64,
    time: Millis,
    /// Whether the first poll after the restore point is applied.
    has_final_poll: bool,
    has_all_ttls: bool,
    state: Unversioned,
    /// The TTLs of all leases that were seen, also of ended ones.
    ttls: HashMap<i64, i64>,
    /// The lease of each key that has one. `None` if only the hashes of the result are needed.
    attached: Option<HashMap<Bytes, i64>>,
    /// The newest users with passwords.
    passwords: Users,
    /// Those of earlier entries. A user of the restore point may be removed before the next download.
    earlier_users: HashMap<Bytes, User>,
    hashes: Vec<Hash>,
}

impl Replay {
    pub(crate) fn begin(base: Object, snapshot: Snapshot, point: RestorePoint) -> Result<Self> {
        let replay = Self::begin_for_hashes(base, snapshot)?;
        let Self {
            state, snapshot, ..
        } = &replay;
        let mut attached = HashMap::new();
        if !state.leases.is_empty() {
            let track = |record: &[u8]| {
                // The restore refuses a malformed record. A key whose lease does not exist never
                // expires.
                let kv = KeyValue::decode(record).unwrap_or_default();
                let has_lease = state.leases.contains_key(&kv.lease);
                let lease = if has_lease { kv.lease } else { 0 };
                attach(&mut attached, &kv.key, lease);
                true
            };
            for_each_record(&snapshot.database, track).map_err(|error| base.damaged(error))?;
        }
        Ok(Self {
            point,
            attached: Some(attached),
            ..replay
        })
    }

    /// Begins a replay up to the newest entry, whose memory holds no keys. Its result may lack the
    /// lease of a key, which no hash shows.
    pub(crate) fn begin_for_hashes(base: Object, snapshot: Snapshot) -> Result<Self> {
        let state = Unversioned::read(&snapshot.database).map_err(|error| base.damaged(error))?;
        let history = SavedHistory::read(&snapshot.database, snapshot.revision);
        Ok(Self {
            base,
            base_compact: state.compact_revision,
            snapshot,
            point: RestorePoint::Newest,
            events: BufWriter::with_capacity(BUFFER_BYTES, scratch_file()?),
            event_bytes: 0,
            history: history.map_err(|error| conversion_error(&base, error))?,
            revision: base.last,
            time: base.ended,
            has_final_poll: false,
            has_all_ttls: true,
            ttls: state.leases.clone().into_iter().collect(),
            attached: None,
            passwords: state.users.clone(),
            earlier_users: HashMap::new(),
            state,
            hashes: Vec::new(),
        })
    }

    /// Whether further segments could make leases or users more exact.
    pub(crate) fn wants_more(&self) -> bool {
        let is_exact = self.has_final_poll && self.has_all_ttls && !self.lacks_passwords();
        self.point != RestorePoint::Newest && !is_exact
    }

    pub(crate) fn apply(
        &mut self,
        segment: &Object,
        entries: impl Iterator<Item = Result<Entry>>,
    ) -> Result<()> {
        for entry in entries {
            let Entry {
                time,
                content,
                origin,
            } = entry?;
            let content =
                content.ok_or_else(|| segment.damaged("it has an entry of an unknown kind"))?;
            if let Some(origin) = origin {
                self.origin(origin, &content, time, segment)?;
            }
            match content {
                Content::Event(event) => self.event(event, time, segment)?,
                Content::Poll(poll) => self.poll(poll, time),
                Content::Tree(changed) => {
                    if self.is_wanted(changed.revision, time, segment) {
                        self.advance_to(changed.revision, time);
                        self.state
                            .tree
                            .add(&changed)
                            .map_err(|error| segment.damaged(error))?;
                    }
                }
                Content::Hash(hash) => self.add_hash(hash),
                Content::Passwords(users) if !self.has_final_poll || self.lacks_passwords() => {
                    let earlier = std::mem::replace(&mut self.passwords, users).users;
                    self.earlier_users
                        .extend(earlier.into_iter().map(|user| (user.name.clone(), user)));
                }
                Content::Passwords(_) | Content::EndWithoutSnapshot(()) => {}
            }
        }
        // The last revisions may have changed no key.
        self.advance_to(segment.last, segment.ended);
        Ok(())
    }

    /// Whether a change in a segment belongs to the restore point, and is not in the snapshot.
    fn is_wanted(&self, revision: i64, time: Millis, segment: &Object) -> bool {
        // A revision after the segment's last is incomplete. The next segment has it again.
        let is_new_and_complete = (self.base.last + 1..=segment.last).contains(&revision);
        is_new_and_complete && !self.is_after_point(revision, time)
    }

    fn is_after_point(&self, revision: i64, time: Millis) -> bool {
        match self.point {
            RestorePoint::Revision(last) => {
                let is_after_its_time = self.revision == last && time > self.time;
                revision > last || is_after_its_time
            }
            RestorePoint::Time(last) => time > last,
            RestorePoint::Newest => false,
        }
    }

    /// Notes that a revision and time are reached, unless they are after the restore point.
    fn advance_to(&mut self, revision: i64, time: Millis) {
        if !self.is_after_point(revision, time) {
            self.revision = self.revision.max(revision);
            self.time = self.time.max(time);
        }
    }

    /// Keeps the origin that came with the first change of its revision.
    fn origin(
        &mut self,
        origin: Origin,
        change: &Content,
        time: Millis,
        segment: &Object,
    ) -> Result<()> {
        if change.revision() != Some(origin.revision) {
            return Err(segment.damaged("it has an origin without its change"));
        }
        if self.is_wanted(origin.revision, time, segment) {
            let added = self.history.add(origin);
            added.map_err(|error| conversion_error(&self.base, error))?;
        }
        Ok(())
    }

    fn event(&mut self, event: Event, time: Millis, segment: &Object) -> Result<()> {
        let kv = event
            .kv
            .as_ref()
            .ok_or_else(|| segment.damaged("it has an event without a key"))?;
        if self.is_wanted(kv.mod_revision, time, segment) {
            self.advance_to(kv.mod_revision, time);
            if let Some(attached) = &mut self.attached {
                attach(attached, &kv.key, kv.lease);
            }
            self.event_bytes += write_frame(&mut self.events, &event)?;
        }
        Ok(())
    }

    /// Applies a poll. Those after the final one only add missing TTLs.
    fn poll(&mut self, poll: Poll, time: Millis) {
        let is_before = !self.is_after_point(poll.revision, time);
        self.advance_to(poll.revision, time);
        // The first poll of a connection has the compactions that nothing has followed. They may
        // precede the restore point.
        let ends_pause = poll.has_all_leases && !self.has_final_poll;
        if is_before || ends_pause {
            let compacted = if poll.compact_revision > 0 {
                poll.compact_revision
            } else {
                NEVER_COMPACTED
            };
            self.state.compact_revision = self.state.compact_revision.max(compacted);
        }
        for lease in poll.leases.iter().filter(|lease| lease.ttl_secs > 0) {
            if !self.has_final_poll || !self.ttls.contains_key(&lease.id) {
                self.ttls.insert(lease.id, lease.ttl_secs);
            }
        }
        if self.has_final_poll {
            self.has_all_ttls |= !poll.is_partial;
        } else {
            self.adopt(poll, time);
        }
    }

    /// Takes over the leases, users and quotas of a poll. The TTLs are filled in at the end.
    fn adopt(&mut self, poll: Poll, time: Millis) {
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
        self.has_final_poll = match self.point {
            RestorePoint::Revision(revision) => {
                poll.revision >= revision && time >= self.base.ended
            }
            RestorePoint::Time(point) => time >= point,
            RestorePoint::Newest => false,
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

    /// Compares the origins from now on with those of a later snapshot.
    pub(crate) fn expect_origins(&mut self, expected: Origins) {
        self.history.expected = Some(expected);
    }

    /// Returns the first revision that has another author or cause than was expected.
    pub(crate) fn origin_conflict(&mut self) -> Result<Option<i64>> {
        let stored = self.history.store_from(0);
        stored.map_err(|error| conversion_error(&self.base, error))?;
        Ok(self.history.conflict)
    }

    /// Checks whether a restore point in time has a later change, by the cluster's clock.
    pub(crate) fn lateness(&mut self) -> Result<Option<Lateness>> {
        let RestorePoint::Time(time) = self.point else {
            return Ok(None);
        };
        let lateness = self.history.lateness(self.revision, time);
        lateness.map_err(|error| conversion_error(&self.base, error))
    }

    /// Whether the users have changed since the last recorded passwords.
    fn lacks_passwords(&self) -> bool {
        self.passwords.revision < self.state.users.revision && !self.state.users.users.is_empty()
    }

    /// Writes the database. `warn` is told what is not exact.
    pub(crate) fn finish(mut self, purpose: Purpose, warn: &dyn Fn(String)) -> Result<Rebuilt> {
        if let RestorePoint::Revision(revision) = self.point {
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
            Purpose::History => {
                self.state.compact_revision = self.base_compact;
                0
            }
            Purpose::Verify => 0,
        };
        let events = self.events.into_inner().map_err(io::Error::from)?;
        let later = |add: &mut AddRecord<'_>| records(&events, self.event_bytes, add);
        let stored = self.history.store_from(swept_to);
        stored.map_err(|error| conversion_error(&self.base, error))?;
        let fill = |file: &mut dyn Buckets| {
            self.history.export(file)?;
            advance(
                &self.snapshot.database,
                later,
                self.revision,
                &self.state,
                file,
            )
        };
        let file = scratch_file()?;
        let mut writer = BufWriter::with_capacity(DATABASE_BUFFER_BYTES, DigestWriter::new(&file));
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
            timeline: self.base.run.timeline,
            raise: self.state.raise,
            leases: self.state.leases,
        })
    }

    /// Gives each lease its TTL. The lease of a key exists, even if it ended before the poll.
    fn settle_leases(&mut self, warn: &dyn Fn(String)) {
        let leases = &mut self.state.leases;
        leases.extend(
            self.attached
                .iter()
                .flat_map(HashMap::values)
                .map(|id| (*id, 0)),
        );
        let unknown = leases
            .keys()
            .filter(|id| !self.ttls.contains_key(id))
            .count();
        if unknown > 0 {
            warn(format!(
                "the TTL of {unknown} of the leases was not recorded; they get {UNKNOWN_TTL_SECS} s"
            ));
        }
        for (id, ttl) in leases {
            *ttl = self.ttls.get(id).copied().unwrap_or(UNKNOWN_TTL_SECS);
        }
    }

    /// Gives each user its password.
    fn settle_users(&mut self, warn: &dyn Fn(String)) {
        if self.lacks_passwords() {
            warn(
                "the passwords after the last change of users were not recorded; a changed one \
                 is the old one"
                    .into(),
            );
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
                Some(known) => {
                    user.password = known.password;
                    user.options = known.options;
                }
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

/// Notes the lease of a key. 0 means none.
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
        let sub = if kv.mod_revision == at.main {
            at.sub + 1
        } else {
            0
        };
        at = Revision::new(kv.mod_revision, sub);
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
