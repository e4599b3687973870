//! Flag parsing for all commands, by the conventions of etcd's programs.
//!
//! [`quorate_command_line`] reads a command line and passes it to clap in one canonical form.
//!
//! - [`global`] has the flags of every client command, and their `ETCDCTL_` variables.
//! - [`output_flags`] has `-w` and `-o` for commands without the global flags.
//! - [`empty`] refuses empty arguments.
//! - [`extensions`] hides the flags that etcdctl does not have, when the binary runs as etcdctl.
//! - [`ignored`] refuses input that a command would ignore, or warns of it.
//! - [`operands`] knows which arguments are keys, members, leases, users or roles.
//! - [`time`] reads a time, with the help of [`calendar`].
//! - [`unused_args`] lets clap accept extra arguments, which etcdctl tolerates.
//!
//! Each command declares its flags in its own file. The table of server flags is
//! `src/serve/flags/table.rs`.

mod calendar;
pub(crate) mod contexts;
pub(crate) mod empty;
pub(crate) mod extensions;
pub(crate) mod global;
pub(crate) mod ignored;
pub(crate) mod operands;
pub(crate) mod output_flags;
pub(crate) mod time;
pub(crate) mod unused_args;
pub(crate) mod words;
