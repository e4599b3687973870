//! What clients do: the last slow requests, and reads and writes by path and by client.
//!
//! Reads and writes are counted only while `quorate top` asks for it. No value is recorded.

use std::{
    collections::{HashMap, VecDeque},
    sync::atomic::{AtomicBool, Ordering},
};

use bytes::Bytes;
use parking_lot::Mutex;
use quorate_proto::{
    etcdserverpb::{TxnRequest, request_op::Request},
    storage::{ActivityResponse, SlowRequest, Traffic},
};
use quorate_state::key_range::Grouping;
use slab::Slab;

use crate::unavailable::Unavailable;

/// Observations at a time.
const OBSERVERS_MAX: usize = 8;
/// Paths or clients of one observation. Further ones count as [`OTHERS`].
const NAMES_MAX: usize = 4096;
const OTHERS: &[u8] = b"(others)";
/// Slow requests that are kept. A further one replaces the oldest.
const SLOW_REQUESTS_MAX: usize = 256;

/// The slow requests, and the counts of the observations in progress.
#[derive(Default)]
pub struct Activity {
    is_observed: AtomicBool,
    observers: Mutex<Slab<Observer>>,
    slow: Mutex<VecDeque<SlowRequest>>,
}

struct Observer {
    grouping: Grouping,
    paths: HashMap<Bytes, Traffic>,
    clients: HashMap<Bytes, Traffic>,
}

impl Activity {
    /// Records a request that has taken too long.
    pub fn add_slow_request(&self, request: SlowRequest) {
        let mut slow = self.slow.lock();
        if slow.len() == SLOW_REQUESTS_MAX {
            slow.pop_front();
        }
        slow.push_back(request);
    }

    /// Returns the last 256 slow requests, the oldest first.
    pub fn slow_requests(&self) -> Vec<SlowRequest> {
        self.slow.lock().iter().cloned().collect()
    }

    /// Counts the requests until `end`.
    ///
    /// # Errors
    /// [`Unavailable::TooManyRequests`] if 8 observations are already running.
    pub async fn observe(
        &self,
        grouping: Grouping,
        end: impl Future<Output = ()>,
    ) -> Result<ActivityResponse, Unavailable> {
        let slot = self.change(|observers| {
            if observers.len() >= OBSERVERS_MAX {
                return Err(Unavailable::TooManyRequests);
            }
            Ok(observers.insert(Observer {
                grouping,
                paths: HashMap::new(),
                clients: HashMap::new(),
            }))
        })?;
        // The observation also ends if its request is cancelled.
        scopeguard::defer! { self.change(|observers| observers.remove(slot)); }
        end.await;
        let observer = &mut self.observers.lock()[slot];
        Ok(ActivityResponse {
            paths: named_traffic(std::mem::take(&mut observer.paths)),
            clients: named_traffic(std::mem::take(&mut observer.clients)),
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
            let path = observer.grouping.group_of(key, 0);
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_newest_slow_requests_are_kept() {
        let activity = Activity::default();
        for end_millis in 0..1000 {
            activity.add_slow_request(SlowRequest {
                end_millis,
                ..SlowRequest::default()
            });
        }
        let kept = activity.slow_requests();
        assert!(kept.iter().map(|request| request.end_millis).eq(744..1000));
    }
}
