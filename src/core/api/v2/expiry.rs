//! Deletes nodes whose TTL has passed.
//!
//! The time of expiry is stored with the node, so restarts and elections do not extend it. The
//! leader keeps these times in order, and proposes an expiry when one has passed. The command names
//! the time, so it has no effect on a node that was written meanwhile.
//!
//! In a cluster that does not use this API, each check is the lookup of one key.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use bytes::Bytes;
use futures_util::future::join_all;
use prost::Message;

use super::stats::Stats;
use crate::{
    api::grpc::{blocking::run_blocking, reads::read_at},
    server::ServerHandle,
};
use quorate_state::{
    alarm::AlarmKind,
    apply::{Command, Reply},
    key_range::KeyRange,
    mvcc::{MvccStore, View, key_in, value_of},
    tree::{
        Action, TreeWrite, path,
        records::{self, EXPIRY, Expiry, LAST_WRITE},
    },
};
use quorate_storage::{backend::Result, revision::Revision};

const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// Nodes are kept this much longer, for refreshes in progress and clocks that differ. Together with
/// [`CHECK_INTERVAL`] this is the half second by which etcd may be late.
const GRACE_MILLIS: u64 = 250;
/// Expiries that are proposed at a time. Further ones follow when these are applied.
const BATCH_MAX: usize = 256;

/// Expires nodes while this member leads. It never returns.
pub(crate) async fn run(server: &ServerHandle, stats: &Stats) {
    let mut deadlines = Deadlines::default();
    loop {
        deadlines = if may_expire(server) { deadlines.updated(server).await } else { Deadlines::default() };
        let due = deadlines.due(server.clock.unix_millis());
        let outcomes = join_all(due.iter().map(|write| server.propose(Command::Tree(Box::new(write.clone()))))).await;
        let mut applied = 0;
        for (write, outcome) in due.iter().zip(outcomes) {
            // Without a reply, the next round proposes it again.
            let Ok(Ok(Reply::Tree(reply))) = outcome else { continue };
            stats.count(Action::Expire, reply.result.is_ok_and(|event| event.action == Action::Expire));
            deadlines.set(&write.path, None);
            applied += 1;
        }
        if applied < BATCH_MAX {
            server.clock.sleep(CHECK_INTERVAL).await;
        }
    }
}

fn may_expire(server: &ServerHandle) -> bool {
    let state = &server.state;
    let is_corrupt = state.alarms.read().is_raised(AlarmKind::Corrupt);
    server.is_leader() && !is_corrupt && !state.migration.read().is_receiving()
}

/// The times of expiry at one revision.
#[derive(Default)]
struct Deadlines {
    /// 0 before they are loaded.
    revision: i64,
    by_path: BTreeMap<Bytes, u64>,
    by_time: BTreeSet<(u64, Bytes)>,
}

impl Deadlines {
    /// Advances to the current revision. After an error, the next call loads everything again.
    async fn updated(mut self, server: &ServerHandle) -> Self {
        let Ok((last_write, current)) = read_at(server, 0, |view| view.newest(&LAST_WRITE.into())) else { return self };
        if self.revision != 0 && last_write.is_none_or(|found| found.revision.main <= self.revision) {
            return Self { revision: current, ..self };
        }
        let server = server.clone();
        let update = move || {
            ((), self.revision) = read_at(&server, 0, |view| self.read(&server.state.store, view))?;
            Ok(self)
        };
        run_blocking(update).await.unwrap_or_default()
    }

    fn read(&mut self, store: &MvccStore, view: &View) -> Result<()> {
        // This opens the read transaction now, so that a later compaction cannot affect the read.
        view.disk()?;
        if self.revision == 0 || self.revision < store.compact_revision() {
            return self.load(view);
        }
        view.records(Revision::new(self.revision + 1, 0), |revision, is_deleted, record| {
            if let Some(path) = key_in(record).and_then(|key| key.strip_prefix(EXPIRY)) {
                self.set(path, Expiry::decode(value_of(record, revision)?).ok().filter(|_| !is_deleted));
            }
            Ok(true)
        })
    }

    fn load(&mut self, view: &View) -> Result<()> {
        *self = Self::default();
        let (start, end) = path::range_below(EXPIRY);
        let mut scan = view.scan(&KeyRange::Between(start, end))?;
        while let Some((key, found)) = scan.next_key(view.upper())? {
            self.set(&key[EXPIRY.len()..], records::decode(view, &found)?);
        }
        Ok(())
    }

    fn set(&mut self, path: &[u8], expiry: Option<Expiry>) {
        if let Some((path, at_millis)) = self.by_path.remove_entry(path) {
            self.by_time.remove(&(at_millis, path));
        }
        if let Some(Expiry { at_millis, .. }) = expiry.filter(|_| path::is_valid(path)) {
            let path = Bytes::copy_from_slice(path);
            self.by_path.insert(path.clone(), at_millis);
            self.by_time.insert((at_millis, path));
        }
    }

    /// Returns the commands for the first nodes that have expired.
    fn due(&self, now_millis: u64) -> Vec<TreeWrite> {
        let due = self.by_time.iter().take_while(|(at, _)| at.saturating_add(GRACE_MILLIS) <= now_millis).take(BATCH_MAX);
        let action = Action::Expire.into();
        due.map(|(at, path)| TreeWrite { action, path: path.clone(), expires_millis: Some(*at), ..TreeWrite::default() })
            .collect()
    }
}
