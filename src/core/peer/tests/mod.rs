//! Tests of the links between members: only the links, no Raft and no storage, over loopback.

mod half_open;
mod handshakes;
mod leader_calls;
mod links;
mod routing;
mod snapshot_resume;
mod snapshots;
mod unresponsive_peer;

use std::{
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use quorate_proto::peer as wire;
use quorate_state::auth::Author;
use tokio::{net::TcpListener, runtime::Handle, sync::oneshot, task::JoinHandle};

use super::{
    AcceptLimits, Block, Directories, DirectoryIds, Ids, Inbound, LeaderFuture, OpenSnapshot,
    Outbox, PackedRows, RowPosition, SnapshotReader, SnapshotSink, SnapshotSource,
    SnapshotTransferEvent, Transport,
    history::{Verdict, compare},
    links::dial::Dialer,
    message_type as kind, serve,
};

const CLUSTER: u64 = 0xc1;
/// Low limits, so that the tests that reach them end soon.
const LIMITS: AcceptLimits = AcceptLimits {
    half_open_max: 32,
    half_open_timeout: Duration::from_secs(5),
    connections_max: 32,
};
/// Far longer than any step takes on a busy machine.
const DEADLINE: Duration = Duration::from_secs(120);

/// Waits until a condition is true.
async fn until(what: &str, condition: impl Fn() -> bool) {
    let started = Instant::now();
    while !condition() {
        assert!(
            started.elapsed() < DEADLINE,
            "not within {DEADLINE:?}: {what}"
        );
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

fn message(r#type: i32, from: u64, to: u64, index: u64) -> wire::Message {
    wire::Message {
        r#type,
        from,
        to,
        index,
        ..Default::default()
    }
}

fn append(from: u64, to: u64, index: u64, bytes: usize) -> wire::Message {
    let entry = wire::Entry {
        index,
        data: vec![b'x'; bytes].into(),
        ..Default::default()
    };
    wire::Message {
        entries: vec![entry],
        ..message(kind::APPEND, from, to, index)
    }
}

/// The calls that a member has received.
#[derive(Default)]
struct Recorded {
    messages: Vec<wire::Message>,
    unreachable: Vec<u64>,
    route_changes: Vec<u64>,
    stopped: Vec<u64>,
    snapshots_sent: Vec<(u64, bool)>,
    transfers: Vec<SnapshotTransferEvent>,
    /// Number of snapshots that began to arrive.
    begun: usize,
    /// Rows of the snapshot that is being received.
    rows: Vec<Row>,
    installed: usize,
    discarded: usize,
    /// Members that were removed from the cluster.
    removed: Vec<u64>,
    is_learner: bool,
    /// Members that reported the removal of this one, and whether they are voters.
    removal_reported: Vec<(u64, bool)>,
    history: wire::ClusterAnswer,
    /// While this is set, no further rows are stored.
    is_disk_stuck: bool,
    /// Why no snapshot may begin.
    snapshot_refusal: Option<&'static str>,
    /// Renewals of the lease [`UNANSWERED`].
    unanswered: usize,
}

/// A lease whose renewal gets no response.
const UNANSWERED: i64 = 14;

/// A table's name, a key and a value.
type Row = (String, Vec<u8>, Vec<u8>);

#[derive(Clone, Default)]
struct Recorder(Arc<Mutex<Recorded>>);

impl Recorder {
    /// Indexes of the messages of one type, in the order of arrival.
    fn indexes(&self, kind: i32) -> Vec<u64> {
        self.0
            .lock()
            .messages
            .iter()
            .filter(|message| message.r#type == kind)
            .map(|message| message.index)
            .collect()
    }

    fn count(&self, kind: i32) -> usize {
        self.0
            .lock()
            .messages
            .iter()
            .filter(|message| message.r#type == kind)
            .count()
    }
}

impl Inbound for Recorder {
    fn link_event(&self, _: u64, _: super::LinkEvent) {}

    fn deliver(&self, messages: Vec<wire::Message>) {
        self.0.lock().messages.extend(messages);
    }

    fn route_changed(&self, member: u64) {
        self.0.lock().route_changes.push(member);
    }

    fn unreachable(&self, member: u64) {
        self.0.lock().unreachable.push(member);
    }

    fn stopped(&self, member: u64) {
        self.0.lock().stopped.push(member);
    }

    fn snapshot_sent(&self, member: u64, delivered_index: Option<u64>) {
        self.0
            .lock()
            .snapshots_sent
            .push((member, delivered_index.is_some()));
    }

    fn snapshot_transfer(&self, _: u64, event: SnapshotTransferEvent) {
        self.0.lock().transfers.push(event);
    }

    fn begin_snapshot(
        &self,
        header: &wire::Message,
    ) -> Result<Box<dyn SnapshotSink>, &'static str> {
        let mut recorded = self.0.lock();
        if let Some(reason) = recorded.snapshot_refusal {
            return Err(reason);
        }
        recorded.rows.clear();
        recorded.begun += 1;
        drop(recorded);
        let index = header.snapshot.as_ref().ok_or("no snapshot")?.index;
        Ok(Box::new(Sink {
            recorded: self.clone(),
            index,
            is_finished: false,
        }))
    }

    fn lease_keep_alive(&self, ids: Vec<i64>, _: Option<Author>) -> LeaderFuture<Vec<i64>> {
        match ids[0] {
            13 => Box::pin(std::future::ready(Err(tonic::Status::unavailable(
                "not leader",
            )))),
            UNANSWERED => {
                self.0.lock().unanswered += 1;
                Box::pin(std::future::pending())
            }
            _ => Box::pin(std::future::ready(Ok(ids
                .into_iter()
                .map(|id| id * 10)
                .collect()))),
        }
    }

    fn lease_time_to_live(&self, id: i64, keys: bool) -> LeaderFuture<wire::LeaseTimeToLiveReply> {
        let keys = if keys {
            vec![Bytes::from_static(b"k")]
        } else {
            Vec::new()
        };
        Box::pin(async move {
            Ok(wire::LeaseTimeToLiveReply {
                ttl_secs: id,
                granted_ttl_secs: 60,
                keys,
            })
        })
    }

    fn repair_step(&self, _: u64, _: super::RepairStep) -> LeaderFuture<bool> {
        Box::pin(async { Ok(false) })
    }

    fn hash(&self, _: super::HashScope) -> LeaderFuture<wire::HashReply> {
        Box::pin(async move { Ok(wire::HashReply::default()) })
    }

    fn cluster(&self, member: u64) -> wire::ClusterAnswer {
        wire::ClusterAnswer {
            cluster_id: 0xc1,
            was_removed: member == 13,
            ..wire::ClusterAnswer::default()
        }
    }

    fn history(&self) -> wire::ClusterAnswer {
        self.0.lock().history.clone()
    }

    fn promote_member(&self, promotion: wire::Promotion) -> LeaderFuture<wire::PromoteVerdict> {
        Box::pin(async move {
            Ok(if promotion.id == 13 {
                wire::PromoteVerdict::LearnerNotReady
            } else {
                wire::PromoteVerdict::Promoted
            })
        })
    }

    fn is_removed(&self, member: u64) -> bool {
        self.0.lock().removed.contains(&member)
    }

    fn votes(&self) -> bool {
        !self.0.lock().is_learner
    }

    fn removal_reported(&self, by: u64, by_voter: bool) {
        self.0.lock().removal_reported.push((by, by_voter));
    }
}

struct Sink {
    recorded: Recorder,
    index: u64,
    is_finished: bool,
}

impl SnapshotSink for Sink {
    fn rows(&mut self, table: &str, rows: PackedRows) -> Result<(), String> {
        while self.recorded.0.lock().is_disk_stuck {
            std::thread::yield_now();
        }
        let rows = rows
            .iter()
            .map(|(key, value)| (table.to_owned(), key.to_vec(), value.to_vec()));
        self.recorded.0.lock().rows.extend(rows);
        Ok(())
    }

    fn finish(mut self: Box<Self>) -> Result<u64, String> {
        self.is_finished = true;
        self.recorded.0.lock().installed += 1;
        Ok(self.index)
    }
}

impl Drop for Sink {
    fn drop(&mut self) {
        if !self.is_finished {
            self.recorded.0.lock().discarded += 1;
        }
    }
}

/// A snapshot in memory, possibly with an error in it. Counts the rows that were read and the open
/// readers.
#[derive(Clone, Default)]
struct Source {
    rows: Arc<Vec<Result<Row, String>>>,
    read: Arc<Mutex<usize>>,
    open: Arc<()>,
}

impl Source {
    fn opened(&self, header: wire::Message) -> OpenSnapshot {
        let source = self.clone();
        let reader = Box::new(Reader { source, next: 0 });
        OpenSnapshot { header, reader }
    }

    fn new(rows: impl IntoIterator<Item = Result<Row, String>>) -> Self {
        Self {
            rows: Arc::new(rows.into_iter().collect()),
            ..Self::default()
        }
    }

    /// All rows. Panics if one is an error.
    fn all(&self) -> Vec<Row> {
        self.rows.iter().cloned().map(Result::unwrap).collect()
    }
}

impl SnapshotSource for Source {
    fn open(&self, message: wire::Message) -> BoxFuture<'_, Result<OpenSnapshot, String>> {
        Box::pin(async { Ok(self.opened(message)) })
    }
}

struct Reader {
    source: Source,
    next: usize,
}

impl SnapshotReader for Reader {
    fn read(&mut self, block: &mut Block) -> Result<Option<String>, String> {
        let mut table: Option<String> = None;
        while let Some(row) = self.source.rows.get(self.next)
            && !block.is_full()
        {
            let (of, key, value) = match row {
                Ok(row) => row,
                Err(_) if table.is_some() => break,
                Err(reason) => return Err(reason.clone()),
            };
            if table.get_or_insert_with(|| of.clone()) != of {
                break;
            }
            block.push(key, value);
            self.next += 1;
            *self.source.read.lock() += 1;
        }
        Ok(table)
    }

    fn continue_after(&mut self, behind: Option<&RowPosition>) -> Result<(), String> {
        let is_behind = |row: &Result<Row, String>, place: &RowPosition| matches!(row, Ok((table, key, _)) if (table, key) == (&place.table, &place.key));
        self.next = match behind {
            Some(place) => {
                self.source
                    .rows
                    .iter()
                    .position(|row| is_behind(row, place))
                    .ok_or("no such row")?
                    + 1
            }
            None => 0,
        };
        Ok(())
    }
}

/// A member that calls others but has no listener.
fn caller(ids: Ids) -> Dialer {
    Dialer {
        ids,
        attempt_timeout: super::link_limits::ATTEMPT_TIMEOUT_MIN,
        tls: None,
        source_address: None,
        compresses: true,
        delete_bytes_max: Arc::default(),
        directories: Arc::new(Directories::unknown()),
        meetings: Arc::default(),
        moved_members: Arc::default(),
    }
}

/// One member: its links and the calls that it has received.
struct Member {
    ids: Ids,
    address: SocketAddr,
    recorded: Recorder,
    outbox: Arc<Outbox>,
    stop: Option<oneshot::Sender<()>>,
    serving: Option<JoinHandle<std::io::Result<()>>>,
}

impl Member {
    async fn start(member_id: u64) -> Self {
        Self::start_with(
            Ids {
                cluster_id: CLUSTER,
                member_id,
            },
            "127.0.0.1:0".parse().unwrap(),
            Source::default(),
        )
        .await
    }

    async fn start_with(ids: Ids, address: SocketAddr, source: Source) -> Self {
        Self::start_on(ids, address, source, Directories::unknown(), None).await
    }

    /// Starts a member that others cannot reach at the URL that it advertises.
    async fn start_hidden(member_id: u64) -> Self {
        let ids = Ids {
            cluster_id: CLUSTER,
            member_id,
        };
        let address = "127.0.0.1:0".parse().unwrap();
        let nowhere = Some("http://127.0.0.1:1");
        Self::start_on(
            ids,
            address,
            Source::default(),
            Directories::unknown(),
            nowhere,
        )
        .await
    }

    /// Starts a member that knows these data directory ids.
    async fn start_with_directories(member_id: u64, known: &[(u64, u64)]) -> Self {
        let known: DirectoryIds = known.iter().copied().collect();
        let directories = Directories::new(member_id, known, Box::new(|_| Ok(())));
        let ids = Ids {
            cluster_id: CLUSTER,
            member_id,
        };
        Self::start_on(
            ids,
            "127.0.0.1:0".parse().unwrap(),
            Source::default(),
            directories,
            None,
        )
        .await
    }

    fn has_met_foreign(&self, member: u64) -> bool {
        let meetings = self.outbox.meetings();
        let (own, met) = (meetings.own(), meetings.met());
        let mut histories = met.values().map(|it| &it.history);
        histories.any(|it| it.member_id == member && compare(&own, it) == Verdict::Foreign)
    }

    async fn start_on(
        ids: Ids,
        address: SocketAddr,
        source: Source,
        directories: Directories,
        advertised_url: Option<&str>,
    ) -> Self {
        let listener = TcpListener::bind(address).await.unwrap();
        let address = listener.local_addr().unwrap();
        let recorded = Recorder::default();
        let listed = |id| wire::ClusterMember {
            id,
            ..wire::ClusterMember::default()
        };
        recorded.0.lock().history = wire::ClusterAnswer {
            cluster_id: ids.cluster_id,
            member_id: ids.member_id,
            members: (1..=3).map(listed).collect(),
            ..wire::ClusterAnswer::default()
        };
        let own_urls =
            vec![advertised_url.map_or_else(|| format!("http://{address}"), str::to_owned)];
        let outbox = Outbox::new(
            ids,
            Arc::new(recorded.clone()),
            Arc::new(source),
            Handle::current(),
            own_urls,
        );
        let outbox = Arc::new(outbox.with_directories(directories));
        let ticked = Arc::downgrade(&outbox);
        tokio::spawn(async move {
            while ticked.upgrade().inspect(|outbox| outbox.tick()).is_some() {
                tokio::time::sleep(quorate_config::limits::TICK).await;
            }
        });
        let (stop, stopped) = oneshot::channel();
        let shutdown = Box::pin(async { stopped.await.unwrap_or_default() });
        let serving = tokio::spawn(serve(
            vec![listener.into()],
            Handle::current(),
            Arc::new(recorded.clone()),
            ids,
            Some(Arc::clone(&outbox)),
            LIMITS,
            shutdown,
        ));
        Self {
            ids,
            address,
            recorded,
            outbox,
            stop: Some(stop),
            serving: Some(serving),
        }
    }

    fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    fn id(&self) -> u64 {
        self.ids.member_id
    }

    async fn stop(mut self) {
        self.outbox.set_peers(Vec::new());
        self.stop.take().unwrap().send(()).unwrap();
        self.serving.take().unwrap().await.unwrap().unwrap();
    }

    /// Waits until both streams are up, over connections that this member has made.
    async fn connected_to(&self, peer: u64) {
        let has_own = || {
            self.outbox
                .peer(peer)
                .is_some_and(|peer| peer.client().is_some())
        };
        until("connected", || {
            self.outbox.active_since(peer).is_some() && has_own()
        })
        .await;
    }
}

/// Gives every member the URLs of all.
fn introduce(members: &[&Member]) {
    let peers: Vec<_> = members
        .iter()
        .map(|member| (member.id(), vec![member.url()]))
        .collect();
    members
        .iter()
        .for_each(|member| member.outbox.set_peers(peers.clone()));
}
