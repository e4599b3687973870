//! Builds the published binaries. That for x86-64 has profile-guided optimisation:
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

use crate::{commands::run, paths::target_dir, tools::Tools, training};

pub(crate) const X86_64: &str = "x86_64-unknown-linux-gnu";
pub(crate) const ARM64: &str = "aarch64-unknown-linux-gnu";

/// The binaries run with glibc 2.28, which RHEL 8 and Debian 10 have.
const GLIBC_MINOR: u32 = 28;

/// Builds `dist/quorate` in the target directory.
pub(crate) fn build_x86_64() -> Result<PathBuf> {
    let tools = Tools::for_building()?;
    let profile = record_profile(&tools)?;

    eprintln!("Building for x86-64 with the profile");
    let flag = format!("-Cprofile-use={}", profile.display());
    // Zig would remove the symbols together with the debug information.
    run(&mut build(&tools, X86_64, &[&flag, "-Cstrip=none"])?)?;
    check_profile_applies(&tools, &profile)?;
    publish(&tools, X86_64, "quorate")
}

/// Builds `dist/quorate-arm64` in the target directory, without a profile.
pub(crate) fn build_arm64() -> Result<PathBuf> {
    let tools = Tools::for_building()?;

    eprintln!("Building for arm64");
    run(&mut build(&tools, ARM64, &[])?)?;
    publish(&tools, ARM64, "quorate-arm64")
}

fn record_profile(tools: &Tools) -> Result<PathBuf> {
    eprintln!("Building a binary that records a profile");
    // This binary needs no link-time optimisation. Turning it off in cargo's profile would change
    // the names of all symbols, and the second build would find no counts for them.
    let flags = [
        "-Cprofile-generate",
        "-Clto=off",
        "-Clinker-plugin-lto=no",
        // Zig does not understand the option that links the code for counting.
        "-Clinker=cc",
    ];
    run(&mut build(tools, X86_64, &flags)?)?;

    eprintln!("Recording the profile");
    let scratch = tempfile::tempdir_in(target_dir()?)?;
    let counts_dir = training::record(&built_binary(X86_64)?, scratch.path())?;
    let profile = target_dir()?.join("dist/quorate.profdata");
    run(tools
        .command("llvm-profdata")?
        .args(["merge", "--output"])
        .arg(&profile)
        .arg(counts_dir))?;
    scratch.close()?;
    Ok(profile)
}

/// Checks that both builds have given the root crate's functions the same names.
///
/// The compiler silently ignores counts with other names. The names differ, for example, between
/// `cargo build` and `cargo zigbuild`.
fn check_profile_applies(tools: &Tools, profile: &Path) -> Result<()> {
    // In a symbol, the name of a crate follows its hash, an underscore and its length.
    const ROOT_CRATE: &str = "_7quorate";
    let counted = run(tools
        .command("llvm-profdata")?
        .args(["show", "--function", ROOT_CRATE])
        .arg(profile))?;
    let symbols = run(tools.command("llvm-nm")?.arg(built_binary(X86_64)?))?;
    // Link-time optimisation appends a dot and a number to some names.
    let mut names = symbols.split([' ', '.', '\n']);
    ensure!(
        names.any(|name| name.contains(ROOT_CRATE) && counted.contains(&format!("{name}:"))),
        "the profile had no effect, because the two builds name their functions differently"
    );
    Ok(())
}

/// Returns the command that builds the binary, with more flags for the compiler.
fn build(tools: &Tools, target: &str, more_flags: &[&str]) -> Result<Command> {
    let given_flags = env::var("RUSTFLAGS").unwrap_or_default();
    let mut flags: Vec<&str> = given_flags.split_whitespace().collect();
    flags.extend(more_flags);

    let mut command = tools.command("cargo-zigbuild")?;
    command
        .args(["build", "--locked", "--profile=dist", "--package=quorate"])
        // With an explicit target, cargo does not pass the flags to build scripts and macros.
        .args(["--target", &format!("{target}.2.{GLIBC_MINOR}")])
        .env("CARGO_TARGET_DIR", target_dir()?)
        // The binary must not need a copy of AWS-LC that this machine has installed.
        .env("AWS_LC_SYS_USE_SYSTEM", "0")
        // This form of RUSTFLAGS allows spaces in a path.
        .env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f"));
    Ok(command)
}

fn built_binary(target: &str) -> Result<PathBuf> {
    Ok(target_dir()?.join(target).join("dist/quorate"))
}

/// Checks the symbol versions of a built binary, and copies it to `dist/NAME`.
fn publish(tools: &Tools, target: &str, name: &str) -> Result<PathBuf> {
    let binary = built_binary(target)?;
    let needed = needed_glibc_minor(tools, &binary)?;
    ensure!(
        needed <= GLIBC_MINOR,
        "{} needs glibc 2.{needed}, but must run with 2.{GLIBC_MINOR}",
        binary.display()
    );
    let published = target_dir()?.join("dist").join(name);
    fs::copy(binary, &published)
        .with_context(|| format!("cannot write {}", published.display()))?;
    Ok(published)
}

/// Returns the minor version of the oldest glibc that can load a binary.
pub(crate) fn needed_glibc_minor(tools: &Tools, binary: &Path) -> Result<u32> {
    let headers = run(tools
        .command("llvm-objdump")?
        .arg("--private-headers")
        .arg(binary))?;
    highest_glibc_minor(&headers).with_context(|| format!("cannot check {}", binary.display()))
}

fn highest_glibc_minor(headers: &str) -> Result<u32> {
    let mut minors = Vec::new();
    for name in headers
        .split_whitespace()
        .filter(|word| word.starts_with("GLIBC_"))
    {
        let minor = name.split('.').nth(1);
        minors.push(
            minor
                .with_context(|| format!("{name} has no number"))?
                .parse()?,
        );
    }
    minors.into_iter().max().context("it does not use glibc")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn symbol_versions_are_compared_as_numbers() {
        let headers = "02 GLIBC_2.2.5\n03 GLIBC_2.34\n04 GLIBC_2.9\n05 GCC_4.40";
        assert_eq!(highest_glibc_minor(headers).unwrap(), 34);
    }

    #[test]
    fn unknown_or_missing_symbol_versions_are_refused() {
        assert!(highest_glibc_minor("GLIBC_2.17 GLIBC_ABI_DT_RELR").is_err());
        assert!(highest_glibc_minor("").is_err());
    }
}
