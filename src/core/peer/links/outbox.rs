//! Sends messages to other members: sorts them by peer and route, and queues them for the links.
//!
//! The node loop calls [`Outbox::send`] in its turns. It never waits: each message takes a short
//! lock, and each stream is woken at most once. The streams run between the turns, on the same
//! thread. That thread serves no clients, so their load does not delay heartbeats.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::{Duration, Instant},
};

use arc_swap::ArcSwap;
use futures_util::{
    FutureExt,
    future::{BoxFuture, join_all},
};
use parking_lot::Mutex;
use prost::Message;
use quorate_config::limits::TICK;
use quorate_net::tls::ClientTls;
use quorate_proto::{peer as wire, storage::Handshake};
use tokio::{runtime::Handle, task::AbortHandle};
use tracing::{debug, info, warn};

use super::{dial::Dialer, handshake::try_handshake, link::keep_connected, remote::Peer};
use crate::{
    calls::traits::{HashScope, LeaderFuture},
    directories::Directories,
    etcd,
    history::Meetings,
    inbound::{Inbound, LinkEvent},
    introduction::Ids,
    link_limits::{ATTEMPT_TIMEOUT_MIN, UNKNOWN_CALLERS_MAX, attempt_timeout},
    message_type::{Route, route},
    routing::{probes::keep_probing, router::Router, routes::Detour},
    snapshot::{
        send::{self, Report},
        traits::SnapshotSource,
    },
    transport::Transport,
};

/// The links to all other members. Dropping it closes them.
pub struct Outbox {
    pub(crate) dialer: Dialer,
    inbound: Arc<dyn Inbound>,
    pub(crate) source: Arc<dyn SnapshotSource>,
    pub router: Arc<Router>,
    runtime: Handle,
    /// The URLs at which this member can be reached.
    own_urls: Arc<[String]>,
    peers: ArcSwap<BTreeMap<u64, Arc<Links>>>,
    /// Locked while the set of peers changes.
    known: Mutex<Known>,
}

/// Members and callers by id, with their peer URLs.
#[derive(Default)]
struct Known {
    members: BTreeMap<u64, Vec<String>>,
    /// URLs that callers advertise and that are not in the member list. Such a caller has either
    /// moved, or was added by an entry that this member has not applied yet. In both cases it needs
    /// responses.
    callers: BTreeMap<u64, Vec<String>>,
}

impl Known {
    /// The members to connect to, with their URLs. The URLs that the cluster knows come first.
    fn peers(&self) -> BTreeMap<u64, Vec<String>> {
        let mut peers = self.members.clone();
        for (&id, urls) in &self.callers {
            let known = peers.entry(id).or_default();
            let moved: Vec<_> = urls
                .iter()
                .filter(|url| !known.contains(url))
                .cloned()
                .collect();
            known.extend(moved);
        }
        peers
    }
}

/// A peer and the tasks that work for it.
struct Links {
    peer: Arc<Peer>,
    tasks: [AbortHandle; 3],
    /// The task that sends the newest snapshot.
    snapshot: Mutex<Option<AbortHandle>>,
}

impl Outbox {
    /// Creates an outbox without peers.
    ///
    /// `runtime` does all network work; tokio's time and I/O drivers must be enabled. `inbound` is
    /// notified of messages that could not be delivered. `own_urls` are advertised to other
    /// members.
    pub fn new(
        ids: Ids,
        inbound: Arc<dyn Inbound>,
        source: Arc<dyn SnapshotSource>,
        runtime: Handle,
        own_urls: Vec<String>,
    ) -> Self {
        let own_urls = own_urls.into();
        let dialer = Dialer {
            ids,
            attempt_timeout: ATTEMPT_TIMEOUT_MIN,
            tls: None,
            source_address: None,
            compresses: true,
            delete_bytes_max: Arc::default(),
            directories: Arc::new(Directories::unknown()),
            meetings: Arc::default(),
            moved_members: Arc::default(),
        };
        Self {
            dialer,
            inbound,
            source,
            router: Router::new(TICK),
            runtime,
            own_urls,
            peers: ArcSwap::default(),
            known: Mutex::default(),
        }
    }

    pub fn with_tls(mut self, tls: Option<Arc<ClientTls>>) -> Self {
        self.dialer.tls = tls;
        self
    }

    pub fn with_source_address(mut self, address: Option<IpAddr>) -> Self {
        self.dialer.source_address = address;
        self
    }

    pub fn with_compression(mut self, compresses: bool) -> Self {
        self.dialer.compresses = compresses;
        self
    }

    /// Sets the interval at which [`Transport::tick`] is called.
    pub fn with_heartbeat_interval(mut self, interval: Duration) -> Self {
        self.router = Router::new(interval);
        self
    }

    /// Allows more time to connect if the election timeout is long, as it is on slow networks.
    pub fn with_election_timeout(mut self, timeout: Duration) -> Self {
        self.dialer.attempt_timeout = attempt_timeout(timeout);
        self
    }

