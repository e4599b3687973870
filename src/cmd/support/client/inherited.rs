//! The connection that the programs of `lock` and `watch` inherit.
//!
//! The variable [`VARIABLE`] holds the parent's connection flags. Under each name of this program,
//! they replace the current context: a child uses them unless it names a cluster itself.
//!
//! Other programs, such as etcd's own etcdctl, get the cluster in `ETCDCTL_` variables. Our children
//! recognise those as copies. So they conflict with no flag, and a variable that a script sets wins.

use std::{env, ffi::OsString};

use quorate_client::{Client, Credentials};
use quorate_command_line::Personality;
use tokio::process::Command;

use crate::cmd::support::{
    args::contexts::{self, Contexts, Flags, variable_of},
    context::Context,
    error::CliError,
};

const VARIABLE: &str = "QUORATE_CONNECTION";

/// The flags that choose a cluster.
const CLUSTER_FLAGS: [&str; 4] = [
    "context",
    "endpoints",
    "discovery-srv",
    "discovery-srv-name",
];

/// The changes of a child's environment. A variable without a value is removed.
#[derive(Default)]
pub(crate) struct ChildEnvironment(Vec<(OsString, Option<String>)>);

impl ChildEnvironment {
    /// Describes the connection of a command. `client` has the password, if that was asked for.
    ///
    /// # Errors
    /// Those of [`contexts::flags_of`] and [`Contexts::load`].
    pub(crate) fn of(context: &Context, client: &Client) -> Result<Self, CliError> {
        let mut flags = contexts::flags_of(&context.line)?;
        if context.global.asks_for_password()
            && let Some(Credentials::User { password, .. }) = &client.options().credentials
        {
            flags.insert("password".to_owned(), password.clone());
        }
        if let Some(name) = &context.global.context {
            // The secrets of a context stay in its file.
            let all = Contexts::load()?;
            let stored = all.get(name)?;
            let is_secret = |flag: &str| matches!(flag, "user" | "password" | "auth-jwt-token");
            flags.retain(|flag, value| !is_secret(flag) || stored.get(flag) != Some(value));
            flags.insert("context".to_owned(), name.clone());
        }

        let mut changes = Vec::new();
        for flag in contexts::connection_flags().chain(["context"]) {
            let variable = variable_of(flag);
            let present = env::var_os(&variable);
            if CLUSTER_FLAGS.contains(&flag) {
                // Scripts for etcdctl repeat its flags, which it refuses beside their variables.
                if context.personality == Personality::Quorate || present.is_some() {
                    changes.push((variable, flags.get(flag).cloned()));
                }
            } else if present.is_some_and(|value| is_in_use(context, flag, &value)) {
                // A script that removes such a variable must not find it in another one.
                flags.remove(flag);
            } else {
                changes.push((variable, None));
            }
        }
        let text = serde_json::to_string(&flags).expect("a map of texts can be encoded");
        changes.push((VARIABLE.into(), Some(text)));
        Ok(Self(changes))
    }

    /// Keeps a program in the cluster of this command.
    pub(crate) fn apply(&self, command: &mut Command) {
        for (name, value) in &self.0 {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
    }
}

/// Returns the flags that this process has inherited, if `lock` or `watch` has started it.
///
/// # Errors
/// The variable is malformed: exit code 128.
pub(crate) fn flags() -> Result<Option<Flags>, CliError> {
    let Some(text) = env::var_os(VARIABLE) else {
        return Ok(None);
    };
    // The parser's error could show a password.
    let mut flags: Flags = serde_json::from_slice(text.as_encoded_bytes())
        .map_err(|_| CliError::bad_args(format!("{VARIABLE} is malformed")).hint("Unset it."))?;
    contexts::separate_password(&mut flags);
    Ok(Some(flags))
}

/// Returns the environment without the copies of inherited flags.
pub(super) fn own_variables(
    inherited: Option<&Flags>,
) -> impl Iterator<Item = (OsString, OsString)> {
    let copies: Vec<(OsString, OsString)> = CLUSTER_FLAGS
        .iter()
        .filter_map(|flag| Some((variable_of(flag), inherited?.get(*flag)?.into())))
        .collect();
    env::vars_os().filter(move |variable| !copies.contains(variable))
}

fn is_in_use(context: &Context, flag: &str, value: &OsString) -> bool {
    let used = context.line.flags.iter().rfind(|(name, _)| name == flag);
    used.is_some_and(|(_, used)| used == value)
}
