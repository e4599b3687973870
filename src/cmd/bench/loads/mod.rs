//! The subcommands that each measure one load, and their conversion to [`Load`].

pub(super) mod kubernetes;
mod kv;
mod lease;
mod mvcc;
mod options;
mod place;
mod txn;
mod watch;

use quorate_bench::{Load, Place};

use crate::cmd::bench::{
    flags::Shared,
    loads::{
        kubernetes::{KubernetesArgs, StoredArgs},
        kv::{LoadArgs, PutArgs, RangeArgs},
        lease::LeaseArgs,
        mvcc::MvccArgs,
        txn::{MixedArgs, StmArgs, TxnArgs},
        watch::{LatencyArgs, WatchArgs, WatchGetArgs},
    },
};

#[derive(clap::Subcommand, Clone, Debug)]
pub(crate) enum OperationArgs {
    Put(PutArgs),
    Load(LoadArgs),
    Range(RangeArgs),
    #[command(visible_alias = "txn-put")]
    Txn(TxnArgs),
    TxnMixed(MixedArgs),
    Stm(StmArgs),
    Watch(WatchArgs),
    WatchGet(WatchGetArgs),
    WatchLatency(LatencyArgs),
    #[command(visible_alias = "lease-keepalive")]
    Lease(LeaseArgs),
    Login(LoginArgs),
    #[command(visible_alias = "k8s")]
    Kubernetes(KubernetesArgs),
    Objects(StoredArgs),
    Mvcc(MvccArgs),
}

/// Log in repeatedly as --user
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct LoginArgs {}

/// A command line that measures one operation. The suite defines its loads in this form.
#[derive(clap::Parser)]
pub(crate) struct Benchmark {
    #[command(flatten)]
    pub shared: Shared,
    #[command(subcommand)]
    pub operation: OperationArgs,
}

impl OperationArgs {
    /// Returns the number of requests if the flags set no end.
    pub(crate) fn total_default(&self) -> u64 {
        match self {
            Self::Watch(_) | Self::WatchLatency(_) => 1000,
            Self::Mvcc(_) => 100,
            _ => 10_000,
        }
    }

    /// Returns where the load has its keys.
    pub(crate) fn place(&self, as_benchmark: bool) -> anyhow::Result<Place> {
        Ok(match self {
            Self::Put(PutArgs { place, .. })
            | Self::Txn(TxnArgs { place, .. })
            | Self::TxnMixed(MixedArgs { place, .. })
            | Self::Stm(StmArgs { place, .. })
            | Self::Watch(WatchArgs { place, .. })
            | Self::WatchGet(WatchGetArgs { place, .. })
            | Self::WatchLatency(LatencyArgs { place, .. }) => place.of_keys(as_benchmark),
            Self::Load(LoadArgs { place, .. }) => place.kept().of_keys(as_benchmark),
            Self::Kubernetes(KubernetesArgs { place, .. })
            | Self::Objects(StoredArgs { place, .. }) => place.of_objects()?,
            Self::Range(args) => args.place(),
            // These loads have no keys in a cluster.
            Self::Lease(_) | Self::Login(_) | Self::Mvcc(_) => Place::without_prefix(),
        })
    }

    pub(crate) fn into_load(self) -> anyhow::Result<Load> {
        Ok(match self {
            Self::Put(args) => Load::Put(args.into()),
            Self::Load(args) => Load::Fill(args.into()),
            Self::Range(args) => Load::Range(args.into()),
            Self::Txn(args) => Load::Txn(args.into()),
            Self::TxnMixed(args) => Load::TxnMixed(args.into()),
            Self::Stm(args) => Load::Stm(args.into()),
            Self::Watch(args) => Load::Watch(args.into()),
            Self::WatchGet(args) => Load::WatchGet(args.into()),
            Self::WatchLatency(args) => Load::WatchLatency(args.into()),
            Self::Lease(args) => Load::Lease(args.into()),
            Self::Kubernetes(args) => Load::Kubernetes(args.into()),
            Self::Objects(args) => Load::Objects(args.into()),
            Self::Login(_) => Load::Login,
            Self::Mvcc(args) => Load::Mvcc(args.into_load()?),
        })
    }
}
