//! Probes: clients that send requests of every kind to one member, whether it runs or not.

use std::{
    error::Error,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering},
    },
    time::Duration,
};

use quorate_proto::{
    etcdserverpb::{
        AuthUserListRequest, CompactionRequest, DeleteRangeRequest, LeaseGrantRequest,
        LeaseRevokeRequest, MemberListRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
        WatchCreateRequest, WatchRequest, request_op, watch_request,
    },
    v3electionpb::{CampaignRequest, ResignRequest, election_client::ElectionClient},
    v3lockpb::{LockRequest, UnlockRequest, lock_client::LockClient},
};
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};
use tonic::{Code, Status};

use crate::common::{Clients, DEADLINE, header_revision, wait_until};

/// Requests get lost when the leader changes. After this time a probe reconnects, and then it waits
/// twice as long until it gets a response.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);
/// Pause between two requests of a probe, which leaves the processor to the member.
const PAUSE: Duration = Duration::from_millis(5);
/// Number of responses of each kind to wait for in each phase.
const RESPONSES_PER_PHASE: u64 = 5;

/// The kind of request that a probe sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    SerializableRead,
    LinearizableRead,
    Write,
    Transaction,
    Deletion,
    Compaction,
    Status,
    Watch,
    Lease,
    Lock,
    Election,
    Users,
    Members,
    Hash,
}

const KINDS: [Kind; 14] = [
    Kind::SerializableRead,
    Kind::LinearizableRead,
    Kind::Write,
    Kind::Transaction,
    Kind::Deletion,
    Kind::Compaction,
    Kind::Status,
    Kind::Watch,
    Kind::Lease,
    Kind::Lock,
    Kind::Election,
    Kind::Users,
    Kind::Members,
    Kind::Hash,
];

impl Kind {
    /// Whether a response must include everything acknowledged before the request. Other responses
    /// may be as old as the member's start.
    fn is_linearizable(self) -> bool {
        !matches!(
            self,
            Self::SerializableRead | Self::Status | Self::Watch | Self::Members | Self::Hash
        )
    }
}

struct Shared {
    endpoint: String,
    /// The highest revision that any client has received.
    acknowledged: Arc<AtomicI64>,
    /// The acknowledged revision when the member last started. No response may be older.
    floor: AtomicI64,
    answers: [AtomicU64; KINDS.len()],
    stop: AtomicBool,
}

/// Clients that probe one member.
pub struct Probes {
    shared: Arc<Shared>,
    tasks: JoinSet<()>,
}

impl Probes {
    pub fn start(endpoint: &str, acknowledged: &Arc<AtomicI64>) -> Self {
        let shared = Arc::new(Shared {
            endpoint: endpoint.to_owned(),
            acknowledged: Arc::clone(acknowledged),
            floor: AtomicI64::new(1),
            answers: Default::default(),
            stop: AtomicBool::new(false),
        });
        let mut tasks = JoinSet::new();
        for (at, kind) in KINDS.into_iter().enumerate() {
            tasks.spawn(probe(Arc::clone(&shared), kind, at));
        }
        Self { shared, tasks }
    }

    /// Records the acknowledged revision. Call it before the member starts.
    pub fn set_floor(&self) {
        self.shared.floor.store(
            self.shared.acknowledged.load(Ordering::SeqCst),
            Ordering::SeqCst,
        );
    }

    /// Waits for more responses of each kind.
    pub async fn wait_for_responses(&self) {
        let counts = || {
            self.shared
                .answers
                .each_ref()
                .map(|count| count.load(Ordering::SeqCst))
        };
        let before = counts();
        let all = async || {
            counts()
                .iter()
                .zip(before)
                .all(|(now, before)| *now >= before + RESPONSES_PER_PHASE)
        };
        wait_until("requests of each kind are answered", all).await;
    }

    /// Stops the probes. Panics if one of them received a wrong response.
    pub async fn end(mut self) {
        self.shared.stop.store(true, Ordering::SeqCst);
        while let Some(ended) = self.tasks.join_next().await {
            ended.unwrap();
        }
    }
}

