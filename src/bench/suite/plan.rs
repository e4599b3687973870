//! What a suite runs.

use std::path::PathBuf;

use crate::{loads::load::Load, settings::run::Settings, versus::Rounds};

/// The servers and the loads of a suite. Side A is the current program, started as `quorate serve`.
pub struct SuitePlan {
    /// The shell command that starts a member of side B. It gets etcd's flags.
    pub other_command: String,
    /// Members on each side, at least 1.
    pub members: u32,
    /// Whether clients and members use mutual TLS, and clients log in as a user.
    pub secure: bool,
    /// Where the servers keep their temporary data.
    pub directory: PathBuf,
    /// The rounds of each load.
    pub rounds: Rounds,
    /// The loads, in the order in which they run.
    pub loads: Vec<SuiteLoad>,
}

/// One load of a suite.
pub struct SuiteLoad {
    /// The name in the report.
    pub name: &'static str,
    /// The command line that the report shows.
    pub arguments: &'static str,
    /// Further flags for the members of both sides.
    pub server_flags: &'static [&'static str],
    /// Writes the keys that the load reads. It runs once on each side, and is not measured.
    pub fill: Option<Job>,
    /// What each round runs.
    pub measured: Job,
}

/// A load with its settings. The suite supplies the endpoints and the credentials.
pub struct Job {
    pub load: Load,
    pub settings: Settings,
}
