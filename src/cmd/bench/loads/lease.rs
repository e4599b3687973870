//! The arguments of `lease`.

use clap::ArgAction;

/// Keep a lease of each client alive, or grant leases
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct LeaseArgs {
    /// Grant a new lease in each request instead
    #[arg(
        long,
        action = ArgAction::Set,
        num_args = 0..=1,
        require_equals = true,
        default_value = "false",
        default_missing_value = "true"
    )]
    grant: bool,
    /// Time to live of each lease, in seconds
    #[arg(long, default_value_t = 100)]
    ttl: i64,
}

impl From<LeaseArgs> for quorate_bench::LeaseLoad {
    fn from(args: LeaseArgs) -> Self {
        Self {
            grant: args.grant,
            ttl: args.ttl,
        }
    }
}
