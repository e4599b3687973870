//! Reads the history of the store through watches.

use quorate_proto::mvccpb::event::EventType;
use tokio::time::timeout;
use tonic::Status;

use crate::common::{Clients, DEADLINE, StoreWatch};

/// A change of one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    pub revision: i64,
    pub key: String,
    /// `None` if the key was deleted.
    pub value: Option<String>,
}

/// Returns the next changes, or an error if the stream has ended.
pub async fn next_changes(watch: &mut StoreWatch) -> Result<Vec<Change>, Status> {
    let answer = watch.next().await?;
    assert!(!answer.canceled, "a watch is cancelled: {answer:?}");
    let change = |event: quorate_proto::mvccpb::Event| {
        let kv = event.kv.expect("an event has a key");
        let text = |bytes: bytes::Bytes| {
            String::from_utf8(bytes.to_vec()).expect("keys and values are text")
        };
        let value = (event.r#type == EventType::Put as i32).then(|| text(kv.value));
        Change {
            revision: kv.mod_revision,
            key: text(kv.key),
            value,
        }
    };
    Ok(answer.events.into_iter().map(change).collect())
}

/// Returns all changes in `[from, revision]`. The store must have reached `revision`.
pub async fn read_history(clients: &Clients, from: i64, revision: i64) -> Vec<Change> {
    let mut watch = StoreWatch::from(clients, from)
        .await
        .expect("a watch opens");
    let mut all: Vec<Change> = Vec::new();
    while all.last().is_none_or(|change| change.revision < revision) {
        let next = timeout(DEADLINE, next_changes(&mut watch))
            .await
            .expect("the watch sends the next changes");
        all.extend(next.expect("the watch stays open"));
    }
    all.retain(|change| change.revision <= revision);
    all
}
