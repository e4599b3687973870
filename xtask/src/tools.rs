//! Installs pinned, prebuilt tools with rustup, and from conda-forge and PyPI.

use std::{
    env,
    ffi::OsStr,
    fs::{self, File},
    path::PathBuf,
    process::Command,
};

use anyhow::{Context, Result, ensure};

use crate::{commands::run, dist::ARM64, paths};

/// Zig compiles C and links for any processor and any version of glibc.
const ZIG: &str = "ziglang==0.17.1 cargo-zigbuild==0.25.1";
const PACKAGING: &str = "syft=1.44.0 buildah=1.43.0 rpm-tools=4.20.1 kubernetes-helm=4.2.0";

/// The folders of the installed tools.
pub(crate) struct Tools {
    pub(crate) rust: PathBuf,
    pub(crate) zig: PathBuf,
    programs: Vec<PathBuf>,
}

impl Tools {
    /// Installs the compilers, unless they are there.
    pub(crate) fn for_building() -> Result<Self> {
        ensure!(
            cfg!(all(target_os = "linux", target_arch = "x86_64")),
            "releases are built on x86-64 Linux: use `cargo build --profile dist` here"
        );
        let rust = install_rust()?;
        let zig = install("zig", pip(), ZIG)?;
        let programs = vec![
            rust.join("lib/rustlib/x86_64-unknown-linux-gnu/bin"),
            zig.join("bin"),
            zig.join("ziglang"),
        ];
        Ok(Self {
            rust,
            zig,
            programs,
        })
    }

    /// Installs the compilers and the tools that make packages, unless they are there.
    pub(crate) fn for_packaging() -> Result<Self> {
        let mut tools = Self::for_building()?;
        let packaging = install("packaging", micromamba(), PACKAGING)?;
        tools.programs.push(packaging.join("bin"));
        Ok(tools)
    }

    /// Returns a command that runs in the repository, and prefers these tools to the machine's.
    pub(crate) fn command(&self, program: impl AsRef<OsStr>) -> Result<Command> {
        let inherited = env::var_os("PATH").context("PATH is not set")?;
        let folders = self
            .programs
            .iter()
            .cloned()
            .chain(env::split_paths(&inherited));
        let mut command = Command::new(program);
        command
            .current_dir(paths::workspace())
            .env("PATH", env::join_paths(folders)?)
            .env("CARGO_ZIGBUILD_ZIG_PATH", self.zig.join("ziglang/zig"))
            // cargo-zigbuild would prefer a Zig that the machine's Python has installed.
            .env("CARGO_ZIGBUILD_PYTHON_PATH", "/bin/false");
        Ok(command)
    }
}

/// Adds LLVM's tools and the standard library for arm64 to the toolchain in use, which is that of
/// `rust-toolchain.toml`. Returns its folder.
fn install_rust() -> Result<PathBuf> {
    let in_workspace = |program: &str, args: &[&str]| {
        run(Command::new(program)
            .args(args)
            .current_dir(paths::workspace()))
    };
    in_workspace("rustup", &["--quiet", "component", "add", "llvm-tools"])?;
    in_workspace("rustup", &["--quiet", "target", "add", ARM64])?;
    Ok(in_workspace("rustc", &["--print", "sysroot"])?.into())
}

/// Installs packages into a folder of this name. An outdated or unfinished folder is replaced.
fn install(name: &str, mut installer: Command, packages: &str) -> Result<PathBuf> {
    let tools_dir = paths::tools_dir()?;
    fs::create_dir_all(&tools_dir)?;
    let lock = File::create(tools_dir.join("lock"))?;
    lock.lock()?;

    let folder = tools_dir.join(name);
    let receipt = folder.join("installed");
    if receipt.exists() && fs::read_to_string(&receipt)? == packages {
        return Ok(folder);
    }
    eprintln!("Installing {}", folder.display());
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    run(installer.arg(&folder).args(packages.split(' ')))?;
    fs::write(receipt, packages)?;
    Ok(folder)
}

fn micromamba() -> Command {
    let mut command = Command::new("micromamba");
    command.args(["create", "-q", "-y", "-c", "conda-forge", "-p"]);
    command
}

fn pip() -> Command {
    let mut command = Command::new("python3");
    command.args(["-m", "pip", "install", "-q", "--no-compile", "--target"]);
    command
}
