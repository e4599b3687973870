//! The connections of a run, distributed over the endpoints.

use std::{rc::Rc, time::Duration};

use anyhow::{Context, bail, ensure};
use prost::Message;
use quorate_proto::etcdserverpb::{StatusRequest, StatusResponse};
use tokio::time::{Instant, sleep};

use crate::{
    connection::{
        calls::{Http2Connection, MethodClient},
        failure::Failure,
        framing::frame,
        method,
        token::AuthToken,
    },
    settings::{endpoint::Endpoint, run::Settings},
};

/// Pause before a connection that has failed is tried again.
const DIAL_PAUSE: Duration = Duration::from_millis(100);

/// The open connections, and the token that their requests carry.
pub(crate) struct Pool {
    connections: Vec<Http2Connection>,
    token: Option<Rc<AuthToken>>,
    /// Time limit of each call.
    pub timeout: Duration,
}

impl Pool {
    /// Opens all connections and logs in.
    ///
    /// # Errors
    /// The first failed connection, or a refused login.
    pub(crate) async fn connect(settings: &Settings) -> anyhow::Result<Pool> {
        let mut endpoints = settings.endpoints.clone();
        if settings.target_leader {
            endpoints = vec![
                Pool::open(&endpoints, endpoints.len(), settings)
                    .await?
                    .leader()
                    .await?,
            ];
        }
        Pool::open(&endpoints, settings.connections, settings).await
    }

    /// Returns the endpoints in use, without duplicates.
    pub(crate) fn endpoints(&self) -> Vec<&Endpoint> {
        let mut endpoints = Vec::new();
        for connection in &self.connections {
            if !endpoints.contains(&connection.endpoint()) {
                endpoints.push(connection.endpoint());
            }
        }
        endpoints
    }

    /// Returns a client of the method at `path`, on the connection of client or stream number `n`.
    pub(crate) fn method_client(&self, n: usize, path: &'static str) -> MethodClient {
        self.connections[n % self.connections.len()].method_client(
            path,
            self.timeout,
            self.token.clone(),
        )
    }

    /// Makes a single call for client number `n`, and decodes the response.
    pub(crate) async fn call<A: Message + Default>(
        &self,
        n: usize,
        path: &'static str,
        request: &impl Message,
    ) -> Result<A, Failure> {
        self.method_client(n, path).call_for(frame(request)).await
    }

    /// Like [`Pool::call`], but ignores the content of the response.
    pub(crate) async fn send(
        &self,
        n: usize,
        path: &'static str,
        request: &impl Message,
    ) -> Result<(), Failure> {
        self.method_client(n, path).call(frame(request)).await
    }

    /// Like [`Pool::connect`], with exactly these endpoints and this number of connections.
    pub(crate) async fn open(
        endpoints: &[Endpoint],
        count: usize,
        settings: &Settings,
    ) -> anyhow::Result<Pool> {
        ensure!(!endpoints.is_empty(), "there is no endpoint to connect to");
        let mut connections = Vec::with_capacity(count);
        for endpoint in endpoints.iter().cycle().take(count) {
            connections.push(dial(endpoint, settings).await?);
        }
        let pool = Pool {
            connections,
            token: settings
                .user
                .as_ref()
                .map(|user| Rc::new(AuthToken::new(frame(user)))),
            timeout: settings.timeout,
        };
        if let Some(token) = &pool.token {
            token
                .renew(None, async |login| {
                    pool.method_client(0, method::AUTHENTICATE)
                        .authenticate(login)
                        .await
                })
                .await
                .context("cannot log in")?;
        }
        Ok(pool)
    }

    async fn leader(&self) -> anyhow::Result<Endpoint> {
        for (n, connection) in self.connections.iter().enumerate() {
            let status: StatusResponse = self
                .call(n, method::STATUS, &StatusRequest {})
                .await
                .context("cannot find the leader")?;
            if status
                .header
                .is_some_and(|header| header.member_id == status.leader)
            {
                return Ok(connection.endpoint().clone());
            }
        }
        bail!("none of the endpoints is the leader: give all members in --endpoints")
    }
}

/// Opens one connection. If the settings ask for it, it waits for a server that is starting.
async fn dial(endpoint: &Endpoint, settings: &Settings) -> anyhow::Result<Http2Connection> {
    let began = Instant::now();
    let mut left = settings.dial_timeout;
    loop {
        let dialed = Http2Connection::connect(endpoint, left, settings.tls.as_ref()).await;
        left = settings
            .dial_timeout
            .saturating_sub(began.elapsed() + DIAL_PAUSE);
        if dialed.is_ok() || !settings.dials_again || left < DIAL_PAUSE {
            return dialed;
        }
        sleep(DIAL_PAUSE).await;
    }
}
