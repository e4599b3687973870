//! Adds the changes of directories and TTLs of the HTTP keys API to those of the watch.
//!
//! A revision is passed on only when its records and its origin have arrived. So no segment has a
//! key without its TTL.

use std::{collections::VecDeque, time::Duration};

use futures_util::future::BoxFuture;
use quorate_client::{
    Client, Error as RpcError, Status, call,
    revision_watch::{RevisionWatch, Update},
};
use quorate_proto::storage::{TreeChangesRequest, TreeChangesResponse, TreeRevision};
use quorate_tools::keys::tree::{self, TreeChanges};
use tokio::time::{Instant, sleep_until};

use super::origins::OriginReader;

/// The least time between two requests. Each returns the changes up to the present.
const REQUEST_INTERVAL: Duration = Duration::from_millis(10);

pub(super) enum Change {
    Keys(Update),
    /// The changes of directories and TTLs. They come before the events of their revision.
    Tree(TreeRevision),
}

/// All changes of a cluster, in the order of their revisions.
pub(super) struct Changes {
    pub watch: RevisionWatch,
    /// Has the origin of the last change, if the cluster knows it.
    pub origins: OriginReader,
    /// Whether the server has identified itself as Quorate. It must then have directories and TTLs.
    pub is_quorate: bool,
    /// Whether the server has turned out to lack them.
    is_unsupported: bool,
    client: Client,
    /// The next update of the watch, after the changes that were put before it.
    ready: VecDeque<Change>,
    tree: TreeChanges,
    /// The request in flight. It is kept here, so that [`Self::next`] can be cancelled.
    pending: Option<BoxFuture<'static, Result<TreeChangesResponse, RpcError>>>,
    next_request: Instant,
}

impl Changes {
    /// Adds the changes of directories and TTLs after the revision `after` to a watch.
    pub(super) fn new(client: &Client, watch: RevisionWatch, after: i64, is_quorate: bool) -> Self {
        let request = TreeChangesRequest {
            after,
            as_stored: true,
            ..Default::default()
        };
        Self {
            watch,
            origins: OriginReader::new(client),
            is_quorate,
            is_unsupported: false,
            client: client.clone(),
            ready: VecDeque::new(),
            tree: TreeChanges::new(request),
            pending: None,
            next_request: Instant::now(),
        }
    }

    /// Waits for the next change. Cancel-safe.
    pub(super) async fn next(&mut self) -> Result<Change, Status> {
        if self.ready.is_empty() {
            let update = self.watch.next().await?;
            self.ready.push_back(Change::Keys(update));
        }
        self.insert_tree_change().await?;
        self.read_origin().await?;
        Ok(self.ready.pop_front().expect("the queue was filled above"))
    }

    /// Puts the next change of the tree at the front of `ready`, if it comes before what is there.
    async fn insert_tree_change(&mut self) -> Result<(), Status> {
        let Some(Change::Keys(update)) = self.ready.front() else {
            return Ok(());
        };
        let (Update::Event(revision, _) | Update::Progress(revision)) = *update else {
            return Ok(());
        };
        let is_event = matches!(update, Update::Event(..));
        match self.read_up_to(revision).await {
            Ok(()) => {}
            Err(error) if tree::is_unsupported(&error) && !self.is_quorate => {
                self.is_unsupported = true;
            }
            Err(error) if tree::is_forgotten(&error) => {
                self.ready.push_front(Change::Keys(Update::Compacted));
                return Ok(());
            }
            Err(error) => {
                let text = format!("cannot read directories and TTLs: {error}");
                return Err(Status::new(error.code(), text));
            }
        }
        let Some(changed) = self.tree.pop(revision) else {
            return Ok(());
        };
        // The watch reports the end of a revision only if it has events.
        let has_events = is_event && changed.revision == revision;
        if !has_events {
            self.ready
                .push_front(Change::Keys(Update::Complete(changed.revision)));
        }
        self.ready.push_front(Change::Tree(changed));
        Ok(())
    }

    /// Reads the origin of the change at the front of `ready`.
    async fn read_origin(&mut self) -> Result<(), Status> {
        let revision = match self.ready.front() {
            // A server without directories has no origins either.
            _ if self.is_unsupported => return Ok(()),
            Some(Change::Keys(Update::Event(revision, _))) => *revision,
            Some(Change::Tree(changed)) => changed.revision,
            _ => return Ok(()),
        };
        let read = self.origins.read(revision, self.tree.read_to()).await;
        read.map_err(|error| Status::new(error.code(), format!("cannot read origins: {error}")))
    }

    async fn read_up_to(&mut self, revision: i64) -> Result<(), RpcError> {
        while !self.is_unsupported
            && let Some(request) = self.tree.request(revision)
        {
            let pending = self.pending.get_or_insert_with(|| {
                Box::pin(read(self.client.clone(), request, self.next_request))
            });
            let response = pending.await;
            self.pending = None;
            self.next_request = Instant::now() + REQUEST_INTERVAL;
            self.tree.add(response?);
        }
        Ok(())
    }
}

async fn read(
    client: Client,
    request: TreeChangesRequest,
    not_before: Instant,
) -> Result<TreeChangesResponse, RpcError> {
    sleep_until(not_before).await;
    call!(client, Idempotent, storage.read_tree_changes(request)).await
}
