//! `del`: deletes a key or a range.

use std::{ffi::OsString, time::Duration};

use quorate_client::{
    call,
    gotext::quote,
    keys::{requests, scan::Scan},
};
use quorate_proto::etcdserverpb::{
    DeleteRangeRequest, DeleteRangeResponse, RangeRequest, request_op::Request,
    response_op::Response,
};

use super::support::{
    args::extensions,
    context::{Context, Session},
    error::{CliError, note},
    key,
    keys::deletion,
    output::{Cell, Reply, row},
    point::Point,
};

const NEEDS: &str = "del command needs one argument as key and an optional argument as range_end";
/// Delay before a range is deleted whose ends might have been meant as two keys.
/// Source: etcd 3.7, `etcdctl/ctlv3/command/del_command.go`.
const CONFIRM_DELAY: Duration = Duration::from_secs(2);

/// Remove a key or a range of keys
///
/// At a terminal, quorate asks before it deletes 10 keys or more.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate del [options] <key> [range_end]")]
pub(crate) struct Args {
    /// Key, and the end of the range (exclusive)
    #[arg(value_name = "KEY [RANGE_END]", num_args = 0..)]
    args: Vec<OsString>,

    /// Delete the keys that begin with the key
    #[arg(long)]
    prefix: bool,

    /// Return the deleted key-value pairs
    #[arg(long)]
    prev_kv: bool,

    /// Delete the keys that are greater than or equal to the key
    #[arg(long)]
    from_key: bool,

    /// Delete a range of keys without the warning and the delay of 2 seconds
    #[arg(long)]
    range: bool,

    /// Delete all keys; an empty prefix is refused without this
    #[arg(long, help_heading = extensions::HEADING)]
    all: bool,

    /// Do not ask at a terminal
    #[arg(long, help_heading = extensions::HEADING)]
    yes: bool,

    /// Delete one key only if it was last changed at this revision, or is unchanged since this time; otherwise the exit code is 7
    #[arg(long, help_heading = extensions::HEADING, value_name = "REVISION")]
    if_mod_rev: Option<Point>,

    /// List the keys, and delete nothing
    #[arg(long, help_heading = extensions::HEADING)]
    dry_run: bool,
}

impl Args {
    pub(crate) async fn run(mut self, context: &Context) -> Result<(), CliError> {
        let is_unconfirmed_range = self.args.len() == 2 && !self.range;
        let has_yes = self.yes;
        let condition = self.if_mod_rev.take();
        let dry_run = std::mem::take(&mut self.dry_run);
        let request = self.request()?;
        let session = context.session()?;
        if let Some(point) = condition {
            let revision = point.mod_revision(&session.client, &request.key).await?;
            return delete_if(&session, request, revision, dry_run).await;
        }
        if dry_run {
            return list_keys(&session, request).await;
        }
        let is_confirmed = has_yes || deletion::confirm(context, &session.client, &request).await?;
        if is_unconfirmed_range && !is_confirmed {
            note(format_args!(
                "Warning: the keys from {} up to {} will be deleted in 2 seconds; interrupt to \
                 keep them, or use --range to skip the delay",
                quote(&request.key),
                quote(&request.range_end)
            ));
            tokio::time::sleep(CONFIRM_DELAY).await;
        }
        let reply = call!(session.client, AtMostOnce, kv.delete_range(request)).await?;
        session.output.print(Reply::Del(&reply))
    }

    /// The request for the arguments.
    ///
    /// # Errors
    /// Wrong arguments: exit code 128.
    pub(crate) fn request(self) -> Result<DeleteRangeRequest, CliError> {
        if self.dry_run || self.if_mod_rev.is_some() {
            return Err(CliError::bad_args(
                "del --dry-run and --if-mod-rev cannot be part of a transaction",
            ));
        }
        let (key, range_end) = if self.all {
            key::all(&self.args)?
        } else {
            key::range(self.args, 2, self.prefix, self.from_key, NEEDS)?
        };
        Ok(DeleteRangeRequest {
            key,
            range_end,
            prev_kv: self.prev_kv,
        })
    }
}

/// Deletes one key if it was last changed at `revision`. A dry run only checks that.
async fn delete_if(
    session: &Session,
    request: DeleteRangeRequest,
    revision: i64,
    dry_run: bool,
) -> Result<(), CliError> {
    if !request.range_end.is_empty() {
        return Err(CliError::bad_args(
            "--if-mod-rev is for one key, not for a range",
        ));
    }
    let writes = if dry_run {
        Vec::new()
    } else {
        vec![Request::RequestDeleteRange(request.clone())]
    };
    let mut reply = requests::run_if(
        &session.client,
        vec![requests::modified_at(&request.key, revision)],
        writes,
    )
    .await?;
    match reply.responses.pop().and_then(|op| op.response) {
        Some(Response::ResponseDeleteRange(deleted)) => {
            session.output.print(Reply::Del(&DeleteRangeResponse {
                header: reply.header,
                ..deleted
            }))
        }
        _ if reply.succeeded => list_keys(session, request).await,
        _ => Err(requests::conflict(&session.client, &request.key)
            .await
            .into()),
    }
}

/// Prints the keys that the request would delete.
async fn list_keys(
    session: &Session,
    DeleteRangeRequest { key, range_end, .. }: DeleteRangeRequest,
) -> Result<(), CliError> {
    let mut scan = Scan::start(
        &session.client,
        RangeRequest {
            key,
            range_end,
            keys_only: true,
            ..Default::default()
        },
    )
    .await?;
    let mut list = session.output.list();
    while let Some(kv) = scan.next().await? {
        list.push(row!["action" => "would delete", "key" => Cell::Key(kv.key)])?;
    }
    list.end()
}
