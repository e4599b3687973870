//! Shows the difference between two values, line by line.

use crate::cmd::support::output::Decode;
use console::style;
use similar::{ChangeTag, TextDiff};
use std::time::Duration;

/// Time limit of the search for a minimal diff. After it, the diff is correct but may be longer.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(1);
const CONTEXT_LINES: usize = 3;

/// Returns removed lines after `-` and added lines after `+`, with the lines around them.
pub(crate) fn lines(old: &[u8], new: &[u8], decode: Decode, has_colour: bool) -> String {
    let [old, new] = [old, new].map(|value| if value.is_empty() { String::new() } else { decode.display(value) + "\n" });
    let diff = TextDiff::configure().timeout(SEARCH_TIME_MAX).diff_lines(&old, &new);
    let groups = diff.grouped_ops(CONTEXT_LINES).into_iter().map(|group| {
        let lines = group.iter().flat_map(|op| diff.iter_changes(op)).map(|change| {
            let line = style(format!("{}{}", change.tag(), change.value().trim_end_matches('\n'))).force_styling(has_colour);
            match change.tag() {
                ChangeTag::Delete => line.red().to_string(),
                ChangeTag::Insert => line.green().to_string(),
                ChangeTag::Equal => line.to_string(),
            }
        });
        lines.collect::<Vec<_>>().join("\n")
    });
    groups.collect::<Vec<_>>().join("\n...\n")
}
