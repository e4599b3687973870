//! Splits a PEM file into its sections, by the rules of Go's `encoding/pem`.
//!
//! A more lenient reader would trust authorities that etcd ignores.
//!
//! - The lines with `BEGIN` and `END` hold nothing else, apart from spaces at their end.
//! - The first lines of a section are headers if they have a colon. The rest is Base64.
//! - Text between the sections is ignored, and a damaged section does not affect the others.
//!
//! Unlike Go, this reader reports damaged sections. One that is commented out with `#` is not damaged.

use base64::{
    Engine, alphabet,
    engine::{GeneralPurpose, general_purpose::PAD},
};

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    PAD.with_decode_allow_trailing_bits(true),
);

/// A section of a PEM file.
pub struct PemSection {
    /// The words after `BEGIN`, such as `CERTIFICATE`.
    pub label: String,
    pub der: Vec<u8>,
}

/// Returns the sections of a file in their order. For a damaged one, it returns the reason. That
/// never quotes the file, which may hold a private key.
pub fn pem_sections(file: &[u8]) -> Vec<Result<PemSection, &'static str>> {
    let text = String::from_utf8_lossy(file);
    let lines = text.lines().map(|line| line.trim_end_matches([' ', '\t']));
    let lines: Vec<_> = lines.collect();
    let is_begin = |line: &str| line.contains(BEGIN) && !is_comment(line);
    let mut sections: Vec<_> = (0..lines.len())
        .filter(|at| is_begin(lines[*at]))
        .map(|at| parse(lines[at], &lines[at + 1..]))
        .collect();
    let has_stray_end = text.matches(END).count() > text.matches(BEGIN).count();
    let ends_in_begin = lines
        .last()
        .is_some_and(|last| last.len() > DASHES.len() && BEGIN.starts_with(last));
    if has_stray_end || ends_in_begin {
        sections.push(Err("a BEGIN line is missing or incomplete"));
    }
    sections
}

/// Whether a line is commented out. A lone carriage return may hide further lines in it.
pub(super) fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with('#') && !line.contains('\r')
}

/// Parses the section with the line `begin`. `rest` has all later lines of the file.
fn parse(begin: &str, rest: &[&str]) -> Result<PemSection, &'static str> {
    let label = begin
        .strip_prefix(BEGIN)
        .and_then(|line| line.strip_suffix(DASHES))
        .filter(|label| !label.contains(DASHES))
        .ok_or(
            "a BEGIN line is incomplete or holds more, such as an indent, a byte order mark or \
             the end of another section",
        )?;
    let end = rest
        .iter()
        .position(|line| line.starts_with(END) || line.contains(BEGIN))
        .filter(|end| rest[*end] == format!("{END}{label}{DASHES}"))
        .ok_or("a BEGIN line has no matching END line")?;
    let content = rest[..end].iter().skip_while(|line| line.contains(':'));
    let digits: String = content.flat_map(|it| it.split_ascii_whitespace()).collect();
    let der = BASE64
        .decode(digits)
        .map_err(|_| "the text between BEGIN and END is not Base64")?;
    Ok(PemSection {
        label: label.to_owned(),
        der,
    })
}
