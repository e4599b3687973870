//! The marks that tell a whole export from a cut one.
//!
//! They are white space at the ends of the first and the last line. An extra line or field would
//! reach each program that reads an export, and a filter would keep one mark without the other.
//! `jq` drops both, and a file without marks is taken as whole.

/// Follows the first record of an export.
pub const BEGIN: &str = " \t ";
/// Follows the last record of an export. An export without records has only this.
pub const END: &str = "\t\t ";

/// Adds the marks to an export. It holds back each last line end, because [`END`] may precede it.
pub struct Marker {
    /// Whether a record has been written.
    pub has_begun: bool,
}

impl Marker {
    /// Returns the text to write for some whole lines.
    pub fn add(&mut self, lines: &str) -> String {
        let mut text = String::with_capacity(lines.len() + BEGIN.len());
        for line in lines.lines() {
            if self.has_begun {
                text.extend(["\n", line]);
            } else {
                text.extend([line, BEGIN]);
                self.has_begun = true;
            }
        }
        text
    }

    /// Returns the text that completes the export.
    pub fn end(self) -> String {
        if self.has_begun {
            format!("{END}\n")
        } else {
            END.to_owned()
        }
    }
}

/// Finds the marks in JSON. A string of JSON cannot contain a tab, so no value looks like a mark.
#[derive(Clone, Copy, Default)]
pub(super) struct Marks {
    recent: [u8; 4],
    /// The exports that have begun and not ended. Several of them may be joined, or sorted.
    open: i64,
}

impl Marks {
    pub(super) fn scan(&mut self, bytes: &[u8]) {
        // Each mark has a tab in its middle, so most of the input need not be looked at.
        let has_tab = self.recent[3] == b'\t' || memchr::memchr(b'\t', bytes).is_some();
        let skipped = if has_tab {
            0
        } else {
            bytes.len().saturating_sub(self.recent.len())
        };
        for byte in &bytes[skipped..] {
            let [_, before, first, second] = self.recent;
            self.recent = [before, first, second, *byte];
            if *byte != b' ' || second != b'\t' {
                continue;
            }
            match (before, &self.recent[1..]) {
                (b'}', mark) if mark == BEGIN.as_bytes() => self.open += 1,
                (b'}' | b' ', mark) if mark == END.as_bytes() => self.open -= 1,
                _ => {}
            }
        }
    }

    /// Whether an export has begun and not ended.
    pub(super) fn is_cut(self) -> bool {
        self.open > 0
    }
}
