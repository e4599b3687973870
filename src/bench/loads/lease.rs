//! `lease`: grants leases, or renews one lease for each client.
//!
//! Each keep-alive is sent on a new stream that carries one message, as etcd's benchmark does.

use anyhow::Context;
use bytes::Bytes;
use futures_util::{
    stream,
    stream::{StreamExt, TryStreamExt},
};
use quorate_proto::etcdserverpb::{LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest};

use crate::{
    connection::{failure::Failure, framing::frame, method, pool::Pool},
    driver::{
        clients::{Operation, measure},
        schedule::Ticket,
    },
    report::round::Report,
    settings::run::Settings,
};

/// Limit of concurrent grants while the clients' leases are created.
const GRANTS_AT_ONCE: usize = 100;

/// Keeps a lease of each client alive, or grants leases.
#[derive(Clone, Debug)]
pub struct LeaseLoad {
    /// Grant a new lease in each request instead.
    pub grant: bool,
    /// Time to live of each lease, in seconds.
    pub ttl: i64,
}

struct Grants {
    request: Bytes,
}

struct KeepAlives {
    /// The encoded keep-alive request of each client.
    requests: Vec<Bytes>,
}

impl LeaseLoad {
    pub(crate) async fn run(&self, pool: &Pool, settings: &Settings) -> anyhow::Result<Report> {
        let request = frame(&LeaseGrantRequest {
            ttl: self.ttl,
            id: 0,
        });
        if self.grant {
            return Ok(Report {
                variant: Some("grant"),
                ..measure("lease", pool, settings, Grants { request }).await?
            });
        }
        let granting = stream::iter(0..settings.clients).map(|client| {
            let request = request.clone();
            async move {
                let lease: LeaseGrantResponse = pool
                    .method_client(client, method::GRANT)
                    .call_for(request)
                    .await?;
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
            ..measure("lease", pool, settings, KeepAlives { requests }).await?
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
