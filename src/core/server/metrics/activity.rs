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

use crate::server::unavailable::Unavailable;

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
    pub async fn observe(
        &self,
        depth: usize,
        end: impl Future<Output = ()>,
    ) -> Result<ActivityResponse, Unavailable> {
        let added = self.change(|observers| {
            (observers.len() < OBSERVERS_MAX).then(|| {
                observers.insert(Observer {
                    depth,
                    ..Observer::default()
                })
            })
        });
        let slot = scopeguard::guard(added.ok_or(Unavailable::TooManyRequests)?, |slot| {
            drop(self.change(|observers| observers.remove(slot)));
        });
        end.await;
        let Observer { paths, clients, .. } = std::mem::take(&mut self.observers.lock()[*slot]);
        let [paths, clients] = [paths, clients].map(|counts| {
            counts
                .into_iter()
                .map(|(name, traffic)| Traffic { name, ..traffic })
                .collect()
        });
        Ok(ActivityResponse { paths, clients })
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
        for (
            _,
            Observer {
                depth,
                paths,
                clients,
            },
        ) in self.observers.lock().iter_mut()
        {
            for (counts, name) in [
                (paths, parent_path(key, 0, *depth)),
                (clients, client.as_bytes()),
            ] {
                let name = if counts.len() < NAMES_MAX || counts.contains_key(name) {
                    name
                } else {
                    OTHERS
                };
                add(counts.entry(Bytes::copy_from_slice(name)).or_default());
            }
        }
    }

    fn change<T>(&self, change: impl FnOnce(&mut Slab<Observer>) -> T) -> T {
        let mut observers = self.observers.lock();
        let result = change(&mut observers);
        self.is_observed
            .store(!observers.is_empty(), Ordering::Relaxed);
        result
    }
}
