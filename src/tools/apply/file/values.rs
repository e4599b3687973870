//! Passwords and values: in the file itself, in another file, or in a variable.

use std::{
    ffi::OsString,
    fs::File,
    io::{self, Read},
    os::unix::ffi::OsStringExt,
    path::Path,
};

use bytes::Bytes;
use quorate_net::text;

use super::yaml::{Node, from_base64};
use crate::apply::error::Result;

/// Limit for one file.
pub(in crate::apply) const FILE_BYTES_MAX: usize = 64 << 20;
/// Servers refuse a longer password, because bcrypt would ignore its end.
const PASSWORD_BYTES_MAX: usize = 72;

/// Returns the value of an environment variable.
pub(super) type Variables = fn(&str) -> Option<OsString>;

/// What a file can refer to.
#[derive(Clone, Copy)]
pub(super) struct Sources<'f> {
    /// Relative paths begin here.
    pub folder: &'f Path,
    pub variables: Variables,
}

impl Sources<'_> {
    /// Returns the value of a key. That of another file has its exact bytes.
    pub(super) fn value(self, node: &Node) -> Result<Bytes> {
        if !node.is_mapping() {
            return node.bytes();
        }
        match node.fields(&["file", "env", "base64"])?.only() {
            Some(("file", path)) => self.file(path),
            Some(("env", name)) => self.variable(name),
            Some((_, text)) => from_base64(text.text()?, &text.place),
            None => node.expected("a text, {file: PATH}, {env: NAME} or {base64: TEXT}"),
        }
    }

    /// Returns a password, without the line end that a file or a template has left.
    pub(super) fn password(self, node: &Node) -> Result<String> {
        let invalid = |reason: &str| node.place.invalid(format_args!("the password {reason}"));
        let decoded = String::from_utf8(text::decode(&self.value(node)?));
        let decoded = decoded.map_err(|_| invalid("is neither UTF-8 nor UTF-16"))?;
        match text::without_line_end(&decoded) {
            "" => Err(invalid("is empty; give one, or leave out the field")),
            password if password.len() > PASSWORD_BYTES_MAX => Err(invalid(&format!(
                "has more than {PASSWORD_BYTES_MAX} bytes; shorten it"
            ))),
            password => Ok(password.to_owned()),
        }
    }

    fn file(self, path: &Node) -> Result<Bytes> {
        let full = self.folder.join(path.name()?);
        let read = File::open(&full).and_then(read_limited);
        let unreadable = |error| format!("{}: {error}", full.display());
        Ok(read
            .map_err(|it| path.place.invalid(unreadable(it)))?
            .into())
    }

    fn variable(self, node: &Node) -> Result<Bytes> {
        let name = node.name()?;
        let value = (self.variables)(name).filter(|value| !value.is_empty());
        let value = value.ok_or_else(|| {
            let reason = format!("the variable {name} is empty or not set");
            node.place.invalid(reason)
        })?;
        Ok(value.into_vec().into())
    }
}

/// Reads all bytes, unless there are more than [`FILE_BYTES_MAX`].
pub(super) fn read_limited(source: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    source
        .take(FILE_BYTES_MAX as u64 + 1)
        .read_to_end(&mut bytes)?;
    if bytes.len() > FILE_BYTES_MAX {
        let reason = format!("it has more than {} MiB; split it", FILE_BYTES_MAX >> 20);
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, reason));
    }
    Ok(bytes)
}
