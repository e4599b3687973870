//! `txn`: runs several operations atomically, guarded by compares, read from standard input.

pub(crate) mod script;

use std::{
    io::{self, BufRead, BufReader, IsTerminal},
    sync::mpsc,
    thread,
    time::Duration,
};

use quorate_client::call;
use quorate_command_line::Personality;
use quorate_proto::etcdserverpb::TxnRequest;

use super::support::{
    args::{ignored, unused_args::UnusedArgs},
    context::Context,
    error::{CliError, Kind},
    keys::deletion,
    output::{self, Reply},
    text_input::StandardInput,
};

/// How long to wait for the end of the input. A script may keep it open until it has the result.
const END_WAIT: Duration = Duration::from_secs(1);

/// Run operations in one transaction
///
/// Reads three blocks from standard input, each ended by an empty line: compares, operations to run
/// if all of them hold, and operations to run otherwise. A compare is written as mod("key") > "0",
/// its target one of create, mod, version, value or lease; an operation is a put, get or del
/// command.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate txn [options]")]
pub(crate) struct Args {
    /// Prompt for each block
    #[arg(short, long)]
    interactive: bool,

    #[command(flatten)]
    unused: UnusedArgs,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        if !self.unused.args.is_empty() {
            return Err(CliError::bad_args("txn command does not accept argument"));
        }
        let session = context.session()?;
        let mut input = BufReader::new(StandardInput);
        let request = read(&mut input, self.interactive, context.personality)?;
        // A person, or a script for etcdctl, may wait for the result before it ends the input.
        let reads_to_end = context.personality == Personality::Quorate
            && !self.interactive
            && !io::stdin().is_terminal();
        let has_more = if reads_to_end {
            has_text_soon(input)?
        } else {
            has_text(input.buffer())?
        };
        if has_more {
            let remedy = "Write one transaction, with no empty line inside a block";
            ignored::report(
                context.personality,
                "the lines after the third block have no effect",
                remedy,
            )?;
        }
        deletion::confirm_transaction(context, &session.client, &request).await?;
        // Without a time limit: after a timeout it would be unknown whether the transaction was
        // executed.
        let reply = call!(session.client, AtMostOnce, kv.txn(request), until = None).await?;
        session.output.print(Reply::Txn(&reply))
    }
}

/// Reads the three blocks.
///
/// # Errors
/// A malformed line, or input that ends before the third block: exit code 3.
fn read(
    input: &mut dyn BufRead,
    interactive: bool,
    personality: Personality,
) -> Result<TxnRequest, CliError> {
    let prompt = |text| {
        if interactive {
            output::line(text)
        } else {
            Ok(())
        }
    };
    let mut request = TxnRequest::default();
    prompt("compares:")?;
    for line in block(input)? {
        request.compare.push(script::compare(&line, personality)?);
    }
    prompt("success requests (get, put, del):")?;
    for line in block(input)? {
        request.success.push(script::operation(&line, personality)?);
    }
    prompt("failure requests (get, put, del):")?;
    for line in block(input)? {
        request.failure.push(script::operation(&line, personality)?);
    }
    Ok(request)
}

/// Whether the input has anything but white space.
fn has_text(input: impl BufRead) -> Result<bool, CliError> {
    for byte in input.bytes() {
        let byte = byte.map_err(|error| CliError::caused(Kind::InvalidInput, error))?;
        if !byte.is_ascii_whitespace() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Like [`has_text`], but input that arrives after [`END_WAIT`] does not count.
fn has_text_soon(input: BufReader<StandardInput>) -> Result<bool, CliError> {
    if has_text(input.buffer())? {
        return Ok(true);
    }
    let (sender, receiver) = mpsc::channel();
    // A read cannot be cancelled. The thread ends with the input or with the process.
    thread::spawn(move || sender.send(has_text(input)));
    receiver.recv_timeout(END_WAIT).unwrap_or(Ok(false))
}

/// Reads the lines before the next empty line.
fn block(input: &mut dyn BufRead) -> Result<Vec<Vec<u8>>, CliError> {
    let mut lines = Vec::new();
    loop {
        let mut line = Vec::new();
        let read = input
            .read_until(b'\n', &mut line)
            .map_err(|error| CliError::caused(Kind::InvalidInput, error))?;
        if read == 0 || !line.ends_with(b"\n") {
            return Err(CliError::new(Kind::InvalidInput, "EOF")
                .hint("End each of the three blocks with an empty line"));
        }
        match line.trim_ascii() {
            b"" => return Ok(lines),
            text => lines.push(text.to_owned()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_text(text: &str) -> Result<TxnRequest, CliError> {
        read(&mut text.as_bytes(), false, Personality::Etcdctl)
    }

    #[test]
    fn three_blocks_make_a_transaction() {
        let request = read_text("mod(\"t\") > \"0\"\n\n  put t 2\nget t\n\nput t 3\n\n").unwrap();
        assert_eq!(
            (
                request.compare.len(),
                request.success.len(),
                request.failure.len()
            ),
            (1, 2, 1)
        );
        assert_eq!(read_text("\n\n\n").unwrap(), TxnRequest::default());
    }

    #[test]
    fn bytes_that_are_not_utf8_are_kept() {
        let mut raw = &b"value(\"\xff\") = \"\xfe\"\n\nput \xff '\xfd'\n\n\n"[..];
        let escaped = "value(\"\\xff\") = \"\\xfe\"\n\nput \"\\xff\" \"\\xfd\"\n\n\n";
        assert_eq!(
            read(&mut raw, false, Personality::Etcdctl).unwrap(),
            read_text(escaped).unwrap()
        );
    }

    #[test]
    fn an_early_end_of_input_is_invalid() {
        for text in ["", "\n\n", "\n\nput a b\n", "\n\nput a b"] {
            assert_eq!(
                read_text(text).unwrap_err().kind(),
                Kind::InvalidInput,
                "{text:?}"
            );
        }
    }
}
