//! `--version`: the four lines that tools expect from etcd.

use quorate_core::config::limits;

/// Returns the four lines. Installers read the first one before every start.
pub(crate) fn text() -> String {
    format!(
        "etcd Version: {}\nGit SHA: quorate-{}\nGo Version: none\nGo OS/Arch: {}/{}\n",
        limits::SERVER_VERSION,
        env!("CARGO_PKG_VERSION"),
        go_os(),
        go_arch(),
    )
}

fn go_os() -> &'static str {
    match std::env::consts::OS {
        "macos" => "darwin",
        os => os,
    }
}

fn go_arch() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "x86" => "386",
        "aarch64" => "arm64",
        "powerpc64" => "ppc64le",
        arch => arch,
    }
}
