//! A gRPC codec for responses that are already encoded.

use std::marker::PhantomData;

use bytes::{BufMut, Bytes};
use prost::Message;
use tonic::{
    Status,
    codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder},
};

/// An encoded protobuf message, or one that is encoded in part.
pub trait RawMessage: Send + 'static {
    /// Number of bytes that [`Self::write`] writes.
    fn encoded_len(&self) -> usize;
    fn write(&self, out: &mut impl BufMut);
}

impl RawMessage for Bytes {
    fn encoded_len(&self) -> usize {
        self.len()
    }

    fn write(&self, out: &mut impl BufMut) {
        out.put_slice(self);
    }
}

/// A message in several parts.
impl RawMessage for Vec<Bytes> {
    fn encoded_len(&self) -> usize {
        self.iter().map(Bytes::len).sum()
    }

    fn write(&self, out: &mut impl BufMut) {
        for part in self {
            out.put_slice(part);
        }
    }
}

/// Sends encoded messages of type `E`, and decodes messages of type `D` with prost.
pub(crate) struct RawCodec<E, D>(PhantomData<(E, D)>);

impl<E, D> Default for RawCodec<E, D> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<E: RawMessage, D: Message + Default + Send + 'static> Codec for RawCodec<E, D> {
    type Encode = E;
    type Decode = D;
    type Encoder = RawEncoder<E>;
    type Decoder = ProstDecoder<D>;

    fn encoder(&mut self) -> Self::Encoder {
        RawEncoder(PhantomData)
    }

    fn decoder(&mut self) -> Self::Decoder {
        ProstDecoder(PhantomData)
    }
}

/// Encoder of [`RawCodec`].
pub(crate) struct RawEncoder<E>(PhantomData<E>);

impl<E: RawMessage> Encoder for RawEncoder<E> {
    type Item = E;
    type Error = Status;

    fn encode(&mut self, message: E, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        out.reserve(message.encoded_len());
        message.write(out);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        small_buffers()
    }
}

/// Decoder of [`RawCodec`].
pub(crate) struct ProstDecoder<D>(PhantomData<D>);

impl<D: Message + Default> Decoder for ProstDecoder<D> {
    type Item = D;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<D>, Status> {
        D::decode(from).map(Some).map_err(|error| Status::internal(error.to_string()))
    }

    fn buffer_settings(&self) -> BufferSettings {
        small_buffers()
    }
}

/// Buffers begin small, because there may be 100,000 streams. Messages are joined up to 32 KiB.
fn small_buffers() -> BufferSettings {
    BufferSettings::new(256, 32 * 1024)
}
