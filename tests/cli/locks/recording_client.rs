//! A client of the Lock and Election services that records responses as lines of text.

use std::fmt::Write;

use quorate_proto::{
    etcdserverpb::{LeaseGrantRequest, LeaseRevokeRequest, RangeResponse, ResponseHeader},
    mvccpb::KeyValue,
    v3electionpb::{
        CampaignRequest, CampaignResponse, LeaderKey, LeaderRequest, LeaderResponse,
        ProclaimRequest, ResignRequest, election_client::ElectionClient,
    },
    v3lockpb::{LockRequest, LockResponse, UnlockRequest, lock_client::LockClient},
};
use tokio::{sync::mpsc, task::JoinHandle};
use tonic::{Status, transport::Channel};

use crate::common::{Clients, DEADLINE, connect, header_revision, range_all, wait_until};

/// A client that appends each response to a transcript.
#[derive(Clone)]
pub struct RecordingClient {
    pub clients: Clients,
    pub lock: LockClient<Channel>,
    pub election: ElectionClient<Channel>,
    transcript: String,
}

/// A request that waits for its response. Dropping it cancels the request.
pub struct PendingRequest {
    what: &'static str,
    task: JoinHandle<Result<String, Status>>,
}

impl PendingRequest {
    pub async fn answer(mut self) -> Result<String, Status> {
        (&mut self.task)
            .await
            .expect("the call is neither aborted nor panics")
    }
}

impl Drop for PendingRequest {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// The responses of an observer. A task reads the stream from the start, because some servers send
/// nothing before the first leader.
pub struct Observer(mpsc::Receiver<Result<String, Status>>, JoinHandle<()>);

impl Observer {
    pub async fn next(&mut self) -> Result<String, Status> {
        self.0.recv().await.expect("the stream stays open")
    }
}

impl Drop for Observer {
    fn drop(&mut self) {
        self.1.abort();
    }
}

impl RecordingClient {
    pub async fn new(endpoint: &str) -> Self {
        let channel = connect(endpoint).await;
        let lock = LockClient::new(channel.clone());
        let election = ElectionClient::new(channel.clone());
        Self {
            clients: Clients::over(channel),
            lock,
            election,
            transcript: String::new(),
        }
    }

    /// Returns all lines recorded so far.
    pub fn transcript(&self) -> &str {
        &self.transcript
    }

    fn record(&mut self, what: &str, case: &str, answer: Result<String, Status>) {
        let answer =
            answer.unwrap_or_else(|status| format!("{:?} {:?}", status.code(), status.message()));
        writeln!(self.transcript, "{what} {case}: {answer}").unwrap();
    }

    /// Grants leases with these ids.
    pub async fn grant(&mut self, ids: &[i64]) {
        for &id in ids {
            self.clients
                .lease
                .lease_grant(LeaseGrantRequest { ttl: 600, id })
                .await
                .unwrap();
        }
    }

    pub async fn revoke(&mut self, case: &str, id: i64) {
        let answer = self
            .clients
            .lease
            .lease_revoke(LeaseRevokeRequest { id })
            .await;
        self.record("revoke", case, answer.map(|_| "done".to_owned()));
    }

    pub async fn all(&mut self) -> RangeResponse {
        self.try_all().await.unwrap()
    }

    /// Reads all keys at a time when there may be no leader.
    pub async fn try_all(&mut self) -> Result<RangeResponse, Status> {
        range_all(&mut self.clients).await
    }

    pub async fn keys(&mut self, case: &str) {
        let RangeResponse { header, kvs, .. } = self.all().await;
        let keys: Vec<_> = kvs.iter().map(key_value).collect();
        self.record(
            "keys",
            case,
            Ok(format!("{} {}", keys.join(" "), at(&header))),
        );
    }

    async fn has(&mut self, key: &str) -> bool {
        self.all().await.kvs.iter().any(|kv| kv.key == key)
    }

    /// Waits until a key is deleted, then records it.
    pub async fn wait_for_deletion(&mut self, case: &str, key: &str) {
        wait_until("the key is deleted", async || !self.has(key).await).await;
        let header = self.all().await.header;
        self.record("deleted", case, Ok(format!("{key} {}", at(&header))));
    }

    pub async fn lock(&mut self, case: &str, name: &str, lease: i64) {
        let answer = self.lock.lock(lock_request(name, lease)).await;
        self.record(
            "lock",
            case,
            answer.map(|answer| locked(&answer.into_inner())),
        );
    }

    /// Requests a lock that is held. Returns when the request is in the queue.
    pub async fn waiting_lock(&mut self, name: &str, lease: i64) -> PendingRequest {
        let mut lock = self.lock.clone();
        let request = lock_request(name, lease);
        let task = tokio::spawn(async move {
            lock.lock(request)
                .await
                .map(|answer| locked(&answer.into_inner()))
        });
        self.wait_in_queue("lock", name, lease, task).await
    }

    async fn wait_in_queue(
        &mut self,
        what: &'static str,
        name: &str,
        lease: i64,
        task: JoinHandle<Result<String, Status>>,
    ) -> PendingRequest {
        let key = format!("{name}/{lease:x}");
        wait_until("its key exists", async || self.has(&key).await).await;
        assert!(!task.is_finished(), "{what} {name} did not wait");
        PendingRequest { what, task }
    }

