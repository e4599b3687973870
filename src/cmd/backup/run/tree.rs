//! Adds the changes of directories and TTLs of the HTTP keys API to those of the watch.
//!
//! A revision is passed on only when its records have arrived. So no segment has a key without its
//! TTL.

use std::{collections::VecDeque, time::Duration};

use futures_util::future::BoxFuture;
use quorate_proto::storage::{TreeChangesRequest, TreeChangesResponse};
use tokio::time::{Instant, sleep_until};
use tonic::Status;

use super::changes::Change;
use crate::cmd::support::{
    client::{Client, RpcError, call},
    keys::tree::{
        TreeChanges, {self},
    },
};

/// The least time between two requests. Each returns the changes up to the present.
const REQUEST_INTERVAL: Duration = Duration::from_millis(10);

pub(super) struct TreeFeed {
    client: Client,
    changes: TreeChanges,
    pending: Option<BoxFuture<'static, Result<TreeChangesResponse, RpcError>>>,
    next_request: Instant,
    /// Whether the server has identified itself as Quorate. It must then know the request.
    pub is_quorate: bool,
    /// Whether the server has turned out to be etcd.
    is_unsupported: bool,
}

impl TreeFeed {
    /// Begins with the changes after a revision.
    pub(super) fn new(client: &Client, after: i64, is_quorate: bool) -> Self {
        Self {
            client: client.clone(),
            changes: TreeChanges::new(TreeChangesRequest {
                after,
                as_stored: true,
                ..Default::default()
            }),
            pending: None,
            next_request: Instant::now(),
            is_quorate,
            is_unsupported: false,
        }
    }

    /// Puts the next changes of records at the front of `ready`, if they come before what is there.
    /// Cancel-safe.
    pub(super) async fn insert_into(&mut self, ready: &mut VecDeque<Change>) -> Result<(), Status> {
        let (revision, event) = match ready.front() {
            Some(Change::Event(revision, event)) => (*revision, event.kv.as_ref()),
            Some(Change::Progress(revision)) => (*revision, None),
            _ => return Ok(()),
        };
        match self.read_up_to(revision).await {
            Err(error) if tree::is_unsupported(&error) && !self.is_quorate => {
                self.is_unsupported = true
            }
            Err(error) if tree::is_forgotten(&error) => {
                ready.push_front(Change::Compacted);
                return Ok(());
            }
            read => read.map_err(|error| {
                Status::new(
                    error.code(),
                    format!("cannot read directories and TTLs: {error}"),
                )
            })?,
        }
        let Some(changed) = self.changes.pop(revision) else {
            return Ok(());
        };
        if changed.revision < revision || event.is_none() {
            ready.push_front(Change::Complete(changed.revision));
        }
        ready.push_front(Change::Tree(changed));
        Ok(())
    }

    async fn read_up_to(&mut self, revision: i64) -> Result<(), RpcError> {
        while let Some(request) = self
            .changes
            .request(revision)
            .filter(|_| !self.is_unsupported)
        {
            let pending = self.pending.get_or_insert_with(|| {
                Box::pin(read(self.client.clone(), request, self.next_request))
            });
            let response = pending.await;
            self.pending = None;
            self.next_request = Instant::now() + REQUEST_INTERVAL;
            self.changes.add(response?);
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
