//! Builds the published binary with profile-guided optimisation.
//!
//! 1. A first binary is built that counts how often each branch runs.
//! 2. It serves the loads of [`training`]. Each process writes its counts when it ends.
//! 3. `llvm-profdata` merges the counts into a profile.
//! 4. The compiler builds the binary again, and optimises it for that profile.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};

use crate::{commands::run, training};

/// Builds `dist/quorate` in the target directory, for the platform of this machine.
pub(crate) fn build() -> Result<()> {
    let llvm_profdata = find_llvm_profdata()?;
    let target_dir = match env::var_os("CARGO_TARGET_DIR") {
        Some(path) => std::path::absolute(path)?,
        None => workspace().join("target"),
    };

    eprintln!("Building a binary that records a profile");
    let instrumented = cargo_build(&target_dir, "-Cprofile-generate")?;

    eprintln!("Recording the profile");
    let scratch = tempfile::tempdir_in(&target_dir)?;
    let counts_dir = training::record(&instrumented, scratch.path())?;
    let profile = target_dir.join("dist/quorate.profdata");
    run(Command::new(llvm_profdata)
        .args(["merge", "--output"])
        .arg(&profile)
        .arg(counts_dir))?;
    scratch.close()?;

    eprintln!("Building with the profile");
    let optimised = cargo_build(&target_dir, &format!("-Cprofile-use={}", profile.display()))?;
    let published = target_dir.join("dist/quorate");
    fs::copy(optimised, &published)
        .with_context(|| format!("cannot write {}", published.display()))?;
    println!("{}", published.display());
    Ok(())
}

/// Builds the binary with one more flag for the compiler, and returns its path.
fn cargo_build(target_dir: &Path, flag: &str) -> Result<PathBuf> {
    let given_flags = env::var("RUSTFLAGS").unwrap_or_default();
    let mut flags: Vec<&str> = given_flags.split_whitespace().collect();
    flags.push(flag);

    // With an explicit target, cargo does not pass the flags to build scripts and macros.
    let platform = run(Command::new("rustc").arg("--print=host-tuple"))?;
    run(Command::new(env!("CARGO"))
        .current_dir(workspace())
        .args(["build", "--locked", "--profile=dist", "--package=quorate"])
        .args(["--target", &platform])
        .env("CARGO_TARGET_DIR", target_dir)
        // AWS-LC takes its entropy from the system. Measuring the CPU's jitter as well would cost
        // each command about 70 ms at its first TLS handshake.
        .env("AWS_LC_SYS_NO_JITTER_ENTROPY", "1")
        // The binary must not need a copy of AWS-LC that this machine has installed.
        .env("AWS_LC_SYS_USE_SYSTEM", "0")
        // This form of RUSTFLAGS allows spaces in a path.
        .env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f")))?;
    Ok(target_dir.join(platform).join("dist/quorate"))
}

/// Returns the toolchain's `llvm-profdata`. That of another LLVM version cannot read the counts.
fn find_llvm_profdata() -> Result<PathBuf> {
    let libraries = run(Command::new("rustc").arg("--print=target-libdir"))?;
    let program = Path::new(&libraries).with_file_name("bin/llvm-profdata");
    ensure!(
        program.exists(),
        "{} is missing: run `rustup component add llvm-tools`",
        program.display()
    );
    Ok(program)
}

fn workspace() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("this package is in the workspace")
}
