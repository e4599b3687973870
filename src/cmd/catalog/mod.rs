//! The list of all commands, for the program and for the shell.
//!
//! - To add a client command, add a variant to [`Verb`] and an arm to [`dispatch`].
//! - A command without the global flags is one of [`TOOLS`]. Add it to that list, to
//!   [`definitions()`], and to `run_tool` in `cmd/mod.rs`.

mod definitions;
mod verbs;

#[cfg(test)]
pub(super) use definitions::full_definitions;
pub(super) use definitions::{
    TOOLS, definitions, help_definitions, parser_definitions, parser_definitions_for, print_help,
    run_help, verb_definitions,
};
pub(super) use verbs::{Cli, Verb, dispatch};
