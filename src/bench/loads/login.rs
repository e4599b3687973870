//! `login`: measures logins with a password.
//!
//! Each connection logs in once before the measurement. The server then has the password in its
//! cache, so the result is the cost of a repeated login.

use anyhow::{Context, bail};
use bytes::Bytes;
use quorate_proto::etcdserverpb::AuthenticateResponse;

use crate::{
    connection::{framing::frame, method::AUTHENTICATE, pool::Pool},
    driver::{
        clients::{Operation, measure},
        schedule::Ticket,
    },
    report::round::Report,
    settings::run::Settings,
};

struct Logins {
    request: Bytes,
}

pub(crate) async fn run(pool: &Pool, settings: &Settings) -> anyhow::Result<Report> {
    let request = frame(
        settings
            .user
            .as_ref()
            .context("login needs a user: give --user NAME:PASSWORD")?,
    );
    for connection in 0..settings.connections {
        let mut caller = pool.method_client(connection, AUTHENTICATE);
        let answer: AuthenticateResponse = caller
            .call_for(request.clone())
            .await
            .context("cannot log in")?;
        if answer.token.is_empty() {
            bail!("the server returned no token");
        }
    }
    measure("login", pool, settings, Logins { request }).await
}

impl Operation for Logins {
    fn path(&self) -> &'static str {
        AUTHENTICATE
    }

    fn message(&mut self, _client: usize, _ticket: &Ticket) -> Bytes {
        self.request.clone()
    }
}
