//! What clients do: their last slow requests, their calls, and their reads and writes by path.
//!
//! Calls, reads and writes are counted only while `quorate top` or `quorate ui` asks for it. No
//! value is recorded.

use std::{
    collections::{HashMap, VecDeque},
    sync::atomic::{AtomicBool, Ordering},
    time::Instant,
};

use bytes::Bytes;
use foldhash::fast::RandomState;
use parking_lot::Mutex;
use quorate_proto::{
    etcdserverpb::{TxnRequest, request_op::Request},
    storage::{ActivityRequest, ActivityResponse, CallCount, ClientActivity, SlowRequest, Traffic},
};
use quorate_state::{
    apply::{OpReply, TxnReply},
    key_range::Grouping,
};
use slab::Slab;

use crate::unavailable::Unavailable;

/// Observations at a time.
const OBSERVERS_MAX: usize = 8;
/// Clients of one observation. Further ones count as [`OTHERS`].
const CLIENTS_MAX: usize = 1024;
/// Paths of one observation, and those that each client may have in any case. Further ones count as
/// [`OTHERS`].
const PATHS_MAX: usize = 8192;
const PATHS_OF_CLIENT_MIN: usize = 16;
const OTHERS: &str = "(others)";
/// Bytes that are kept of the name of a client.
const NAME_BYTES_MAX: usize = 256;
/// Slow requests that are kept. A further one replaces the oldest.
const SLOW_REQUESTS_MAX: usize = 256;

/// The slow requests, and the counts of the observations in progress.
#[derive(Default)]
pub struct Activity {
    is_observed: AtomicBool,
    observers: Mutex<Slab<Observer>>,
    slow: Mutex<VecDeque<SlowRequest>>,
    /// When the entries were committed that are being applied, if there are any.
    pub applying_since: Mutex<Option<Instant>>,
}

struct Observer {
    request: ActivityRequest,
    /// The position of each client in `clients`.
    places: HashMap<String, usize, RandomState>,
    clients: Vec<ClientCounts>,
    /// The paths of all clients.
    path_count: usize,
}

#[derive(Default)]
struct ClientCounts {
    paths: HashMap<Bytes, Traffic, RandomState>,
    calls: Vec<CallCount>,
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

    /// Whether anything is counted now.
    pub fn is_observed(&self) -> bool {
        self.is_observed.load(Ordering::Relaxed)
    }

    /// Counts what `request` selects, until `end`.
    ///
    /// # Errors
    /// [`Unavailable::TooManyRequests`] if 8 observations are already running.
    pub async fn observe(
        &self,
        request: ActivityRequest,
        end: impl Future<Output = ()>,
    ) -> Result<ActivityResponse, Unavailable> {
        let slot = self.change(|observers| {
            if observers.len() >= OBSERVERS_MAX {
                return Err(Unavailable::TooManyRequests);
            }
            Ok(observers.insert(Observer {
                request,
                places: HashMap::default(),
                clients: Vec::new(),
                path_count: 0,
            }))
        })?;
        let remove = |slot| self.change(|observers| observers.remove(slot));
        // The observation also ends if its request is cancelled.
        let slot = scopeguard::guard(slot, |slot| drop(remove(slot)));
        end.await;
        Ok(remove(scopeguard::ScopeGuard::into_inner(slot)).into_response())
    }

    /// Counts calls of a method such as `Range`, whose first key is `key`. `add` updates its counts.
    pub fn calls(&self, client: &str, method: &str, key: &[u8], add: &dyn Fn(&mut CallCount)) {
        self.count(client, |observer, place| {
            if key.starts_with(&observer.request.prefix) {
                add(observer.clients[place].calls_of(method));
            }
        });
    }

    /// Counts events about `key` that were sent to watchers.
    pub fn events(&self, client: &str, key: &[u8], bytes: usize) {
        self.count(client, |observer, place| {
            observer.count(place, key, |traffic| traffic.watch_bytes += bytes as u64);
        });
    }

    /// Counts a read that has returned this many bytes.
    pub fn read(&self, client: &str, key: &[u8], bytes: usize) {
        self.count(client, |observer, place| observer.read(place, key, bytes));
    }

    /// Counts a write of this many bytes besides the key.
    pub fn write(&self, client: &str, key: &[u8], bytes: usize) {
        self.count(client, |observer, place| observer.write(place, key, bytes));
    }

    /// Counts the operations of a transaction as if its compares hold.
    pub fn txn(&self, client: &str, txn: &TxnRequest) {
        self.count(client, |observer, place| observer.txn(place, txn));
    }

    /// Counts the bytes that the ranges of a transaction have returned.
    pub fn txn_reply(&self, client: &str, txn: &TxnRequest, reply: &TxnReply) {
        self.count(client, |observer, place| {
            observer.txn_reply(place, txn, reply);
        });
    }

