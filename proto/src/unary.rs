//! Unary gRPC calls whose messages are encoded and decoded outside tonic.
//!
//! tonic's code for a call is generic over the two messages, so it would be compiled again for each
//! method. Here tonic sees only bytes, and is compiled once. `build.rs` makes the generated clients
//! and servers use this module. Streaming calls are left as they are generated.

use bytes::{Buf, BufMut, Bytes};
use prost::Message;
use tonic::{
    Request, Response, Status,
    codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder},
    codegen::BoxFuture,
    server::UnaryService,
};

/// The codec for messages that are already encoded.
#[derive(Clone, Copy)]
pub struct Encoded;

/// Buffers begin small, because most messages are, and the gRPC proxy may have many idle streams.
fn small_buffers() -> BufferSettings {
    BufferSettings::new(256, 32 * 1024)
}

/// A method of a server that takes and returns encoded messages.
pub(crate) struct Method(Box<dyn FnMut(Request<Bytes>) -> EncodedResponse + Send>);

type EncodedResponse = BoxFuture<Response<Bytes>, Status>;

impl Method {
    /// Wraps a method that takes and returns decoded messages.
    pub(crate) fn new<Q, S>(mut method: S) -> Self
    where
        Q: Message + Default,
        S: UnaryService<Q, Response: Message, Future: Send + 'static> + Send + 'static,
    {
        Self(Box::new(move |request| {
            let (metadata, extensions, bytes) = request.into_parts();
            let response = decode(bytes)
                .map(|message| method.call(Request::from_parts(metadata, extensions, message)));
            Box::pin(async move { Ok(response?.await?.map(encode)) })
        }))
    }
}

impl UnaryService<Bytes> for Method {
    type Response = Bytes;
    type Future = EncodedResponse;

    fn call(&mut self, request: Request<Bytes>) -> EncodedResponse {
        (self.0)(request)
    }
}

/// The size of a client's encoded request. Interceptors find it in the extensions.
#[derive(Clone, Copy, Debug)]
pub struct RequestBytes(pub usize);

/// Encodes the request that a client sends.
pub(crate) fn encode_request(request: Request<impl Message>) -> Request<Bytes> {
    let mut request = request.map(encode);
    let bytes = RequestBytes(request.get_ref().len());
    request.extensions_mut().insert(bytes);
    request
}

fn encode(message: impl Message) -> Bytes {
    message.encode_to_vec().into()
}

/// Decodes the response that a client has received.
pub(crate) fn decode_response<A: Message + Default>(
    response: Response<Bytes>,
) -> Result<Response<A>, Status> {
    let (metadata, bytes, extensions) = response.into_parts();
    Ok(Response::from_parts(metadata, decode(bytes)?, extensions))
}

/// Decodes a message. A malformed one is the error `Internal`, as in tonic's own codec.
fn decode<M: Message + Default>(bytes: Bytes) -> Result<M, Status> {
    M::decode(bytes).map_err(|error| Status::internal(error.to_string()))
}

impl Codec for Encoded {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Encoded {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put_slice(&message);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        small_buffers()
    }
}

impl Decoder for Encoded {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }

    fn buffer_settings(&self) -> BufferSettings {
        small_buffers()
    }
}