    /// Sets the known ids of data directories, which completes the history of this member.
    pub fn with_directories(mut self, directories: Directories) -> Self {
        let directories = Arc::new(directories);
        self.dialer.directories = Arc::clone(&directories);
        let (inbound, own_urls) = (Arc::clone(&self.inbound), Arc::clone(&self.own_urls));
        let meetings = Meetings::new(move || {
            let mut history = inbound.history();
            history.peer_urls = own_urls.to_vec();
            directories.add_to(&mut history);
            history
        });
        let (inbound, cluster_id) = (Arc::clone(&self.inbound), self.dialer.ids.cluster_id);
        self.dialer.meetings = Arc::new(meetings.without(move |other| {
            other.cluster_id == cluster_id && inbound.is_removed(other.member_id)
        }));
        self
    }

    /// The history of this member, and those that it has met.
    pub fn meetings(&self) -> &Arc<Meetings> {
        &self.dialer.meetings
    }

    /// The known ids of the members' data directories.
    pub fn directories(&self) -> &Arc<Directories> {
        &self.dialer.directories
    }

    /// Records the URLs that a member advertises, as its call or a search shows them. They are tried
    /// after the URLs that the cluster knows.
    pub fn add_caller(&self, member: u64, mut urls: Vec<String>) {
        let mut known = self.known.lock();
        if let Some(current) = known.members.get(&member) {
            // A member that was restarted without flags advertises the default URL, which is of no
            // use here.
            urls.retain(|url| !current.contains(url) && !url.contains("://localhost:"));
        }
        let is_new = !urls.is_empty() && known.callers.get(&member) != Some(&urls);
        let is_member = known.members.contains_key(&member);
        let unknown = known
            .callers
            .keys()
            .filter(|id| !known.members.contains_key(id))
            .count();
        let fits =
            is_member || known.callers.contains_key(&member) || unknown < UNKNOWN_CALLERS_MAX;
        if is_new && fits && member != self.dialer.ids.member_id {
            let peer = format!("{member:x}");
            if is_member {
                info!(
                    peer,
                    ?urls,
                    "a member's peer URLs differ from those in the member list; 'quorate member \
                     update' changes them"
                );
            } else {
                info!(
                    peer,
                    ?urls,
                    "connection from a member that is not in the local member list yet"
                );
            }
            known.callers.insert(member, urls);
            self.link_to(&known);
        }
    }

    /// Returns the members that advertise other URLs than the cluster knows, for the member `to`.
    pub fn moved_members(&self, to: u64) -> Vec<wire::MovedMember> {
        let known = self.known.lock();
        let moved = known
            .callers
            .iter()
            .filter(|(id, urls)| **id != to && known.members.contains_key(id) && !urls.is_empty());
        moved
            .map(|(&id, urls)| wire::MovedMember {
                id,
                peer_urls: urls.clone(),
            })
            .collect()
    }

    /// Creates and closes links, so that there is exactly one for each known peer.
    fn link_to(&self, known: &Known) {
        let present = self.peers.load_full();
        let mut next = BTreeMap::new();
        for (id, urls) in known
            .peers()
            .into_iter()
            .filter(|(id, _)| *id != self.dialer.ids.member_id)
        {
            let links = match present.get(&id) {
                Some(links) => {
                    links.peer.set_urls(urls);
                    Arc::clone(links)
                }
                None => Arc::new(self.link(id, urls)),
            };
            next.insert(id, links);
        }
        let routed = next
            .iter()
            .map(|(id, links)| (*id, Arc::clone(&links.peer)));
        self.router.set_peers(routed.collect());
        // Removed links are closed when the last user of the old set drops it.
        self.peers.store(Arc::new(next));
    }

    /// Connects to a member at once if its link is down. Called when the member has called this
    /// one.
    pub(crate) fn retry_now(&self, member: u64) {
        if let Some(links) = self.peers.load().get(&member) {
            links.peer.retry_now();
        }
    }

    /// Returns whether the member list has this id. It is not enough to have called this member.
    pub(crate) fn is_member(&self, id: u64) -> bool {
        self.known.lock().members.contains_key(&id)
    }

    pub(crate) fn peer(&self, member: u64) -> Option<Arc<Peer>> {
        self.peers
            .load()
            .get(&member)
            .map(|links| Arc::clone(&links.peer))
    }

    /// Starts a snapshot transfer in a task. Reports failure if one to this peer is in progress.
    fn send_snapshot(&self, links: &Links, message: wire::Message) {
        let peer = Arc::clone(&links.peer);
        let report = Report::new(Arc::clone(&self.inbound), peer.id);
        let Ok(slot) = Arc::clone(&peer.snapshot_slot).try_acquire_owned() else {
            debug!(
                peer = %format_args!("{:x}", peer.id),
                "a snapshot transfer is already in progress"
            );
            report.end(None);
            return;
        };
        let source = Arc::clone(&self.source);
        let task = match peer.etcd.load_full() {
            Some(client) => {
                etcd::snapshot::send(peer, client, source, message, report, slot).boxed()
            }
            None => send::send(peer, source, message, report, slot).boxed(),
        };
        *links.snapshot.lock() = Some(self.runtime.spawn(task).abort_handle());
    }

