//! `txn`: transactions of several puts, without a compare.

use anyhow::bail;
use bytes::Bytes;
use quorate_proto::etcdserverpb::TxnRequest;

use crate::{
    connection::{method, pool::Pool, requests, template::Template},
    data::{
        keys::{KeySpace, Order},
        random::random_value,
    },
    driver::{
        clients::{Operation, measure},
        schedule::Ticket,
    },
    loads::options::{KeyChoice, Sizes},
    report::round::Report,
    settings::{limits::check_sizes, run::Settings},
};

/// Upper limit of operations. Servers allow 128 by default, and more if configured.
const TXN_OPS_MAX: u64 = 100_000;

/// Puts several keys in each transaction.
#[derive(Clone, Debug)]
pub struct TxnLoad {
    /// Puts in each transaction; their keys follow each other in the key space.
    pub txn_ops: u64,
    /// Which keys are used.
    pub keys: KeyChoice,
    /// The sizes of keys and values.
    pub sizes: Sizes,
}

struct Txns {
    space: KeySpace,
    order: Order,
    ops: u64,
    template: Template,
}

impl TxnLoad {
    pub(crate) async fn run(&self, pool: &Pool, settings: &Settings) -> anyhow::Result<Report> {
        check_sizes(self.sizes.key_size, self.sizes.value_size)?;
        let space = self.keys.space(settings, self.sizes.key_size)?;
        // A transaction must not put the same key twice.
        if self.txn_ops == 0 || self.txn_ops > space.keys() {
            bail!(
                "--txn-ops {} must lie between 1 and --key-space-size {}",
                self.txn_ops,
                space.keys()
            );
        }
        if self.txn_ops > TXN_OPS_MAX {
            bail!("--txn-ops {} must not be above {TXN_OPS_MAX}", self.txn_ops);
        }
        let value = random_value(self.sizes.value_size, settings.seed);
        let template = Template::new(self.sizes.key_size, |key| TxnRequest {
            success: (0..self.txn_ops)
                .map(|_| requests::put(settings.place.key(&key), value.clone(), 0))
                .collect(),
            ..TxnRequest::default()
        });
        let order = if settings.as_benchmark {
            Order::Sequential
        } else {
            self.keys.order(settings.seed)
        };
        let txns = Txns {
            space,
            order,
            ops: self.txn_ops,
            template,
        };
        measure("txn", pool, settings, txns).await
    }
}

impl Operation for Txns {
    fn path(&self) -> &'static str {
        method::TXN
    }

    fn message(&mut self, _client: usize, ticket: &Ticket) -> Bytes {
        let Txns {
            space,
            order,
            ops,
            template,
        } = self;
        let first = match order {
            Order::Sequential => ticket.step.wrapping_mul(*ops) % space.keys(),
            _ => order.number(ticket.step, *space),
        };
        let mut op = 0;
        template.fill(|key| {
            space.write((first + op) % space.keys(), key);
            op += 1;
        })
    }
}
