//! What a client command gets besides its own arguments, and the client and output made from it.

use super::{
    Personality,
    args::{command_line::Line, global::Global},
    client::Client,
    error::CliError,
    output::Output,
};

/// The command line of a client command.
#[derive(Clone, Debug)]
pub struct Context {
    pub personality: Personality,
    pub global: Global,
    pub line: Line,
}

/// A client and an output, made from the global flags.
pub struct Session {
    pub client: Client,
    pub output: Output,
}

impl Context {
    /// Checks the global flags and creates the client and the output. Does not connect yet.
    ///
    /// # Errors
    /// An unknown output format or a feature that is not built (exit code 4), a malformed endpoint
    /// (1), an empty certificate flag (128).
    pub fn session(&self) -> Result<Session, CliError> {
        Ok(Session { output: self.output()?, client: Client::new(&self.global)? })
    }

    /// Only the output, for commands that create one client for each endpoint.
    ///
    /// # Errors
    /// As [`Context::session`].
    pub fn output(&self) -> Result<Output, CliError> {
        self.global.refuse_empty_files(&self.line)?;
        Ok(Output::new(self.global.format()?, self.global.hex))
    }
}
