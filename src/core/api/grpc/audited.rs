//! Serves requests that change something, and writes them to the audit log.
//!
//! The log gets one line for each request: the error for which it was refused, or its result.
//! Handlers need no code for this. Their checks return errors with `?`.
//!
//! With an audit log, a change runs on a separate task once its checks have passed. It may take
//! effect even if the client disconnects, and must be logged then too.

use std::borrow::Cow;

use tonic::Status;

use super::{credentials::RequestCredentials, error::ApiError};
use crate::{
    security::{audit::Change, users::Caller},
    server::{ServerHandle, Stages, Unavailable},
};
use quorate_state::{
    apply::{Command, Reply},
    refusal::Refusal,
};

/// Checks a request, proposes its command, and waits until that is applied here or refused.
///
/// `check` returns the caller. The caller's access to keys is checked later, when the command is
/// applied.
///
/// # Errors
/// Those of `check`. [`Unavailable`] if the command has no verdict; it may still be applied.
pub(crate) async fn propose<Q>(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    request: Q,
    check: impl AsyncFnOnce(&Q) -> Result<Caller, Status>,
    to_command: impl FnOnce(Q) -> Command,
) -> Result<Result<Reply, Refusal>, Status> {
    let checked = check(&request).await;
    let command = to_command(request);
    server.activity().command(credentials.address(), &command);
    if server.auth().audit().is_none() {
        return Ok(server.propose_for(&checked?.author, credentials.writes(), command).await?);
    }
    let caller = match checked {
        Ok(caller) => caller,
        Err(refused) => {
            if let Some(change) = Change::of_command(&command) {
                record_refusal(server, credentials, &change, &refused).await;
            }
            return Err(refused);
        }
    };
    let (server, credentials) = (server.clone(), credentials.clone());
    let proposing = async move {
        // Cheap: keys and values are shared.
        let outcome = server.propose_for(&caller.author, credentials.writes(), command.clone()).await;
        let (change, verdict) = match &outcome {
            Ok(Ok(reply)) => (Change::done(&command, reply), verdict_of(reply)),
            Ok(Err(refusal)) => (Change::of_command(&command), ApiError::from(*refusal).code_and_text().1.into()),
            Err(unavailable) => (Change::of_command(&command), unknown_outcome(*unavailable)),
        };
        if let (Some(change), Some(audit)) = (change, server.auth().audit()) {
            audit.record(&caller, &change, &verdict).await;
        }
        outcome
    };
    Ok(tokio::spawn(Stages::current().record(proposing)).await.unwrap_or(Err(Unavailable::StoppedInProgress))?)
}

/// Text in the audit log for a command with a reply.
fn verdict_of(reply: &Reply) -> Cow<'static, str> {
    match reply {
        Reply::Tree(reply) => reply.result.as_ref().map_or_else(|refusal| refusal.problem.to_string().into(), |_| "ok".into()),
        _ => "ok".into(),
    }
}

/// Text in the audit log for a command without a result. Most of these may still be applied.
fn unknown_outcome(unavailable: Unavailable) -> Cow<'static, str> {
    let text = ApiError::from(unavailable).code_and_text().1;
    match unavailable {
        Unavailable::TooLarge | Unavailable::TooManyRequests | Unavailable::Stopped => text.into(),
        _ => format!("unknown: {text}").into(),
    }
}

/// Checks a request that has no command, and runs it. `check` returns the caller.
///
/// # Errors
/// Those of `check` and `work`.
pub(crate) async fn run<T: Send + 'static>(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    change: impl Fn() -> Change,
    check: impl Future<Output = Result<Caller, Status>>,
    work: impl Future<Output = Result<T, Status>> + Send + 'static,
) -> Result<T, Status> {
    let caller = self::check(server, credentials, &change, check).await?;
    if server.auth().audit().is_none() {
        return work.await;
    }
    let (server, change) = (server.clone(), change());
    let working = async move {
        let done = work.await;
        if let Some(audit) = server.auth().audit() {
            audit.record(&caller, &change, done.as_ref().map_or_else(Status::message, |_| "ok")).await;
        }
        done
    };
    tokio::spawn(Stages::current().record(working))
        .await
        .unwrap_or_else(|error| Err(Status::internal(format!("quorate: {error}"))))
}

/// Runs a check that comes before [`propose`] or [`run`], and returns its result.
///
/// # Errors
/// That of `check`.
pub(crate) async fn check<T>(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    change: impl FnOnce() -> Change,
    check: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    let checked = check.await;
    if let Err(refused) = &checked {
        record_refusal(server, credentials, &change(), refused).await;
    }
    checked
}

async fn record_refusal(server: &ServerHandle, credentials: &RequestCredentials, change: &Change, refused: &Status) {
    if let Some(audit) = server.auth().audit() {
        let caller = credentials.caller(server).await.unwrap_or_else(|_| credentials.anonymous_caller(server));
        audit.record(&caller, change, refused.message()).await;
    }
}
