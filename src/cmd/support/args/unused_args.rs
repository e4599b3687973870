//! Positional arguments that a command does not use.

use std::ffi::OsString;

/// Extra arguments. etcdctl ignores them for most commands, so clap must accept them. The
/// command refuses them, or has a rule in [`super::ignored`].
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct UnusedArgs {
    /// Not used
    #[arg(hide = true, num_args = 0..)]
    pub args: Vec<OsString>,
}
