//! Commands that block the test until they end, and must succeed.

use std::{
    ffi::OsStr,
    path::Path,
    process::{Command, Stdio},
};

use super::Member;

/// Copies the program under test to `path`, for users who may not read the build directory.
///
/// Another process writes the copy. A child of this one could inherit the open file for a moment,
/// and Linux refuses to run a file that is open for writing.
pub fn copy_program(path: &Path) {
    let program = Path::new(env!("CARGO_BIN_EXE_quorate"));
    run("cp".as_ref(), &[program, path]);
}

/// Runs a command that must succeed. Returns its output.
pub fn run(program: &Path, args: &[impl AsRef<OsStr>]) -> String {
    let output = Command::new(program)
        .args(args)
        .stdin(Stdio::null())
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}: {}",
        program.display(),
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap()
}

pub fn quorate(args: &[&str]) -> String {
    run(Path::new(env!("CARGO_BIN_EXE_quorate")), args)
}

/// Runs a command that makes the directory of a member that has not started yet.
pub fn make_dir(command: &[&str], member: &Member) {
    run(
        Path::new(env!("CARGO_BIN_EXE_quorate")),
        &member.creation_flags(command),
    );
}
