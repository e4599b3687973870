//! Reads what a watch does not show: leases, users, prefix quotas, the compact revision, and
//! hashes.

use std::{cell::Cell, collections::HashSet, rc::Rc, time::Duration};

use futures_util::{
    Stream, StreamExt,
    stream::{self, Fuse, LocalBoxStream},
};
use quorate_client::{
    Client, Code, Connection, Error as RpcError, Request, ask_for_low_priority, call, rpc_error,
};
use quorate_proto::{
    authpb,
    etcdserverpb::{
        AuthRoleGetRequest, AuthRoleListRequest, AuthStatusRequest, AuthUserGetRequest,
        AuthUserListRequest, HashKvRequest, LeaseLeasesRequest, LeaseTimeToLiveRequest,
        RangeRequest,
    },
    storage::{ListQuotasRequest, Quota, Quotas},
};
use quorate_state::etcd::Users;
use quorate_tools::doctor::may_be_wrong_in_etcd;
use tokio::time::{Instant, sleep_until};

use super::metrics::Metrics;
use crate::{
    contents::segment::{Hash, Lease, Poll},
    names::{Millis, now},
};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after listing the leases is this many times as long as that took, up to the limit.
const LEASE_PAUSE_FACTOR: u32 = 50;
const LEASE_PAUSE_MAX: Duration = Duration::from_secs(10);
/// Up to this many leases are listed in each poll.
const FEW_LEASES: usize = 1000;
/// Time in one poll for asking the TTLs of new leases. The rest is left to the next poll.
const TTL_TIME_MAX: Duration = Duration::from_millis(300);
const REQUESTS_AT_A_TIME: usize = 32;
/// A hash reads the whole history. With this pause, that takes at most 1 % of a core.
const HASH_PAUSE_FACTOR: u32 = 100;
const HASH_WORK_MIN: Duration = Duration::from_millis(20);
const HASH_PAUSE_MIN: Duration = HASH_WORK_MIN.saturating_mul(HASH_PAUSE_FACTOR);

/// The endless polls of one connection.
pub(super) type Polls<'a> = Fuse<LocalBoxStream<'a, Result<Polled, RpcError>>>;

/// A poll, with the cluster that has answered.
pub(super) struct Polled {
    pub poll: Poll,
    pub cluster: u64,
    pub has_listed_leases: bool,
    /// The times before and after the revision was read.
    pub began: Millis,
    pub time: Millis,
}

/// What the earlier polls have found.
struct Poller<'c> {
    client: &'c Client,
    compact_revision: i64,
    /// `None` before the first poll.
    leases: Option<HashSet<i64>>,
    without_ttl: Vec<i64>,
    list_leases_at: Instant,
    /// The revision of the users; `None` before the first poll.
    auth_revision: Option<u64>,
    /// Turning authentication on does not raise that revision.
    is_auth_enabled: bool,
    /// The limits of the prefix quotas; `None` before the first poll.
    quotas: Option<Quotas>,
}

/// Sends a request that changes nothing.
macro_rules! ask {
    ($client:expr, $service:ident.$method:ident($request:expr)) => {
        Box::pin(call!($client, Idempotent, $service.$method($request)))
    };
}

/// Polls once a second. The first poll has all leases and users, and the others have the changes.
/// After a signal, the leases are listed however many there are.
pub(super) fn polls<'a>(client: &'a Client, stop_at: &'a Cell<Option<Millis>>) -> Polls<'a> {
    let poller = Poller {
        client,
        compact_revision: 0,
        leases: None,
        without_ttl: Vec::new(),
        list_leases_at: Instant::now(),
        auth_revision: None,
        is_auth_enabled: false,
        quotas: None,
    };
    stream::unfold(
        (poller, Instant::now()),
        move |(mut poller, at)| async move {
            sleep_until(at).await;
            if stop_at.get().is_some() {
                poller.list_leases_at = Instant::now();
            }
            let next = Instant::now() + POLL_INTERVAL;
            Some((poller.poll().await, (poller, next)))
        },
    )
    .boxed_local()
    .fuse()
}

/// When the next hash is due. The pause outlasts connections, because the hash of a large store
/// takes minutes, and a broken connection must not cause another one.
pub(super) struct HashPause {
    due: Cell<Instant>,
    /// How long the cluster has probably worked on the last hash.
    work: Cell<Duration>,
}

impl HashPause {
    pub(super) fn new() -> Rc<Self> {
        Rc::new(Self {
            due: Cell::new(Instant::now() + HASH_PAUSE_MIN),
            work: Cell::new(HASH_WORK_MIN),
        })
    }

    /// Waits for the end of the pause, runs `hashing`, and begins the next pause. That also follows
    /// a call that is cancelled.
    async fn after<T, E>(&self, hashing: impl Future<Output = Result<T, E>>) -> Result<T, E> {
        sleep_until(self.due.get()).await;
        let began = Instant::now();
        let mut has_answer = scopeguard::guard(false, |has_answer| {
            self.begin(began.elapsed(), has_answer);
        });
        let answer = hashing.await;
        *has_answer = answer.is_ok();
        answer
    }

