//! Finds the words that can complete a command line.

use std::{ffi::OsString, time::Duration};

use clap::{Arg, Command};
use quorate_client::{Client, call, gotext::Hex16};
use quorate_command_line::{self as command_line, Line, Personality};
use quorate_proto::etcdserverpb::{
    AuthRoleListRequest, AuthUserListRequest, LeaseLeasesRequest, MemberListRequest,
};
use quorate_tools::keys::children::Children;

use crate::cmd::{
    help,
    support::{
        args::operands::{Operand, operand},
        error::CliError,
    },
};

/// Time for a lookup in the cluster, unless `--command-timeout` is given.
pub(crate) const LOOKUP_TIME: Duration = Duration::from_secs(1);
/// Limit of keys that are offered as candidates.
const KEYS_MAX: usize = 1000;

/// The candidates for a word.
pub(crate) enum Candidates {
    Known(Vec<String>),
    /// The candidates must be looked up in the cluster that the line's flags name.
    Live(Operand, Line),
}

/// Returns the candidates for `word`, which follows the words `before`.
pub(crate) fn find(root: &Command, before: &[OsString], word: &str) -> Candidates {
    let known = |names: Vec<String>| {
        Candidates::Known(
            names
                .into_iter()
                .filter(|name| name.starts_with(word))
                .collect(),
        )
    };
    let read = |words| command_line::read(root, Personality::Quorate, words).ok();
    if let [first, path @ ..] = before
        && first == "help"
    {
        let mut names = match read(path) {
            Some(line) => subcommands(command_line::command_at(root, &line.path)),
            None => Vec::new(),
        };
        if path.is_empty() {
            names.extend(help::TOPICS.map(|(name, _)| name.to_owned()));
        }
        return known(names);
    }
    let Some(line) = read(before) else {
        // The last word may be a flag that lacks its value.
        if let [rest @ .., flag] = before
            && let Some(line) = read(rest)
        {
            let command = command_line::command_at(root, &line.path);
            return known(values(command, &flag.to_string_lossy()));
        }
        return known(Vec::new());
    };
    let command = command_line::command_at(root, &line.path);
    if word.starts_with('-') && line.before_dashes.is_none() {
        return known(match word.split_once('=') {
            Some((flag, _)) => values(command, flag)
                .iter()
                .map(|value| format!("{flag}={value}"))
                .collect(),
            None => flags(command)
                .filter_map(Arg::get_long)
                .map(|name| format!("--{name}"))
                .collect(),
        });
    }
    match operand(&line.path, line.args.len()) {
        Some(operand) if !command.has_subcommands() => Candidates::Live(operand, line),
        _ if line.path == ["completion"] => known(
            super::shells::SHELLS
                .map(|shell| shell.name.to_owned())
                .into(),
        ),
        _ => known(subcommands(command)),
    }
}

/// Asks the cluster for the names that begin with `word`. Keys are relative to `base`.
///
/// A failure gives no candidates, because a message would disturb the line that is being typed.
pub(crate) async fn look_up(
    client: &Client,
    operand: Operand,
    base: &[u8],
    word: &str,
) -> Vec<String> {
    let names = tokio::time::timeout_at(
        client.deadline(),
        Box::pin(names(client, operand, base, word)),
    )
    .await;
    let Ok(Ok(names)) = names else {
        return Vec::new();
    };
    names
        .into_iter()
        .filter(|name| name.starts_with(word) && !name.contains(char::is_control))
        .collect()
}

/// Fetches the candidates for `operand` from the cluster. Only keys are filtered by `word` and
/// limited to `KEYS_MAX`. They are returned without the prefix `base`.
async fn names(
    client: &Client,
    operand: Operand,
    base: &[u8],
    word: &str,
) -> Result<Vec<String>, CliError> {
    Ok(match operand {
        Operand::Key | Operand::Prefix => {
            let mut children =
                Children::of(client, [base, word.as_bytes()].concat().into(), 0).await?;
            let mut names = Vec::new();
            while let Some(child) = children.next().await? {
                if names.len() == KEYS_MAX {
                    // The list is incomplete. This candidate keeps the shell from inserting the
                    // common beginning of the others.
                    names.push(word.to_owned());
                    break;
                }
                if let Ok(name) = str::from_utf8(&child.path[base.len()..]) {
                    names.push(name.to_owned());
                }
            }
            names
        }
        Operand::Member => {
            let rpc = call!(
                client,
                Idempotent,
                cluster.member_list(MemberListRequest::default())
            );
            rpc.await?
                .members
                .iter()
                .map(|member| format!("{:x}", member.id))
                .collect()
        }
        Operand::Lease => {
            let rpc = call!(
                client,
                Idempotent,
                lease.lease_leases(LeaseLeasesRequest {})
            );
            rpc.await?
                .leases
                .iter()
                .map(|lease| Hex16(lease.id).to_string())
                .collect()
        }
        Operand::User => {
            call!(client, Idempotent, auth.user_list(AuthUserListRequest {}))
                .await?
                .users
        }
        Operand::Role => {
            call!(client, Idempotent, auth.role_list(AuthRoleListRequest {}))
                .await?
                .roles
        }
    })
}

fn subcommands(command: &Command) -> Vec<String> {
    command
        .get_subcommands()
        .filter(|sub| !sub.is_hide_set())
        .map(|sub| sub.get_name().to_owned())
        .collect()
}

fn flags(command: &Command) -> impl Iterator<Item = &Arg> {
    command.get_arguments().filter(|arg| !arg.is_hide_set())
}

/// Returns the values that a flag accepts, if they are a fixed list.
fn values(command: &Command, flag: &str) -> Vec<String> {
    let name = flag.trim_start_matches('-');
    let arg = flags(command).find(|arg| {
        arg.get_long() == Some(name)
            || arg
                .get_short()
                .is_some_and(|short| name.chars().eq([short]))
    });
    let values: Vec<String> = arg
        .into_iter()
        .flat_map(Arg::get_possible_values)
        .map(|value| value.get_name().into())
        .collect();
    if values.is_empty() && arg.and_then(Arg::get_long) == Some("write-out") {
        return ["fields", "json", "protobuf", "simple", "table"]
            .map(Into::into)
            .into();
    }
    values
}
