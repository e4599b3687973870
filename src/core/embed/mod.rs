//! Runs a member inside another program or a test, as etcd's package `embed` does.
//!
//! | function | data | ports |
//! |---|---|---|
//! | [`Member::start`] | in a temporary directory, until the member stops | free ones on loopback |
//! | [`Member::start_in`] | in a given directory, which a later start continues | likewise |
//! | [`Member::start_with`] | as configured | as configured |
//!
//! The member is the same as that of `quorate serve`. It runs on its own threads, and a program
//! may have several members.
//!
//! It changes no setting of the process. The allocator, the limit on open files and the handling
//! of signals stay as they are. Its log goes to the program's global `tracing` subscriber, if there
//! is one. `/config/local/log`, which changes the log level of `quorate serve`, is not served.

mod member;

pub use member::{Member, local_config};