    /// Calls `count` for each observer that selects the client, with the client's position there.
    fn count(&self, client: &str, count: impl Fn(&mut Observer, usize)) {
        if !self.is_observed() {
            return;
        }
        for (_, observer) in self.observers.lock().iter_mut() {
            if let Some(place) = observer.place_of(client) {
                count(observer, place);
            }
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

impl Observer {
    /// Returns the position of a client, or `None` if it is not selected.
    fn place_of(&mut self, client: &str) -> Option<usize> {
        let name = &client[..client.floor_char_boundary(NAME_BYTES_MAX)];
        let is_selected = self.request.client.is_empty() || self.request.client == name;
        if !is_selected {
            return None;
        }
        if let Some(place) = self.places.get(name) {
            return Some(*place);
        }
        let name = if self.clients.len() < CLIENTS_MAX {
            name
        } else {
            OTHERS
        };
        let place = self.places.entry(name.to_owned()).or_insert_with(|| {
            self.clients.push(ClientCounts::default());
            self.clients.len() - 1
        });
        Some(*place)
    }

    fn txn(&mut self, place: usize, txn: &TxnRequest) {
        for request in txn.success.iter().filter_map(|op| op.request.as_ref()) {
            match request {
                Request::RequestRange(range) => self.read(place, &range.key, 0),
                Request::RequestPut(put) => self.write(place, &put.key, put.value.len()),
                Request::RequestDeleteRange(delete) => self.write(place, &delete.key, 0),
                Request::RequestTxn(nested) => self.txn(place, nested),
            }
        }
    }

    fn txn_reply(&mut self, place: usize, txn: &TxnRequest, reply: &TxnReply) {
        let branch = if reply.succeeded {
            &txn.success
        } else {
            &txn.failure
        };
        for (operation, reply) in branch.iter().zip(&reply.replies) {
            match (&operation.request, reply) {
                (Some(Request::RequestRange(range)), OpReply::Range(reply)) => {
                    let bytes = reply.kvs.response_bytes() as u64;
                    self.count(place, &range.key, |traffic| traffic.read_bytes += bytes);
                }
                (Some(Request::RequestTxn(nested)), OpReply::Txn(reply)) => {
                    self.txn_reply(place, nested, reply);
                }
                _ => {}
            }
        }
    }

    fn read(&mut self, place: usize, key: &[u8], bytes: usize) {
        self.count(place, key, |traffic| {
            traffic.reads += 1;
            traffic.read_bytes += bytes as u64;
        });
    }

    fn write(&mut self, place: usize, key: &[u8], bytes: usize) {
        self.count(place, key, |traffic| {
            traffic.writes += 1;
            traffic.written_bytes += (key.len() + bytes) as u64;
        });
    }

    /// Updates the traffic of the path of `key`, if that is selected.
    fn count(&mut self, place: usize, key: &[u8], add: impl FnOnce(&mut Traffic)) {
        if !key.starts_with(&self.request.prefix) {
            return;
        }
        let grouping = Grouping::of(self.request.depth, self.request.by_key);
        let path = grouping.group_of(key, self.request.prefix.len());
        let paths = &mut self.clients[place].paths;
        if let Some(traffic) = paths.get_mut(path) {
            return add(traffic);
        }
        let path = if self.path_count < PATHS_MAX || paths.len() < PATHS_OF_CLIENT_MIN {
            self.path_count += 1;
            Bytes::copy_from_slice(path)
        } else {
            OTHERS.into()
        };
        add(paths.entry(path).or_default());
    }

    fn into_response(mut self) -> ActivityResponse {
        let clients = self.places.into_iter().map(|(name, place)| {
            let ClientCounts { paths, calls } = std::mem::take(&mut self.clients[place]);
            let paths = paths
                .into_iter()
                .map(|(path, traffic)| Traffic { path, ..traffic });
            ClientActivity {
                name,
                paths: paths.collect(),
                calls,
            }
        });
        ActivityResponse {
            // The prefix may have left out all that a client did.
            clients: clients
                .filter(|it| !it.paths.is_empty() || !it.calls.is_empty())
                .collect(),
        }
    }
}

impl ClientCounts {
    /// Returns the counts of a method. A client uses few methods, so they are searched in order.
    fn calls_of(&mut self, method: &str) -> &mut CallCount {
        let known = self.calls.iter().position(|count| count.method == method);
        let place = known.unwrap_or_else(|| {
            self.calls.push(CallCount {
                method: method.to_owned(),
                ..CallCount::default()
            });
            self.calls.len() - 1
        });
        &mut self.calls[place]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flood_of_keys_and_clients_is_limited_and_hides_no_other_client() {
        let activity = Activity::default();
        let request = ActivityRequest {
            by_key: true,
            ..ActivityRequest::default()
        };
        let work = async {
            for number in 0..20_000_u32 {
                activity.write("flooder", &number.to_be_bytes(), 0);
            }
            activity.write("quiet", b"own", 0);
            for number in 0..5000 {
                activity.write(&number.to_string(), b"k", 0);
            }
        };
        let observed = futures_util::FutureExt::now_or_never(activity.observe(request, work));
        let clients = observed.unwrap().unwrap().clients;
        let paths_of = |name| &clients.iter().find(|it| it.name == name).unwrap().paths;
        assert_eq!(clients.len(), CLIENTS_MAX + 1);
        assert_eq!(paths_of("flooder").len(), PATHS_MAX + 1);
        assert_eq!(paths_of("quiet")[0].path, "own");
        let paths = clients.iter().flat_map(|client| &client.paths);
        assert_eq!(paths.map(|path| path.writes).sum::<u64>(), 25_001);
        assert!(!activity.is_observed());
    }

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
