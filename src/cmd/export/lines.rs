//! The lines of an export. `quorate_values::key_files` reads them.

use quorate_client::gotext::Hex16;
use quorate_escape::escape_controls;
use quorate_proto::mvccpb::KeyValue;
use quorate_tools::keys::tree::TreeEntries;
use serde_json::{Value, json};

use crate::cmd::support::output::lossless;

/// Formats the directories. Those above `prefix` are partial: the export lacks some of their keys.
pub(super) fn directory_lines(tree: &TreeEntries, prefix: &[u8]) -> String {
    let mut text = String::new();
    for (key, ttl) in &tree.directories {
        let mut line = json!({"directory": lossless(key)});
        if !key.starts_with(prefix) {
            line["partial"] = true.into();
        }
        text += &with_ttl(line, *ttl);
    }
    text
}

/// Formats keys with their values, leases and TTLs.
pub(super) fn lines(kvs: &[KeyValue], tree: &TreeEntries) -> String {
    let mut text = String::new();
    for kv in kvs {
        let mut line = json!({"key": lossless(&kv.key), "value": lossless(&kv.value)});
        if kv.lease != 0 {
            line["lease"] = Hex16(kv.lease).to_string().into();
        }
        text += &with_ttl(line, tree.ttl(kv));
    }
    text
}

/// Completes a line with its time of expiry and its line break.
fn with_ttl(mut line: Value, ttl: Option<u64>) -> String {
    if let Some(ttl) = ttl {
        line["expires_millis"] = ttl.into();
    }
    format!("{}\n", escape_controls(&line.to_string()))
}
