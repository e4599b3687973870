//! `range`: reads one range repeatedly, or single keys of a key space.

use anyhow::ensure;
use bytes::Bytes;
use quorate_proto::etcdserverpb::RangeRequest;

use crate::{
    connection::{method, pool::Pool, requests, template::Template},
    data::keys::{KeySpace, Order},
    driver::{
        clients::{Operation, measure, measure_steps},
        schedule::Ticket,
    },
    loads::options::{Consistency, KeyChoice},
    report::round::Report,
    settings::{limits::check_sizes, run::Settings},
};

/// Gets one range in each request, or one key of a key space.
#[derive(Clone, Debug)]
pub struct RangeLoad {
    /// First key of the range; without it, each request gets a key of the key space.
    pub key: Option<String>,
    /// End of the range (exclusive); without it, only `key` is read.
    pub end: Option<String>,
    /// Read linearizable or serializable.
    pub consistency: Consistency,
    /// Get this many keys at most, 0 for all.
    pub limit: i64,
    /// Get the number of keys only.
    pub count_only: bool,
    /// Get keys without their values.
    pub keys_only: bool,
    /// Get all keys that begin with `key`.
    pub prefix: bool,
    /// Get the range in pages of 10000 keys, all at the same revision.
    pub paginate: bool,
    /// Get the range as a stream (etcd 3.7 and later).
    pub stream: bool,
    /// Size of each key of the key space in bytes.
    pub key_size: usize,
    /// Which keys are used.
    pub keys: KeyChoice,
}

/// Reads one range, or single keys in some order.
struct Ranges {
    path: &'static str,
    keys: Option<(KeySpace, Order)>,
    template: Template,
}

impl RangeLoad {
    pub(crate) async fn run(&self, pool: &Pool, settings: &Settings) -> anyhow::Result<Report> {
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
                measure_steps("range", pool, settings, &|client, _| {
                    Box::pin(async move {
                        requests::list(pool, client, request.clone(), requests::CACHE_PAGE_KEYS)
                            .await
                            .map(drop)
                    })
                })
                .await?
            }
            Some(request) => {
                let ranges = Ranges {
                    path,
                    keys: None,
                    template: Template::fixed(request),
                };
                measure("range", pool, settings, ranges).await?
            }
            None => {
                ensure!(
                    !settings.as_benchmark && !self.paginate,
                    "range needs a key or --prefix"
                );
                let keys = Some((
                    self.keys.space(settings, self.key_size)?,
                    self.keys.order(settings.seed),
                ));
                let template =
                    Template::new(self.key_size, |key| self.request(settings.place.key(key)));
                let ranges = Ranges {
                    path,
                    keys,
                    template,
                };
                measure("range", pool, settings, ranges).await?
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
            let prefix = self.key.as_deref().unwrap_or_default();
            let RangeRequest { key, range_end, .. } = requests::with_prefix(prefix);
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
            serializable: self.consistency == Consistency::Serializable,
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
