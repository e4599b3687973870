//! Writes CSV that runs nothing in a spreadsheet, and that can be read back to the same bytes.
//!
//! | bytes | cell |
//! |---|---|
//! | text that could begin a formula, also after apostrophes | the text after an apostrophe |
//! | binary data, control characters, or text that looks like this form | `{"base64":"…"}` |
//! | other text | the text |

use base64::{Engine, prelude::BASE64_STANDARD};
use csv::{QuoteStyle, WriterBuilder};
use memchr::memchr2;
use quorate_escape::is_safe;

/// Each row gets a new writer, which fills its buffer with zeros. So the buffer is small.
const BUFFER_BYTES: usize = 1024;
/// The characters with which a spreadsheet begins a formula. Some accept the wide forms.
const FORMULA_SIGNS: [char; 9] = ['=', '+', '-', '@', '\t', '＝', '＋', '－', '＠'];
const BASE64_START: &str = r#"{"base64":""#;
const BASE64_END: &str = r#""}"#;

/// Formats a row with its line end. All CSV of the program is written by this function.
pub fn row(cells: impl IntoIterator<Item = impl AsRef<[u8]>>) -> String {
    const IN_MEMORY: &str = "a row of text is written to memory";
    let cells: Vec<_> = cells.into_iter().map(|it| cell(it.as_ref())).collect();
    // A spreadsheet may split at other separators, and a space at an end could be padding.
    let is_unclear =
        |cell: &String| memchr2(b';', b'\t', cell.as_bytes()).is_some() || cell.trim() != cell;
    let style = if cells.iter().any(is_unclear) {
        QuoteStyle::NonNumeric
    } else {
        QuoteStyle::Necessary
    };
    let mut writer = WriterBuilder::new()
        .quote_style(style)
        .buffer_capacity(BUFFER_BYTES)
        .from_writer(Vec::new());
    writer.write_record(cells).expect(IN_MEMORY);
    String::from_utf8(writer.into_inner().expect(IN_MEMORY)).expect(IN_MEMORY)
}

/// Returns the bytes that the text of a cell stands for.
pub(crate) fn cell_bytes(text: &str) -> Vec<u8> {
    let guarded = text.strip_prefix('\'').filter(|rest| begins_formula(rest));
    from_base64(text).unwrap_or_else(|| guarded.unwrap_or(text).into())
}

fn cell(bytes: &[u8]) -> String {
    let text = str::from_utf8(bytes).ok();
    match text.filter(|text| is_safe(text) && from_base64(text).is_none()) {
        Some(text) if begins_formula(text) && !is_negative_number(text) => format!("'{text}"),
        Some(text) => text.to_owned(),
        None => [BASE64_START, &BASE64_STANDARD.encode(bytes), BASE64_END].concat(),
    }
}

fn begins_formula(text: &str) -> bool {
    let is_skipped = |sign: char| sign == '\'' || (sign.is_whitespace() && sign != '\t');
    text.trim_start_matches(is_skipped)
        .starts_with(FORMULA_SIGNS)
}

fn is_negative_number(text: &str) -> bool {
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|it| it.is_ascii_digit());
    text.strip_prefix('-')
        .is_some_and(|number| number.splitn(2, '.').all(is_digits))
}

fn from_base64(text: &str) -> Option<Vec<u8>> {
    let digits = text.strip_prefix(BASE64_START)?.strip_suffix(BASE64_END)?;
    BASE64_STANDARD.decode(digits).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_cell_reverses_the_direction_of_text() {
        let text = "a\u{202e}b";
        assert!(row([text]).is_ascii() && crate::plain::field(text.as_bytes()).is_ascii());
    }

    #[test]
    fn no_cell_begins_a_formula() {
        assert_eq!(
            row(["=1+1", "+1", "-1+1", "@A1", "'=1", "'a", "-1.5", "a-b"]),
            "'=1+1,'+1,'-1+1,'@A1,''=1,'a,-1.5,a-b\n"
        );
        assert_eq!(row([" =1", "a;=1", "2"]), "\"' =1\",\"a;=1\",2\n");
        assert_eq!(row(["\r=1"]), "\"{\"\"base64\"\":\"\"DT0x\"\"}\"\n");
    }
}
