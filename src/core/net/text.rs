//! Reads text that people have written, in the encodings in which their editors save it.
//!
//! A byte order mark is removed, and text with that of UTF-16 is converted to UTF-8. All other bytes
//! stay as they are.

use std::{
    fs::File,
    io::{self, Read},
    path::Path,
};

use encoding_rs_io::DecodeReaderBytesBuilder;

/// The reason to refuse text in an encoding that cannot be recognised, such as Windows-1252.
pub const NOT_UNICODE: &str = "the text is neither UTF-8 nor UTF-16; save it as UTF-8";

/// Decodes a stream. The first read waits for three bytes, or for the end.
pub fn reader(source: impl Read) -> impl Read {
    DecodeReaderBytesBuilder::new()
        .utf8_passthru(true)
        .strip_bom(true)
        .build(source)
}

/// Decodes the contents of a file.
pub fn decode(bytes: &[u8]) -> Vec<u8> {
    let mut text = Vec::new();
    reader(bytes)
        .read_to_end(&mut text)
        .expect("reading from memory cannot fail");
    text
}

/// Reads a whole file.
///
/// # Errors
/// If it cannot be read, or has another encoding.
pub fn read(path: &Path) -> io::Result<String> {
    let mut text = Vec::new();
    reader(File::open(path)?).read_to_end(&mut text)?;
    String::from_utf8(text).map_err(|_| io::Error::new(io::ErrorKind::InvalidData, NOT_UNICODE))
}

/// Removes the line end that a file, a template or a block of YAML has left after a setting.
pub fn without_line_end(text: &str) -> &str {
    text.trim_end_matches(['\r', '\n'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_encoding_gives_the_same_text() {
        let marked = "\u{feff}größe 🙂\r\n";
        let units = || marked.encode_utf16();
        for bytes in [
            marked.as_bytes().to_vec(),
            units().flat_map(u16::to_le_bytes).collect(),
            units().flat_map(u16::to_be_bytes).collect(),
        ] {
            assert_eq!(decode(&bytes), "größe 🙂\r\n".as_bytes());
        }
    }

    #[test]
    fn other_bytes_are_not_replaced() {
        for bytes in [&b""[..], b"a", b"gr\xf6\xdfe", b"\x30\x82\xff\xfe"] {
            assert_eq!(decode(bytes), bytes);
        }
        assert_eq!(decode(b"\xef\xbb\xbf\xf6"), b"\xf6");
    }
}
