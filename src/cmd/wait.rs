//! `wait`: blocks until a key meets a condition.

use std::{ffi::OsString, time::Duration};

use bytes::Bytes;
use quorate_client::{
    Client, Error,
    gotext::{format_duration, parse_duration, quote},
    keys::requests,
    watcher,
    watcher::Watcher,
};
use quorate_proto::mvccpb::KeyValue;
use tokio::time::{Instant, timeout};

use super::support::{
    client::Patience,
    context::Session,
    error::{CliError, Kind},
    key,
    output::key_row,
};

/// Wait until a key exists, changes, has a value or is deleted
///
/// Every version is checked, even one that lasts only a moment. Nothing is printed unless --output
/// is given.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Key to wait for
    #[arg(value_name = "KEY")]
    name: OsString,

    /// One of exists, deleted, changed, value=TEXT, value!=TEXT and contains=TEXT
    #[arg(
        long,
        value_name = "CONDITION",
        default_value = "exists",
        value_parser = Condition::parse,
    )]
    until: Condition,

    /// Fail with exit code 7 after this time
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    timeout: Option<Duration>,
}

impl Args {
    pub(crate) async fn run(self, Session { client, output }: &Session) -> Result<(), CliError> {
        let key = key::bytes(self.name);
        let began = Instant::now();
        let mut patience = Patience::new(self.timeout);
        let (first, revision) = loop {
            match read(client, &key).await {
                Ok(found) => break found,
                Err(error) => patience.pause_after(error).await?,
            }
        };
        let limit = self.timeout.unwrap_or(Duration::MAX);
        let waiting = self.until.wait(client, first.clone(), revision);
        let kv = match timeout(limit.saturating_sub(began.elapsed()), waiting).await {
            Ok(met) => met?,
            // The key is read once more, because the watch may have been at a member that stopped
            // answering.
            Err(_) => read(client, &key).await?.0,
        };
        if !self.until.holds(&kv, &first) {
            return Err(CliError::new(
                Kind::Unmet,
                format!(
                    "{} did not meet the condition within {}",
                    quote(&key),
                    format_duration(limit)
                ),
            ));
        }
        output.result("", key_row(&kv))
    }
}

/// Reads a key and the store's revision. A missing key has version 0, as in the event of a
/// deletion.
async fn read(client: &Client, key: &Bytes) -> Result<(KeyValue, i64), Error> {
    let (kv, revision) = requests::get(client, key, 0).await?;
    Ok((
        kv.unwrap_or_else(|| KeyValue {
            key: key.clone(),
            ..Default::default()
        }),
        revision,
    ))
}

#[derive(Clone, Debug)]
enum Condition {
    Exists,
    Deleted,
    Changed,
    Equals(String),
    Differs(String),
    Contains(String),
}

impl Condition {
    fn parse(text: &str) -> Result<Self, &'static str> {
        Ok(match (text, text.split_once('=')) {
            ("exists", _) => Self::Exists,
            ("deleted", _) => Self::Deleted,
            ("changed", _) => Self::Changed,
            (_, Some(("value", text))) => Self::Equals(text.into()),
            (_, Some(("value!", text))) => Self::Differs(text.into()),
            (_, Some(("contains", text))) => Self::Contains(text.into()),
            _ => {
                return Err(
                    "use exists, deleted, changed, value=TEXT, value!=TEXT or contains=TEXT",
                );
            }
        })
    }

    /// Whether the version `kv` meets the condition. `first` is the version when the wait began.
    fn holds(&self, kv: &KeyValue, first: &KeyValue) -> bool {
        match self {
            Self::Deleted => kv.version == 0,
            Self::Changed => kv.mod_revision != first.mod_revision,
            _ if kv.version == 0 => false,
            Self::Exists => true,
            Self::Equals(text) => kv.value == text.as_bytes(),
            Self::Differs(text) => kv.value != text.as_bytes(),
            Self::Contains(text) => String::from_utf8_lossy(&kv.value).contains(text),
        }
    }

    /// Returns the earliest version that meets the condition. `first` was read at `revision`.
    async fn wait(
        &self,
        client: &Client,
        first: KeyValue,
        revision: i64,
    ) -> Result<KeyValue, CliError> {
        let mut watcher = Watcher::of_key(client, &first.key, revision + 1);
        let mut versions = vec![first.clone()];
        loop {
            if let Some(kv) = versions.into_iter().find(|kv| self.holds(kv, &first)) {
                return Ok(kv);
            }
            let (_, reply) = watcher.next().await;
            versions = if reply.compact_revision != 0 {
                // The history was compacted while the connection was lost.
                let (kv, revision) = read(client, &first.key).await?;
                watcher = Watcher::of_key(client, &first.key, revision + 1);
                vec![kv]
            } else if reply.canceled {
                return Err(watcher::cancellation(&reply).into());
            } else {
                reply
                    .events
                    .into_iter()
                    .filter_map(|event| event.kv)
                    .collect()
            };
        }
    }
}
