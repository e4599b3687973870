//! `make-mirror`: copies keys to another cluster, and then every change of them.

use std::{cell::Cell, ffi::OsString, time::Duration};

use bytes::Bytes;
use clap::ArgAction;
use prost::Message;
use quorate_proto::{
    etcdserverpb::{DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest, request_op::Request as Operation},
    mvccpb::{Event, KeyValue, event::EventType},
};

use super::support::{
    args::global::Global,
    client::{Client, RpcError, call},
    context::Context,
    error::{CliError, Kind, note},
    gotext::{flag_int, parse_bool},
    key,
    keys::{requests::with_prefix, ttl},
    output, rpc_error,
    watcher::{Watch, Watcher},
};

/// Keys that the first copy reads at a time.
const PAGE_KEYS: i64 = 1000;
/// Size of a transaction of the first copy, well below a server's limit. A larger key is sent alone.
const BATCH_BYTES: usize = 256 * 1024;
/// Time between two reports of the number of copied changes.
/// Source: etcd 3.7, `etcdctl/ctlv3/command/make_mirror_command.go`.
const REPORT_INTERVAL: Duration = Duration::from_secs(30);

/// Time between two checks for TTLs of the HTTP keys API.
const TTL_INTERVAL: Duration = Duration::from_secs(1);

/// Copy keys to another cluster, and keep copying their changes
///
/// Leases and revisions are not copied. The number of copied changes is printed every 30 seconds.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate make-mirror [options] <destination>")]
pub(crate) struct Args {
    /// Endpoint of the other cluster
    #[arg(value_name = "DESTINATION", num_args = 0..)]
    args: Vec<OsString>,

    /// Copy only keys with this prefix
    #[arg(long, value_name = "PREFIX", default_value = "", hide_default_value = true)]
    prefix: OsString,

    /// Skip the first copy, and begin with the changes of this revision
    #[arg(long, value_name = "REVISION", default_value = "0", value_parser = flag_int)]
    rev: i64,

    /// Most operations in a transaction at the destination; 0 for no limit
    #[arg(long, value_name = "COUNT", default_value = "128")]
    max_txn_ops: usize,

    /// Replace the prefix by this one
    #[arg(long, value_name = "PREFIX", default_value = "", hide_default_value = true)]
    dest_prefix: OsString,

    /// Remove the prefix
    #[arg(long)]
    no_dest_prefix: bool,

    /// Certificate file that identifies this client to the destination
    #[arg(long, value_name = "FILE")]
    dest_cert: Option<String>,

    /// Key file of that certificate
    #[arg(long, value_name = "FILE")]
    dest_key: Option<String>,

    /// CA bundle that verifies the destination's certificate
    #[arg(long, value_name = "FILE")]
    dest_cacert: Option<String>,

    /// Connect to the destination without TLS
    #[arg(long, value_name = "BOOL", action = ArgAction::Set, num_args = 0..=1, require_equals = true, default_value = "true",
          default_missing_value = "true", value_parser = parse_bool)]
    dest_insecure_transport: bool,

    /// User at the destination, with or without the password: name[:password]
    #[expect(rustdoc::broken_intra_doc_links, reason = "the brackets are part of the help text")]
    #[arg(long, value_name = "NAME")]
    dest_user: Option<String>,

    /// Password of that user
    #[arg(long, value_name = "TEXT")]
    dest_password: Option<String>,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let [endpoint] = &self.args[..] else { return Err(CliError::bad_args("make-mirror takes one destination argument")) };
        if self.no_dest_prefix && !self.dest_prefix.is_empty() {
            return Err(CliError::bad_args("`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one"));
        }
        // The credentials for the source must not reach the destination.
        let destination = Global {
            endpoints: vec![key::text(endpoint)],
            cert: self.dest_cert.unwrap_or_default(),
            key: self.dest_key.unwrap_or_default(),
            cacert: self.dest_cacert.unwrap_or_default(),
            insecure_transport: self.dest_insecure_transport,
            insecure_skip_tls_verify: false,
            user: self.dest_user.unwrap_or_default(),
            password: self.dest_password.unwrap_or_default(),
            auth_jwt_token: String::new(),
            discovery_srv: String::new(),
            // A short restart of the destination must not end the mirror.
            fails_fast: false,
            ..context.global.clone()
        };
        let keeps_prefix = !self.no_dest_prefix && self.dest_prefix.is_empty();
        let mirror = Mirror {
            destination: Client::new(&destination.with_password("Destination Password: ")?)?,
            source: context.session()?.client,
            new_prefix: key::bytes(if keeps_prefix { self.prefix.clone() } else { self.dest_prefix }),
            prefix: key::bytes(self.prefix),
            operations_max: if self.max_txn_ops == 0 { usize::MAX } else { self.max_txn_ops },
            copied: Cell::new(0),
        };
        let copying = async {
            mirror.destination.connection(mirror.destination.deadline()).await?;
            mirror.follow(if self.rev > 1 { self.rev } else { mirror.copy_keys().await? + 1 }).await
        };
        tokio::select! {
            failure = Box::pin(copying) => failure,
            failure = mirror.report() => failure,
            failure = mirror.warn_of_ttls() => failure,
        }
    }
}

