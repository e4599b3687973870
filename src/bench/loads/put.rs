//! `put` and `load`: one put in each request, always with the same value.

use bytes::Bytes;
use quorate_proto::etcdserverpb::PutRequest;

use crate::{
    connection::{method, pool::Pool, template::Template},
    data::{
        keys::{KeySpace, Order},
        random::random_value,
    },
    driver::{
        clients::{Operation, measure},
        schedule::Ticket,
    },
    loads::{
        compactor::Compaction,
        options::{KeyChoice, Sizes},
    },
    measure::hash_check::HashCheck,
    report::round::Report,
    settings::{limits::check_sizes, run::Settings},
};

/// Puts one key in each request.
#[derive(Clone, Debug)]
pub struct PutLoad {
    /// Which keys are used.
    pub keys: KeyChoice,
    /// The sizes of keys and values.
    pub sizes: Sizes,
    /// Compactions during the run.
    pub compaction: Compaction,
    /// Afterwards measure how long the first endpoint takes to hash its keys.
    pub check_hashkv: bool,
}

/// Fills the store: puts each key once, in random order. The pace's total is the number of keys.
#[derive(Clone, Debug)]
pub struct FillLoad {
    /// The sizes of keys and values.
    pub sizes: Sizes,
}

/// Puts the keys of a key space in some order.
pub(crate) struct Puts {
    space: KeySpace,
    order: Order,
    template: Template,
}

impl PutLoad {
    pub(crate) async fn run(&self, pool: &Pool, settings: &Settings) -> anyhow::Result<Report> {
        check_sizes(self.sizes.key_size, self.sizes.value_size)?;
        let space = self.keys.space(settings, self.sizes.key_size)?;
        let puts = Puts::new(space, self.keys.order(settings.seed), &self.sizes, settings);
        let mut report = self
            .compaction
            .during(pool, Box::pin(measure("put", pool, settings, puts)))
            .await?;
        if self.check_hashkv && report.lost.is_none() {
            report.hashkv = Some(HashCheck::measure(pool).await?);
        }
        Ok(report)
    }
}

impl FillLoad {
    pub(crate) async fn run(&self, pool: &Pool, settings: &Settings) -> anyhow::Result<Report> {
        let Some(total) = settings.pace.total else {
            anyhow::bail!("load puts a number of keys: give --total, not --duration alone");
        };
        check_sizes(self.sizes.key_size, self.sizes.value_size)?;
        let space = settings.key_space(total, self.sizes.key_size)?;
        let order = Order::Shuffled {
            seed: settings.seed,
        };
        let puts = Puts::new(space, order, &self.sizes, settings);
        measure("load", pool, settings, puts).await
    }
}

impl Puts {
    fn new(space: KeySpace, order: Order, sizes: &Sizes, settings: &Settings) -> Puts {
        let value = random_value(sizes.value_size, settings.seed);
        let template = Template::new(sizes.key_size, |key| PutRequest {
            key: settings.place.key(key),
            value: value.clone(),
            ..PutRequest::default()
        });
        Puts {
            space,
            order,
            template,
        }
    }
}

impl Operation for Puts {
    fn path(&self) -> &'static str {
        method::PUT
    }

    fn message(&mut self, _client: usize, ticket: &Ticket) -> Bytes {
        let number = self.order.number(ticket.step, self.space);
        self.template.fill(|key| self.space.write(number, key))
    }
}
