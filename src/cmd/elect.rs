//! `elect`: campaigns for leadership and leads until a signal, or prints who leads.

use std::{ffi::OsString, time::Duration};

use bytes::Bytes;
use futures_util::FutureExt;
use quorate_client::{Connection, Error as RpcError, Lease, Retry, keys::requests, rpc_error};
use quorate_platform::StopSignals;
use quorate_proto::{
    etcdserverpb::{RangeRequest, RangeResponse},
    v3electionpb::{LeaderRequest, LeaderResponse},
};
use tokio::time::sleep;
use tonic::Status;

use super::support::{
    context::{Context, Session},
    error::{CliError, Kind},
    key,
    output::Reply,
};

/// Error text for an expired lease. Source: etcd 3.7, `etcdctl/ctlv3/command/elect_command.go`.
const SESSION_EXPIRED: &str = "elect: session expired";
/// Pause after a broken stream, the same as between attempts to renew a lease.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Campaign in an election, or observe its leader
///
/// With a proposal, waits until it leads, prints the key and the proposal, and leads until a
/// signal. With --listen, prints each leader's key and proposal, and each new proposal, until a
/// signal.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate elect [options] <election-name> [proposal]")]
pub(crate) struct Args {
    /// Name of the election, and the value that the leader's key gets
    #[arg(value_name = "NAME [PROPOSAL]", num_args = 0..)]
    args: Vec<OsString>,

    /// Print the leader instead of campaigning
    #[arg(short, long)]
    listen: bool,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        if !matches!(self.args.len(), 1 | 2) {
            return Err(CliError::bad_args(
                "elect takes one election name argument and an optional proposal argument",
            ));
        }
        let name = key::bytes(self.args[0].clone());
        let proposal = self.args.get(1).cloned().map(key::bytes);
        match (proposal, self.listen) {
            (None, true) => observe(context, name).await,
            (None, false) => Err(CliError::bad_args("no proposal argument but -l not set")),
            (Some(_), true) => Err(CliError::bad_args("proposal given but -l is set")),
            (Some(value), false) => campaign(context, name, value).await,
        }
    }
}

/// Waits to be elected, prints the leader key, and leads until a signal arrives. Fails if the lease
/// is lost.
async fn campaign(context: &Context, name: Bytes, value: Bytes) -> Result<(), CliError> {
    let session = context.session()?;
    let mut signals = StopSignals::listen()?;
    let campaign = session.client.campaign(
        name,
        value,
        Lease::DEFAULT_TTL_SECS,
        signals.wait().map(drop),
    );
    let mut leadership = match campaign.await {
        Err(RpcError::LeaseLost) => return Err(CliError::new(Kind::General, SESSION_EXPIRED)),
        won => won?,
    };
    let lead = async {
        let reply = requests::range(&session.client, requests::with_key(&leadership.key)).await?;
        session.output.print(Reply::Get {
            reply: &reply,
            values_only: false,
        })?;
        tokio::select! {
            _ = signals.wait() => Ok(()),
            () = leadership.lease.until_lost() => {
                Err(CliError::new(Kind::General, SESSION_EXPIRED))
            }
        }
    };
    let led = lead.await;
    let ended = leadership.release().await.map_err(CliError::from);
    led.and(ended)
}

async fn observe(context: &Context, name: Bytes) -> Result<(), CliError> {
    let session = context.session()?;
    let mut signals = StopSignals::listen()?;
    tokio::select! {
        lost = print_leaders(&session, name) => lost,
        _ = signals.wait() => Ok(()),
    }
}

/// Prints leaders until the server refuses that. A lost stream is replaced, without printing the same
/// leader again.
async fn print_leaders(session: &Session, name: Bytes) -> Result<(), CliError> {
    // Only the first connection has a time limit.
    session.client.connection(session.client.deadline()).await?;
    let mut printed = None;
    loop {
        let request = LeaderRequest { name: name.clone() };
        let rpc =
            async |connection: Connection, request| connection.election().observe(request).await;
        let call = session
            .client
            .call_until(None, Retry::Idempotent, request, rpc);
        let failure = match call.await {
            Ok(mut leaders) => loop {
                match leaders.message().await {
                    Ok(Some(leader)) => print(session, leader, &mut printed)?,
                    Ok(None) => break refusal_to_read(session, &name).await,
                    Err(status) => break Some(status),
                }
            },
            Err(RpcError::Status(status)) => Some(*status),
            Err(RpcError::Deadline { .. }) => None,
            Err(error) => return Err(error.into()),
        };
        if failure.is_some_and(|status| !rpc_error::is_unavailable(&status)) {
            return Err(CliError::new(Kind::General, "elect: observer lost"));
        }
        session.client.fail_over("the observation has ended");
        sleep(RETRY_PAUSE).await;
    }
}

/// Returns the server's error if the keys of the election cannot be read. etcd ends an observation
/// without an error, both for a missing permission and for a lost quorum.
async fn refusal_to_read(session: &Session, name: &Bytes) -> Option<Status> {
    let prefix = [name, &b"/"[..]].concat().into();
    let request = RangeRequest {
        count_only: true,
        ..requests::with_prefix(&prefix, 0)
    };
    let error = requests::range(&session.client, request).await.err()?;
    error.status().cloned()
}

/// Prints a leader, unless it was printed last. `printed` is the revision of that leader's value.
fn print(
    session: &Session,
    leader: LeaderResponse,
    printed: &mut Option<i64>,
) -> Result<(), CliError> {
    let LeaderResponse { header, kv } = leader;
    let revision = kv.as_ref().map(|kv| kv.mod_revision);
    if revision == *printed {
        return Ok(());
    }
    *printed = revision;
    let reply = RangeResponse {
        header,
        kvs: kv.into_iter().collect(),
        ..RangeResponse::default()
    };
    session.output.print(Reply::Get {
        reply: &reply,
        values_only: false,
    })
}
