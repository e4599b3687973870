//! Makes the linker of a release build put the functions of a server next to each other.
//!
//! They are a small part of the binary. Scattered, they would keep most of its pages in memory, and
//! a request would miss more of the processor's caches. `benches/function-order.sh` writes their
//! list. If that is out of date, the binary is only a little slower.

use std::{env, fs, io, process::Command};

const FUNCTIONS: &str = include_str!("src/bin/function-order.txt");

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    if setting("PROFILE") != "release" || setting("TARGET") != "x86_64-unknown-linux-gnu" {
        return Ok(());
    }
    // Assembly code and the start of the program have no section for each function. A profile marks
    // functions as hot.
    let mut script = "SECTIONS { .text.server : { *(.text) *(.text.hot.*)\n".to_owned();
    for group in FUNCTIONS.split("\n\n") {
        let sections: Vec<_> = group
            .lines()
            .map(|name| format!(".text.{name}* .text.unlikely.{name}*"))
            .collect();
        script += &format!("*({})\n", sections.join("\n"));
    }
    let path = setting("OUT_DIR") + "/function-order.ld";
    fs::write(&path, script + "} } INSERT BEFORE .text;\n")?;
    if linker_accepts(&path)? {
        println!("cargo::rustc-link-arg-bins=-T{path}");
    } else {
        println!(
            "cargo::warning=this linker cannot order the functions; with LLD, a server needs about 5 MB less memory"
        );
    }
    Ok(())
}

/// Links an empty program with a linker script. LLD and GNU ld accept ours, and gold does not.
fn linker_accepts(script: &str) -> io::Result<bool> {
    let source = setting("OUT_DIR") + "/empty.rs";
    fs::write(&source, "fn main() {}")?;
    let linked = Command::new(setting("RUSTC"))
        .args([
            &source,
            "--out-dir",
            &setting("OUT_DIR"),
            "--target",
            &setting("TARGET"),
            &format!("-Clink-arg=-T{script}"),
        ])
        .args(env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")))
        .args(setting("CARGO_ENCODED_RUSTFLAGS").split_terminator('\x1f'))
        .output()?;
    Ok(linked.status.success())
}

fn setting(name: &str) -> String {
    env::var(name).unwrap_or_default()
}
