//! The one binary of Quorate, a replicated key-value store with the etcd v3 API.
//!
//! Everything that it does is a command in [`cmd`]. The server is in the crate [`quorate_core`].
//!
//! The commands are no library, because cargo would compile all tests in `tests/` again after each
//! change of a library.

use std::process::ExitCode;

use quorate_command_line::Invocation;

#[path = "../cmd/mod.rs"]
mod cmd;

fn main() -> ExitCode {
    quorate_allocator::set_purge_delay(quorate_allocator::PURGE_DELAY_MAX);
    quorate_platform::treat_signals_as_go_does();
    cmd::run(&Invocation::of_process())
}
