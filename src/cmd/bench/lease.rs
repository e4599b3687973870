//! `lease`: grants leases, or renews one lease for each client.
//!
//! Each keep-alive is sent on a new stream that carries one message, as etcd's benchmark does.

use anyhow::Context;
use bytes::Bytes;
use clap::ArgAction;
use futures_util::stream::{
    StreamExt, TryStreamExt, {self},
};
use quorate_proto::etcdserverpb::{LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest};

use super::{
    driver::{Operation, measure},
    failure::Failure,
    flags::Load,
    method,
    pace::Ticket,
    pool::Pool,
    report::Report,
    wire::frame,
};

/// Limit of concurrent grants while the clients' leases are created.
const GRANTS_AT_ONCE: usize = 100;

/// Keep a lease of each client alive, or grant leases
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct LeaseArgs {
    /// Grant a new lease in each request instead
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, require_equals = true, default_value = "false", default_missing_value = "true")]
    grant: bool,
    /// Time to live of each lease, in seconds
    #[arg(long, default_value_t = 100)]
    ttl: i64,
}

struct Grants {
    request: Bytes,
}

struct KeepAlives {
    /// The encoded keep-alive request of each client.
    requests: Vec<Bytes>,
}

impl LeaseArgs {
    pub(crate) async fn run(&self, pool: &Pool, load: &Load) -> anyhow::Result<Report> {
        let request = frame(&LeaseGrantRequest {
            ttl: self.ttl,
            id: 0,
        });
        if self.grant {
            return Ok(Report {
                variant: Some("grant"),
                ..measure("lease", pool, load, Grants { request }).await?
            });
        }
        let granting = stream::iter(0..load.clients).map(|client| {
            let request = request.clone();
            async move {
                let lease: LeaseGrantResponse =
                    pool.caller(client, method::GRANT).call_for(request).await?;
                Ok::<_, Failure>(frame(&LeaseKeepAliveRequest { id: lease.id }))
            }
        });
        let requests = granting
            .buffered(GRANTS_AT_ONCE)
            .try_collect()
            .await
            .context("cannot grant the leases")?;
        Ok(Report {
            variant: Some("keep-alive"),
            ..measure("lease", pool, load, KeepAlives { requests }).await?
        })
    }
}

impl Operation for Grants {
    fn path(&self) -> &'static str {
        method::GRANT
    }

    fn message(&mut self, _client: usize, _ticket: &Ticket) -> Bytes {
        self.request.clone()
    }
}

impl Operation for KeepAlives {
    fn path(&self) -> &'static str {
        method::KEEP_ALIVE
    }

    fn message(&mut self, client: usize, _ticket: &Ticket) -> Bytes {
        self.requests[client].clone()
    }
}
