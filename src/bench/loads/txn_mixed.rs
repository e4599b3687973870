//! `txn-mixed`: transactions with either one put, or one read from the start of the run's keys.

use std::cell::RefCell;

use anyhow::ensure;
use quorate_proto::etcdserverpb::{RangeRequest, TxnRequest};

use crate::{
    connection::{method, pool::Pool, requests},
    data::random::{fraction, random_value},
    driver::{clients::measure_steps, schedule::Ticket},
    loads::options::{Consistency, Sizes},
    measure::tally::Tally,
    report::round::{Part, Report},
    settings::{limits::check_sizes, run::Settings},
};

/// Mixes transactions that read a range with transactions that put a key.
#[derive(Clone, Debug)]
pub struct MixedLoad {
    /// Reads for each write.
    pub reads_per_write: f64,
    /// End of the range to read, after the prefix; without effect under the name benchmark, as in etcd.
    pub end_key: String,
    /// Read this many keys at most, 0 for all.
    pub limit: i64,
    /// Read linearizable or serializable.
    pub consistency: Consistency,
    /// Number of distinct keys.
    pub key_space_size: u64,
    /// The sizes of keys and values.
    pub sizes: Sizes,
}

impl MixedLoad {
    pub(crate) async fn run(&self, pool: &Pool, settings: &Settings) -> anyhow::Result<Report> {
        check_sizes(self.sizes.key_size, self.sizes.value_size)?;
        ensure!(
            self.reads_per_write.is_finite() && self.reads_per_write >= 0.0,
            "--rw-ratio {} must be 0 or more",
            self.reads_per_write
        );
        let space = settings.key_space(self.key_space_size, self.sizes.key_size)?;
        let value = random_value(self.sizes.value_size, settings.seed);
        let mut range = RangeRequest {
            limit: self.limit,
            serializable: self.consistency == Consistency::Serializable,
            ..requests::with_prefix(&settings.place.prefix)
        };
        if !self.end_key.is_empty() && !settings.as_benchmark {
            range.range_end = settings.place.key(&self.end_key);
        }
        let reads = RefCell::new(Tally::default());
        let writes = RefCell::new(Tally::default());
        let read_share = self.reads_per_write / (1.0 + self.reads_per_write);

        let request = &async |client: usize, ticket: Ticket| {
            let is_read = fraction(settings.seed, ticket.step) < read_share;
            let op = if is_read {
                requests::get(range.clone())
            } else {
                let name = space.key(ticket.step % space.keys());
                requests::put(settings.place.key(name), value.clone(), 0)
            };
            let txn = TxnRequest {
                success: vec![op],
                ..TxnRequest::default()
            };
            let outcome = pool.send(client, method::TXN, &txn).await;
            let tally = if is_read { &reads } else { &writes };
            tally
                .borrow_mut()
                .add_since(ticket.intended, outcome.clone());
            outcome
        };
        let report = measure_steps("txn-mixed", pool, settings, &|client, ticket| {
            Box::pin(request(client, ticket))
        })
        .await?;
        let elapsed = report.distribution.elapsed;
        let parts = vec![
            Part::new("Reads", &reads.take(), elapsed),
            Part::new("Writes", &writes.take(), elapsed),
        ];
        Ok(Report {
            variant: Some(self.consistency.name()),
            parts,
            ..report
        })
    }
}
