//! Serves `/v2/keys`: reads and writes.

use bytes::Bytes;
use http::StatusCode;
use prost::Message;
use quorate_security::{audit::Change, users::Caller};
use quorate_server::{
    Account, ServerHandle, Work,
    api_error::{ApiError, read_result, unexpected_reply},
};
use quorate_state::{
    apply::{Command, Reply},
    tree::{
        Action, Event, Node, Reader, Scope, TreeRefusal, TreeReply, TreeWrite, escaped_bytes, path,
    },
};
use quorate_storage::backend::BackendError;
use serde_json::json;
use tonic::Status;

use super::{
    error::{Answer, Error, Invalid},
    keys_api::KeysApi,
    login::users_version,
    parameters::Parameters,
    request::Call,
    response, wait,
};
use quorate_api::grpc::{
    audited,
    credentials::RequestCredentials,
    reads::{admit_short_read, run_in_turn},
    space_quota::{PUT_COST_BYTES, ReservedSpace, check_space},
};

/// Bytes of a listing. A larger one is refused.
const LISTING_BYTES_MAX: usize = 64 * 1024 * 1024;
/// A large listing takes the turn and the memory of a large sort. While it is built, it needs up to
/// this many times its size.
const COPIES_OF_LISTING: usize = 3;

/// Serves a request for a key.
pub(crate) async fn serve(api: &KeysApi, call: &Call, credentials: &RequestCredentials) -> Answer {
    let parameters = Parameters::parse(call)?;
    let action = parameters.action(&call.head.method);
    let is_local_read = action == Action::Get && !parameters.quorum && !parameters.wait;
    if api.server.is_learner() && !is_local_read {
        return Err(ApiError::NotForLearner.into());
    }
    let answer = match action {
        Action::Get if parameters.wait && !parameters.quorum => {
            return wait::serve(api, call, &parameters, credentials).await;
        }
        Action::Get => get(&api.server, call, &parameters, credentials).await,
        _ => write(&api.server, call, &parameters, credentials).await,
    };
    api.stats.count(&api.server.metrics, action, answer.is_ok());
    answer
}

async fn write(
    server: &ServerHandle,
    call: &Call,
    parameters: &Parameters,
    credentials: &RequestCredentials,
) -> Answer {
    let write = parameters.write(call, server.clock.unix_millis());
    let memory = credentials.memory(server);
    let _charge = memory.charge_request(memory_bytes(call, &write))?;
    let TreeReply {
        revision,
        result,
        is_incomplete,
    } = propose(server, credentials, write).await?;
    let mut event = result.map_err(|refusal| Error::refused(refusal, revision))?;
    let status = if event.previous.is_none() {
        StatusCode::CREATED
    } else {
        StatusCode::OK
    };
    if parameters.no_value_on_success && event.action.stores() {
        return Ok(response::success(
            server,
            status,
            revision,
            response::json_line(&json!({"action": event.action.name()})),
        ));
    }
    if is_incomplete {
        let cause = "the request was carried out, but there is no memory for its response";
        return Err(Error::new(StatusCode::INTERNAL_SERVER_ERROR, cause));
    }

    // The previous node is shown only to a user who may read it now.
    let mut author = credentials.caller(server).await?.author;
    let readable = {
        let auth = server.state.auth.read();
        author.revision = auth.revision();
        Scope::for_reading(&auth, &author, &call.path)
    };
    if let Some(node) = &event.previous {
        let may_read = readable.is_ok_and(|scope| scope.permits(&node.path, node.is_directory));
        if !may_read {
            event.previous = None;
        }
    }
    Ok(response::success(
        server,
        status,
        revision,
        response::event_line(server, &event),
    ))
}

/// Returns the memory of a write: its body, its decoded value, and its response. That also has the
/// previous value, which is assumed to be as large.
fn memory_bytes(call: &Call, write: &TreeWrite) -> usize {
    call.body.len() + write.value.len() + 2 * escaped_bytes(&write.value)
}

async fn propose(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    write: TreeWrite,
) -> Result<TreeReply, Error> {
    let change = || Change::of_command(&Command::Tree(Box::new(write.clone())));
    let (caller, _space) = audited::check(
        server,
        credentials,
        change,
        check_write(server, credentials, &write),
    )
    .await?;
    let client = credentials.client_name(&caller);
    server
        .metrics
        .activity
        .write(client, &write.path, write.encoded_len());
    match audited::propose(server, credentials, caller, Command::Tree(Box::new(write))).await? {
        Reply::Tree(reply) => Ok(*reply),
        reply => Err(unexpected_reply(&reply).into()),
    }
}