    /// Waits for the response to a queued request and records it.
    pub async fn answer(&mut self, case: &str, waiting: PendingRequest) {
        let what = waiting.what;
        let answer = tokio::time::timeout(DEADLINE, waiting.answer())
            .await
            .unwrap_or_else(|_| panic!("{what} {case} is not answered"));
        self.record(what, case, answer);
    }

    pub async fn unlock(&mut self, case: &str, key: &str) {
        let answer = self
            .lock
            .unlock(UnlockRequest {
                key: key.as_bytes().to_vec().into(),
            })
            .await;
        self.record(
            "unlock",
            case,
            answer.map(|answer| at(&answer.into_inner().header)),
        );
    }

    pub async fn campaign(
        &mut self,
        case: &str,
        name: &str,
        lease: i64,
        value: &str,
    ) -> Option<LeaderKey> {
        let answer = self
            .election
            .campaign(campaign_request(name, lease, value))
            .await
            .map(tonic::Response::into_inner);
        let leader = answer
            .as_ref()
            .ok()
            .and_then(|answer| answer.leader.clone());
        self.record("campaign", case, answer.map(|answer| won(&answer)));
        leader
    }

    /// Campaigns while another candidate leads. Returns when the request is in the queue.
    pub async fn waiting_campaign(
        &mut self,
        name: &str,
        lease: i64,
        value: &str,
    ) -> PendingRequest {
        let mut election = self.election.clone();
        let request = campaign_request(name, lease, value);
        let task = tokio::spawn(async move {
            election
                .campaign(request)
                .await
                .map(|answer| won(&answer.into_inner()))
        });
        self.wait_in_queue("campaign", name, lease, task).await
    }

    pub async fn proclaim(&mut self, case: &str, leader: Option<LeaderKey>, value: &str) {
        let request = ProclaimRequest {
            leader,
            value: value.as_bytes().to_vec().into(),
        };
        let answer = self.election.proclaim(request).await;
        self.record(
            "proclaim",
            case,
            answer.map(|answer| at(&answer.into_inner().header)),
        );
    }

    pub async fn resign(&mut self, case: &str, leader: Option<LeaderKey>) {
        let answer = self.election.resign(ResignRequest { leader }).await;
        self.record(
            "resign",
            case,
            answer.map(|answer| at(&answer.into_inner().header)),
        );
    }

    pub async fn leader(&mut self, case: &str, name: &str) {
        let answer = self.election.leader(leader_request(name)).await;
        self.record(
            "leader",
            case,
            answer.map(|answer| led(&answer.into_inner())),
        );
    }

    /// Observes the leaders of an election.
    pub fn observe(&mut self, name: &str) -> Observer {
        let (sender, receiver) = mpsc::channel(100);
        let mut election = self.election.clone();
        let request = leader_request(name);
        let task = tokio::spawn(async move {
            let mut leaders = match election.observe(request).await {
                Ok(leaders) => leaders.into_inner(),
                Err(status) => return drop(sender.send(Err(status)).await),
            };
            while let Some(leader) = leaders.message().await.transpose() {
                if sender
                    .send(leader.map(|leader| led(&leader)))
                    .await
                    .is_err()
                {
                    return;
                }
            }
        });
        Observer(receiver, task)
    }

    /// Records the next response of an observer.
    pub async fn observed(&mut self, observer: &mut Observer) {
        let leader = tokio::time::timeout(DEADLINE, observer.next())
            .await
            .expect("the observer receives a response");
        let line = leader.unwrap_or_else(|status| format!("{status}"));
        writeln!(self.transcript, "observe: {line}").unwrap();
    }
}

fn lock_request(name: &str, lease: i64) -> LockRequest {
    LockRequest {
        name: name.as_bytes().to_vec().into(),
        lease,
    }
}

fn campaign_request(name: &str, lease: i64, value: &str) -> CampaignRequest {
    CampaignRequest {
        name: name.as_bytes().to_vec().into(),
        lease,
        value: value.as_bytes().to_vec().into(),
    }
}

fn leader_request(name: &str) -> LeaderRequest {
    LeaderRequest {
        name: name.as_bytes().to_vec().into(),
    }
}

fn at(header: &Option<ResponseHeader>) -> String {
    format!("at {}", header_revision(header))
}

fn key_value(kv: &KeyValue) -> String {
    format!(
        "{}={:?}",
        String::from_utf8_lossy(&kv.key),
        String::from_utf8_lossy(&kv.value)
    )
}

fn locked(answer: &LockResponse) -> String {
    format!(
        "{} {}",
        String::from_utf8_lossy(&answer.key),
        at(&answer.header)
    )
}

fn won(answer: &CampaignResponse) -> String {
    let LeaderKey {
        name,
        key,
        rev,
        lease,
    } = answer
        .leader
        .clone()
        .expect("an answer has the leader's key");
    let name = String::from_utf8_lossy(&name);
    let key = String::from_utf8_lossy(&key);
    format!(
        "{name} {key} created at {rev}, lease {lease:x}, {}",
        at(&answer.header)
    )
}

fn led(answer: &LeaderResponse) -> String {
    format!(
        "{} {}",
        key_value(answer.kv.as_ref().expect("an answer has the leader's key")),
        at(&answer.header)
    )
}
