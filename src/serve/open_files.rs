//! Raises the limit for open file descriptors.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Raises the soft limit as far as the system allows, as Go programs do at start. This limit also
/// bounds the number of client connections.
pub fn raise_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let highest = quorate_platform::open_files_max();
    if current == highest {
        return;
    }
    if let Err(error) = setrlimit(
        Resource::Nofile,
        Rlimit {
            current: highest,
            maximum,
        },
    ) {
        tracing::warn!(%error, ?current, ?maximum, "cannot raise the limit of file descriptors");
    }
}
