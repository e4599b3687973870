//! Reads the present versions of the keys that are compared, in ascending order.

use std::collections::VecDeque;

use bytes::Bytes;
use quorate_client::{
    Client,
    keys::{
        requests::{BATCH_KEYS_MAX, with_prefix},
        scan::Scan,
    },
};
use quorate_proto::mvccpb::KeyValue;
use quorate_tools::keys::preflight::read_keys;

use super::{reverted::Reverted, selection::Selection};
use crate::error::Result;

pub(super) enum Present<'a> {
    /// All selected keys.
    Selected(Box<Scan<'a>>, &'a Selection),
    /// The keys of one revision. A scan would also read all keys between them.
    Named {
        client: &'a Client,
        unread: VecDeque<Bytes>,
        ready: VecDeque<KeyValue>,
    },
}

impl<'a> Present<'a> {
    pub(super) async fn start(
        client: &'a Client,
        selection: &'a Selection,
        reverted: Option<&Reverted>,
    ) -> Result<Self> {
        let Some(reverted) = reverted else {
            let scan = Scan::start(client, with_prefix(selection.prefix(), 0)).await?;
            return Ok(Self::Selected(Box::new(scan), selection));
        };
        Ok(Self::Named {
            client,
            unread: reverted.keys.iter().map(|kv| kv.key.clone()).collect(),
            ready: VecDeque::new(),
        })
    }

    /// Returns the name of the next key that exists.
    pub(super) async fn next_name(&mut self) -> Result<Option<Bytes>> {
        match self {
            Self::Selected(scan, selection) => selection.next_key(scan).await,
            Self::Named {
                client,
                unread,
                ready,
            } => {
                while ready.is_empty() && !unread.is_empty() {
                    let names: Vec<_> = unread.drain(..BATCH_KEYS_MAX.min(unread.len())).collect();
                    ready.extend(read_keys(client, &names, 0).await?.into_iter().flatten());
                }
                Ok(ready.front().map(|kv| kv.key.clone()))
            }
        }
    }

    /// Returns the key that [`Self::next_name`] has named, and moves past it.
    pub(super) async fn take(&mut self) -> Result<Option<KeyValue>> {
        match self {
            Self::Selected(scan, _) => Ok(scan.next().await?),
            Self::Named { ready, .. } => Ok(ready.pop_front()),
        }
    }
}
