//! The numbers of the Raft message types, and the route of each type.
//!
//! The numbers are those of the Raft library's enum. `quorate_raft` converts by number.

use quorate_proto::peer as wire;

#[cfg(test)]
pub(crate) const HUP: i32 = 0;
#[cfg(test)]
pub(crate) const BEAT: i32 = 1;
pub const PROPOSE: i32 = 2;
pub const APPEND: i32 = 3;
pub const APPEND_RESPONSE: i32 = 4;
pub const REQUEST_VOTE: i32 = 5;
pub const REQUEST_VOTE_RESPONSE: i32 = 6;
pub const SNAPSHOT: i32 = 7;
pub const HEARTBEAT: i32 = 8;
pub const HEARTBEAT_RESPONSE: i32 = 9;
#[cfg(test)]
pub(crate) const UNREACHABLE: i32 = 10;
#[cfg(test)]
pub(crate) const SNAP_STATUS: i32 = 11;
#[cfg(test)]
pub(crate) const CHECK_QUORUM: i32 = 12;
pub(crate) const TRANSFER_LEADER: i32 = 13;
pub(crate) const TIMEOUT_NOW: i32 = 14;
pub const READ_INDEX: i32 = 15;
pub(crate) const READ_INDEX_RESP: i32 = 16;
pub const REQUEST_PRE_VOTE: i32 = 17;
pub(crate) const REQUEST_PRE_VOTE_RESPONSE: i32 = 18;

/// The stream on which a message travels to its peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    /// In order and possibly large: entries, their responses, forwarded proposals.
    Replicate,
    /// Small and urgent: messages for elections, leadership and reads.
    Control,
    /// The message announces a snapshot and is sent together with it.
    Snapshot,
    /// For the member itself only. It is an error to receive such a message.
    Local,
}

/// Returns the route of a message type. Unknown types are [`Route::Local`], so they are never sent.
pub fn route(message_type: i32) -> Route {
    match message_type {
        PROPOSE | APPEND | APPEND_RESPONSE => Route::Replicate,
        SNAPSHOT => Route::Snapshot,
        REQUEST_VOTE
        | REQUEST_VOTE_RESPONSE
        | HEARTBEAT
        | HEARTBEAT_RESPONSE
        | TRANSFER_LEADER
        | TIMEOUT_NOW
        | READ_INDEX
        | READ_INDEX_RESP
        | REQUEST_PRE_VOTE
        | REQUEST_PRE_VOTE_RESPONSE => Route::Control,
        _ => Route::Local,
    }
}

/// Checks a message that arrived at `member` on the stream `stream`. The caller ends the stream on
/// an error.
///
/// # Errors
/// If the message is for another member, or belongs on another stream.
pub fn check(message: &wire::Message, member: u64, stream: Route) -> Result<(), String> {
    if message.to != member {
        return Err(format!(
            "a message for member {:x} came to {member:x}",
            message.to
        ));
    }
    if route(message.r#type) != stream {
        return Err(format!(
            "message type {} does not belong on the stream {stream:?}",
            message.r#type
        ));
    }
    Ok(())
}

/// Returns whether this message should end the retry pause of a link. Elections must not wait for
/// it.
pub(crate) fn is_urgent(message_type: i32) -> bool {
    matches!(message_type, REQUEST_VOTE | REQUEST_PRE_VOTE | TIMEOUT_NOW)
}

/// Estimates the size of a message in memory and on the wire, without reading its payload.
pub fn weight(message: &wire::Message) -> usize {
    const MESSAGE: usize = 64;
    const ENTRY: usize = 32;
    let entries = message
        .entries
        .iter()
        .map(|entry| ENTRY + entry.data.len() + entry.context.len());
    MESSAGE + message.context.len() + entries.sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_message_types_are_not_sent() {
        for local in [
            HUP,
            BEAT,
            UNREACHABLE,
            SNAP_STATUS,
            CHECK_QUORUM,
            -1,
            19,
            i32::MAX,
        ] {
            assert_eq!(route(local), Route::Local, "type {local}");
        }
    }

    #[test]
    fn entries_and_their_responses_share_a_route_apart_from_heartbeats() {
        for ordered in [PROPOSE, APPEND, APPEND_RESPONSE] {
            assert_eq!(route(ordered), Route::Replicate);
        }
        for urgent in [
            HEARTBEAT,
            HEARTBEAT_RESPONSE,
            REQUEST_VOTE,
            REQUEST_PRE_VOTE_RESPONSE,
            READ_INDEX_RESP,
            TIMEOUT_NOW,
        ] {
            assert_eq!(route(urgent), Route::Control);
        }
        assert_eq!(route(SNAPSHOT), Route::Snapshot);
    }

    #[test]
    fn weight_covers_the_encoded_size() {
        use prost::Message as _;
        let entry = wire::Entry {
            r#type: 0,
            term: u64::MAX,
            index: u64::MAX,
            data: vec![1; 300].into(),
            context: vec![2; 9].into(),
        };
        let message = wire::Message {
            r#type: APPEND,
            to: 1,
            from: 2,
            term: 3,
            entries: vec![entry; 50],
            ..Default::default()
        };
        let weight = weight(&message);
        let encoded = message.encoded_len();
        assert!(
            weight >= encoded && weight < encoded * 2,
            "weight {weight}, encoded {encoded}"
        );
    }
}
