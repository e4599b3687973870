//! `put` and `load`: one put in each request, always with the same value.

use bytes::Bytes;
use quorate_proto::etcdserverpb::PutRequest;

use super::{
    compactor::CompactArgs,
    driver::{Operation, measure},
    flags::{KeyArgs, Load, SizeArgs, check_sizes},
    hash_check::HashCheck,
    keys::{KeySpace, Order, Template, random_value},
    method,
    pace::Ticket,
    pool::Pool,
    report::Report,
};

/// Put one key in each request
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct PutArgs {
    #[command(flatten)]
    keys: KeyArgs,
    #[command(flatten)]
    sizes: SizeArgs,
    #[command(flatten)]
    compaction: CompactArgs,
    /// Afterwards measure how long the first endpoint takes to hash its keys
    #[arg(long)]
    check_hashkv: bool,
}

/// Fill the store: put each of --total different keys once, in random order
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct LoadArgs {
    #[command(flatten)]
    sizes: SizeArgs,
}

/// Puts the keys of a key space in some order.
pub(crate) struct Puts {
    space: KeySpace,
    order: Order,
    template: Template,
}

impl PutArgs {
    pub(crate) async fn run(&self, pool: &Pool, load: &Load) -> anyhow::Result<Report> {
        check_sizes(self.sizes.key_size, self.sizes.val_size)?;
        let space = self.keys.space(load, self.sizes.key_size)?;
        let puts = Puts::new(space, self.keys.order(load.seed), &self.sizes, load.seed);
        let mut report = self
            .compaction
            .during(pool, Box::pin(measure("put", pool, load, puts)))
            .await?;
        if self.check_hashkv && report.lost.is_none() {
            report.hashkv = Some(HashCheck::measure(pool).await?);
        }
        Ok(report)
    }
}

impl LoadArgs {
    pub(crate) async fn run(&self, pool: &Pool, load: &Load) -> anyhow::Result<Report> {
        let Some(total) = load.pace.total else {
            anyhow::bail!("load puts a number of keys: give --total, not --duration alone");
        };
        check_sizes(self.sizes.key_size, self.sizes.val_size)?;
        let space = load.key_space(total, self.sizes.key_size)?;
        measure(
            "load",
            pool,
            load,
            Puts::new(
                space,
                Order::Shuffled { seed: load.seed },
                &self.sizes,
                load.seed,
            ),
        )
        .await
    }
}

impl Puts {
    fn new(space: KeySpace, order: Order, sizes: &SizeArgs, seed: u64) -> Puts {
        let value = random_value(sizes.val_size, seed);
        let template = Template::new(sizes.key_size, |key| PutRequest {
            key,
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
