//! What the fuzz targets share.

pub mod database;

use std::{fs, path::Path};

/// Writes valid inputs to the corpus of a target, before libFuzzer reads it.
///
/// # Panics
/// If `accepts` returns false for one of them: the search would not get past the first checks.
pub fn write_seeds(target: &str, seeds: &[Vec<u8>], accepts: fn(&[u8]) -> bool) {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("corpus")
        .join(target);
    fs::create_dir_all(&corpus).expect("the corpus can be created");
    for (number, seed) in seeds.iter().enumerate() {
        assert!(accepts(seed), "seed {number} is refused");
        fs::write(corpus.join(format!("seed-{number}")), seed).expect("the corpus can be written");
    }
}