    /// Starts the tasks that keep a new peer connected, and ping it.
    fn link(&self, id: u64, urls: Vec<String>) -> Links {
        let peer = Arc::new(Peer::new(
            id,
            urls,
            Arc::clone(&self.own_urls),
            self.dialer.clone(),
        ));
        let [control, replicate] = [Route::Control, Route::Replicate].map(|stream| {
            self.runtime
                .spawn(keep_connected(
                    Arc::clone(&peer),
                    stream,
                    Arc::clone(&self.inbound),
                ))
                .abort_handle()
        });
        let probing = keep_probing(Arc::clone(&peer), Arc::clone(&self.router));
        let probes = self.runtime.spawn(probing).abort_handle();
        Links {
            peer,
            tasks: [control, replicate, probes],
            snapshot: Mutex::new(None),
        }
    }
}

impl Transport for Outbox {
    fn send(&self, messages: Vec<wire::Message>) {
        let peers = self.peers.load();
        for message in messages {
            let Some(links) = peers.get(&message.to) else {
                debug!(
                    to = %format_args!("{:x}", message.to),
                    "dropped a message to an unknown peer"
                );
                continue;
            };
            match route(message.r#type) {
                Route::Replicate | Route::Control => {
                    self.inbound.link_event(
                        message.to,
                        LinkEvent::Sent {
                            bytes: message.encoded_len(),
                        },
                    );
                    links.peer.push(message);
                }
                Route::Snapshot => self.send_snapshot(links, message),
                Route::Local => warn!(
                    r#type = message.r#type,
                    "dropped a local message that must not be sent to peers"
                ),
            }
        }
        for links in peers.values() {
            if links.peer.flush() {
                self.inbound.unreachable(links.peer.id);
            }
        }
    }

    /// The caller must not hold the lock on the members: `Inbound::is_removed` takes it.
    fn set_peers(&self, peers: Vec<(u64, Vec<String>)>) {
        let mut known = self.known.lock();
        let before = std::mem::replace(&mut known.members, peers.into_iter().collect());
        let Known { members, callers } = &mut *known;
        callers.retain(|id, _| {
            let has_left = before.contains_key(id) && !members.contains_key(id);
            !has_left && !self.inbound.is_removed(*id)
        });
        self.link_to(&known);
    }

    fn tick(&self) {
        self.router.tick();
    }

    fn on_heartbeat(&self, from: u64) {
        self.router.on_heartbeat(from);
    }

    fn are_current(&self, leader: u64, query: wire::CurrentQuery) -> LeaderFuture<bool> {
        self.call_until_route_changes(leader, |client| async move {
            Ok(client?.are_current(query).await?.into_inner().are_current)
        })
    }

    fn hash(&self, member: u64, scope: HashScope) -> LeaderFuture<wire::HashReply> {
        self.ask_for_hash(member, scope)
    }

    fn revision_of_etcd(&self, member: u64) -> LeaderFuture<i64> {
        self.ask_for_revision(member)
    }

    fn active_since(&self, member: u64) -> Option<Instant> {
        self.peers
            .load()
            .get(&member)?
            .peer
            .connectivity
            .active_since()
    }

    fn runs_etcd(&self, member: u64) -> bool {
        self.peers
            .load()
            .get(&member)
            .is_some_and(|links| links.peer.etcd.load().is_some())
    }

    fn is_link_cut(&self, one: u64, other: u64) -> bool {
        self.router.is_link_cut(one, other)
    }

    fn try_handshakes(&self) -> BoxFuture<'static, Vec<Handshake>> {
        let peers = self.peers.load();
        let peers = peers.values().map(|links| Arc::clone(&links.peer));
        join_all(peers.map(try_handshake)).boxed()
    }

    fn detours(&self) -> Vec<Detour> {
        self.router.detours()
    }

    fn version_of(&self, member: u64) -> Option<String> {
        let version = self.peer(member)?.version.load_full()?;
        Some(version.to_string())
    }

    fn release_of(&self, member: u64) -> Option<String> {
        let release = self.peer(member)?.release.load_full()?;
        Some(release.to_string())
    }

    fn report_delete_bytes_max(&self, bytes: usize) {
        let bytes = bytes as u64;
        self.dialer.delete_bytes_max.store(bytes, Relaxed);
        for peer in self.peers.load().values().map(|links| &links.peer) {
            if let Some(client) = peer.client()
                && peer.told_delete_bytes_max.swap(bytes, Relaxed) != bytes
            {
                self.runtime.spawn(Arc::clone(peer).introduce_again(client));
            }
        }
    }

    fn delete_bytes_max_of(&self, member: u64) -> Option<usize> {
        let peers = self.peers.load();
        let bytes = peers.get(&member)?.peer.delete_bytes_max.load(Relaxed);
        (bytes > 0).then_some(bytes as usize)
    }
}

impl Drop for Outbox {
    fn drop(&mut self) {
        self.router.set_peers(BTreeMap::new());
    }
}

impl Drop for Links {
    fn drop(&mut self) {
        self.tasks.iter().for_each(AbortHandle::abort);
        self.peer.close();
        if let Some(snapshot) = self.snapshot.get_mut() {
            snapshot.abort();
        }
    }
}
