//! The one binary of Quorate. Everything that it does is a command in [`cmd`].

#[path = "../cmd/mod.rs"]
mod cmd;

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    cmd::run(std::env::args_os())
}
