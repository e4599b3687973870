//! Sends the same call to every member, for commands that report on the clients of a whole cluster.

use futures_util::future::{BoxFuture, join_all};
use quorate_client::{Client, Error};
use quorate_tools::cluster::{overview, status::StatusCollector};

use super::own_call_error;
use crate::cmd::support::{
    context::Context,
    error::{CliError, Kind, note},
};

/// The replies of the members that have answered.
pub(crate) struct Replies<T> {
    /// Each with the name of its member.
    pub received: Vec<(String, T)>,
    /// A sentence for each of the other members.
    problems: Vec<String>,
}

impl<T> Replies<T> {
    /// Reports the members that have not answered.
    ///
    /// # Errors
    /// If there is one: exit code 1.
    pub(crate) fn finish(self) -> Result<(), CliError> {
        self.problems.iter().for_each(note);
        if self.problems.is_empty() {
            Ok(())
        } else {
            Err(CliError::already_reported(Kind::General))
        }
    }
}

/// Makes `call` at each member. This needs no quorum, whose loss may be what the operator examines.
///
/// # Errors
/// If the members cannot be listed, or all that were asked have refused the call.
pub(crate) async fn ask_each_member<T>(
    context: &Context,
    call: impl Fn(Client) -> BoxFuture<'static, Result<T, Error>>,
) -> Result<Replies<T>, CliError> {
    let global = context.global.clone().with_password("Password: ")?;
    let mut collector = StatusCollector::new(global.client()?);
    let view = overview::view(&mut collector).await?;

    let mut problems = Vec::new();
    let mut asked = Vec::new();
    let mut calls = Vec::new();
    for member in &view.members {
        if let Some(status) = member.status() {
            calls.push(call(collector.client_of(&status.endpoint)?));
            asked.push(member);
        } else if !member.name.is_empty() {
            // A member without a name was never started, so it has no clients.
            problems.push(format!(
                "{} is left out: {}",
                member.title(),
                view.problem(member).unwrap_or_default()
            ));
        }
    }

    let mut received = Vec::new();
    let mut last_error = None;
    for (member, reply) in asked.into_iter().zip(join_all(calls).await) {
        match reply {
            Ok(reply) => received.push((member.name.clone(), reply)),
            Err(error) => {
                problems.push(format!("{} is left out: {error}", member.title()));
                last_error = Some(error);
            }
        }
    }
    match last_error {
        Some(error) if received.is_empty() => Err(own_call_error(error)),
        _ => Ok(Replies { received, problems }),
    }
}
