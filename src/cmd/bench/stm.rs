//! `stm`: software transactions. A client reads keys, and then commits its writes if no key has
//! changed. After a conflict it tries again, until the request timeout.

use anyhow::{Context, ensure};
use bytes::Bytes;
use clap::ValueEnum;
use quorate_proto::etcdserverpb::{
    RangeRequest, RangeResponse, TxnRequest, TxnResponse, compare::CompareResult,
};
use rand::{SeedableRng, rngs::SmallRng, seq::index::sample};

use super::{
    driver::measure_steps,
    failure::Failure,
    flags::{Load, check, check_sizes},
    keys::{draw, random_value},
    method,
    mutex::Mutex,
    pace::Ticket,
    pool::Pool,
    report::Report,
    requests,
};

const KEY_BYTES: usize = 16;
/// Upper limits that catch typing errors.
const KEYS_MAX: usize = 1 << 40;
const KEYS_PER_TXN_MAX: usize = 100_000;

/// Read and write keys in software transactions, which are repeated after a conflict
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = "Examples:\n  quorate bench stm --keys 100 --keys-per-txn 4 --clients 20")]
pub(crate) struct StmArgs {
    /// Isolation of the transactions
    #[arg(long, value_enum, default_value = "r")]
    isolation: Isolation,
    /// Number of distinct keys
    #[arg(long, default_value_t = 1)]
    keys: usize,
    /// Keys that each transaction reads
    #[arg(long, default_value_t = 1)]
    keys_per_txn: usize,
    /// Percentage of those keys that it also writes, rounded down
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(0..=100))]
    txn_wr_percent: u32,
    /// Lock around each transaction
    #[arg(long, value_enum, default_value = "stm")]
    stm_locker: Locker,
    /// Size of each value in bytes
    #[arg(long, default_value_t = 8)]
    val_size: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Isolation {
    /// Read committed: nothing is checked
    C,
    /// Repeatable reads: the keys that were read must be unchanged
    R,
    /// Serializable: also, all keys are read at one revision
    S,
    /// Serializable snapshot: also, the written keys must be unchanged
    Ss,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Locker {
    /// No lock
    Stm,
    /// A lock that the client builds from keys and watches
    LockClient,
    /// The server's lock service
    LockRpc,
}

impl StmArgs {
    pub(crate) async fn run(&self, pool: &Pool, load: &Load) -> anyhow::Result<Report> {
        check_sizes(KEY_BYTES, self.val_size)?;
        check("--keys", self.keys, KEYS_MAX)?;
        let most = self.keys.min(KEYS_PER_TXN_MAX);
        ensure!(
            self.keys_per_txn <= most,
            "--keys-per-txn {} must lie between 0 and {most}",
            self.keys_per_txn
        );
        let space = load.key_space(self.keys as u64, KEY_BYTES)?;
        let transact = &async |client: usize, ticket: Ticket| {
            let seed = draw(load.seed, ticket.step);
            let numbers = sample(
                &mut SmallRng::seed_from_u64(seed),
                self.keys,
                self.keys_per_txn,
            );
            let keys: Vec<Bytes> = numbers
                .iter()
                .map(|number| space.key(number as u64))
                .collect();
            let commit = self.commit(pool, client, &keys, random_value(self.val_size, seed));
            tokio::time::timeout(load.timeout, commit)
                .await
                .unwrap_or(Err(Failure::Timeout(load.timeout)))
        };
        if self.stm_locker == Locker::Stm {
            return measure_steps("stm", pool, load, &|client, ticket| {
                Box::pin(transact(client, ticket))
            })
            .await;
        }
        let mutex = &Mutex::new(pool, load.clients, self.stm_locker == Locker::LockRpc)
            .await
            .context("cannot grant the leases")?;
        let run = async {
            measure_steps("stm", pool, load, &|client, ticket| {
                Box::pin(mutex.around(client, transact(client, ticket)))
            })
            .await
        };
        let report = tokio::select! {
            report = run => report?,
            failure = mutex.keep_alive() => return Err(failure).context("cannot renew the leases"),
        };
        if report.lost.is_none() {
            mutex.close().await.context("cannot revoke the leases")?;
        }
        Ok(report)
    }

    async fn commit(
        &self,
        pool: &Pool,
        client: usize,
        keys: &[Bytes],
        value: Bytes,
    ) -> Result<(), Failure> {
        let written = &keys[..keys.len() * self.txn_wr_percent as usize / 100];
        let at_one_revision = matches!(self.isolation, Isolation::S | Isolation::Ss);
        let mut txn = TxnRequest::default();
        txn.success.extend(
            written
                .iter()
                .map(|key| requests::put(key.clone(), value.clone(), 0)),
        );
        if at_one_revision {
            // A failed commit returns the keys for the next attempt.
            txn.failure.extend(
                keys.iter()
                    .map(|key| requests::get(requests::one_key(key.clone()))),
            );
        }
        let mut revision = 0;
        let mut seen = Vec::new();
        loop {
            for key in keys.iter().skip(seen.len()) {
                let request = RangeRequest {
                    revision,
                    serializable: revision != 0,
                    ..requests::one_key(key.clone())
                };
                let read: RangeResponse = pool.call(client, method::RANGE, &request).await?;
                if at_one_revision && revision == 0 {
                    revision = requests::revision(&read.header);
                }
                seen.push(requests::mod_revision(&read));
            }
            if self.isolation != Isolation::C {
                txn.compare = keys
                    .iter()
                    .zip(&seen)
                    .map(|(key, &at)| requests::modified(key.clone(), CompareResult::Equal, at))
                    .collect();
            }
            if self.isolation == Isolation::Ss {
                txn.compare.extend(
                    written.iter().map(|key| {
                        requests::modified(key.clone(), CompareResult::Less, revision + 1)
                    }),
                );
            }
            let response: TxnResponse = pool.call(client, method::TXN, &txn).await?;
            if response.succeeded {
                return Ok(());
            }
            seen = requests::ranges(&response)
                .map(requests::mod_revision)
                .collect();
            if at_one_revision {
                revision = requests::revision(&response.header);
            }
        }
    }
}
