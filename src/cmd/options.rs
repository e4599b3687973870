//! `options`: the flags that every client command takes.

use clap::{Args as _, Command};
use quorate_command_line::Personality;

use super::support::{
    args::{
        global::{self, Global},
        unused_args::UnusedArgs,
    },
    error::CliError,
    output,
};

/// List the global options
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate options")]
pub(crate) struct Args {
    #[command(flatten)]
    unused: UnusedArgs,
}

/// Prints the global options.
pub(crate) fn print(personality: Personality) -> Result<(), CliError> {
    let mut command = Global::augment_args(Command::new("options").disable_help_flag(true))
        .help_template("{all-args}")
        .mut_args(|arg| global::for_program(personality, arg));
    let text = command.render_long_help().to_string();
    output::line(&format!(
        "The following options can be passed to any command:\n\n{}",
        text.trim_end()
    ))
}
