//! `discovery delete`.

use quorate_client::keys::requests::run_if;
use quorate_core::startup::discovery::registry;
use quorate_proto::etcdserverpb::{DeleteRangeRequest, request_op::Request, response_op::Response};

use super::token::{TokenArg, TokenSession};
use crate::cmd::support::{context::Context, error::CliError, output::row};

/// Delete a token and its member registrations
///
/// A running cluster no longer needs its token. Members that still wait for other members stop with
/// an error.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate discovery delete <token> [options]")]
pub(crate) struct Args {
    #[command(flatten)]
    token: TokenArg,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let opened = self.token.open(context)?;
        let TokenSession { token, session } = &opened;
        // Deletes size and members separately: a token `a/b` has its keys below those of `a`.
        let members = registry::members_prefix(token);
        let size = DeleteRangeRequest {
            key: registry::size_key(token),
            ..DeleteRangeRequest::default()
        };
        let members = DeleteRangeRequest {
            range_end: registry::range_end(&members),
            key: members.into(),
            ..DeleteRangeRequest::default()
        };
        let answers = run_if(
            &session.client,
            Vec::new(),
            [size, members].map(Request::RequestDeleteRange).into(),
        )
        .await?
        .responses;
        let was_there = |response| match response {
            Some(Response::ResponseDeleteRange(range)) => range.deleted > 0,
            _ => false,
        };
        if !answers.into_iter().any(|answer| was_there(answer.response)) {
            return Err(opened.unknown());
        }
        session.output.result(
            &format!("Discovery token {token} deleted"),
            row!["token" => token.as_str()],
        )
    }
}
