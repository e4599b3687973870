//! What tests take from their machine.

use std::{env, path::PathBuf};

use rustix::{
    fs::{StatVfsMountFlags, statvfs},
    process::{Resource, Rlimit, getrlimit, setrlimit},
};
use tempfile::TempDir;

/// More free memory than all tests use for files at the same time.
const MEMORY_DISK_BYTES_MIN: u64 = 4 << 30;
/// Linux's `ST_NOEXEC`. macOS has neither this flag nor `/dev/shm`.
const NO_PROGRAMS: StatVfsMountFlags = StatVfsMountFlags::from_bits_retain(8);

/// Reads a number from an environment variable.
pub fn env_number(variable: &str) -> Option<u64> {
    env::var(variable).ok().map(|text| {
        text.parse()
            .unwrap_or_else(|_| panic!("{variable} is a number"))
    })
}

/// Returns `QUORATE_TEST_FACTOR`, which multiplies the size of random searches and of heavy loads.
pub fn factor() -> usize {
    env_number("QUORATE_TEST_FACTOR").map_or(1, |factor| factor as usize)
}

/// Creates the directory of a cluster, in memory if there is enough of it.
///
/// On a shared disk, the large writes of one test delay the syncs of all others. A killed process
/// loses nothing that it has written, so these tests prove no more on a disk. `tests/disk` tests
/// the syncs.
pub fn cluster_dir() -> TempDir {
    let memory = statvfs("/dev/shm").is_ok_and(|found| {
        found.f_bavail * found.f_frsize >= MEMORY_DISK_BYTES_MIN
            && !found.f_flag.contains(NO_PROGRAMS)
    });
    let default = if memory {
        "/dev/shm".into()
    } else {
        env::temp_dir()
    };
    let parent = env::var_os("QUORATE_TEST_DIR").map_or(default, PathBuf::from);
    tempfile::Builder::new()
        .prefix("quorate-test-")
        .tempdir_in(parent)
        .expect("a temporary directory can be made")
}

/// Raises the limit of open files. It is often 1024, and some tests open more connections.
pub fn raise_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    setrlimit(
        Resource::Nofile,
        Rlimit {
            current: quorate_platform::open_files_max(),
            ..limit
        },
    )
    .expect("the soft limit may reach the hard limit");
}

/// Keeps members that are started from now on from writing a file when they crash.
pub fn forbid_core_dumps() {
    let limit = Rlimit {
        current: Some(0),
        ..getrlimit(Resource::Core)
    };
    setrlimit(Resource::Core, limit).expect("a soft limit may be lowered");
}
