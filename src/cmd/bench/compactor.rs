//! Compacts the server's history at intervals while a benchmark writes.

use std::{convert::Infallible, time::Duration};

use futures_util::future::LocalBoxFuture;
use quorate_proto::etcdserverpb::{CompactionRequest, RangeResponse};

use super::{
    failure::Failure, flags::parse_duration, method, pool::Pool, report::Report, requests,
    tally::Tally,
};
use crate::cmd::support::rpc_error::REQUIRED_COMPACTED;

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct CompactArgs {
    /// Compact the history of the whole store at this interval; 0 means never
    #[arg(long, value_parser = parse_duration, default_value = "0", value_name = "DURATION")]
    compact_interval: Duration,
    /// Revisions that a compaction keeps
    #[arg(long, default_value_t = 1000, value_name = "REVISIONS")]
    compact_index_delta: u32,
}

impl CompactArgs {
    /// Compacts until `run` ends. Failed compactions are added to the errors of its report.
    pub(crate) async fn during(
        &self,
        pool: &Pool,
        run: LocalBoxFuture<'_, anyhow::Result<Report>>,
    ) -> anyhow::Result<Report> {
        let mut failures = Tally::default();
        let mut report = tokio::select! {
            report = run => report?,
            never = self.repeat(pool, &mut failures), if !self.compact_interval.is_zero() => match never {},
        };
        report.add_errors(&failures);
        report.detail.errors.extend(failures.errors().clone());
        Ok(report)
    }

    async fn repeat(&self, pool: &Pool, failures: &mut Tally) -> Infallible {
        loop {
            tokio::time::sleep(self.compact_interval).await;
            match self.compact(pool).await {
                Ok(()) => {}
                // There was no write since the last compaction.
                Err(Failure::Status { message, .. }) if message == REQUIRED_COMPACTED => {}
                Err(failure) => {
                    failures.add_error(Failure::Other(format!("compaction: {failure}")))
                }
            }
        }
    }

    async fn compact(&self, pool: &Pool) -> Result<(), Failure> {
        let now: RangeResponse = pool
            .call(0, method::RANGE, &requests::one_key("foo".into()))
            .await?;
        let revision = requests::revision(&now.header) - i64::from(self.compact_index_delta);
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
