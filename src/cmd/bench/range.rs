//! `range`: reads one range repeatedly, or single keys of a key space.

use anyhow::ensure;
use bytes::Bytes;
use clap::{ArgAction, ValueEnum};
use quorate_proto::etcdserverpb::RangeRequest;

use super::{
    driver::{Operation, measure, measure_steps},
    flags::{KeyArgs, Load, check_sizes},
    keys::{KeySpace, Order, Template},
    method,
    pace::Ticket,
    pool::Pool,
    report::Report,
    requests,
};
use crate::cmd::support::key::open_range;

/// Get one range in each request, or without KEY one key of the key space
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct RangeArgs {
    /// First key of the range; without it, each request gets a key of the key space
    key: Option<String>,
    /// End of the range (exclusive); without it, only KEY is read
    end: Option<String>,
    /// Read linearizable (l) or serializable (s)
    #[arg(long, value_enum, default_value = "l")]
    consistency: Consistency,
    /// Get this many keys at most, 0 for all
    #[arg(long, default_value_t = 0)]
    limit: i64,
    /// Get the number of keys only
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, require_equals = true, default_value = "false", default_missing_value = "true")]
    count_only: bool,
    /// Get keys without their values
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, require_equals = true, default_value = "false", default_missing_value = "true")]
    keys_only: bool,
    /// Get all keys that begin with KEY
    #[arg(long)]
    prefix: bool,
    /// Get the range in pages of 10000 keys, all at the same revision
    #[arg(long)]
    paginate: bool,
    /// Get the range as a stream (etcd 3.7 and later)
    #[arg(long)]
    stream: bool,
    /// Size of each key of the key space in bytes
    #[arg(long, default_value_t = 8)]
    key_size: usize,
    #[command(flatten)]
    keys: KeyArgs,
}

/// Whether a read must see every write that was acknowledged before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Consistency {
    /// Linearizable: a read sees all acknowledged writes
    L,
    /// Serializable: the member answers from its local data, which may be stale
    S,
}

impl Consistency {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::L => "linearizable",
            Self::S => "serializable",
        }
    }
}

/// Reads one range, or single keys in some order.
struct Ranges {
    path: &'static str,
    keys: Option<(KeySpace, Order)>,
    template: Template,
}

impl RangeArgs {
    pub(crate) async fn run(&self, pool: &Pool, load: &Load) -> anyhow::Result<Report> {
        check_sizes(self.key_size, 0)?;
        ensure!(
            !self.paginate || self.limit <= 0,
            "--paginate and --limit are mutually exclusive"
        );
        ensure!(
            !(self.keys_only && self.count_only),
            "`--keys-only` and `--count-only` cannot be set at the same time"
        );
        let path = if self.stream {
            method::RANGE_STREAM
        } else {
            method::RANGE
        };
        let report = match &self.fixed_request() {
            Some(request) if self.paginate && !self.stream => {
                measure_steps("range", pool, load, &|client, _| {
                    Box::pin(async move {
                        requests::list(pool, client, request.clone(), requests::CACHE_PAGE_KEYS)
                            .await
                            .map(drop)
                    })
                })
                .await?
            }
            Some(request) => {
                measure(
                    "range",
                    pool,
                    load,
                    Ranges {
                        path,
                        keys: None,
                        template: Template::fixed(request),
                    },
                )
                .await?
            }
            None => {
                ensure!(
                    !load.as_benchmark && !self.paginate,
                    "range needs a key or --prefix"
                );
                let keys = Some((
                    self.keys.space(load, self.key_size)?,
                    self.keys.order(load.seed),
                ));
                let template = Template::new(self.key_size, |key| self.request(key));
                measure(
                    "range",
                    pool,
                    load,
                    Ranges {
                        path,
                        keys,
                        template,
                    },
                )
                .await?
            }
        };
        Ok(Report {
            variant: Some(self.consistency.name()),
            ..report
        })
    }

    /// Returns the request, if the arguments name one range.
    fn fixed_request(&self) -> Option<RangeRequest> {
        if self.prefix {
            let (key, range_end) =
                open_range(self.key.clone().unwrap_or_default().into(), true, false);
            return Some(RangeRequest {
                range_end,
                ..self.request(key)
            });
        }
        self.key.clone().map(|key| self.request(key.into()))
    }

    fn request(&self, key: Bytes) -> RangeRequest {
        RangeRequest {
            key,
            range_end: self.end.clone().unwrap_or_default().into_bytes().into(),
            limit: self.limit,
            serializable: self.consistency == Consistency::S,
            count_only: self.count_only,
            keys_only: self.keys_only,
            ..RangeRequest::default()
        }
    }
}

impl Operation for Ranges {
    fn path(&self) -> &'static str {
        self.path
    }

    fn message(&mut self, _client: usize, ticket: &Ticket) -> Bytes {
        let Ranges { keys, template, .. } = self;
        let Some((space, order)) = keys else {
            return template.whole();
        };
        let number = order.number(ticket.step, *space);
        template.fill(|key| space.write(number, key))
    }
}