/// Checks permission and space for a write, and returns its caller and its space.
async fn check_write<'a>(
    server: &'a ServerHandle,
    credentials: &RequestCredentials,
    write: &TreeWrite,
) -> Result<(Caller, ReservedSpace<'a>), Status> {
    credentials.wait_for_rate(server).await?;
    // The apply thread checks this again. Here it keeps clients without permission from filling the
    // log.
    let caller = credentials
        .authorize(server, |auth, author| write.scope(auth, author).map(drop))
        .await?;
    let space = check_space(server, cost(write)).await?;
    admit_short_read(server, credentials).await?;
    Ok((caller, space))
}

/// Returns the cost for the space quota: the node, its two records, and a record for each parent.
fn cost(write: &TreeWrite) -> usize {
    let keys = 3 + path::parents(&write.path).count();
    if write.action().stores() {
        write.value.len() + keys * (PUT_COST_BYTES + write.path.len())
    } else {
        0
    }
}

/// Reads a file, or lists a directory.
async fn get(
    server: &ServerHandle,
    call: &Call,
    parameters: &Parameters,
    credentials: &RequestCredentials,
) -> Answer {
    credentials.wait_for_rate(server).await?;
    if parameters.quorum {
        server.linearizable().await?;
    }
    admit_short_read(server, credentials).await?;
    let caller = credentials.caller(server).await?;
    let users = users_version(server);
    let scope = Scope::for_reading(&server.state.auth.read(), &caller.author, &call.path)?;
    let tree = &server.state.tree;
    let file = tree.read_at(0, scope, |tree| tree.file(&call.path));
    let (body, index) = match read_result(server, file)? {
        (Some(file), index) => (node_line(server, file), index),
        (None, _) => {
            let listing = Listing {
                server: server.clone(),
                path: call.path.clone(),
                recursive: parameters.recursive,
                scope,
            };
            listing.read(credentials).await?
        }
    };
    if server.state.auth.is_enabled() && users != users_version(server) {
        return Err(Error::denied());
    }
    let client = credentials.client_name(&caller);
    server.metrics.activity.read(client, &call.path, body.len());
    Ok(response::success(server, StatusCode::OK, index, body))
}

/// A read that may visit many keys.
#[derive(Clone)]
struct Listing {
    server: ServerHandle,
    path: Bytes,
    recursive: bool,
    scope: Scope,
}

impl Listing {
    /// Returns the JSON and its index. It is built in one piece, so a large listing is read again
    /// in the only turn for that.
    async fn read(&self, credentials: &RequestCredentials) -> Result<(Bytes, i64), Error> {
        let memory = credentials.memory(&self.server);
        let bytes_max = LISTING_BYTES_MAX.min(memory.budget.shares.sorted_keys / COPIES_OF_LISTING);
        let small_bytes = bytes_max.min(memory.budget.scan_bytes() / 4);
        if let Some(small) = self.read_within(memory, Work::Scan, small_bytes).await? {
            return Ok(small);
        }
        let large = self.read_within(memory, Work::LargeSort, bytes_max).await?;
        let mut cause = format!(
            "the listing is larger than {bytes_max} bytes; read subdirectories, or \
             use the v3 API"
        );
        if bytes_max < LISTING_BYTES_MAX {
            cause += "; a member with more memory has a higher limit";
        }
        large.ok_or_else(|| Invalid::Field.because(cause))
    }

    /// Returns the JSON with its index, unless it exceeds `bytes_max`.
    async fn read_within(
        &self,
        memory: &Account,
        work: Work,
        bytes_max: usize,
    ) -> Result<Option<(Bytes, i64)>, Error> {
        let this = self.clone();
        let read = move || {
            let tree = &this.server.state.tree;
            let read = tree.read_at(0, this.scope, |tree| this.json(tree, bytes_max));
            read_result(&this.server, read)
        };
        let (json, index) = run_in_turn(&self.server, memory, work, read).await?;
        let json = json.map_err(|refusal| Error::refused(refusal, index))?;
        Ok(json.map(|json| (json, index)))
    }

    /// Returns the response, or `None` if it exceeds `bytes_left`.
    fn json(
        &self,
        tree: Reader<'_>,
        mut bytes_left: usize,
    ) -> Result<Result<Option<Bytes>, TreeRefusal>, BackendError> {
        let Some(mut node) = tree.node(&self.path)? else {
            return Ok(Err(tree.why_missing(&self.path)?));
        };
        if node.is_directory {
            tree.list(&mut node, self.recursive, &mut bytes_left)?;
        }
        Ok(Ok((bytes_left > 0).then(|| node_line(&self.server, node))))
    }
}

fn node_line(server: &ServerHandle, node: Node) -> Bytes {
    response::event_line(
        server,
        &Event {
            action: Action::Get,
            node,
            previous: None,
        },
    )
}
