//! `quorate serve`: starts a server from flags, environment variables or a configuration file.
//!
//! ```text
//! settings   command line ─┐
//! env        variables ────┼─► Settings ─► config ─► ServerConfig ─► startup::run
//! file       YAML ─────────┘                 └─────► LogConfig ────► logging
//! ```
//!
//! - [`mod@flags`] defines every flag once, with its type. [`flag`] has the parts of a definition,
//!   and [`help`] prints them. [`former_flags`] has the flags of earlier releases of etcd.
//! - [`config`] checks the values together, with [`tls`], [`users`], [`discovery`] and
//!   [`gates`] for their groups of flags.
//! - [`signals`] stops the server, and [`restart`] starts it again for a repair.
//!
//! Exit codes: 0 after a normal stop, for help and for the version; 2 for a mistake on the command
//! line, with the usage; 1 for everything else, with one line on stderr and in the log.

mod config;
mod discovery;
mod env;
mod error;
mod file;
mod flag;
mod flags;
mod former_flags;
mod gates;
mod help;
mod restart;
mod settings;
mod signals;
mod tls;
mod users;
mod version;
mod yaml;

use std::{
    ffi::OsString,
    io::{IsTerminal, Write},
    path::Path,
    process::ExitCode,
    sync::Arc,
};

pub(super) use config::initial_cluster;
pub(crate) use help::command;
use quorate_core::{config::limits, startup};
use settings::{Action, Settings};

use super::support::logging::{EXIT, FATAL, LogConfig, LogFormat, LogOutput};

/// The name under which the server was started.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Program {
    Quorate,
    Etcd,
}

/// Runs a server with the arguments after the program's or subcommand's name.
pub(crate) fn run(program: Program, args: &[OsString]) -> ExitCode {
    let (settings, action) = match Settings::from_args(args) {
        Ok(read) => read,
        Err(error) => return error.hint(help::USAGE).report(),
    };
    if action == Action::Help {
        return print(&help::text());
    }
    if settings.get(flags::VERSION) {
        return print(&version::text());
    }
    match start(program, settings) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // Scripts delete the data directory after the level `fatal`. So it is only for a member
            // that has no data, or that its cluster has removed.
            if matches!(
                error.downcast_ref(),
                Some(startup::ServeError::Join(_) | startup::ServeError::Removed { .. })
            ) {
                tracing::error!(target: FATAL, %error, "the server cannot continue");
            } else {
                tracing::error!(target: EXIT, %error, "the server cannot continue");
            }
            // The log may go to a file, and may be the cause of the failure. So the error is also
            // printed to stderr.
            print_error(&format!("Error: {error}\n"));
            ExitCode::FAILURE
        }
    }
}

fn start(program: Program, mut settings: Settings) -> anyhow::Result<()> {
    let read = add_other_sources(&mut settings)
        .map(|warnings| [warnings, former_flags::pass_on(&mut settings)].concat());
    // An error in the settings is logged too, with the default log configuration.
    let log = if read.is_ok() {
        config::log_config(&settings)
    } else {
        Ok(LogConfig::default())
    };
    let mut in_effect = log.clone().unwrap_or_default();
    if program == Program::Quorate
        && settings.source(flags::LOG_FORMAT).is_none()
        && in_effect.outputs.iter().all(is_terminal)
    {
        in_effect.format = LogFormat::Terminal {
            colour: std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty()),
        };
    }
    let set_log_level = Arc::new(super::support::logging::install(&in_effect)?);
    let mut warnings = read?;
    log?;
    let server = config::server_config(&settings, &mut warnings);
    for warning in &warnings {
        tracing::warn!("{warning}");
    }
    let mut server = server?;
    if settings.source(flags::ENABLE_V2).is_none() {
        // An operator who expects etcd, or turns the JSON gateway off, expects no keys at `/v2/`.
        server.http_keys = program == Program::Quorate && server.json_gateway;
    }
    tracing::info!(
        "etcd-version" = limits::SERVER_VERSION,
        version = env!("CARGO_PKG_VERSION"),
        name = server.name,
        "data-dir" = %server.data_dir.display(),
        "starting the server"
    );
    let stop = startup::CancellationToken::new();
    let signalled = signals::watch(stop.clone())?;
    match startup::run(
        server,
        stop,
        startup::Hooks {
            ready: super::support::notify::notify_ready,
            set_log_level,
        },
    ) {
        Err(startup::ServeError::Damaged(reason)) if !signalled.is_cancelled() => {
            anyhow::bail!(
                "{reason}; start this member again to repair it ({})",
                restart::restart()
            )
        }
        ended => Ok(ended?),
    }
}

fn is_terminal(output: &LogOutput) -> bool {
    match output {
        LogOutput::Stderr => std::io::stderr().is_terminal(),
        LogOutput::Stdout => std::io::stdout().is_terminal(),
        LogOutput::File(_) => false,
    }
}

/// Reads the configuration file, if one is given, or else the environment. Returns warnings.
fn add_other_sources(settings: &mut Settings) -> Result<Vec<String>, error::ConfigError> {
    let from_environment = || std::env::vars_os();
    let path = match settings.get(flags::CONFIG_FILE) {
        path if path.is_empty() => from_environment()
            .find(|(name, _)| name == "ETCD_CONFIG_FILE")
            .map(|(_, path)| path),
        path => Some(path.into()),
    };
    match path.filter(|path| !path.is_empty()) {
        None => env::apply(settings, from_environment()),
        Some(path) => {
            let (read, mut warnings) = file::read(Path::new(&path))?;
            let given = std::mem::replace(settings, read);
            for flag in flags::settable()
                .filter(|flag| ![flags::CONFIG_FILE.name, flags::VERSION.name].contains(&flag.name))
            {
                let on_command_line = given.source(flag).map(|_| format!("--{}", flag.name));
                let variable = Some(flag.env_name())
                    .filter(|name| std::env::var_os(name).is_some_and(|value| !value.is_empty()));
                let ignored = on_command_line.into_iter().chain(variable);
                warnings.extend(ignored.map(|name| {
                    format!(
                        "{name} is ignored, because all settings come from the configuration file"
                    )
                }));
            }
            settings.leftover = given.leftover;
            settings.command_line = given.command_line;
            Ok(warnings)
        }
    }
}

/// Writes to stdout. A closed stdout is no error.
fn print(text: &str) -> ExitCode {
    match std::io::stdout().write_all(text.as_bytes()) {
        Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => {
            print_error(&format!("Error: can't write to stdout: {error}\n"));
            ExitCode::FAILURE
        }
        _ => ExitCode::SUCCESS,
    }
}

/// Writes to stderr. If that fails, the exit code still reports the failure.
fn print_error(text: &str) {
    drop(std::io::stderr().write_all(text.as_bytes()));
}
