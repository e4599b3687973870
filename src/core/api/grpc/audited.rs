//! Writes changes to the audit log: one line for each request, with its result or its error.
//!
//! | function | logs |
//! |---|---|
//! | [`audited`] | the error of a handler that fails before it proposes |
//! | [`check`] | the error of a single check |
//! | [`propose`] | the outcome of a command |
//! | [`check_and_propose`] | both of these |
//! | [`run`] | the result of an operation that has no command |
//!
//! With an audit log, a change runs on a separate task once its checks have passed. It may take
//! effect even if the client disconnects, and must be logged then too. Without an audit log, these
//! functions only run what they are given.

use std::{borrow::Cow, cell::Cell};

use futures_util::{
    FutureExt,
    future::{BoxFuture, Either},
};
use prost::Message;
use quorate_proto::history::Requester;
use quorate_security::{audit::Change, users::Caller};
use quorate_server::{ServerHandle, Stage, Stages, Unavailable, api_error::ApiError};
use quorate_state::{
    apply::{Command, Reply},
    refusal::Refusal,
};
use tonic::Status;

use super::credentials::RequestCredentials;

tokio::task_local! {
    /// Whether the handler inside [`audited`] has proposed its command, whose outcome is logged.
    static HAS_PROPOSED: Cell<bool>;
}

/// The handler's own future `F`, or a boxed one that also writes to the audit log.
type Audited<F, A> = Either<F, BoxFuture<'static, Result<A, Status>>>;

/// Wraps the handler of a write, so that a request that it refuses is logged too.
pub(crate) fn audited<Q, A, F>(
    handler: impl Fn(ServerHandle, RequestCredentials, Q) -> F,
    describe: fn(&Q) -> Change,
) -> impl Fn(ServerHandle, RequestCredentials, Q) -> Audited<F, A>
where
    Q: Clone + Send + 'static,
    A: Send + 'static,
    F: Future<Output = Result<A, Status>> + Send + 'static,
{
    move |server, credentials, request| {
        if server.auth.audit().is_none() {
            return Either::Left(handler(server, credentials, request));
        }
        // The copy shares its keys and values. A description would copy the keys while the write
        // waits.
        let handling = handler(server.clone(), credentials.clone(), request.clone());
        Either::Right(Box::pin(HAS_PROPOSED.scope(Cell::new(false), async move {
            let result = handling.await;
            if let Err(refused) = &result
                && !HAS_PROPOSED.with(Cell::get)
            {
                let change = describe(&request);
                record_refusal(&server, &credentials, &change, refused).await;
            }
            result
        })))
    }
}

/// Runs a check that comes before [`propose`], and logs `change` if it fails.
///
/// # Errors
/// That of `check`.
pub async fn check<T, C: Into<Option<Change>>>(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    change: impl FnOnce() -> C,
    check: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    let checked = check.await;
    if let Err(refused) = &checked
        && server.auth.audit().is_some()
    {
        let Some(change) = change().into() else {
            return checked;
        };
        record_refusal(server, credentials, &change, refused).await;
    }
    checked
}

/// Proposes a command for `caller`, and waits until it is applied on this member. The caller's
/// permissions for keys are checked then.
///
/// # Errors
/// The refusal of the state machine. [`Unavailable`] if there is no verdict; the command may still
/// be applied.
pub fn propose(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    caller: Caller,
    command: Command,
) -> impl Future<Output = Result<Reply, Status>> {
    propose_for_verdict(server, credentials, caller, command)
        .map(|outcome| Ok(outcome?.map_err(ApiError::from)?))
}

/// Proposes a command for the caller that `check` returns.
///
/// # Errors
/// Those of `check` and [`propose`].
pub(crate) async fn check_and_propose(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    check: impl Future<Output = Result<Caller, Status>>,
    command: Command,
) -> Result<Reply, Status> {
    let caller = self::check(server, credentials, || Change::of_command(&command), check).await?;
    propose(server, credentials, caller, command).await
}

