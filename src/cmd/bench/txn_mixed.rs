//! `txn-mixed`: transactions with either one put, or one read from the start of all keys.

use std::cell::RefCell;

use anyhow::ensure;
use quorate_proto::etcdserverpb::{RangeRequest, TxnRequest};

use super::{
    driver::measure_steps,
    flags::{Load, SizeArgs, check_sizes},
    keys::{fraction, random_value},
    method,
    pace::Ticket,
    pool::Pool,
    range::Consistency,
    report::{Part, Report},
    requests,
    tally::Tally,
};

/// Mix transactions that read a range with transactions that put a key
#[derive(clap::Args, Clone, Debug)]
#[command(
    after_help = "Examples:\n  quorate bench txn-mixed --rw-ratio 4 --key-space-size 1000 --clients 50"
)]
pub(crate) struct MixedArgs {
    /// Reads for each write
    #[arg(long, default_value_t = 1.0)]
    rw_ratio: f64,
    /// End of the range to read; without effect under the name benchmark, as in etcd
    #[arg(long, default_value = "", hide_default_value = true)]
    end_key: String,
    /// Read this many keys at most, 0 for all
    #[arg(long, default_value_t = 1000)]
    limit: i64,
    /// Read linearizable (l) or serializable (s)
    #[arg(long, value_enum, default_value = "l")]
    consistency: Consistency,
    /// Number of distinct keys
    #[arg(long, default_value_t = 1)]
    key_space_size: u64,
    #[command(flatten)]
    sizes: SizeArgs,
}

impl MixedArgs {
    pub(crate) async fn run(&self, pool: &Pool, load: &Load) -> anyhow::Result<Report> {
        check_sizes(self.sizes.key_size, self.sizes.val_size)?;
        ensure!(
            self.rw_ratio.is_finite() && self.rw_ratio >= 0.0,
            "--rw-ratio {} must be 0 or more",
            self.rw_ratio
        );
        let space = load.key_space(self.key_space_size, self.sizes.key_size)?;
        let value = random_value(self.sizes.val_size, load.seed);
        let mut range = RangeRequest {
            limit: self.limit,
            serializable: self.consistency == Consistency::S,
            ..requests::with_prefix("")
        };
        if !self.end_key.is_empty() && !load.as_benchmark {
            range.range_end = self.end_key.clone().into();
        }
        let reads = RefCell::new(Tally::default());
        let writes = RefCell::new(Tally::default());
        let request = &async |client: usize, ticket: Ticket| {
            let (op, tally) =
                if fraction(load.seed, ticket.step) < self.rw_ratio / (1.0 + self.rw_ratio) {
                    (requests::get(range.clone()), &reads)
                } else {
                    (
                        requests::put(space.key(ticket.step % space.keys()), value.clone(), 0),
                        &writes,
                    )
                };
            let outcome = pool
                .send(
                    client,
                    method::TXN,
                    &TxnRequest {
                        success: vec![op],
                        ..TxnRequest::default()
                    },
                )
                .await;
            tally
                .borrow_mut()
                .add_since(ticket.intended, outcome.clone());
            outcome
        };
        let report = measure_steps("txn-mixed", pool, load, &|client, ticket| {
            Box::pin(request(client, ticket))
        })
        .await?;
        let elapsed = report.detail.elapsed;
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
