//! Large responses, such as a range of many keys: converted to JSON piece by piece, as fast as the
//! client reads.
//!
//! A response may have hundreds of megabytes, and its JSON even more. So the JSON is never complete
//! in memory. In protobuf, any run of whole fields is itself a valid message of the same type, and
//! each element of a list is a separate field. So the JSON of the pieces can be joined:
//!
//! ```text
//! {"header":{…},"kvs":[…,…   ,…,…   ,…   ],"count":"9"   }
//! ```
//!
//! A field that is itself a large message, such as a range in a transaction, is converted in the
//! same way, one [`Level`] deeper. That begins before the whole field has arrived. So is a nested
//! transaction of any size, because the library would need too much stack for a deep one.

use std::{
    mem,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use bytes::{Buf, Bytes};
use http_body::{Body, Frame};
use prost::encoding::{WireType, decode_key, decode_varint};
use quorate_listener::body::BoxError;
use quorate_proto::json::{MessageType, Style};
use quorate_server::{Account, Charge, Phase};
use tonic::Status;

use super::{
    errors::undecodable,
    responses::{join, poll_data},
};

/// Larger responses are converted in pieces of about this size.
pub(crate) const PIECE_BYTES: usize = 64 * 1024;
/// The numbers of `TxnResponse.responses` and `ResponseOp.response_txn`.
const RESPONSES_FIELD: u32 = 3;
const RESPONSE_TXN_FIELD: u32 = 4;

/// The JSON of an encoded message.
pub(crate) struct LargeResponse<B> {
    /// The response, then the messages in it that are being converted. Empty at the end.
    levels: Vec<Level>,
    /// The rest of the response.
    rest: B,
    /// What has arrived and is not converted, and the charge for it.
    buffer: Bytes,
    charge: Option<Charge>,
    memory: Arc<Account>,
    /// Other tasks run between two pieces.
    must_yield: bool,
}

/// A message that is being converted.
struct Level {
    kind: MessageType,
    /// The bytes that are not converted. The response itself has no limit, and ends with its body.
    bytes_left: usize,
    /// Whether any JSON was written.
    has_begun: bool,
    /// The number of the last field, if it is a list. Its JSON has no end yet.
    list: Option<u32>,
}

impl Level {
    fn new(kind: MessageType, bytes_left: usize) -> Self {
        Self {
            kind,
            bytes_left,
            has_begun: false,
            list: None,
        }
    }

    /// Returns the type of a field that is converted one level deeper.
    fn large_message(&self, field: Field) -> Option<MessageType> {
        if field.length > PIECE_BYTES {
            self.kind.field(field.number)?.message()
        } else {
            None
        }
    }

    /// Returns the type of a small field that is a nested transaction, or an operation with one.
    /// `bytes` begin with the whole field.
    fn nested_txn(&self, field: Field, bytes: &[u8]) -> Option<MessageType> {
        let is_txn = |field: Field| field.number == RESPONSE_TXN_FIELD;
        let is_nested = match self.kind.name() {
            "etcdserverpb.ResponseOp" => is_txn(field),
            "etcdserverpb.TxnResponse" if field.number == RESPONSES_FIELD => {
                field_at(&bytes[field.head..field.length]).is_some_and(is_txn)
            }
            _ => false,
        };
        is_nested.then(|| self.kind.field(field.number)?.message())?
    }

    /// Converts the next fields in `buffer`. Returns the message in the first one instead, if that
    /// is large or a nested transaction.
    fn convert(
        &mut self,
        first: Field,
        buffer: &mut Bytes,
        json: &mut Vec<u8>,
    ) -> Result<Option<Self>, Status> {
        let number = first.number;
        let field = self
            .kind
            .field(number)
            .ok_or_else(|| undecodable("a response has an unknown field"))?;
        let deeper = self.large_message(first);
        let Some(kind) = deeper.or_else(|| self.nested_txn(first, buffer)) else {
            return self
                .convert_small_fields(first, buffer, json)
                .map(|()| None);
        };
        let continues_list = self.list == Some(number);
        self.write_separator(number, json);
        if !continues_list {
            json.extend_from_slice(format!("\"{}\":", field.name()).as_bytes());
            if field.is_list() {
                json.push(b'[');
            }
        }
        self.list = field.is_list().then_some(number);
        self.bytes_left -= first.length;
        buffer.advance(first.head);
        Ok(Some(Self::new(kind, first.length - first.head)))
    }

    /// Converts the next field and the small ones after it, up to about [`PIECE_BYTES`].
    fn convert_small_fields(
        &mut self,
        Field { number, length, .. }: Field,
        buffer: &mut Bytes,
        json: &mut Vec<u8>,
    ) -> Result<(), Status> {
        let arrived = buffer.len().min(self.bytes_left);
        let mut end = length;
        let mut last = number;
        while end < PIECE_BYTES
            && let Some(next) = field_at(&buffer[end..])
            && next.length <= PIECE_BYTES.min(arrived - end)
            && self.nested_txn(next, &buffer[end..]).is_none()
        {
            last = next.number;
            end += next.length;
        }
        self.bytes_left -= end;
        let fields = self.kind.json(buffer.split_to(end), Style::Gateway);
        let fields = serde_json::to_vec(&fields).map_err(undecodable)?;
        // The piece continues an object, so its own braces are left out.
        let mut fields = &fields[1..fields.len() - 1];
        if fields.is_empty() {
            // Only default values, which JSON leaves out.
            return Ok(());
        }

        self.write_separator(number, json);
        let continues_list = self.list == Some(number);
        if continues_list {
            let bracket = fields
                .iter()
                .position(|byte| *byte == b'[')
                .expect("the first field is a list");
            fields = &fields[bracket + 1..];
        }
        let ends_with_list = self.kind.field(last).is_some_and(|field| field.is_list());
        if ends_with_list {
            // The list stays open, because the next piece may continue it.
            fields = &fields[..fields.len() - 1];
        }
        self.list = ends_with_list.then_some(last);
        json.extend_from_slice(fields);
        Ok(())
    }

    /// Writes what stands between the last field and the field with this number.
    fn write_separator(&mut self, number: u32, json: &mut Vec<u8>) {
        let text: &[u8] = match self.list {
            Some(list) if list == number => b",",
            Some(_) => b"],",
            None if self.has_begun => b",",
            None => b"{",
        };
        json.extend_from_slice(text);
        self.has_begun = true;
    }

    /// Writes the end of the message.
    fn end(self, json: &mut Vec<u8>) {
        json.extend_from_slice(match (self.has_begun, self.list) {
            (false, _) => b"{}",
            (true, None) => b"}",
            (true, Some(_)) => b"]}",
        });
    }
}

/// Appends the JSON of a whole message. Decoding it at once could take ten times its size.
///
/// # Errors
/// If the message is malformed.
pub(super) fn append_json(
    kind: MessageType,
    mut message: Bytes,
    json: &mut Vec<u8>,
) -> Result<(), Status> {
    let mut levels = vec![Level::new(kind, message.len())];
    while let Some(mut level) = levels.pop() {
        if level.bytes_left == 0 {
            level.end(json);
            continue;
        }
        let field = field_at(&message)
            .filter(|field| field.length <= level.bytes_left)
            .ok_or_else(|| undecodable("a response has an incomplete field"))?;
        let deeper = level.convert(field, &mut message, json)?;
        levels.push(level);
        levels.extend(deeper);
    }
    Ok(())
}

impl<B: Body<Data = Bytes, Error = Status> + Unpin> LargeResponse<B> {
    /// `first` is the beginning of the message.
    pub(crate) fn new(kind: MessageType, first: Bytes, rest: B, memory: Arc<Account>) -> Self {
        Self {
            levels: vec![Level::new(kind, usize::MAX)],
            rest,
            charge: Some(memory.charge(Phase::Unread, first.len())),
            buffer: first,
            memory,
            must_yield: false,
        }
    }

    /// Waits until the next field of the last level can be converted. Returns `None` at the end of
    /// that level.
    fn poll_field(&mut self, cx: &mut Context<'_>) -> Poll<Result<Option<Field>, Status>> {
        while let Some(level) = self.levels.last()
            && level.bytes_left > 0
        {
            if let Some(field) = field_at(&self.buffer)
                && field.length <= level.bytes_left
                && (field.length <= self.buffer.len() || level.large_message(field).is_some())
            {
                return Poll::Ready(Ok(Some(field)));
            }
            // The next part must not wait for the memory of the last one.
            self.charge = None;
            match ready!(poll_data(&mut self.rest, cx)?) {
                Some(data) => self.buffer = join(mem::take(&mut self.buffer), data),
                None if self.buffer.is_empty() && self.levels.len() == 1 => break,
                None => return Poll::Ready(Err(undecodable("a response has an incomplete field"))),
            }
            self.charge = Some(self.memory.charge(Phase::Unread, self.buffer.len()));
        }
        Poll::Ready(Ok(None))
    }

    /// Converts the next piece. Returns `None` at the end.
    fn poll_piece(&mut self, cx: &mut Context<'_>) -> Poll<Result<Option<Bytes>, Status>> {
        let mut json = Vec::new();
        while json.is_empty() {
            let field = ready!(self.poll_field(cx)?);
            let Some(mut level) = self.levels.pop() else {
                return Poll::Ready(Ok(None));
            };
            match field {
                None => level.end(&mut json),
                Some(field) => {
                    let deeper = level.convert(field, &mut self.buffer, &mut json)?;
                    self.levels.push(level);
                    self.levels.extend(deeper);
                }
            }
        }
        Poll::Ready(Ok(Some(json.into())))
    }
}

impl<B: Body<Data = Bytes, Error = Status> + Unpin> Body for LargeResponse<B> {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        if self.must_yield {
            self.must_yield = false;
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        let piece = ready!(self.poll_piece(cx)?);
        self.must_yield = true;
        Poll::Ready(piece.map(Frame::data).map(Ok))
    }
}

/// An encoded field. Its `length` includes the `head`, which has its tag and the length of the rest.
#[derive(Clone, Copy)]
struct Field {
    number: u32,
    head: usize,
    length: usize,
}

/// Returns the field at the beginning of `bytes`. `None` if its head is incomplete.
fn field_at(bytes: &[u8]) -> Option<Field> {
    let mut rest = bytes;
    let (number, wire_type) = decode_key(&mut rest).ok()?;
    let length = match wire_type {
        WireType::Varint => decode_varint(&mut rest).map(|_| 0).ok()?,
        WireType::SixtyFourBit => 8,
        WireType::ThirtyTwoBit => 4,
        WireType::LengthDelimited => usize::try_from(decode_varint(&mut rest).ok()?).ok()?,
        // Not used by this API.
        WireType::StartGroup | WireType::EndGroup => return None,
    };
    let head = bytes.len() - rest.len();
    Some(Field {
        number,
        head,
        length: head.checked_add(length)?,
    })
}

#[cfg(test)]
mod tests {
    use http_body_util::{BodyExt, StreamBody};
    use prost::Message;
    use quorate_proto::{
        etcdserverpb::{
            LeaseLeasesResponse, LeaseStatus, PutResponse, RangeResponse, ResponseHeader,
            ResponseOp, TxnResponse, response_op::Response,
        },
        mvccpb::KeyValue,
    };

    use super::*;

    /// Converts a message that arrives in parts of `size` bytes. Returns the number of pieces too.
    async fn convert(name: &str, message: &[u8], size: usize) -> Result<(usize, String), String> {
        let parts: Vec<_> = message
            .chunks(size)
            .map(|part| Ok(Frame::data(Bytes::copy_from_slice(part))))
            .collect();
        let body = StreamBody::new(tokio_stream::iter(parts));
        let memory = quorate_server::MemoryBudget::with_limits(1, 1).account();
        let mut response = LargeResponse::new(MessageType::named(name), Bytes::new(), body, memory);
        let mut count = 0;
        let mut json = Vec::new();
        while let Some(piece) = response.frame().await {
            json.extend(
                piece
                    .map_err(|error| error.to_string())?
                    .into_data()
                    .unwrap(),
            );
            count += 1;
        }
        Ok((count, String::from_utf8(json).unwrap()))
    }

    #[tokio::test]
    async fn joined_pieces_are_the_json_of_the_message() {
        let header = Some(ResponseHeader {
            revision: 5,
            ..Default::default()
        });
        let kv = |at: usize| KeyValue {
            key: format!("[{at}").into(),
            value: vec![7; at].into(),
            ..Default::default()
        };
        for (keys, count) in [(0, 0), (1, 1), (600, 600), (600, 0)] {
            let range = RangeResponse {
                header,
                kvs: (0..keys).map(kv).collect(),
                more: false,
                count,
            }
            .encode_to_vec();
            let whole = MessageType::named("etcdserverpb.RangeResponse")
                .json(range.clone().into(), Style::Gateway);
            let whole = serde_json::to_string(&whole).unwrap();
            let mut at_once = Vec::new();
            let kind = MessageType::named("etcdserverpb.RangeResponse");
            append_json(kind, range.clone().into(), &mut at_once).unwrap();
            assert_eq!(at_once, whole.as_bytes());
            for size in [1000, 70_000, usize::MAX] {
                let (pieces, json) = convert("etcdserverpb.RangeResponse", &range, size)
                    .await
                    .unwrap();
                assert_eq!(json, whole, "{keys} keys in parts of {size}");
                assert!(keys < 600 || pieces > 2, "{pieces}");
            }
        }
        let leases = LeaseLeasesResponse {
            header,
            leases: (0..30_000).map(|id| LeaseStatus { id }).collect(),
        };
        let (_, json) = convert(
            "etcdserverpb.LeaseLeasesResponse",
            &leases.encode_to_vec(),
            1 << 20,
        )
        .await
        .unwrap();
        let json: serde_json::Value = serde_json::from_str(&json).unwrap();
        assert_eq!(
            (
                json["leases"].as_array().unwrap().len(),
                &json["leases"][29_999]["ID"]
            ),
            (30_000, &"29999".into())
        );
    }

    #[tokio::test]
    async fn large_messages_within_others_are_converted_in_pieces() {
        let kv = |at: usize| KeyValue {
            key: format!("{at}").into(),
            value: vec![7; 100].into(),
            ..Default::default()
        };
        let range = |keys| {
            Response::ResponseRange(RangeResponse {
                kvs: (0..keys).map(kv).collect(),
                count: 5,
                ..Default::default()
            })
        };
        let txn = |responses: Vec<Response>| {
            let responses = responses
                .into_iter()
                .map(|response| ResponseOp {
                    response: Some(response),
                })
                .collect();
            TxnResponse {
                header: Some(ResponseHeader::default()),
                succeeded: true,
                responses,
            }
        };
        let put = || Response::ResponsePut(PutResponse::default());
        let inner = Response::ResponseTxn(txn(vec![range(2), range(3000), put(), range(3000)]));
        let empty = Response::ResponseTxn(TxnResponse::default());
        let small = Response::ResponseTxn(txn(vec![put(), empty, put()]));
        let operations = vec![put(), small, range(3000), range(3000), put(), inner];
        let message = txn(operations).encode_to_vec();
        let whole = MessageType::named("etcdserverpb.TxnResponse")
            .json(message.clone().into(), Style::Gateway);
        for size in [999, usize::MAX] {
            let (pieces, json) = convert("etcdserverpb.TxnResponse", &message, size)
                .await
                .unwrap();
            assert_eq!(json, serde_json::to_string(&whole).unwrap());
            assert!(pieces > message.len() / PIECE_BYTES, "{pieces}");
        }
    }

    #[tokio::test]
    async fn incomplete_message_is_an_error() {
        let error = convert("etcdserverpb.RangeResponse", b"\x12\x05k", 2)
            .await
            .unwrap_err();
        assert!(
            error.contains("a response has an incomplete field"),
            "{error}"
        );
    }
}