/// Does the same as [`propose`], for handlers that tell refusals apart.
///
/// # Errors
/// [`Unavailable`] if there is no verdict within the request timeout. The inner error is the
/// refusal of the command.
pub async fn propose_for_verdict(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    caller: Caller,
    command: Command,
) -> Result<Result<Reply, Refusal>, Unavailable> {
    count_write(server, credentials.client_name(&caller), &command);
    if server.auth.audit().is_none() {
        return server
            .propose_for(&caller.author, credentials.writer(), command)
            .await;
    }
    // This fails outside of `audited`, where no handler needs to know it.
    let _ = HAS_PROPOSED.try_with(|has_proposed| has_proposed.set(true));
    let (credentials, _client_waits) = credentials.detach();
    let proposing = propose_and_record(server.clone(), credentials, caller, command);
    Box::pin(Stages::spawn(Stage::Replicate, proposing))
        .await
        .unwrap_or(Err(Unavailable::StoppedInProgress))
}

/// Checks a request that has no command, and runs it. `check` returns the caller, whose name
/// in the history `work` gets.
///
/// # Errors
/// Those of `check` and `work`.
pub(crate) async fn run<T, F>(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    change: impl Fn() -> Change,
    check: impl Future<Output = Result<Caller, Status>>,
    work: impl FnOnce(Requester) -> F,
) -> Result<T, Status>
where
    T: Send + 'static,
    F: Future<Output = Result<T, Status>> + Send + 'static,
{
    let caller = self::check(server, credentials, &change, check).await?;
    let work = work(credentials.writer().requester(&caller.author.user));
    if server.auth.audit().is_none() {
        return work.await;
    }
    let server = server.clone();
    let change = change();
    let working = async move {
        let done = work.await;
        if let Some(audit) = server.auth.audit() {
            let verdict = match &done {
                Ok(_) => "ok",
                Err(status) => status.message(),
            };
            audit.record(&caller, &change, verdict).await;
        }
        done
    };
    Stages::spawn(Stage::Check, working)
        .await
        .unwrap_or_else(|error| Err(Status::internal(format!("quorate: {error}"))))
}

/// Counts a write of keys, for `quorate top`.
fn count_write(server: &ServerHandle, client: &str, command: &Command) {
    let activity = &server.metrics.activity;
    match command {
        Command::Put(put) => activity.write(client, &put.key, put.value.len()),
        Command::DeleteRange(delete) => activity.write(client, &delete.key, 0),
        Command::Txn(txn) => activity.txn(client, txn),
        Command::TreeTxn(write) => write.txn.iter().for_each(|txn| activity.txn(client, txn)),
        Command::Tree(write) => activity.write(client, &write.path, write.encoded_len()),
        _ => {}
    }
}

/// Proposes a command, and writes its outcome to the audit log.
async fn propose_and_record(
    server: ServerHandle,
    credentials: RequestCredentials,
    caller: Caller,
    command: Command,
) -> Result<Result<Reply, Refusal>, Unavailable> {
    // The clone is cheap, because it shares keys and values.
    let outcome = server
        .propose_for(&caller.author, credentials.writer(), command.clone())
        .await;
    let (change, verdict) = match &outcome {
        Ok(Ok(reply)) => (Change::done(&command, reply), verdict_of(reply)),
        Ok(Err(refusal)) => (
            Change::of_command(&command),
            ApiError::from(*refusal).code_and_text().1.into(),
        ),
        Err(unavailable) => (Change::of_command(&command), unknown_outcome(*unavailable)),
    };
    if let Some(change) = change
        && let Some(audit) = server.auth.audit()
    {
        audit.record(&caller, &change, &verdict).await;
    }
    outcome
}

/// Logs a request that was refused before it was proposed.
async fn record_refusal(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    change: &Change,
    refused: &Status,
) {
    if let Some(audit) = server.auth.audit() {
        let caller = credentials
            .caller(server)
            .await
            .unwrap_or_else(|_| credentials.anonymous_caller(server));
        audit.record(&caller, change, refused.message()).await;
    }
}

/// Text in the audit log for a command with a reply.
fn verdict_of(reply: &Reply) -> Cow<'static, str> {
    if let Reply::Tree(reply) = reply
        && let Err(refusal) = &reply.result
    {
        return refusal.problem.to_string().into();
    }
    "ok".into()
}

/// Text in the audit log for a command without a result. Most of these may still be applied.
fn unknown_outcome(unavailable: Unavailable) -> Cow<'static, str> {
    let text = ApiError::from(unavailable).code_and_text().1;
    match unavailable {
        Unavailable::TooLarge
        | Unavailable::TooManyKeys
        | Unavailable::TooManyRequests
        | Unavailable::NotProposed
        | Unavailable::Withdrawn
        | Unavailable::ClientGone
        | Unavailable::Stopped => text.into(),
        _ => format!("unknown: {text}").into(),
    }
}
