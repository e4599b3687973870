//! Reads the lines of an export.

use std::path::Path;

use bytes::Bytes;
use quorate_client::{gotext::parse_int, keys::requests::BATCH_BYTES_MAX};
use quorate_proto::etcdserverpb::PutRequest;
use quorate_tools::keys::{import::Line, tree};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, BufReader};

use crate::cmd::support::{
    error::{CliError, Kind},
    output::from_lossless,
};

/// A line may have this many times `--max-request-bytes`. JSON needs up to 6 bytes for one.
const LINE_BYTES_PER_BYTE: u64 = 8;

pub(super) struct Input<'p> {
    path: &'p Path,
    reader: BufReader<Box<dyn AsyncRead + Unpin>>,
    line_number: u64,
    line_bytes_max: u64,
}

impl<'p> Input<'p> {
    pub(super) async fn open(path: &'p Path, request_bytes_max: usize) -> Result<Self, CliError> {
        let source: Box<dyn AsyncRead + Unpin> = match path.to_str() {
            Some("-") => Box::new(tokio::io::stdin()),
            _ => Box::new(
                tokio::fs::File::open(path)
                    .await
                    .map_err(CliError::of_file(path))?,
            ),
        };
        Ok(Self {
            path,
            reader: BufReader::with_capacity(BATCH_BYTES_MAX, source),
            line_number: 0,
            line_bytes_max: (request_bytes_max as u64).saturating_mul(LINE_BYTES_PER_BYTE),
        })
    }

    /// Returns the next line that is not blank, or `None` at the end. Fails on a line that is too
    /// long or malformed.
    pub(super) async fn next(&mut self) -> Result<Option<Line>, CliError> {
        let mut line = Vec::new();
        while line.trim_ascii().is_empty() {
            line.clear();
            self.line_number += 1;
            let read = (&mut self.reader)
                .take(self.line_bytes_max)
                .read_until(b'\n', &mut line)
                .await;
            if read.map_err(CliError::of_file(self.path))? == 0 {
                return Ok(None);
            }
        }
        let was_cut = line.len() as u64 == self.line_bytes_max;
        let parsed = if was_cut {
            Err(format!(
                "longer than {} bytes; see --max-request-bytes",
                self.line_bytes_max
            ))
        } else {
            parse(&line)
        };
        parsed.map(Some).map_err(|reason| {
            CliError::new(
                Kind::InvalidInput,
                format!("line {}: {reason}", self.line_number),
            )
        })
    }
}

fn parse(line: &[u8]) -> Result<Line, String> {
    let record: Value = serde_json::from_slice(line.trim_ascii_end())
        .map_err(|error| format!("invalid JSON at column {}", error.column()))?;
    let field = |name: &str| {
        from_lossless(&record[name])
            .ok_or_else(|| format!(r#""{name}" must be a string or {{"base64": "..."}}"#))
    };
    let ttl = match &record["expires_millis"] {
        Value::Null => None,
        ttl => Some(
            ttl.as_u64()
                .ok_or(r#""expires_millis" must be a number of milliseconds since 1970"#)?,
        ),
    };
    if record["key"].is_null() && !record["directory"].is_null() {
        let key = Bytes::from(field("directory")?);
        if !key.strip_suffix(b"/").is_some_and(tree::is_path) {
            return Err(r#""directory" must be a path with a final slash, such as "/a/b/""#.into());
        }
        let is_partial = record["partial"] == true;
        return Ok(Line {
            put: PutRequest {
                key,
                ..Default::default()
            },
            is_directory: true,
            is_partial,
            ttl,
        });
    }
    let key = field("key")?;
    if key.is_empty() {
        return Err("the key is empty".into());
    }
    let lease = match &record["lease"] {
        Value::Null => 0,
        id => id
            .as_str()
            .and_then(|id| parse_int(id, 16).ok())
            .ok_or(r#""lease" must be a string of hexadecimal digits"#)?,
    };
    if ttl.is_some() && !tree::is_path(&key) {
        return Err(r#"a key with "expires_millis" must be a path, such as "/a/b""#.into());
    }
    let put = PutRequest {
        key: key.into(),
        value: field("value")?.into(),
        lease,
        ..Default::default()
    };
    Ok(Line {
        put,
        is_directory: false,
        is_partial: false,
        ttl,
    })
}
