//! Sends the same call to every member. That needs no quorum, whose loss may be what the operator
//! examines.

use futures_util::future::{BoxFuture, join_all};
use quorate_client::{Client, Error};
use quorate_planner::view::View;
use quorate_proto::MemberKind;

use super::{overview, status::StatusCollector};

/// The members of a cluster at one moment, with a client of each that has answered.
pub struct Members {
    pub view: View,
    /// The client of a healthy voter. Without one, it fails over among all members.
    pub any: Client,
    /// The name and the client of each member that has answered, in the order of the names.
    pub(crate) each: Vec<(String, Client)>,
    /// A sentence for each of the other members.
    problems: Vec<String>,
}

/// The replies of the members that have answered a call.
pub struct Replies<T> {
    /// Each with the name of its member.
    pub received: Vec<(String, T)>,
    /// A sentence for each of the other members.
    pub problems: Vec<String>,
}

impl Members {
    /// Asks all members for their status.
    ///
    /// # Errors
    /// Those of [`overview::view`].
    pub async fn find(collector: &mut StatusCollector) -> Result<Self, Error> {
        let view = overview::view(collector).await?;
        let mut each = Vec::new();
        let mut problems = Vec::new();
        for member in &view.members {
            if let Some(status) = member.status() {
                each.push((member.name.clone(), collector.client_of(&status.endpoint)?));
            } else if member.is_started() && member.kind() != MemberKind::Witness {
                let problem = view.problem(member).unwrap_or_default();
                problems.push(format!("{} is left out: {problem}", member.title()));
            }
        }
        each.sort_by(|(one, _), (other, _)| one.cmp(other));
        let healthy = view.voters().filter(|voter| view.is_healthy(voter));
        let any = match healthy
            .filter_map(|voter| voter.status())
            .min_by_key(|it| &it.endpoint)
        {
            Some(status) => collector.client_of(&status.endpoint)?,
            None => collector.client().clone(),
        };
        Ok(Self {
            view,
            any,
            each,
            problems,
        })
    }

    /// Makes `call` at each member, concurrently.
    ///
    /// # Errors
    /// That of the last member, if all that were asked have failed.
    pub async fn ask<T>(
        &self,
        call: impl Fn(Client) -> BoxFuture<'static, Result<T, Error>>,
    ) -> Result<Replies<T>, Error> {
        let calls = self.each.iter().map(|(_, client)| call(client.clone()));
        let mut received = Vec::new();
        let mut problems = self.problems.clone();
        let mut last_error = None;
        for ((name, _), reply) in self.each.iter().zip(join_all(calls).await) {
            match reply {
                Ok(reply) => received.push((name.clone(), reply)),
                Err(error) => {
                    problems.push(format!("{name} is left out: {error}"));
                    last_error = Some(error);
                }
            }
        }
        match last_error {
            Some(error) if received.is_empty() => Err(error),
            _ => Ok(Replies { received, problems }),
        }
    }
}

/// Calls one method at each member: `ask_each!(members, Idempotent, storage.activity(request))`.
#[macro_export]
macro_rules! ask_each {
    ($members:expr, $retry:ident, $service:ident.$method:ident($message:expr)) => {
        $members.ask(|client| {
            let message = Clone::clone(&$message);
            Box::pin(async move {
                quorate_client::call!(client, $retry, $service.$method(message)).await
            })
        })
    };
}
