//! The list of operations that can be measured, and one round of any of them.

use anyhow::bail;
use futures_util::future::LocalBoxFuture;

use super::{
    flags::{
        Load, Shared, {self},
    },
    go_client::GoClient,
    kubernetes, lease, login, mvcc,
    pool::Pool,
    progress::Progress,
    put, range,
    report::Report,
    stm, txn, txn_mixed, watch, watch_get, watch_latency, wire,
};

#[derive(clap::Subcommand, Clone, Debug)]
pub(crate) enum OperationArgs {
    Put(put::PutArgs),
    Load(put::LoadArgs),
    Range(range::RangeArgs),
    #[command(visible_alias = "txn-put")]
    Txn(txn::TxnArgs),
    TxnMixed(txn_mixed::MixedArgs),
    Stm(stm::StmArgs),
    Watch(watch::WatchArgs),
    WatchGet(watch_get::WatchGetArgs),
    WatchLatency(watch_latency::LatencyArgs),
    #[command(visible_alias = "lease-keepalive")]
    Lease(lease::LeaseArgs),
    Login(login::LoginArgs),
    #[command(visible_alias = "k8s")]
    Kubernetes(kubernetes::KubernetesArgs),
    Objects(kubernetes::stored::StoredArgs),
    Mvcc(mvcc::MvccArgs),
    #[command(skip)]
    GoClient(GoClient),
}

/// A command line that measures one operation. The suite defines its loads in this form.
#[derive(clap::Parser)]
pub(crate) struct Benchmark {
    #[command(flatten)]
    pub shared: Shared,
    #[command(subcommand)]
    pub operation: OperationArgs,
}

impl OperationArgs {
    /// Number of requests if the flags set no end.
    pub(crate) fn total_default(&self) -> u64 {
        match self {
            OperationArgs::Watch(_) | OperationArgs::WatchLatency(_) => watch::PUTS_DEFAULT,
            OperationArgs::Mvcc(_) => mvcc::PUTS_DEFAULT,
            _ => flags::TOTAL_DEFAULT,
        }
    }

    /// Connects and runs the operation once. `title` is shown with the progress bar.
    pub(crate) async fn round(
        &self,
        endpoints: &[wire::Endpoint],
        mut load: Load,
        title: &str,
    ) -> anyhow::Result<Report> {
        match self {
            OperationArgs::Watch(args) => args.adjust(&mut load)?,
            OperationArgs::WatchLatency(args) => args.adjust(&mut load)?,
            _ => {}
        }
        load.progress = Progress::on_terminal(title, &load.pace);
        let pool = &Box::pin(Pool::connect(endpoints, &load)).await?;
        let load = &load;
        let run: LocalBoxFuture<'_, _> = match self {
            OperationArgs::Put(args) => Box::pin(args.run(pool, load)),
            OperationArgs::Load(args) => Box::pin(args.run(pool, load)),
            OperationArgs::Range(args) => Box::pin(args.run(pool, load)),
            OperationArgs::Txn(args) => Box::pin(args.run(pool, load)),
            OperationArgs::TxnMixed(args) => Box::pin(args.run(pool, load)),
            OperationArgs::Stm(args) => Box::pin(args.run(pool, load)),
            OperationArgs::Watch(args) => Box::pin(args.run(pool, load)),
            OperationArgs::WatchGet(args) => Box::pin(args.run(pool, load)),
            OperationArgs::WatchLatency(args) => Box::pin(args.run(pool, load)),
            OperationArgs::Lease(args) => Box::pin(args.run(pool, load)),
            OperationArgs::Kubernetes(args) => Box::pin(args.run(pool, load)),
            OperationArgs::Objects(args) => Box::pin(args.run(pool, load)),
            OperationArgs::GoClient(tool) => Box::pin(tool.run(pool, load)),
            OperationArgs::Login(_) => Box::pin(login::run(pool, load)),
            OperationArgs::Mvcc(_) => bail!("this benchmark uses no endpoints: remove --vs"),
        };
        run.await
    }
}
