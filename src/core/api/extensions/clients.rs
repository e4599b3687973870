//! Lists and closes the connections of this member's clients, for `quorate client`.

use std::{cmp::Reverse, collections::HashMap, net::SocketAddr, sync::Arc};

use bytes::Bytes;
use quorate_listener::{
    connection::{client::cut_name, info::ConnectionInfo},
    limits::connections::ConnectionUsage,
};
use quorate_proto::storage::{
    ClientConnection, ClientSelection, ClientWatcher, CloseClientsResponse, ListClientsResponse,
    RefusedClient,
};
use quorate_security::audit::Change;
use quorate_server::{Cost, ResponseSize, ServerHandle};
use quorate_state::key_range::KeyRange;
use quorate_watch::WatcherFacts;
use tonic::Status;

use crate::{
    grpc::{audited, credentials::RequestCredentials, response_body::InTurn},
    watch::WatchService,
};

/// Connections in a response. Further ones are only counted.
const LISTED_CONNECTIONS_MAX: usize = 10_000;
/// Bytes of a key in a response.
const KEY_BYTES_MAX: usize = 256;

/// Serves `ListClients`: describes the selected connections, their watchers, and the refused
/// clients. The connection that asks is left out.
pub(crate) async fn list(
    WatchService { server, hub, .. }: &WatchService,
    credentials: &RequestCredentials,
    selection: ClientSelection,
) -> Result<InTurn<ListClientsResponse>, Status> {
    credentials.require_root(server).await?;
    let cost = Cost::of_response(ResponseSize::Scan);
    let permit = credentials.admit(server, cost).await?;
    let own = connection_of(credentials)?;
    let mut selected = own.limits.connections.list();
    selected.retain(|usage| is_selected(usage, own, &selection));
    let mut connections: Vec<_> = selected
        .iter()
        .map(|usage| describe_connection(usage))
        .collect();

    // A stream knows its connection only by the account of memory that they share.
    let places: HashMap<_, _> = (0..)
        .zip(&selected)
        .map(|(place, usage)| (Arc::as_ptr(&usage.memory).addr(), place))
        .collect();
    let place_of_stream: HashMap<_, usize> = hub
        .client_streams()
        .into_iter()
        .filter_map(|(stream, account)| Some((stream, *places.get(&Arc::as_ptr(&account).addr())?)))
        .collect();
    let streams: Vec<_> = place_of_stream.keys().copied().collect();
    let listing = hub.list(streams.clone()).await?;
    for (stream, count) in streams.iter().zip(&listing.counts) {
        connections[place_of_stream[stream]].watchers += *count as u64;
    }
    let watchers = listing
        .watchers
        .iter()
        .map(|watcher| describe_watcher(watcher, &connections[place_of_stream[&watcher.stream]]))
        .collect();

    connections.sort_unstable_by_key(|it| Reverse((it.unread_bytes, it.calls)));
    connections.truncate(LISTED_CONNECTIONS_MAX);
    let mut refused = own.limits.refused.list();
    refused.retain(|client| is_refused_selected(client, &selection));
    let response = ListClientsResponse {
        refused,
        connections,
        watchers,
        connection_count: selected.len() as u64,
        watcher_count: listing.counts.iter().sum::<usize>() as u64,
    };
    Ok(InTurn::new(response, permit))
}

/// Serves `CloseClients`.
pub(crate) async fn close(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    selection: ClientSelection,
) -> Result<CloseClientsResponse, Status> {
    let subject = format!("address={} user={}", selection.address, selection.user);
    let change = || Change::of("close connections", subject.clone());
    let caller = credentials.clone();
    let closing = |_| async move { close_selected(connection_of(&caller)?, &selection) };
    let is_root = credentials.require_root(server);
    audited::run(server, credentials, change, is_root, closing).await
}

/// Returns the connection of a call, which leads to all others.
pub(super) fn connection_of(credentials: &RequestCredentials) -> Result<&ConnectionInfo, Status> {
    let connection = credentials.connection();
    connection.ok_or_else(|| Status::unimplemented("quorate: this call needs a connection"))
}

/// Closes the selected connections, except `own`. Refuses an empty selection, which would close all.
fn close_selected(
    own: &ConnectionInfo,
    selection: &ClientSelection,
) -> Result<CloseClientsResponse, Status> {
    if *selection == ClientSelection::default() {
        return Err(Status::invalid_argument(
            "quorate: name the address or the user of the connections to close",
        ));
    }
    let connections = &own.limits.connections;
    let closed = connections.close_selected(&|usage| is_selected(usage, own, selection));
    Ok(CloseClientsResponse {
        closed: closed as u64,
    })
}

fn is_selected(
    usage: &Arc<ConnectionUsage>,
    own: &ConnectionInfo,
    selection: &ClientSelection,
) -> bool {
    !Arc::ptr_eq(usage, &own.usage) && usage.client.is_selected_by(selection, &usage.user())
}

/// Only the host of a refused client is known, so the port of a selected address does not count.
fn is_refused_selected(client: &RefusedClient, selection: &ClientSelection) -> bool {
    let ClientSelection { address, user } = selection;
    let with_port = address.parse::<SocketAddr>().map(|it| it.ip());
    let host = match with_port.or_else(|_| address.parse()) {
        Ok(host) => host.to_canonical().to_string(),
        Err(_) => address.clone(),
    };
    let names = [&client.user, &client.certificate, &client.host];
    let has_name = user.is_empty() || names.iter().any(|name| *name == cut_name(user));
    has_name && (host.is_empty() || host == client.host)
}

fn describe_connection(usage: &ConnectionUsage) -> ClientConnection {
    let client = &usage.client;
    ClientConnection {
        address: client.address.to_string(),
        user: cut_name(&usage.user()).to_owned(),
        certificate: client.identity.certificate.to_string(),
        opened_millis: client.opened_millis,
        calls: client.calls(),
        unread_bytes: usage.unread_bytes() as u64,
        watchers: 0,
    }
}

fn describe_watcher(watcher: &WatcherFacts, connection: &ClientConnection) -> ClientWatcher {
    let cut = |key: &[u8]| Bytes::copy_from_slice(&key[..key.len().min(KEY_BYTES_MAX)]);
    let (key, range_end) = match &watcher.keys {
        KeyRange::One(key) => (cut(key), Bytes::new()),
        KeyRange::From(start) => (cut(start), Bytes::from_static(&[0])),
        KeyRange::Between(start, end) => (cut(start), cut(end)),
    };
    ClientWatcher {
        address: connection.address.clone(),
        user: connection.user.clone(),
        certificate: connection.certificate.clone(),
        watch_id: watcher.id,
        key,
        range_end,
        lag: watcher.lag,
        state: watcher.state.to_owned(),
    }
}
