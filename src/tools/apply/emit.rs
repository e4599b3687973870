//! Writes the parts of a file for `apply`, from the scalars of [`yaml`].

use quorate_net::text::without_line_end;
use quorate_proto::authpb::permission::Type;

use super::state::KeyRange;
use quorate_values::yaml;
pub(super) use quorate_values::yaml::scalar;

pub(super) fn list(items: impl IntoIterator<Item = impl AsRef<[u8]>>) -> String {
    let items: Vec<_> = items.into_iter().map(|item| scalar(&item)).collect();
    format!("[{}]", items.join(", "))
}

/// Returns the lines of an entry at this `level` of a mapping. `value` is YAML already.
pub(super) fn entry(level: usize, name: &(impl AsRef<[u8]> + ?Sized), value: &str) -> String {
    let indent = "  ".repeat(level);
    let name = yaml::name(level, name);
    let space = if value.starts_with('\n') { "" } else { " " };
    format!("{indent}{name}:{space}{value}\n")
}

/// Returns the value that has these lines of entries.
pub(super) fn mapping(entries: &str) -> String {
    match entries.strip_suffix('\n') {
        Some(lines) => format!("\n{lines}"),
        None => "{}".to_owned(),
    }
}

/// Returns the value of a key at this `level`. A text of whole lines keeps them, for git's diffs.
pub(super) fn value(level: usize, bytes: &[u8]) -> String {
    let lines = str::from_utf8(bytes).ok().filter(|it| it.ends_with('\n'));
    let block = lines.and_then(|text| yaml::block(level, text));
    block.unwrap_or_else(|| scalar(bytes))
}

/// Returns the field of a role that states a permission, and the item of its list if it has one.
pub(super) fn permission(range: &KeyRange, kind: Type) -> (&'static str, Option<String>) {
    let field = match kind {
        Type::Read if *range == KeyRange::all() => return ("read_all", None),
        Type::Readwrite if *range == KeyRange::all() => return ("write_all", None),
        Type::Read => "read",
        Type::Readwrite => "write",
        Type::Write => "write_only",
    };
    let key = scalar(&range.key);
    let would_be_trimmed = str::from_utf8(&range.key).is_ok_and(|it| without_line_end(it) != it);
    let item = if range.end.is_empty() {
        format!("{{key: {key}}}")
    } else if *range == KeyRange::of_prefix(range.key.clone()) && !would_be_trimmed {
        key
    } else if range.end == KeyRange::NO_END {
        format!("{{from: {key}}}")
    } else {
        format!("{{from: {key}, to: {}}}", scalar(&range.end))
    };
    (field, Some(item))
}
