//! Shows the difference between two values, line by line.

use std::time::Duration;

use bytes::Bytes;
use console::{Color, style};
use serde_json::Value;
use similar::{ChangeTag, TextDiff};

use crate::cmd::support::{
    error::CliError,
    output::{self, Cell, Decode, List, Output, row},
};

/// Time limit of the search for a minimal diff. After it, the diff is correct but may be longer.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(1);
const CONTEXT_LINES: usize = 3;

/// Prints how a key goes from its old value to its new one.
pub(crate) fn print_change(
    output: &Output,
    list: &mut List<'_>,
    key: Bytes,
    values: [Option<Bytes>; 2],
    keys_only: bool,
) -> Result<(), CliError> {
    let (colour, change) = match values {
        [None, _] => (Color::Green, "added"),
        [_, None] => (Color::Red, "removed"),
        _ => (Color::Magenta, "changed"),
    };
    if output.has_layout() || keys_only {
        let mut row =
            row!["change" => Cell::Coloured(colour, change.into()), "key" => Cell::Key(key)];
        if !keys_only {
            let [old, new] = values.map(|value| value.map_or(Value::Null.into(), Cell::Value));
            row.extend([("old", old), ("new", new)]);
        }
        return list.push(row);
    }
    let [old, new] = values.map(Option::unwrap_or_default);
    let title = style(format!(
        "{change} {}",
        Cell::Key(key).display(output.decode())
    ))
    .bold();
    let lines = lines(&old, &new, output.decode(), console::colors_enabled());
    output::styled_line(format!("{title}\n{lines}").trim_end_matches('\n'))
}

/// Returns removed lines after `-` and added lines after `+`, with the lines around them.
pub(crate) fn lines(old: &[u8], new: &[u8], decode: Decode, has_colour: bool) -> String {
    let [old, new] = [old, new].map(|value| {
        if value.is_empty() {
            String::new()
        } else {
            decode.display(value) + "\n"
        }
    });
    let diff = TextDiff::configure()
        .timeout(SEARCH_TIME_MAX)
        .diff_lines(&old, &new);
    let mut groups = Vec::new();
    for group in diff.grouped_ops(CONTEXT_LINES) {
        let changes = group.iter().flat_map(|op| diff.iter_changes(op));
        let lines: Vec<_> = changes
            .map(|change| line(change.tag(), change.value(), has_colour))
            .collect();
        groups.push(lines.join("\n"));
    }
    groups.join("\n...\n")
}

/// Returns one line of a diff, with its sign.
fn line(tag: ChangeTag, text: &str, has_colour: bool) -> String {
    let text = text.trim_end_matches('\n');
    let line = style(format!("{tag}{text}")).force_styling(has_colour);
    match tag {
        ChangeTag::Delete => line.red().to_string(),
        ChangeTag::Insert => line.green().to_string(),
        ChangeTag::Equal => line.to_string(),
    }
}
