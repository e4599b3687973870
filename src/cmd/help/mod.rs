//! `help`: prints the help of a command or a topic.
//!
//! - [`examples`] adds examples to the commands.
//! - [`groups`] lists the commands by task.
//! - [`topics`] has the texts of the topics.
//! - [`mod@reference`] writes all of it to `docs/cli.md`.

mod examples;
mod groups;
pub(crate) mod reference;
mod topics;

use clap::Command;
pub(crate) use examples::with_examples;
use quorate_command_line::{self as command_line, Personality};
pub(crate) use topics::{SCRIPTING, TOPICS};

use super::support::{error::CliError, output};

/// Prints the help of the command at `path` below `root`. `is_client` says whether that command
/// takes the global flags.
pub(crate) fn print(
    mut root: Command,
    is_client: bool,
    personality: Personality,
    path: &[String],
    is_long: bool,
) -> Result<(), CliError> {
    let is_quorate = personality == Personality::Quorate;
    root.build();
    let path = if path == ["help"] { &[] } else { path };
    let mut command = command_line::command_at(&root, path).clone();
    if is_quorate && path.is_empty() {
        command = groups::with_groups(command);
    }
    let text = if is_long {
        command.render_long_help()
    } else {
        command.render_help()
    };
    let text = if is_quorate && console::colors_enabled() {
        text.ansi().to_string()
    } else {
        text.to_string()
    };
    let program = personality.program();
    // Usage lines written by hand begin with quorate's name.
    output::styled_line(
        text.replace("Usage: quorate ", &format!("Usage: {program} "))
            .trim_end(),
    )?;
    let shows_global_flags = is_long && !is_quorate;
    if is_client && !shows_global_flags {
        output::line(&format!(
            "\nUse \"{program} options\" for the global options"
        ))?;
    }
    if is_quorate && path.is_empty() {
        output::line(&format!(
            "Use \"quorate help TOPIC\" for a command, or for:\n  {}",
            TOPICS.map(|(name, _)| name).join(", ")
        ))?;
    }
    Ok(())
}