async fn probe(shared: Arc<Shared>, kind: Kind, at: usize) {
    let mut limit = RESPONSE_TIMEOUT;
    while !shared.stop.load(Ordering::SeqCst) {
        let Some(mut clients) = Clients::try_to(&shared.endpoint).await else {
            sleep(PAUSE).await;
            continue;
        };
        while !shared.stop.load(Ordering::SeqCst) {
            // Read both before the request is sent: the response may lack later writes.
            let floor = shared.floor.load(Ordering::SeqCst);
            let acknowledged = shared.acknowledged.load(Ordering::SeqCst);
            match timeout(limit, send_request(&mut clients, kind)).await {
                Ok(Ok(revision)) => {
                    let least = if kind.is_linearizable() {
                        acknowledged
                    } else {
                        floor
                    };
                    let has_revision = kind != Kind::Members;
                    assert!(
                        !has_revision || revision >= least,
                        "{kind:?} returned revision {revision}, but {least} was acknowledged before"
                    );
                    shared.acknowledged.fetch_max(revision, Ordering::SeqCst);
                    shared.answers[at].fetch_add(1, Ordering::SeqCst);
                    limit = RESPONSE_TIMEOUT.max(limit / 2);
                    sleep(PAUSE).await;
                }
                Ok(Err(status)) => {
                    assert_retryable(&status);
                    break;
                }
                Err(_) => {
                    limit *= 2;
                    break;
                }
            }
        }
    }
}

/// Sends one request and returns the revision in the response header, or 0 if there is none.
async fn send_request(clients: &mut Clients, kind: Kind) -> Result<i64, Status> {
    let read = |serializable| RangeRequest {
        key: "load/0".into(),
        serializable,
        ..Default::default()
    };
    Ok(match kind {
        Kind::SerializableRead => {
            header_revision(&clients.kv.range(read(true)).await?.into_inner().header)
        }
        Kind::LinearizableRead => {
            header_revision(&clients.kv.range(read(false)).await?.into_inner().header)
        }
        Kind::Write => write(clients, "probe").await?,
        Kind::Transaction => {
            let put = PutRequest {
                key: "probe/txn".into(),
                ..Default::default()
            };
            let operation = |request| RequestOp {
                request: Some(request),
            };
            let success = vec![
                operation(request_op::Request::RequestPut(put)),
                operation(request_op::Request::RequestRange(read(false))),
            ];
            header_revision(
                &clients
                    .kv
                    .txn(TxnRequest {
                        success,
                        ..Default::default()
                    })
                    .await?
                    .into_inner()
                    .header,
            )
        }
        Kind::Deletion => {
            let request = DeleteRangeRequest {
                key: "probe/txn".into(),
                ..Default::default()
            };
            header_revision(&clients.kv.delete_range(request).await?.into_inner().header)
        }
        Kind::Compaction => {
            let revision = write(clients, "probe/compaction").await? - 1;
            let request = CompactionRequest {
                revision,
                physical: false,
            };
            header_revision(&clients.kv.compact(request).await?.into_inner().header)
        }
        Kind::Status => header_revision(&clients.status().await?.header),
        Kind::Watch => watch(clients).await?,
        Kind::Lease => {
            let granted = clients
                .lease
                .lease_grant(LeaseGrantRequest { ttl: 60, id: 0 })
                .await?
                .into_inner();
            let revoked = clients
                .lease
                .lease_revoke(LeaseRevokeRequest { id: granted.id })
                .await?
                .into_inner();
            header_revision(&revoked.header)
        }
        Kind::Lock => {
            let mut lock = LockClient::new(clients.channel.clone());
            let lease = clients
                .lease
                .lease_grant(LeaseGrantRequest { ttl: 60, id: 0 })
                .await?
                .into_inner()
                .id;
            let name = format!("lock/{lease}").into();
            let key = lock
                .lock(LockRequest { name, lease })
                .await?
                .into_inner()
                .key;
            let unlocked = lock.unlock(UnlockRequest { key }).await?.into_inner();
            clients
                .lease
                .lease_revoke(LeaseRevokeRequest { id: lease })
                .await?;
            header_revision(&unlocked.header)
        }
        Kind::Election => {
            let mut election = ElectionClient::new(clients.channel.clone());
            let lease = clients
                .lease
                .lease_grant(LeaseGrantRequest { ttl: 60, id: 0 })
                .await?
                .into_inner()
                .id;
            let campaign = CampaignRequest {
                name: format!("election/{lease}").into(),
                lease,
                value: "probe".into(),
            };
            let leader = election.campaign(campaign).await?.into_inner().leader;
            let resigned = election
                .resign(ResignRequest { leader })
                .await?
                .into_inner();
            clients
                .lease
                .lease_revoke(LeaseRevokeRequest { id: lease })
                .await?;
            header_revision(&resigned.header)
        }
        Kind::Users => header_revision(
            &clients
                .auth
                .user_list(AuthUserListRequest {})
                .await?
                .into_inner()
                .header,
        ),
        Kind::Members => {
            let members = clients
                .cluster
                .member_list(MemberListRequest {
                    linearizable: false,
                })
                .await?
                .into_inner()
                .members;
            assert!(
                members
                    .iter()
                    .filter(|member| !member.name.is_empty())
                    .count()
                    >= 2,
                "{members:?}"
            );
            0
        }
        Kind::Hash => header_revision(&clients.hash_kv(0).await?.header),
    })
}

