//! The errors in a server's configuration.

use std::path::PathBuf;

use quorate_core::config::BootstrapError;
use quorate_net::tls::TlsError;
use thiserror::Error;

use crate::{name_server::NameServerError, urls::UrlError};

/// An error in the configuration: one log line, and exit code 1.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum ConfigError {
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
    #[error("{}", .0.join("; "))]
    Ignored(Vec<String>),
    #[error(
        "--{flag}={output} is no file: give {allowed}, or a path; begin a path that has a colon \
         with ./"
    )]
    Output {
        flag: &'static str,
        output: String,
        allowed: &'static str,
    },
    #[error("\"{0}\" is not a flag: flags begin with --, and a server takes nothing else")]
    Leftover(String),
    #[error("--{flag}={}: {why}", .path.display())]
    FlagFile {
        flag: &'static str,
        path: PathBuf,
        why: String,
    },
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
        "--election-timeout={election} must be at least {factor} times \
         --heartbeat-interval={heartbeat}"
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

#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum DiscoveryFlagError {
    #[error("--{first} and --{second} both define the initial members; give one of them")]
    TwoWays {
        first: &'static str,
        second: &'static str,
    },
    #[error("--{given} needs --{missing} too")]
    Incomplete {
        given: &'static str,
        missing: &'static str,
    },
    #[error("--discovery-token={0:?} can't be a part of a key; choose letters, digits and dashes")]
    Token(String),
    #[error(
        "--discovery-endpoints: {0:?} is not an address such as 127.0.0.1:2379 or \
         http://127.0.0.1:2379"
    )]
    Endpoint(String),
    #[error(transparent)]
    Tls(#[from] TlsFlagError),
    #[error("--{0} must be greater than 0")]
    NotPositive(&'static str),
    #[error(transparent)]
    NameServer(#[from] NameServerError),
}

#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum TlsFlagError {
    #[error("--{given} needs --{missing} too")]
    Incomplete {
        given: &'static str,
        missing: &'static str,
    },
    #[error("--{auth} needs --{ca} to verify client certificates")]
    NoAuthority {
        auth: &'static str,
        ca: &'static str,
    },
    #[error(
        "--peer-auto-tls creates a self-signed certificate, but --peer-client-cert-auth, \
         --peer-trusted-ca-file and --peer-crl-file require certificates signed by a CA; remove \
         these flags or --peer-auto-tls"
    )]
    AutoAndAuthority,
    #[error("--{cn} and --{hostname} exclude each other; leave one out")]
    TwoKindsOfNames {
        cn: &'static str,
        hostname: &'static str,
    },
    #[error("--self-signed-cert-validity must be at least 1")]
    Validity,
    #[error(transparent)]
    Protocols(#[from] TlsError),
}

#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum UserFlagError {
    #[error("--auth-token={0:?} must be simple or jwt,OPTION=VALUE,...")]
    Kind(String),
    #[error(
        "--auth-token: {0:?} must have the form OPTION=VALUE; the options are sign-method, \
         pub-key, priv-key and ttl, each once"
    )]
    Option(String),
    #[error("--auth-token: jwt needs {0}")]
    Missing(&'static str),
    #[error("--auth-token: ttl={0} must be a positive duration, such as 10m")]
    Ttl(String),
}
