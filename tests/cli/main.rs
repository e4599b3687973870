//! Integration tests: they run the `quorate` binary and send requests over the network.
//!
//! They need Rust, a C compiler and the base system with bash. Tests that need more are in
//! `tests/external`.
//!
//! Each test starts its own members on free ports and in temporary directories, so all tests can
//! run in parallel. Environment variables change what is tested:
//!
//! | variable | meaning |
//! |---|---|
//! | `QUORATE_TEST_SERVER` | command line of another server with etcd's flags: runs the tests against that server |
//! | `QUORATE_TEST_DIR` | directory for the files of members, instead of `/dev/shm` |
//! | `QUORATE_TEST_PORTS` | `LOW-HIGH`: the range of ports to use |
//! | `QUORATE_TEST_FACTOR` | multiplies the size of random searches and of heavy loads |
//! | `QUORATE_TEST_SEEDS` | comma-separated seeds of additional conformance runs, besides the recorded ones |
//! | `QUORATE_TEST_VS_SERVER` | command line of the server to compare with, in those runs and in tests of discovery and locks |
//! | `QUORATE_TEST_CRASH_SECS` | duration of each crash loop |
//! | `QUORATE_TEST_CRASH_SEED` | seed that selects which members are killed, and when |
//! | `QUORATE_TEST_FAULT_SECS` | duration of the faults in each fault run |
//! | `QUORATE_TEST_FAULT_SEED` | seed that selects the faults |
//! | `QUORATE_TEST_FAULT_KEEP` | if set, fault runs keep their directories with logs and history even when they pass |
//! | `QUORATE_TEST_CHANGES_SIZE` | largest cluster size in the fault run with membership changes |
//! | `QUORATE_TEST_EXPENSIVE` | if set, runs the resource limit cases whose names contain its value; use a release build |
//! | `QUORATE_TEST_NETWORK_ROUNDS` | number of times that a member loses its data |
//! | `QUORATE_TEST_ROTATIONS` | number of times that three members under load replace all their TLS files |
//! | `QUORATE_TEST_RECORD` | if set, the transcripts in `commands/` are rewritten |

#![expect(clippy::disallowed_methods, reason = "tests have their own deadlines")]
#![expect(unreachable_pub, reason = "a test program exports nothing")]

mod apply;
mod auth;
mod backup;
mod client;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod clocks;
mod commands;
#[expect(dead_code, reason = "each suite uses only a part of the helpers")]
mod common;
mod compatibility;
mod conformance;
mod conformance_cli;
mod crash;
mod dev;
mod etcd_quirks;
mod expensive;
mod faults;
mod gateway;
mod history;
mod installers;
mod joining;
mod kubernetes;
mod lifecycle;
mod locks;
mod maintenance;
mod managed;
mod member_commands;
mod monitoring;
mod networks;
mod old_layouts;
mod origins;
mod promises;
mod recover;
mod regressions;
mod revert;
mod robust;
mod rolling;
mod serve_settings;
mod serving;
mod sites;
mod snapshot_streams;
mod snapshots;
mod sources;
mod storage;
mod tls;
mod upgrade;
mod v2;
