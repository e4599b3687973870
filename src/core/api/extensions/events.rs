//! The events of the cluster, for `quorate events`.

use std::time::Duration;

use prost::Message;
use quorate_proto::history::{ClusterEvent, ListEventsRequest, ListEventsResponse};
use quorate_server::{Cost, ResponseSize, ServerHandle, api_error::ApiError};
use quorate_state::{membership::Feature, refusal::Refusal};
use tonic::Status;

use super::origins::refuse_in_etcd_mode;
use crate::grpc::{credentials::RequestCredentials, response_body::InTurn};

/// How long a member waits to catch up. Then it answers with the events that it has, because the
/// loss of the quorum may be what the operator examines.
const CATCH_UP_TIME_MAX: Duration = Duration::from_secs(2);

/// Serves `ListEvents`.
pub(crate) async fn list(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    ListEventsRequest { after_number }: ListEventsRequest,
) -> Result<InTurn<ListEventsResponse>, Status> {
    refuse_in_etcd_mode(server)?;
    credentials.require_root(server).await?;
    let catching_up = server.linearizable_or_refused(Some(Duration::ZERO));
    let caught_up = server.clock.timeout(CATCH_UP_TIME_MAX, catching_up).await;
    if is_upgrading(server) {
        return Err(ApiError::from(Refusal::UpgradeNotFinished).into());
    }
    let size = ResponseSize::Bytes(response_bytes(server, after_number));
    let permit = credentials.admit(server, Cost::of_response(size)).await?;

    // The permissions may have changed during the waits.
    credentials.require_root(server).await?;
    let (mut events, last_number) = {
        let all = server.state.events.read();
        let events: Vec<_> = all.after(after_number).cloned().collect();
        (events, all.last_number())
    };
    let chronology = server.state.origins.chronology();
    for event in &mut events {
        event.millis = chronology.time_of_event(event.number, event.millis);
    }
    let response = ListEventsResponse {
        events,
        now_millis: server.cluster_millis(),
        is_current: matches!(caught_up, Ok(Ok(()))),
        last_number,
    };
    Ok(InTurn::new(response, permit))
}

/// Returns the memory of a response, which has each event decoded and encoded.
fn response_bytes(server: &ServerHandle, after_number: u64) -> usize {
    let events = server.state.events.read();
    let bytes_of = |event: &ClusterEvent| size_of::<ClusterEvent>() + 2 * event.encoded_len();
    events.after(after_number).map(bytes_of).sum()
}

/// Whether the cluster has an older format. A new cluster and a source have none.
fn is_upgrading(server: &ServerHandle) -> bool {
    let members = server.state.members.read();
    members.has_format() && !members.has(Feature::History)
}
