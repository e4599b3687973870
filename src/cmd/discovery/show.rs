//! `discovery show`.

use quorate_client::call;
use quorate_core::startup::discovery::registry;
use quorate_proto::etcdserverpb::RangeRequest;

use super::token::{TokenArg, TokenSession};
use crate::cmd::support::{
    context::Context,
    error::{CliError, Kind},
    output,
};

/// Show the size of a token's cluster and the members that have registered
///
/// Prints one line per member: id, name, peer URLs, and whether it registered before the cluster
/// was full.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate discovery show <token> [options]")]
pub(crate) struct Args {
    #[command(flatten)]
    token: TokenArg,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let opened = self.token.open(context)?;
        let TokenSession { token, session } = &opened;
        // One read, so that size and members are consistent.
        let prefix = registry::token_prefix(token);
        let request = RangeRequest {
            range_end: registry::range_end(&prefix),
            key: prefix.into(),
            ..RangeRequest::default()
        };
        let reply = call!(session.client, Idempotent, kv.range(request)).await?;
        let size_key = registry::size_key(token);
        let Some(size) = reply.kvs.iter().find(|kv| kv.key == size_key) else {
            return Err(opened
                .unknown()
                .hint("Make one with quorate discovery new --size=N"));
        };
        let size = registry::parse_size(token, &size.value)
            .map_err(|error| CliError::caused(Kind::General, error))?;
        let registered = reply
            .kvs
            .iter()
            .filter_map(|kv| registry::parse(token, &kv.key, &kv.value, kv.create_revision));
        let registered = registry::in_order(registered.collect());
        if session.output.has_layout() {
            let rows = registered.iter().enumerate().map(|(at, registration)| {
                output::row![
                    "id" => registration.id.clone(),
                    "name" => &*registration.member.name,
                    "peer_urls" => registration.member.peer_urls.clone(),
                    "is_member" => at < size,
                    "cluster_size" => size,
                ]
            });
            return session.output.rows(&rows.collect::<Vec<_>>());
        }
        let mut lines = vec![format!(
            "{} of {size} members have registered",
            registered.len().min(size)
        )];
        lines.extend(registered.iter().enumerate().map(|(at, registration)| {
            let status = if at < size { "member" } else { "too late" };
            format!(
                "{}, {}, {}, {status}",
                registration.id,
                registration.member.name,
                registration.member.peer_urls.join(",")
            )
        }));
        output::line(&lines.join("\n"))
    }
}
