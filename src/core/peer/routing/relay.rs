//! Passes a call of one member on to another, and its response back.
//!
//! Only direct connections are used for that, so a call takes at most one hop. The receiver checks
//! the call like any other.

use std::future::poll_fn;

use http::{Request, Response};
use quorate_proto::is_witness;
use tonic::{Status, body::Body, transport::Channel};
use tower_service::Service;

use crate::{
    introduction::RelayedCall,
    keep_alive::KeepAlive,
    links::{dial::causes, outbox::Outbox},
};

/// These calls get a separate connection, so that their data never delays a heartbeat.
const BULK_CALLS: [&str; 2] = [
    "/quorate.peer.Peer/Replicate",
    "/quorate.peer.Peer/Snapshot",
];

/// Relays a call. Each failure of the relay is `Unavailable`, because the caller would take any
/// other code for the verdict of the receiver.
pub(crate) async fn relay(
    outbox: &Outbox,
    call: RelayedCall,
    request: Request<Body>,
) -> Response<Body> {
    let passed = pass_on(outbox, call, request).await;
    passed.unwrap_or_else(|reason| {
        Status::unavailable(format!("cannot relay the call: {reason}")).into_http()
    })
}

async fn pass_on(
    outbox: &Outbox,
    RelayedCall { from, to }: RelayedCall,
    request: Request<Body>,
) -> Result<Response<Body>, String> {
    if is_witness(outbox.dialer.ids.member_id) {
        return Err("this member is a witness".into());
    }
    if !outbox.is_member(from) {
        return Err(format!("{from:x} is not a member"));
    }
    let no_link = || format!("no direct link to member {to:x}");
    let receiver = outbox.peer(to).ok_or_else(no_link)?;
    let is_bulk = BULK_CALLS.contains(&request.uri().path());
    let mut channel = match receiver.direct_channel.load_full() {
        Some(shared) if !is_bulk => Channel::clone(&shared),
        // The shared connection may just have been reset.
        _ => {
            let dialled = receiver.dial_directly(KeepAlive::BULK_CALL).await;
            dialled.map_err(|error| error.to_string())?.channel
        }
    };
    let ready = poll_fn(|context| channel.poll_ready(context)).await;
    ready.map_err(|error| causes(&error))?;
    channel.call(request).await.map_err(|error| causes(&error))
}
