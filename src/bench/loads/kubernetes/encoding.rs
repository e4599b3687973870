//! Builds values in the storage format of Kubernetes: protobuf in an envelope.

use std::time::Duration;

use bytes::Bytes;
use prost::encoding::{WireType, encode_key, encode_varint, uint64};

/// An encoded protobuf message. Fields are added by their numbers.
pub(crate) struct Fields(Vec<u8>);

pub(crate) fn fields() -> Fields {
    Fields(Vec::with_capacity(512))
}

impl Fields {
    /// Adds a string or a message.
    pub(crate) fn with(mut self, field: u32, content: impl AsRef<[u8]>) -> Fields {
        encode_key(field, WireType::LengthDelimited, &mut self.0);
        encode_varint(content.as_ref().len() as u64, &mut self.0);
        self.0.extend_from_slice(content.as_ref());
        self
    }

    /// Adds fields that are encoded already.
    pub(crate) fn join(mut self, others: &Fields) -> Fields {
        self.0.extend_from_slice(&others.0);
        self
    }

    pub(crate) fn number(mut self, field: u32, number: u64) -> Fields {
        uint64::encode(field, &number, &mut self.0);
        self
    }

    /// Adds an entry of a map.
    pub(crate) fn entry(self, field: u32, key: &str, value: impl AsRef<[u8]>) -> Fields {
        self.with(field, fields().with(1, key).with(2, value))
    }

    /// Adds a time in seconds since the Unix epoch.
    pub(crate) fn time(self, field: u32, seconds: u64) -> Fields {
        self.micro_time(field, Duration::from_secs(seconds))
    }

    pub(crate) fn micro_time(self, field: u32, time: Duration) -> Fields {
        self.with(
            field,
            fields()
                .number(1, time.as_secs())
                .number(2, u64::from(time.subsec_micros()) * 1000),
        )
    }

    /// Returns this object as it is stored.
    pub(crate) fn stored(self, api_version: &str, kind: &str) -> Bytes {
        const ENVELOPE_BYTES_MAX: usize = 64;
        let mut envelope = Vec::with_capacity(self.0.len() + ENVELOPE_BYTES_MAX);
        envelope.extend_from_slice(b"k8s\0");
        Fields(envelope)
            .entry(1, api_version, kind)
            .with(2, self)
            .with(3, "")
            .with(4, "")
            .0
            .into()
    }
}

impl AsRef<[u8]> for Fields {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}
