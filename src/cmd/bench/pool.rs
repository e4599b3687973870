//! The connections of a run, distributed over the endpoints.

use std::{rc::Rc, time::Duration};

use anyhow::{Context, bail, ensure};
use prost::Message;
use quorate_proto::etcdserverpb::{
    MemberListRequest, MemberListResponse, StatusRequest, StatusResponse,
};

use super::{
    failure::Failure,
    flags::Load,
    method,
    token::AuthToken,
    wire::{Endpoint, Http2Connection, MethodClient, frame},
};

pub(crate) struct Pool {
    links: Vec<Http2Connection>,
    token: Option<Rc<AuthToken>>,
    /// Time limit of each call.
    pub timeout: Duration,
}

impl Pool {
    /// Opens all connections and logs in.
    ///
    /// # Errors
    /// The first failed connection, or a refused login.
    pub(crate) async fn connect(endpoints: &[Endpoint], load: &Load) -> anyhow::Result<Pool> {
        let mut endpoints = endpoints.to_vec();
        if load.all_members {
            endpoints = Pool::open(&endpoints, 1, load)
                .await?
                .voters()
                .await
                .context("cannot read the member list")?;
        }
        if load.target_leader {
            endpoints = vec![
                Pool::open(&endpoints, endpoints.len(), load)
                    .await?
                    .leader()
                    .await?,
            ];
        }
        Pool::open(&endpoints, load.connections, load).await
    }

    /// Returns the endpoints in use, without duplicates.
    pub(crate) fn endpoints(&self) -> Vec<&Endpoint> {
        let mut endpoints = Vec::new();
        for link in &self.links {
            if !endpoints.contains(&link.endpoint()) {
                endpoints.push(link.endpoint());
            }
        }
        endpoints
    }

    /// Returns a client of the method at `path`, on the connection of client or stream number `n`.
    pub(crate) fn caller(&self, n: usize, path: &str) -> MethodClient {
        self.links[n % self.links.len()].caller(path, self.timeout, self.token.clone())
    }

    /// Makes a single call for client number `n`, and decodes the response.
    pub(crate) async fn call<A: Message + Default>(
        &self,
        n: usize,
        path: &str,
        request: &impl Message,
    ) -> Result<A, Failure> {
        self.caller(n, path).call_for(frame(request)).await
    }

    /// Like [`Pool::call`], but ignores the content of the response.
    pub(crate) async fn send(
        &self,
        n: usize,
        path: &str,
        request: &impl Message,
    ) -> Result<(), Failure> {
        self.caller(n, path).call(frame(request)).await
    }

    /// Like [`Pool::connect`], with exactly these endpoints and this number of connections.
    pub(crate) async fn open(
        endpoints: &[Endpoint],
        connections: usize,
        load: &Load,
    ) -> anyhow::Result<Pool> {
        ensure!(!endpoints.is_empty(), "there is no endpoint to connect to");
        let mut links = Vec::with_capacity(connections);
        for endpoint in endpoints.iter().cycle().take(connections) {
            links.push(
                Http2Connection::connect(endpoint, load.dial_timeout, load.tls.as_ref()).await?,
            );
        }
        let pool = Pool {
            links,
            token: load
                .user
                .as_ref()
                .map(|user| Rc::new(AuthToken::new(frame(user)))),
            timeout: load.timeout,
        };
        if let Some(token) = &pool.token {
            token
                .renew(None, async |login| {
                    pool.caller(0, method::AUTHENTICATE)
                        .authenticate(login)
                        .await
                })
                .await
                .context("cannot log in")?;
        }
        Ok(pool)
    }

    async fn voters(&self) -> anyhow::Result<Vec<Endpoint>> {
        let list: MemberListResponse = self
            .call(
                0,
                method::MEMBER_LIST,
                &MemberListRequest { linearizable: true },
            )
            .await?;
        let voters = list.members.iter().filter(|member| !member.is_learner);
        voters
            .filter_map(|member| member.client_ur_ls.first())
            .map(|url| url.parse())
            .collect()
    }

    async fn leader(&self) -> anyhow::Result<Endpoint> {
        for (n, link) in self.links.iter().enumerate() {
            let status: StatusResponse = self
                .call(n, method::STATUS, &StatusRequest {})
                .await
                .context("cannot find the leader")?;
            if status
                .header
                .is_some_and(|header| header.member_id == status.leader)
            {
                return Ok(link.endpoint().clone());
            }
        }
        bail!("none of the endpoints is the leader: give all members in --endpoints")
    }
}
