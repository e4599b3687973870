//! `put`: writes one key.

use std::{
    ffi::OsString,
    fs,
    io::{self, Read},
    path::PathBuf,
};

use quorate_client::{
    Client, call,
    gotext::{flag_int, parse_int},
    keys::requests,
};
use quorate_proto::etcdserverpb::{LeaseGrantRequest, LeaseRevokeRequest, PutRequest};

use super::support::{
    args::extensions,
    context::{Context, Session},
    error::CliError,
    key::bytes,
    output::{Cell, Reply, row},
};

const NEEDS: &str = "put command needs 1 argument and input from stdin or 2 arguments";

/// Put a key into the store
///
/// The value is read from standard input when it is not given. A key or value that begins with a
/// dash must follow -- (put -- -key -value).
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate put [options] <key> <value>")]
pub(crate) struct Args {
    /// Key, and value unless it comes from standard input
    #[arg(value_name = "KEY [VALUE]", num_args = 0..)]
    args: Vec<OsString>,

    /// Lease to attach to the key, in hexadecimal
    #[arg(long, value_name = "ID", default_value = "0")]
    lease: String,

    /// Return the previous key-value pair
    #[arg(long)]
    prev_kv: bool,

    /// Keep the value that the key has
    #[arg(long)]
    ignore_value: bool,

    /// Keep the lease that the key has
    #[arg(long)]
    ignore_lease: bool,

    /// Delete the key after this many seconds, using a new lease whose id is printed
    #[arg(
        long,
        help_heading = extensions::HEADING,
        value_name = "SECONDS",
        value_parser = flag_int,
        conflicts_with_all = ["lease", "ignore_lease"],
    )]
    ttl: Option<i64>,

    /// Read the value from a file
    #[arg(long, help_heading = extensions::HEADING, conflicts_with = "ignore_value")]
    file: Option<PathBuf>,

    /// Show the old and the new value, and write nothing
    #[arg(long, help_heading = extensions::HEADING)]
    dry_run: bool,
}

impl Args {
    pub(crate) async fn run(mut self, context: &Context) -> Result<(), CliError> {
        let ttl = self.ttl.take();
        let dry_run = std::mem::take(&mut self.dry_run);
        let mut request = self.request(|| {
            let mut value = Vec::new();
            io::stdin().read_to_end(&mut value).map(|_| value)
        })?;
        let session = context.session()?;
        if dry_run {
            return show_change(&session, request).await;
        }
        if let Some(ttl) = ttl {
            let grant = call!(
                session.client,
                Idempotent,
                lease.lease_grant(LeaseGrantRequest { ttl, id: 0 })
            );
            let granted = grant.await.map_err(|error| {
                CliError::from(error).wrapped(|text| format!("failed to grant lease ({text})"))
            })?;
            if context.global.output.is_none() {
                session.output.print(Reply::LeaseGrant(&granted))?;
            }
            request.lease = granted.id;
        }
        let lease = request.lease;
        match call!(session.client, AtMostOnce, kv.put(request)).await {
            Ok(reply) if ttl.is_some() && context.global.output.is_some() => {
                let previous = reply.prev_kv.map_or(Cell::NULL, |kv| Cell::Value(kv.value));
                let revision = reply.header.unwrap_or_default().revision;
                session.output.rows(&[row![
                    "id" => Cell::lease(lease),
                    "revision" => revision,
                    "previous" => previous,
                ]])
            }
            Ok(reply) => session.output.print(Reply::Put(&reply)),
            Err(error) => {
                if ttl.is_some() {
                    revoke_lease(&session.client, lease).await;
                }
                Err(error.into())
            }
        }
    }

    /// The request for the arguments, without the lease of `--ttl`. `read` provides the value if
    /// the arguments have none.
    ///
    /// # Errors
    /// Wrong arguments: exit code 128.
    pub(crate) fn request(
        self,
        read: impl FnOnce() -> io::Result<Vec<u8>>,
    ) -> Result<PutRequest, CliError> {
        if self.ttl.is_some() {
            return Err(CliError::bad_args(
                "put --ttl grants a lease, which a transaction cannot do: grant the lease first, \
                 and use --lease",
            ));
        }
        if self.dry_run {
            return Err(CliError::bad_args(
                "put --dry-run cannot be part of a transaction",
            ));
        }
        let mut args = self.args.into_iter().map(bytes);
        let key = args.next().ok_or_else(|| CliError::bad_args(NEEDS))?;
        let value = match (args.next(), &self.file) {
            (Some(_), Some(_)) => {
                return Err(CliError::bad_args("put takes a value or --file, not both"));
            }
            (None, Some(path)) => Some(fs::read(path).map_err(CliError::of_file(path))?.into()),
            (value, None) => value,
        };
        if self.ignore_value && value.is_some() {
            return Err(CliError::bad_args(
                "put command needs only 1 argument when 'ignore-value' is set",
            ));
        }
        let value = match value {
            Some(value) => value,
            None if self.ignore_value => Default::default(),
            None => match read() {
                Ok(value) if !value.is_empty() => value.into(),
                _ => return Err(CliError::bad_args(NEEDS)),
            },
        };
        let lease = parse_int(&self.lease, 16).map_err(|error| {
            CliError::bad_args(format!("bad lease ID ({error}), expecting ID in Hex"))
        })?;
        Ok(PutRequest {
            key,
            value,
            lease,
            prev_kv: self.prev_kv,
            ignore_value: self.ignore_value,
            ignore_lease: self.ignore_lease,
        })
    }
}

/// Prints what the put would change, for a dry run.
async fn show_change(session: &Session, put: PutRequest) -> Result<(), CliError> {
    let (action, old) = match requests::get(&session.client, &put.key, 0).await?.0 {
        Some(kv) => ("would replace", Cell::Value(kv.value)),
        None if put.ignore_value || put.ignore_lease => {
            return Err(requests::conflict(&session.client, &put.key).await.into());
        }
        None => ("would create", Cell::NULL),
    };
    let new = if put.ignore_value {
        old.clone()
    } else {
        Cell::Value(put.value)
    };
    session
        .output
        .rows(&[row!["action" => action, "key" => Cell::Key(put.key), "old" => old, "new" => new]])
}

/// Revokes the lease of a failed put. If that fails too, the lease expires. So does the key, if the
/// put succeeded and only its response was lost.
async fn revoke_lease(client: &Client, id: i64) {
    let request = LeaseRevokeRequest { id };
    let _ = call!(client, Idempotent, lease.lease_revoke(request)).await;
}