    /// Begins the pause after a call that `took` this long. Without an answer, the member may have
    /// been frozen instead of working. So the pause then doubles at most.
    fn begin(&self, took: Duration, has_answer: bool) {
        let work = if has_answer {
            took
        } else {
            took.min(2 * self.work.get()).max(self.work.get())
        };
        self.work.set(work.max(HASH_WORK_MIN));
        self.due
            .set(Instant::now() + self.work.get() * HASH_PAUSE_FACTOR);
    }
}

/// Asks for the hash of the history, with pauses.
pub(super) fn hashes(
    connection: &Connection,
    pause: &HashPause,
    metrics: &Metrics,
) -> impl Stream<Item = Hash> {
    let answers = stream::repeat(()).then(move |()| async move {
        let mut maintenance = connection.clone().maintenance();
        let mut request = Request::new(HashKvRequest { revision: 0 });
        ask_for_low_priority(&mut request);
        pause.after(maintenance.hash_kv(request)).await
    });
    answers.filter_map(move |answer| async move {
        let mut answer = match answer {
            Ok(answer) => answer.into_inner(),
            Err(status) => {
                let text = rpc_error::text(&status);
                metrics.log(&format!("cannot read the cluster's hash: {text}"));
                return None;
            }
        };
        // etcd 3.5 does not name the hashed revision. It is that of the header.
        answer.hash_revision = answer.header?.revision;
        if may_be_wrong_in_etcd(connection, &answer).await {
            return None;
        }
        Some(Hash {
            revision: answer.hash_revision,
            compact_revision: answer.compact_revision,
            hash: answer.hash,
        })
    })
}

impl Poller<'_> {
    async fn poll(&mut self) -> Result<Polled, RpcError> {
        let began = now();
        let header = ask!(self.client, kv.range(probe(0)))
            .await?
            .header
            .unwrap_or_default();
        let time = now();
        self.find_compact_revision(header.revision).await?;
        let mut poll = Poll {
            revision: header.revision,
            compact_revision: self.compact_revision,
            is_partial: true,
            ..Poll::default()
        };
        let has_listed_leases = Instant::now() >= self.list_leases_at;
        if has_listed_leases {
            self.list_leases(&mut poll).await?;
        }
        self.read_ttls(&mut poll).await?;
        poll.users = self.changed_users().await?;
        poll.quotas = self.changed_quotas().await?;
        Ok(Polled {
            poll,
            cluster: header.cluster_id,
            has_listed_leases,
            began,
            time,
        })
    }

    /// Searches the oldest revision that can be read. No cheap request returns it.
    async fn find_compact_revision(&mut self, current: i64) -> Result<(), RpcError> {
        let is_compacted = async |revision| match ask!(self.client, kv.range(probe(revision))).await
        {
            Err(error) if error.to_string().ends_with("has been compacted") => Ok(true),
            answer => answer.map(|_| false),
        };
        let mut compacted = self.compact_revision.max(1);
        let mut readable = current;
        if compacted < current && is_compacted(compacted).await? {
            while readable - compacted > 1 {
                let middle = compacted.midpoint(readable);
                if is_compacted(middle).await? {
                    compacted = middle;
                } else {
                    readable = middle;
                }
            }
            self.compact_revision = readable;
        }
        Ok(())
    }

    /// Adds the new and the ended leases to a poll. The TTLs of the new ones are read later.
    async fn list_leases(&mut self, poll: &mut Poll) -> Result<(), RpcError> {
        let began = Instant::now();
        let listed: HashSet<_> = ask!(self.client, lease.lease_leases(LeaseLeasesRequest {}))
            .await?
            .leases
            .iter()
            .map(|lease| lease.id)
            .collect();
        if listed.len() > FEW_LEASES {
            self.list_leases_at = began + LEASE_PAUSE_MAX.min(began.elapsed() * LEASE_PAUSE_FACTOR);
        }
        poll.has_all_leases = self.leases.is_none();
        poll.is_partial = false;
        let known = self.leases.take().unwrap_or_default();
        poll.ended_leases = known.difference(&listed).copied().collect();
        poll.leases = listed
            .difference(&known)
            .map(|&id| Lease { id, ttl_secs: 0 })
            .collect();
        self.without_ttl.retain(|id| listed.contains(id));
        self.without_ttl
            .extend(poll.leases.iter().map(|lease| lease.id));
        self.leases = Some(listed);
        Ok(())
    }

    /// Reads the TTLs of the newest leases first. A snapshot has those of old ones.
    async fn read_ttls(&mut self, poll: &mut Poll) -> Result<(), RpcError> {
        let end = Instant::now() + TTL_TIME_MAX;
        while !self.without_ttl.is_empty() && Instant::now() < end {
            let ids = self
                .without_ttl
                .split_off(self.without_ttl.len().saturating_sub(REQUESTS_AT_A_TIME));
            let asked = ids.iter().map(|&id| {
                ask!(
                    self.client,
                    lease.lease_time_to_live(LeaseTimeToLiveRequest { id, keys: false })
                )
            });
            let answers = futures_util::future::try_join_all(asked).await?;
            poll.leases
                .extend(ids.iter().zip(answers).map(|(&id, answer)| Lease {
                    id,
                    ttl_secs: answer.granted_ttl,
                }));
        }
        poll.is_partial |= !self.without_ttl.is_empty();
        Ok(())
    }

    /// Returns the limits of all prefix quotas, if they have changed since the last poll.
    async fn changed_quotas(&mut self) -> Result<Option<Quotas>, RpcError> {
        let listed = match ask!(self.client, storage.list_quotas(ListQuotasRequest {})).await {
            // The server is etcd.
            Err(error) if error.code() == Code::Unimplemented => return Ok(None),
            listed => listed?,
        };
        // A restore counts the usage again.
        let limits = Quotas {
            quotas: listed
                .quotas
                .into_iter()
                .map(|quota| Quota {
                    keys: 0,
                    bytes: 0,
                    ..quota
                })
                .collect(),
        };
        if self.quotas.as_ref() == Some(&limits) {
            return Ok(None);
        }
        self.quotas = Some(limits.clone());
        Ok(Some(limits))
    }

    /// Returns all users and roles, if they have changed since the last poll.
    async fn changed_users(&mut self) -> Result<Option<Users>, RpcError> {
        let client = self.client;
        let status = ask!(client, auth.auth_status(AuthStatusRequest {})).await?;
        if self.auth_revision == Some(status.auth_revision)
            && self.is_auth_enabled == status.enabled
        {
            return Ok(None);
        }
        self.auth_revision = Some(status.auth_revision);
        self.is_auth_enabled = status.enabled;

        let listed = ask!(client, auth.user_list(AuthUserListRequest {})).await?;
        let users = read_each(listed.users, |name| read_user(client, name)).await?;
        let listed = ask!(client, auth.role_list(AuthRoleListRequest {})).await?;
        let roles = read_each(listed.roles, |name| read_role(client, name)).await?;
        Ok(Some(Users {
            is_enabled: status.enabled,
            revision: status.auth_revision,
            users,
            roles,
        }))
    }
}

