//! Lets libFuzzer search the target that `QUORATE_FUZZ_TARGET` names. Without that variable, it
//! prints the names of all targets. `fuzz/run` builds and starts this program.

#![no_main]

use std::{env, fs, path::Path, process, sync::LazyLock};

use libfuzzer_sys::fuzz_target;
use quorate_fuzz::{TARGETS, Target, target};

static TARGET: LazyLock<&Target> = LazyLock::new(selected_target);

fuzz_target!(init: write_seeds(), |input: &[u8]| {
    (TARGET.check)(input);
});

#[expect(clippy::exit, reason = "the function `main` belongs to libFuzzer")]
fn selected_target() -> &'static Target {
    let Ok(name) = env::var("QUORATE_FUZZ_TARGET") else {
        for target in TARGETS {
            println!("{}", target.name);
        }
        process::exit(0);
    };
    target(&name).unwrap_or_else(|| panic!("there is no target {name}; see fuzz/README.md"))
}

/// Writes valid inputs to the corpus, before libFuzzer reads it.
fn write_seeds() {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("corpus")
        .join(TARGET.name);
    fs::create_dir_all(&corpus).expect("the corpus can be created");
    for (number, seed) in TARGET.valid_seeds().iter().enumerate() {
        fs::write(corpus.join(format!("seed-{number}")), seed).expect("the corpus can be written");
    }
}
