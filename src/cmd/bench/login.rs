//! `login`: measures logins with a password.
//!
//! Each connection logs in once before the measurement. The server then has the password in its
//! cache, so the result is the cost of a repeated login.

use anyhow::{Context, bail};
use bytes::Bytes;
use quorate_proto::etcdserverpb::AuthenticateResponse;

use super::{
    driver::{Operation, measure},
    flags::Load,
    method::AUTHENTICATE,
    pace::Ticket,
    pool::Pool,
    report::Report,
    wire::frame,
};

/// Log in repeatedly as --user
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct LoginArgs {}

struct Logins {
    request: Bytes,
}

pub(crate) async fn run(pool: &Pool, load: &Load) -> anyhow::Result<Report> {
    let request = frame(
        load.user
            .as_ref()
            .context("login needs a user: give --user NAME:PASSWORD")?,
    );
    for connection in 0..load.connections {
        let mut caller = pool.caller(connection, AUTHENTICATE);
        let answer: AuthenticateResponse = caller
            .call_for(request.clone())
            .await
            .context("cannot log in")?;
        if answer.token.is_empty() {
            bail!("the server returned no token");
        }
    }
    measure("login", pool, load, Logins { request }).await
}

impl Operation for Logins {
    fn path(&self) -> &'static str {
        AUTHENTICATE
    }

    fn message(&mut self, _client: usize, _ticket: &Ticket) -> Bytes {
        self.request.clone()
    }
}