async fn write(clients: &mut Clients, key: &'static str) -> Result<i64, Status> {
    let request = PutRequest {
        key: key.into(),
        ..Default::default()
    };
    Ok(header_revision(
        &clients.kv.put(request).await?.into_inner().header,
    ))
}

/// Watches from the current revision, and checks that no event is older than the first response.
async fn watch(clients: &mut Clients) -> Result<i64, Status> {
    let create = WatchCreateRequest {
        key: vec![0].into(),
        range_end: vec![0].into(),
        ..Default::default()
    };
    let request = WatchRequest {
        request_union: Some(watch_request::RequestUnion::CreateRequest(create)),
    };
    let requests =
        tokio_stream::StreamExt::chain(tokio_stream::once(request), tokio_stream::pending());
    let mut stream = clients.watch.watch(requests).await?.into_inner();
    let ended = || Status::unavailable("the stream ended");
    let created = stream.message().await?.ok_or_else(ended)?;
    if created.canceled {
        return Err(Status::unavailable(created.cancel_reason));
    }
    let now = header_revision(&created.header);
    let next = stream.message().await?.ok_or_else(ended)?;
    if next.canceled {
        return Err(Status::unavailable(next.cancel_reason));
    }
    let first = next
        .events
        .first()
        .and_then(|event| event.kv.as_ref())
        .map(|kv| kv.mod_revision);
    assert!(
        first.is_none_or(|first| first > now),
        "an event with revision {first:?} in a watch that began at {now}"
    );
    Ok(now)
}

/// Checks that clients retry after this error. etcd's client retries `Unavailable` and broken
/// connections.
pub fn assert_retryable(status: &Status) {
    let lost_connection = status.source().is_some();
    assert!(
        lost_connection || status.code() == Code::Unavailable,
        "{status:?}"
    );
}

/// Clients that read a key without a user, from before a member starts.
pub struct UnauthenticatedReader {
    stop: Arc<AtomicBool>,
    refusals: Arc<AtomicU64>,
    tasks: JoinSet<()>,
}

impl UnauthenticatedReader {
    pub fn start_reading(key: &'static str, endpoint: &str) -> Self {
        let stop = Arc::<AtomicBool>::default();
        let refusals = Arc::<AtomicU64>::default();
        let mut tasks = JoinSet::new();
        for _ in 0..4 {
            let endpoint = endpoint.to_owned();
            let stop = Arc::clone(&stop);
            let refusals = Arc::clone(&refusals);
            tasks.spawn(async move {
                while !stop.load(Ordering::SeqCst) {
                    let Some(mut clients) = Clients::try_to(&endpoint).await else {
                        sleep(Duration::from_millis(1)).await;
                        continue;
                    };
                    let request = || RangeRequest {
                        key: key.into(),
                        serializable: true,
                        ..Default::default()
                    };
                    while let Ok(answer) = timeout(DEADLINE, clients.kv.range(request())).await {
                        let status = answer.expect_err("a read without a user is refused");
                        if status.message() != "etcdserver: user name is empty" {
                            assert_retryable(&status);
                            break;
                        }
                        refusals.fetch_add(1, Ordering::SeqCst);
                        if stop.load(Ordering::SeqCst) {
                            break;
                        }
                    }
                }
            });
        }
        Self {
            stop,
            refusals,
            tasks,
        }
    }

    /// Waits for refusals, then stops. Panics if the key was read.
    pub async fn expect_refusals(mut self) {
        wait_until("reads are refused", async || {
            self.refusals.load(Ordering::SeqCst) > 20
        })
        .await;
        self.stop.store(true, Ordering::SeqCst);
        while let Some(ended) = self.tasks.join_next().await {
            ended.unwrap();
        }
    }
}
