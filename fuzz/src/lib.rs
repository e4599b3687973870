//! Fuzz targets for the code that reads bytes from outside.
//!
//! `cargo test` runs each target on a fixed series of changed seeds. `fuzz/run` searches with
//! libFuzzer, guided by coverage.

#![expect(clippy::unwrap_used, reason = "a panic is a finding")]

mod bbolt_file;
mod bbolt_rows;
mod database;
mod etcd_log;
mod etcd_stream;
mod json_request;
mod peer_message;
mod raft_log;

/// A reader of external bytes, with valid inputs for it.
pub struct Target {
    /// The name of its module.
    pub name: &'static str,
    /// Returns whether the reader accepts an input. Panics if a property is violated.
    pub check: fn(&[u8]) -> bool,
    seeds: fn() -> Vec<Vec<u8>>,
}

impl Target {
    /// Returns the inputs from which a search starts.
    ///
    /// # Panics
    /// If the reader refuses one of them: the search would not get past its first checks.
    pub fn valid_seeds(&self) -> Vec<Vec<u8>> {
        let seeds = (self.seeds)();
        for (number, seed) in seeds.iter().enumerate() {
            assert!((self.check)(seed), "{} refuses seed {number}", self.name);
        }
        seeds
    }
}

/// Defines the list of targets, and a test for each with the given number of inputs.
macro_rules! targets {
    ($($name:ident: $cases:literal,)*) => {
        /// All targets.
        pub const TARGETS: &[Target] = &[$(Target {
            name: stringify!($name),
            check: $name::check,
            seeds: $name::seeds,
        }),*];

        $(#[test]
        fn $name() {
            let target = target(stringify!($name)).unwrap();
            let check = |input: &[u8]| _ = (target.check)(input);
            quorate_testing::mangle::never_panics_with_cases($cases, &target.valid_seeds(), check);
        })*
    };
}

targets! {
    bbolt_file: 200,
    bbolt_rows: 500,
    etcd_log: 500,
    etcd_stream: 2000,
    json_request: 2000,
    peer_message: 2000,
    raft_log: 500,
}

/// Returns the target with this name.
pub fn target(name: &str) -> Option<&'static Target> {
    TARGETS.iter().find(|target| target.name == name)
}