/// Reads each user or role. One that was removed since the list is left out.
async fn read_each<T>(
    names: Vec<String>,
    read: impl AsyncFn(String) -> Result<T, RpcError>,
) -> Result<Vec<T>, RpcError> {
    let mut answers = stream::iter(names)
        .map(|name| read(name))
        .buffered(REQUESTS_AT_A_TIME);
    let mut found = Vec::new();
    while let Some(answer) = answers.next().await {
        match answer {
            Ok(item) => found.push(item),
            Err(error) if error.to_string().ends_with("name not found") => {}
            Err(error) => return Err(error),
        }
    }
    Ok(found)
}

async fn read_user(client: &Client, name: String) -> Result<authpb::User, RpcError> {
    let request = AuthUserGetRequest { name: name.clone() };
    let roles = ask!(client, auth.user_get(request)).await?.roles;
    Ok(authpb::User {
        name: name.into(),
        roles,
        ..Default::default()
    })
}

async fn read_role(client: &Client, name: String) -> Result<authpb::Role, RpcError> {
    let request = AuthRoleGetRequest { role: name.clone() };
    let mut key_permission = ask!(client, auth.role_get(request)).await?.perm;
    // The server shows a permission for root that it does not store.
    if name == "root" {
        key_permission.clear();
    }
    Ok(authpb::Role {
        name: name.into(),
        key_permission,
    })
}

/// The cheapest linearizable read at a revision.
fn probe(revision: i64) -> RangeRequest {
    RangeRequest {
        key: "\0".into(),
        revision,
        count_only: true,
        ..RangeRequest::default()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    /// Regression: each new connection asked for a hash after two seconds.
    #[tokio::test]
    async fn cancelled_hash_is_followed_by_the_pause_of_the_last_one() {
        let pause = HashPause::new();
        pause.begin(Duration::from_secs(60), true);
        pause.due.set(Instant::now());
        let (started, has_started) = tokio::sync::oneshot::channel();
        let hashing = pause.after(async {
            started.send(Instant::now()).unwrap();
            std::future::pending::<Result<(), ()>>().await
        });
        let cancelled_at = tokio::select! {
            _ = hashing => unreachable!(),
            started_at = has_started => started_at.unwrap(),
        };
        assert!(pause.due.get() >= cancelled_at + Duration::from_secs(6000));
        assert_eq!(pause.after(async { Ok::<_, ()>(()) }).now_or_never(), None);
    }

    /// Regression: a member that was frozen for seconds stopped the hashes for ten minutes.
    #[test]
    fn call_without_an_answer_at_most_doubles_the_pause() {
        let pause = HashPause::new();
        for work_millis in [40, 80, 160] {
            pause.begin(Duration::from_secs(7), false);
            assert_eq!(pause.work.get(), Duration::from_millis(work_millis));
        }
        pause.begin(Duration::from_millis(1), true);
        assert!(pause.due.get() <= Instant::now() + HASH_PAUSE_MIN);
    }
}
