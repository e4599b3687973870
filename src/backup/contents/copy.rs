//! Copies the plain contents of an object.

use std::io::{Read, Write};

use crate::{error::Result, names::Object, store::BUFFER_BYTES};

/// Copies the plain contents of an object to a temporary file. Only an error of the reader means
/// damage.
pub(crate) fn copy_plain(object: &Object, from: &mut dyn Read, to: &mut dyn Write) -> Result<()> {
    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        match from
            .read(&mut buffer)
            .map_err(|error| object.damaged(format_args!("it is cut or changed ({error})")))?
        {
            0 => return Ok(()),
            count => to.write_all(&buffer[..count])?,
        }
    }
}
