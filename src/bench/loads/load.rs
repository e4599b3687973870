//! The list of all loads, and one round of any of them.

use futures_util::future::LocalBoxFuture;

use crate::{
    connection::pool::Pool,
    loads::{
        go_client::GoClient,
        kubernetes::{api_servers::KubernetesLoad, stored::ObjectsLoad},
        lease::LeaseLoad,
        login,
        mvcc::MvccLoad,
        occupancy,
        put::{FillLoad, PutLoad},
        range::RangeLoad,
        stm::StmLoad,
        txn::TxnLoad,
        txn_mixed::MixedLoad,
        watch::{catch_up::WatchGetLoad, latency::WatchLatencyLoad, throughput::WatchLoad},
    },
    report::round::Report,
    settings::run::Settings,
};

/// What a run sends.
#[derive(Clone, Debug)]
pub enum Load {
    Put(PutLoad),
    Fill(FillLoad),
    Range(RangeLoad),
    Txn(TxnLoad),
    TxnMixed(MixedLoad),
    Stm(StmLoad),
    Watch(WatchLoad),
    WatchGet(WatchGetLoad),
    WatchLatency(WatchLatencyLoad),
    Lease(LeaseLoad),
    Kubernetes(KubernetesLoad),
    Objects(ObjectsLoad),
    /// Logs in repeatedly as the user of the settings.
    Login,
    Mvcc(MvccLoad),
    GoClient(GoClient),
}

impl Load {
    /// Connects and runs the load once.
    pub(crate) async fn round(&self, mut settings: Settings) -> anyhow::Result<Report> {
        settings.check()?;
        match self {
            Self::Mvcc(load) => return load.run(&settings).await,
            Self::Watch(load) => load.adjust(&mut settings)?,
            Self::WatchLatency(load) => load.adjust(&mut settings)?,
            _ => {}
        }

        let pool = &Box::pin(Pool::connect(&settings)).await?;
        settings.place = occupancy::enter(pool, &settings.place).await?;
        let settings = &settings;
        let run: LocalBoxFuture<'_, _> = match self {
            Self::Put(load) => Box::pin(load.run(pool, settings)),
            Self::Fill(load) => Box::pin(load.run(pool, settings)),
            Self::Range(load) => Box::pin(load.run(pool, settings)),
            Self::Txn(load) => Box::pin(load.run(pool, settings)),
            Self::TxnMixed(load) => Box::pin(load.run(pool, settings)),
            Self::Stm(load) => Box::pin(load.run(pool, settings)),
            Self::Watch(load) => Box::pin(load.run(pool, settings)),
            Self::WatchGet(load) => Box::pin(load.run(pool, settings)),
            Self::WatchLatency(load) => Box::pin(load.run(pool, settings)),
            Self::Lease(load) => Box::pin(load.run(pool, settings)),
            Self::Kubernetes(load) => Box::pin(load.run(pool, settings)),
            Self::Objects(load) => Box::pin(load.run(pool, settings)),
            Self::GoClient(load) => Box::pin(load.run(pool, settings)),
            Self::Login => Box::pin(login::run(pool, settings)),
            Self::Mvcc(_) => unreachable!("it has run without connections"),
        };
        let report = run.await;
        occupancy::leave(pool, &settings.place).await;
        report
    }
}
