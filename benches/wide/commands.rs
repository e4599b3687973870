//! Runs the commands of the rows, and the lines that prepare them.

use std::{
    env, fs,
    path::Path,
    process::{Command, Output, Stdio},
};

use anyhow::{Result, ensure};

use crate::{
    plan::{Run, Step},
    process::{COST_FILE, Cost, MEASURE},
    setup::{Programs, Setup, Side},
};

/// The exit code of a command that does not have the requested format.
const UNSUPPORTED: i32 = 4;
/// Where a line takes the flags of its format, if not at its end.
const FORMAT: &str = "$FORMAT";

/// Runs a line that is not measured.
pub(crate) fn prepare(setup: &Setup, line: &str) -> Result<()> {
    let output = sh(setup, line)?.output()?;
    ensure!(output.status.success(), "{line}: {}", last_words(&output));
    Ok(())
}

/// Runs a command. Returns `None` if it does not have the format.
pub(crate) fn measure(
    programs: &Programs,
    setup: &Setup,
    run: &Run,
    (step, arguments): (&Step, &str),
    format: &str,
) -> Result<Option<Cost>> {
    let tool = run.group.tool.as_deref().unwrap_or("etcdctl");
    let program = match setup.side {
        Side::Quorate => programs.quorate.clone(),
        Side::Etcd => programs.etcd.with_file_name(tool),
    };
    let arguments = if arguments.contains(FORMAT) {
        arguments.replace(FORMAT, format)
    } else {
        format!("{arguments} {format}")
    };
    let line = format!(
        r#"exec "$WIDE" {MEASURE} {} "$PROGRAM" {arguments}"#,
        step.endless
    );
    let in_terminal = r#"script -qec "stty cols 120 rows 40; $LINE" typescript"#;
    let output = sh(setup, if step.terminal { in_terminal } else { &line })?
        .env("LINE", &line)
        .env("WIDE", env::current_exe()?)
        .env("PROGRAM", program)
        .output()?;

    if !format.is_empty() && output.status.code() == Some(UNSUPPORTED) {
        return Ok(None);
    }
    let is_expected = output.status.success() != step.refused;
    ensure!(is_expected, "{}: {}", output.status, last_words(&output));
    let cost = fs::read(setup.folder.path().join(COST_FILE))?;
    Ok(Some(serde_json::from_slice(&cost)?))
}

/// Returns a shell in the folder of the setup, which is also its home and has `quorate`.
fn sh(setup: &Setup, line: &str) -> Result<Command> {
    let folder = setup.folder.path();
    let inherited = env::var_os("PATH").unwrap_or_default();
    let path = [folder.to_owned()].into_iter();
    let url = setup.variables.iter().find(|(name, _)| name == "URL0");
    let mut command = Command::new(Path::new("/bin/sh"));
    command
        .args(["-ec", line])
        .current_dir(folder)
        .env_clear()
        .envs(setup.variables.iter().cloned())
        .envs(url.map(|(_, url)| ("ETCDCTL_ENDPOINTS", url)))
        .env("HOME", folder)
        .env("TERM", "xterm")
        .env("EDITOR", "sed -i s/$/x/")
        .env(
            "PATH",
            env::join_paths(path.chain(env::split_paths(&inherited)))?,
        )
        .stdin(Stdio::null())
        .stdout(Stdio::null());
    Ok(command)
}

fn last_words(output: &Output) -> String {
    let text = String::from_utf8_lossy(&output.stderr);
    let lines: Vec<_> = text.lines().collect();
    let last = lines[lines.len().saturating_sub(3)..].join(" ");
    format!("{last:.300}")
}
