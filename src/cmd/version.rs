//! `version`: prints the version of the program and of the API.

use quorate_command_line::Personality;
use quorate_core::config::limits::SERVER_VERSION as ETCD_VERSION;

use super::support::{args::unused_args::UnusedArgs, context::Context, error::CliError, output};

const API_VERSION: &str = "3.7";

/// Print the version
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate version")]
pub(crate) struct Args {
    #[command(flatten)]
    unused: UnusedArgs,
}

/// Prints the version lines of a program.
pub(crate) fn print(context: &Context) -> Result<(), CliError> {
    match context.personality {
        Personality::Etcdctl => print_etcd_program("etcdctl"),
        _ => {
            let own = env!("CARGO_PKG_VERSION");
            if context.global.output.is_some() {
                return context.output()?.rows(&[
                    output::row!["quorate" => own, "etcd" => ETCD_VERSION, "api" => API_VERSION],
                ]);
            }
            output::line(&format!(
                "quorate version: {own}\netcd version: {ETCD_VERSION}\nAPI version: {API_VERSION}"
            ))
        }
    }
}

/// Prints the version lines of one of etcd's programs.
pub(crate) fn print_etcd_program(name: &str) -> Result<(), CliError> {
    output::line(&format!(
        "{name} version: {ETCD_VERSION}\nAPI version: {API_VERSION}"
    ))
}
