//! Compacts the server's history at intervals while a benchmark writes.

use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use quorate_client::rpc_error::REQUIRED_COMPACTED;
use quorate_proto::etcdserverpb::{CompactionRequest, RangeResponse};

use crate::{
    connection::{failure::Failure, method, pool::Pool, requests},
    measure::tally::Tally,
    report::round::Report,
};

/// Compactions of the history during a run.
#[derive(Clone, Debug)]
pub struct Compaction {
    /// Compact the history of the whole store at this interval; 0 means never.
    pub interval: Duration,
    /// Revisions that a compaction keeps.
    pub kept_revisions: u32,
}

impl Compaction {
    /// Compacts until `run` ends. Failed compactions are added to the errors of its report.
    pub(crate) async fn during(
        &self,
        pool: &Pool,
        run: LocalBoxFuture<'_, anyhow::Result<Report>>,
    ) -> anyhow::Result<Report> {
        let mut failures = Tally::default();
        let is_enabled = !self.interval.is_zero();
        let mut report = tokio::select! {
            report = run => report?,
            never = self.repeat(pool, &mut failures), if is_enabled => match never {},
        };
        report.add_errors(&failures);
        report.distribution.errors.extend(failures.errors().clone());
        Ok(report)
    }

    /// Compacts after each interval, and adds errors to `failures`. Never returns.
    async fn repeat(&self, pool: &Pool, failures: &mut Tally) -> ! {
        loop {
            tokio::time::sleep(self.interval).await;
            match self.compact(pool).await {
                Ok(()) => {}
                // There was no write since the last compaction.
                Err(Failure::Status { message, .. }) if message == REQUIRED_COMPACTED => {}
                Err(failure) => {
                    failures.add_error(Failure::Other(format!("compaction: {failure}")));
                }
            }
        }
    }

    async fn compact(&self, pool: &Pool) -> Result<(), Failure> {
        // Any read returns the current revision.
        let now: RangeResponse = pool
            .call(0, method::RANGE, &requests::one_key("foo".into()))
            .await?;
        let revision = requests::revision(&now.header) - i64::from(self.kept_revisions);
        if revision > 0 {
            pool.send(
                0,
                method::COMPACT,
                &CompactionRequest {
                    revision,
                    physical: false,
                },
            )
            .await?;
        }
        Ok(())
    }
}
