//! Frames of HTTP/2, for clients that no library can play. Source: RFC 9113.

pub const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// Builds a frame: length, kind, flags, stream, payload.
pub fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    [
        &(payload.len() as u32).to_be_bytes()[1..],
        &[kind, flags],
        &stream.to_be_bytes(),
        payload,
    ]
    .concat()
}

/// Returns the frame that begins a call of a method of the KV service.
pub fn call_headers(stream: u32, method: &str, authority: &str) -> Vec<u8> {
    let field = |(name, value): (&str, &str)| {
        [
            &[0, name.len() as u8],
            name.as_bytes(),
            &[value.len() as u8],
            value.as_bytes(),
        ]
        .concat()
    };
    let fields = [
        (":method", "POST"),
        (":scheme", "http"),
        (":path", &format!("/etcdserverpb.KV/{method}")),
        (":authority", authority),
        ("content-type", "application/grpc"),
    ];
    frame(1, 4, stream, &fields.map(field).concat())
}

/// Returns the frame that ends a call's request. The message must be shorter than 256 bytes.
pub fn last_message(stream: u32, message: &impl prost::Message) -> Vec<u8> {
    let message = message.encode_to_vec();
    let prefix = [0, 0, 0, 0, message.len() as u8];
    frame(0, 1, stream, &[&prefix, &message[..]].concat())
}
