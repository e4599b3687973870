//! The errors in a server's configuration.

use std::path::PathBuf;

use quorate_core::config::BootstrapError;
use thiserror::Error;

use super::{discovery::DiscoveryFlagError, tls::TlsFlagError, users::UserFlagError};
use crate::cmd::support::urls::UrlError;

/// An error in the configuration: one log line, and exit code 1.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub(crate) enum ConfigError {
    #[error("--{flag} and the environment variable {variable} are both set; remove one of them")]
    GivenTwice {
        flag: &'static str,
        variable: String,
    },
    #[error("invalid value \"{value}\" for {variable}: {expected}")]
    Environment {
        variable: String,
        value: String,
        expected: String,
    },
    #[error("can't read the configuration file {}: {why}", .path.display())]
    File { path: PathBuf, why: String },
    #[error("invalid value for {key} in the configuration file {}: {expected}", .path.display())]
    FileValue {
        path: PathBuf,
        key: String,
        expected: String,
    },
    #[error("\"{0}\" is not a flag: flags begin with --, and a server takes nothing else")]
    Leftover(String),
    #[error("--{flag} is refused: {why}")]
    Refused {
        flag: &'static str,
        why: &'static str,
    },
    #[error("--{0} must be greater than 0")]
    NotPositive(&'static str),
    #[error("--{0} must not be empty")]
    Empty(&'static str),
    #[error("--{flag}={value} must not be negative")]
    Negative { flag: &'static str, value: i64 },
    #[error(
        "--election-timeout={election} must be at least {factor} times --heartbeat-interval={heartbeat}"
    )]
    ElectionTooShort {
        election: u64,
        heartbeat: u64,
        factor: u64,
    },
    #[error("--election-timeout={election} is too long; the maximum is {max} (milliseconds)")]
    ElectionTooLong { election: u64, max: u64 },
    #[error("--advertise-client-urls is needed when --listen-client-urls is set")]
    AdvertiseMissing,
    #[error("--{flag}: {source}")]
    Url {
        flag: &'static str,
        source: UrlError,
    },
    #[error("--initial-cluster must have the form NAME=URL,NAME=URL,...; \"{0}\" has no URL")]
    InitialMember(String),
    #[error(transparent)]
    Bootstrap(#[from] BootstrapError),
    #[error(transparent)]
    Discovery(#[from] DiscoveryFlagError),
    #[error(transparent)]
    Users(#[from] UserFlagError),
    #[error(transparent)]
    Tls(#[from] TlsFlagError),
    #[error("--auto-compaction-retention=\"{value}\" must be {expected}, and not negative")]
    Retention {
        value: String,
        expected: &'static str,
    },
    #[error("--feature-gates: \"{part}\" must have the form NAME=true or NAME=false")]
    Gate { part: String },
    #[error("--feature-gates: there is no feature gate \"{name}\"")]
    UnknownGate { name: String },
    #[error("--feature-gates: LeaseCheckpointPersist needs LeaseCheckpoint")]
    CheckpointPersistAlone,
    #[error("--enable-log-rotation needs exactly one file in --log-outputs")]
    RotationNeedsOneFile,
    #[error("--log-rotation-config-json is malformed: {0}")]
    RotationJson(String),
}
