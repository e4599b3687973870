//! `stm`: software transactions. A client reads keys, and then commits its writes if no key has
//! changed. After a conflict it tries again, until the request timeout.

mod lock;

use anyhow::{Context, ensure};
use bytes::Bytes;
use quorate_proto::etcdserverpb::{
    RangeRequest, RangeResponse, TxnRequest, TxnResponse, compare::CompareResult,
};
use rand::{SeedableRng, rngs::SmallRng, seq::index::sample};

use crate::{
    connection::{failure::Failure, method, pool::Pool, requests},
    data::random::{draw, random_value},
    driver::{clients::measure_steps, schedule::Ticket},
    loads::stm::lock::Lock,
    report::round::Report,
    settings::{
        limits::{check_count, check_sizes},
        run::Settings,
    },
};

const KEY_BYTES: usize = 16;
/// Upper limits that catch typing errors.
const KEYS_MAX: usize = 1 << 40;
const KEYS_PER_TXN_MAX: usize = 100_000;

/// Reads and writes keys in software transactions, which are repeated after a conflict.
#[derive(Clone, Debug)]
pub struct StmLoad {
    /// Isolation of the transactions.
    pub isolation: Isolation,
    /// Number of distinct keys.
    pub keys: usize,
    /// Keys that each transaction reads.
    pub keys_per_txn: usize,
    /// Percentage of those keys that it also writes, rounded down.
    pub write_percent: u32,
    /// Lock around each transaction.
    pub locker: Locker,
    /// Size of each value in bytes.
    pub value_size: usize,
}

/// What a software transaction checks when it commits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    /// Read committed: nothing is checked.
    ReadCommitted,
    /// Repeatable reads: the keys that were read must be unchanged.
    RepeatableReads,
    /// Serializable: also, all keys are read at one revision.
    Serializable,
    /// Serializable snapshot: also, the written keys must be unchanged.
    SerializableSnapshot,
}

/// The lock around each software transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Locker {
    /// No lock.
    None,
    /// A lock that the client builds from keys and watches.
    Client,
    /// The server's lock service.
    Service,
}

impl StmLoad {
    pub(crate) async fn run(&self, pool: &Pool, settings: &Settings) -> anyhow::Result<Report> {
        check_sizes(KEY_BYTES, self.value_size)?;
        check_count("--keys", self.keys, KEYS_MAX)?;
        let most = self.keys.min(KEYS_PER_TXN_MAX);
        ensure!(
            self.keys_per_txn <= most,
            "--keys-per-txn {} must lie between 0 and {most}",
            self.keys_per_txn
        );
        let space = settings.key_space(self.keys as u64, KEY_BYTES)?;
        let transact = &async |client: usize, ticket: Ticket| {
            let seed = draw(settings.seed, ticket.step);
            let numbers = sample(
                &mut SmallRng::seed_from_u64(seed),
                self.keys,
                self.keys_per_txn,
            );
            let keys: Vec<Bytes> = numbers
                .iter()
                .map(|number| settings.place.key(space.key(number as u64)))
                .collect();
            let commit = self.commit(pool, client, &keys, random_value(self.value_size, seed));
            tokio::time::timeout(settings.timeout, commit)
                .await
                .unwrap_or(Err(Failure::Timeout(settings.timeout)))
        };
        if self.locker == Locker::None {
            return measure_steps("stm", pool, settings, &|client, ticket| {
                Box::pin(transact(client, ticket))
            })
            .await;
        }

        let uses_service = self.locker == Locker::Service;
        let lock = &Lock::new(pool, &settings.place.prefix, settings.clients, uses_service)
            .await
            .context("cannot grant the leases")?;
        let run = async {
            measure_steps("stm", pool, settings, &|client, ticket| {
                Box::pin(lock.around(client, transact(client, ticket)))
            })
            .await
        };
        let report = tokio::select! {
            report = run => report?,
            failure = lock.keep_alive() => return Err(failure).context("cannot renew the leases"),
        };
        if report.lost.is_none() {
            lock.close().await.context("cannot revoke the leases")?;
        }
        Ok(report)
    }

    /// Reads `keys` and writes `value` to the first of them. Repeats that until there is no
    /// conflict.
    async fn commit(
        &self,
        pool: &Pool,
        client: usize,
        keys: &[Bytes],
        value: Bytes,
    ) -> Result<(), Failure> {
        let written = &keys[..keys.len() * self.write_percent as usize / 100];
        let at_one_revision = matches!(
            self.isolation,
            Isolation::Serializable | Isolation::SerializableSnapshot
        );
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

        // The revision to read at. 0 means the current one.
        let mut revision = 0;
        // The revision of the last change of each key that this attempt has read.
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

            if self.isolation != Isolation::ReadCommitted {
                txn.compare = keys
                    .iter()
                    .zip(&seen)
                    .map(|(key, &at)| requests::modified(key.clone(), CompareResult::Equal, at))
                    .collect();
            }
            if self.isolation == Isolation::SerializableSnapshot {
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
