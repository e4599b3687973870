//! Adds up what the members have counted: by path, by client and by method.

use std::{cmp::Reverse, collections::BTreeMap, time::Duration};

use bytes::Bytes;
use quorate_client::{Error, call};
use quorate_proto::storage::{ActivityRequest, CallCount, ClientActivity, Traffic};

use super::listing::Listing;
use crate::cluster::members::{Members, Replies};

/// These many bytes make something as busy as one operation. Otherwise a few large lists, or the
/// events for watchers, would never reach the top.
const BYTES_PER_OPERATION: u64 = 10_000;

/// The work of all members during an observation. Each list begins with the busiest.
#[derive(Default)]
pub struct Busiest {
    pub paths: Vec<BusyPath>,
    pub clients: Vec<BusyClient>,
    pub methods: Vec<CallCount>,
}

/// A path or a key, and the client that causes most of its traffic.
pub struct BusyPath {
    pub traffic: Traffic,
    pub client: String,
}

/// A client with the sums of its calls and its traffic, whose path is its busiest one.
pub struct BusyClient {
    pub name: String,
    pub calls: CallCount,
    pub traffic: Traffic,
}

/// Lets all members count for the time in the request. [`Busiest::of`] adds up the result.
///
/// # Errors
/// All members refuse the call, for example because they run etcd.
pub async fn observe(
    members: &Members,
    request: &ActivityRequest,
) -> Result<Listing<ClientActivity>, Error> {
    let time = Duration::from_millis(request.millis.into());
    let replies = members.ask(|client| {
        let request = request.clone();
        let deadline = Some(client.deadline() + time);
        Box::pin(async move {
            call!(
                client,
                Idempotent,
                storage.activity(request),
                until = deadline
            )
            .await
        })
    });
    let Replies { received, problems } = replies.await?;
    let items: Vec<_> = received
        .into_iter()
        .flat_map(|(_, reply)| reply.clients)
        .collect();
    Ok(Listing {
        count: items.len() as u64,
        items,
        problems,
    })
}

impl Busiest {
    /// Adds up the counts of clients. The same client may occur for each member, and for each observation.
    pub fn of(clients: impl IntoIterator<Item = ClientActivity>) -> Self {
        let mut traffic = BTreeMap::<(String, Bytes), Traffic>::new();
        let mut calls = BTreeMap::<(String, String), CallCount>::new();
        for client in clients {
            for one in client.paths {
                let key = (client.name.clone(), one.path.clone());
                add_traffic(traffic.entry(key).or_default(), &one);
            }
            for one in client.calls {
                let key = (client.name.clone(), one.method.clone());
                add_calls(calls.entry(key).or_default(), &one);
            }
        }

        // In this order, the first part of each sum is its largest.
        let mut traffic = Vec::from_iter(traffic);
        traffic.sort_by_key(|(_, one)| Reverse(weight(one)));

        let mut paths = BTreeMap::new();
        let mut clients = BTreeMap::new();
        let mut methods = BTreeMap::new();
        for ((client, path), one) in traffic {
            let of_path = paths.entry(path.clone()).or_insert_with(|| BusyPath {
                traffic: no_traffic(&path),
                client: client.clone(),
            });
            add_traffic(&mut of_path.traffic, &one);
            add_traffic(&mut client_entry(&mut clients, client, &path).traffic, &one);
        }
        for ((client, method), one) in calls {
            let of_method = methods.entry(method.clone()).or_insert_with(|| CallCount {
                method,
                ..CallCount::default()
            });
            add_calls(of_method, &one);
            add_calls(
                &mut client_entry(&mut clients, client, &Bytes::new()).calls,
                &one,
            );
        }

        let mut busiest = Self {
            paths: paths.into_values().collect(),
            clients: clients.into_values().collect(),
            methods: methods.into_values().collect(),
        };
        busiest
            .paths
            .sort_by_key(|path| Reverse(weight(&path.traffic)));
        busiest
            .clients
            .sort_by_key(|client| Reverse(client.weight()));
        busiest.methods.sort_by_key(|method| Reverse(method.calls));
        busiest
    }
}

impl BusyClient {
    /// Most calls are operations too, so the two are not added.
    fn weight(&self) -> u64 {
        weight(&self.traffic).max(self.calls.calls * BYTES_PER_OPERATION)
    }
}

fn client_entry<'a>(
    clients: &'a mut BTreeMap<String, BusyClient>,
    name: String,
    busiest_path: &Bytes,
) -> &'a mut BusyClient {
    clients.entry(name.clone()).or_insert_with(|| BusyClient {
        name,
        calls: CallCount::default(),
        traffic: no_traffic(busiest_path),
    })
}

fn no_traffic(path: &Bytes) -> Traffic {
    Traffic {
        path: path.clone(),
        ..Traffic::default()
    }
}

fn weight(traffic: &Traffic) -> u64 {
    let bytes = traffic.read_bytes + traffic.written_bytes + traffic.watch_bytes;
    (traffic.reads + traffic.writes) * BYTES_PER_OPERATION + bytes
}

fn add_traffic(sum: &mut Traffic, one: &Traffic) {
    sum.reads += one.reads;
    sum.writes += one.writes;
    sum.read_bytes += one.read_bytes;
    sum.written_bytes += one.written_bytes;
    sum.watch_bytes += one.watch_bytes;
}

fn add_calls(sum: &mut CallCount, one: &CallCount) {
    sum.calls += one.calls;
    if one.errors > sum.errors {
        sum.last_error.clone_from(&one.last_error);
    }
    sum.errors += one.errors;
    sum.request_bytes += one.request_bytes;
    sum.response_bytes += one.response_bytes;
    sum.micros += one.micros;
    sum.micros_max = sum.micros_max.max(one.micros_max);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(name: &str, path: &'static str, reads: u64, read_bytes: u64) -> ClientActivity {
        ClientActivity {
            name: name.into(),
            paths: vec![Traffic {
                path: path.into(),
                reads,
                read_bytes,
                ..Traffic::default()
            }],
            calls: vec![CallCount {
                method: "Range".into(),
                calls: reads,
                micros_max: reads,
                ..CallCount::default()
            }],
        }
    }

    #[test]
    fn members_are_added_before_the_busiest_is_chosen() {
        let busiest = Busiest::of([
            client("ann", "/a/", 30, 0),
            client("bob", "/a/", 20, 0),
            client("bob", "/a/", 20, 0),
            client("ann", "/lists/", 1, 1_000_000),
        ]);
        let paths = busiest.paths.iter();
        let paths: Vec<_> = paths
            .map(|it| (&it.traffic.path[..], it.traffic.reads, &*it.client))
            .collect();
        assert_eq!(paths, [(&b"/lists/"[..], 1, "ann"), (b"/a/", 70, "bob")]);
        let ann = &busiest.clients[0];
        assert_eq!((&*ann.name, ann.calls.calls), ("ann", 31));
        assert_eq!(ann.traffic.path, "/lists/");
        let range = &busiest.methods[0];
        assert_eq!((range.calls, range.micros_max), (71, 30));
    }
}
