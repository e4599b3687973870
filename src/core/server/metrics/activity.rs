//! Counts reads and writes by path and by client, only while `quorate top` asks for it.

use std::{
    collections::HashMap,
    sync::atomic::{AtomicBool, Ordering},
};

use bytes::Bytes;
use parking_lot::Mutex;
use quorate_proto::{
    etcdserverpb::{TxnRequest, request_op::Request},
    storage::{ActivityResponse, Traffic},
};
use quorate_state::key_range::parent_path;
use slab::Slab;

use crate::unavailable::Unavailable;

/// Observations at a time.
const OBSERVERS_MAX: usize = 8;
/// Paths or clients of one observation. Further ones count as [`OTHERS`].
const NAMES_MAX: usize = 4096;
const OTHERS: &[u8] = b"(others)";

/// The counts of the observations in progress.
#[derive(Default)]
pub struct Activity {
    is_observed: AtomicBool,
    observers: Mutex<Slab<Observer>>,
}

#[derive(Default)]
struct Observer {
    depth: usize,
    paths: HashMap<Bytes, Traffic>,
    clients: HashMap<Bytes, Traffic>,
}

impl Activity {
    /// Counts the requests until `end`, with paths of `depth` levels.
    ///
    /// # Errors
    /// [`Unavailable::TooManyRequests`] if 8 observations are already running.
    pub async fn observe(
        &self,
        depth: usize,
        end: impl Future<Output = ()>,
    ) -> Result<ActivityResponse, Unavailable> {
        let slot = self.change(|observers| {
            if observers.len() >= OBSERVERS_MAX {
                return Err(Unavailable::TooManyRequests);
            }
            Ok(observers.insert(Observer {
                depth,
                ..Observer::default()
            }))
        })?;
        // The observation also ends if its request is cancelled.
        scopeguard::defer! { self.change(|observers| observers.remove(slot)); }
        end.await;
        let observer = std::mem::take(&mut self.observers.lock()[slot]);
        Ok(ActivityResponse {
            paths: named_traffic(observer.paths),
            clients: named_traffic(observer.clients),
        })
    }

    /// Counts a read that has returned this many bytes.
    pub fn read(&self, client: &str, key: &[u8], bytes: usize) {
        self.count(client, key, &|traffic| {
            traffic.reads += 1;
            traffic.read_bytes += bytes as u64;
        });
    }

    /// Counts the operations of a transaction as if its compares hold.
    pub fn txn(&self, client: &str, txn: &TxnRequest) {
        for request in txn.success.iter().filter_map(|op| op.request.as_ref()) {
            match request {
                Request::RequestRange(range) => self.read(client, &range.key, 0),
                Request::RequestPut(put) => self.write(client, &put.key, put.value.len()),
                Request::RequestDeleteRange(delete) => self.write(client, &delete.key, 0),
                Request::RequestTxn(nested) => self.txn(client, nested),
            }
        }
    }

    /// Counts a write of this many bytes besides the key.
    pub fn write(&self, client: &str, key: &[u8], bytes: usize) {
        self.count(client, key, &|traffic| {
            traffic.writes += 1;
            traffic.written_bytes += (key.len() + bytes) as u64;
        });
    }

    fn count(&self, client: &str, key: &[u8], add: &dyn Fn(&mut Traffic)) {
        if !self.is_observed.load(Ordering::Relaxed) {
            return;
        }
        for (_, observer) in self.observers.lock().iter_mut() {
            let path = parent_path(key, 0, observer.depth);
            add(traffic_of(&mut observer.paths, path));
            add(traffic_of(&mut observer.clients, client.as_bytes()));
        }
    }

    /// Adds or removes observers, and records whether any are left.
    fn change<T>(&self, change: impl FnOnce(&mut Slab<Observer>) -> T) -> T {
        let mut observers = self.observers.lock();
        let result = change(&mut observers);
        self.is_observed
            .store(!observers.is_empty(), Ordering::Relaxed);
        result
    }
}

/// Returns the counters of `name`, or those of [`OTHERS`] if there are too many names.
fn traffic_of<'a>(counts: &'a mut HashMap<Bytes, Traffic>, name: &[u8]) -> &'a mut Traffic {
    let name = if counts.len() < NAMES_MAX || counts.contains_key(name) {
        name
    } else {
        OTHERS
    };
    counts.entry(Bytes::copy_from_slice(name)).or_default()
}

fn named_traffic(counts: HashMap<Bytes, Traffic>) -> Vec<Traffic> {
    counts
        .into_iter()
        .map(|(name, traffic)| Traffic { name, ..traffic })
        .collect()
}
