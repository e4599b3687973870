//! Makes the linker of a release build put the functions of a server next to each other.
//!
//! They are a small part of the binary. Scattered, they would keep most of its pages in memory, and a
//! request would miss more of the processor's caches. `benches/function-order.sh` writes their list. If
//! that is out of date, the binary is only a little slower.

use std::{env, fs, io};

const FUNCTIONS: &str = include_str!("src/bin/function-order.txt");

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    let setting = |name| env::var(name).unwrap_or_default();
    // The default linker of this target is LLD. Others refuse the script, or need minutes for it.
    let is_default_linker = setting("RUSTC_LINKER").is_empty() && !setting("CARGO_ENCODED_RUSTFLAGS").contains("link");
    if setting("PROFILE") == "release" && setting("TARGET") == "x86_64-unknown-linux-gnu" && is_default_linker {
        // Assembly code and the start of the program have no section for each function.
        let mut script = "SECTIONS { .text.server : { *(.text)\n".to_owned();
        for group in FUNCTIONS.split("\n\n") {
            let sections: Vec<_> = group.lines().map(|name| format!(".text.{name}* .text.unlikely.{name}*")).collect();
            script += &format!("*({})\n", sections.join("\n"));
        }
        let path = setting("OUT_DIR") + "/function-order.ld";
        fs::write(&path, script + "} } INSERT BEFORE .text;\n")?;
        println!("cargo::rustc-link-arg-bins=-T{path}");
    }
    Ok(())
}