struct Mirror {
    source: Client,
    destination: Client,
    prefix: Bytes,
    new_prefix: Bytes,
    operations_max: usize,
    copied: Cell<usize>,
}

impl Mirror {
    /// Copies the keys as of one revision, and returns that revision.
    async fn copy_keys(&self) -> Result<i64, CliError> {
        let (key, range_end) = key::open_range(self.prefix.clone(), true, false);
        let mut request = RangeRequest { key, range_end, limit: PAGE_KEYS, ..RangeRequest::default() };
        loop {
            let page = call!(self.source, Idempotent, kv.range(request.clone()), until = None).await?;
            if request.revision == 0 {
                request.revision = page.header.unwrap_or_default().revision;
            }
            let largest = page.kvs.iter().map(Message::encoded_len).max().unwrap_or(1) + self.new_prefix.len();
            for batch in page.kvs.chunks((BATCH_BYTES / largest).max(1)) {
                self.write(batch.iter().map(|pair| self.operation(EventType::Put, pair)).collect()).await?;
            }
            match page.kvs.last() {
                Some(last) if page.more => request.key = [&last.key[..], &[0]].concat().into(),
                _ => return Ok(request.revision),
            }
        }
    }

    /// Copies changes until an error occurs. Each revision becomes one transaction, if it fits.
    async fn follow(&self, start_revision: i64) -> Result<(), CliError> {
        let (key, range_end) = key::open_range(self.prefix.clone(), true, false);
        let mut watcher = Watcher::new(&self.source);
        watcher.add(Watch { key, range_end, start_revision, progress_notify: true, ..Watch::default() });
        let revision = |event: &Event| event.kv.as_ref().map_or(0, |pair| pair.mod_revision);
        loop {
            let (_, reply) = watcher.next().await;
            if reply.canceled {
                let reason = if reply.compact_revision == 0 { &reply.cancel_reason } else { rpc_error::REQUIRED_COMPACTED };
                return Err(CliError::new(Kind::General, reason));
            }
            for events in reply.events.chunk_by(|a, b| revision(a) == revision(b)) {
                let operations = events.iter().filter_map(|event| Some(self.operation(event.r#type(), event.kv.as_ref()?)));
                let written = self.write(operations.collect()).await;
                written.map_err(|error| error.hint(format!("Continue with --rev={}", revision(&events[0]))))?;
            }
        }
    }

    fn operation(&self, kind: EventType, pair: &KeyValue) -> RequestOp {
        let key = [&self.new_prefix[..], &pair.key[self.prefix.len()..]].concat().into();
        let operation = match kind {
            EventType::Put => Operation::RequestPut(PutRequest { key, value: pair.value.clone(), ..PutRequest::default() }),
            EventType::Delete => Operation::RequestDeleteRange(DeleteRangeRequest { key, ..DeleteRangeRequest::default() }),
        };
        RequestOp { request: Some(operation) }
    }

    async fn write(&self, operations: Vec<RequestOp>) -> Result<(), CliError> {
        for part in operations.chunks(self.operations_max) {
            let request = TxnRequest { success: part.to_vec(), ..TxnRequest::default() };
            // A write is sent at most once. Otherwise a delayed first attempt could overwrite a
            // later change.
            let write = || call!(self.destination, AtMostOnce, kv.txn(request.clone()), until = None);
            while let Err(error) = write().await {
                // Only connecting has a deadline, so nothing was sent.
                let RpcError::Deadline { .. } = error else { return Err(error.into()) };
                note(format_args!("Waiting for the destination: {error}"));
                self.destination.connection_without_deadline().await;
            }
            self.copied.set(self.copied.get() + part.len());
        }
        Ok(())
    }

    /// Warns once, when a key with a TTL appears. It never returns.
    async fn warn_of_ttls(&self) -> Result<(), CliError> {
        // Errors of the source are left to the copy, which waits for it or fails.
        while !ttl::warn_of_copies(&self.source, &with_prefix(&self.prefix, 0)).await.unwrap_or(false) {
            tokio::time::sleep(TTL_INTERVAL).await;
        }
        std::future::pending().await
    }

    async fn report(&self) -> Result<(), CliError> {
        loop {
            tokio::time::sleep(REPORT_INTERVAL).await;
            output::line(&self.copied.get().to_string())?;
        }
    }
}
