//! `context`: keeps endpoints and credentials under a name.

use std::path;

use super::support::{
    args::contexts::{Contexts, Flags, is_connection_flag},
    context::Context,
    error::{CliError, note},
    output::{Row, row},
};

/// The flags whose values are files.
const FILES: [&str; 3] = ["cacert", "cert", "key"];

/// Keep endpoints and credentials under a name, and switch between clusters
///
/// A command uses the context that --context names. Unless a flag names endpoints, it uses that of
/// ETCDCTL_CONTEXT. Unless a variable names endpoints either, it uses the current one. Other flags
/// override those of the context, and so do other variables unless --context is given.
/// serve, bench, cert, recover and the proxies use no context. The programs that lock and watch start
/// get the context in ETCDCTL_CONTEXT, which etcdctl does not read. The
/// file is quorate/contexts.yaml in XDG_CONFIG_HOME, or in ~/.config. Only its owner can read it.
#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum Verb {
    /// Save the flags for endpoints, TLS and the user that are given here; they replace earlier ones
    ///
    /// With a user but no password, each command asks for it.
    Set {
        /// Name of the context
        #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
        name: String,
    },
    /// Make a context the current one
    Use {
        /// Name of the context
        #[arg(required_unless_present = "none")]
        name: Option<String>,
        /// Have no current context
        #[arg(long, conflicts_with = "name")]
        none: bool,
    },
    /// List the contexts, without their passwords and tokens
    List,
    /// Remove a context
    Remove {
        /// Name of the context
        name: String,
    },
}

impl Verb {
    pub(crate) fn run(self, context: &Context) -> Result<(), CliError> {
        let output = context.output()?;
        output.check_rows()?;
        match self {
            Self::Set { name } => {
                let flags = flags_of(context)?;
                Contexts::change(|all| {
                    all.contexts.insert(name.clone(), flags);
                    Ok(())
                })?;
            }
            Self::Use { name, .. } => Contexts::change(|all| {
                if let Some(name) = &name {
                    all.get(name)?;
                }
                all.current = name;
                Ok(())
            })?,
            Self::Remove { name } => Contexts::change(|all| {
                all.get(&name)?;
                all.contexts.remove(&name);
                all.current.take_if(|current| *current == name);
                Ok(())
            })?,
            Self::List => {}
        }
        let all = Contexts::load()?;
        if all.contexts.is_empty() && !output.has_layout() {
            note("No contexts");
        }
        let rows = all
            .contexts
            .iter()
            .map(|(name, flags)| context_row(name, flags, all.current.as_ref() == Some(name)));
        output.rows(&rows.collect::<Vec<_>>())
    }
}

/// Returns the flags of the line that a context holds, after the checks of a real connection.
fn flags_of(context: &Context) -> Result<Flags, CliError> {
    let Context { line, global, .. } = context;
    if line.has("context") {
        return Err(CliError::bad_args("--context has no effect here"));
    }
    if !line.has("endpoints") && !line.has("discovery-srv") {
        return Err(CliError::bad_args(
            "a context needs --endpoints or --discovery-srv",
        ));
    }
    for endpoint in &global.endpoints {
        if endpoint.contains('@') && !endpoint.starts_with("unix") {
            return Err(CliError::bad_args(
                "an endpoint has no user; give that with --user",
            ));
        }
        quorate_client::address(endpoint, global.tls_by_default())?;
    }
    if FILES.iter().any(|flag| line.has(flag)) {
        global.tls()?;
    }

    let mut flags = Flags::new();
    for (flag, value) in line
        .flags
        .iter()
        .filter(|(flag, _)| is_connection_flag(flag))
    {
        let value = if FILES.contains(&flag.as_str()) {
            path::absolute(value)?.into_os_string()
        } else {
            value.clone()
        };
        let value = value.into_string();
        let value = value.map_err(|_| CliError::bad_args(format!("--{flag} must be UTF-8")))?;
        flags.insert(flag.clone(), value);
    }
    // This flag may be repeated.
    if let Some(endpoints) = flags.get_mut("endpoints") {
        *endpoints = global.endpoints.join(",");
    }
    Ok(flags)
}

fn context_row(name: &str, flags: &Flags, is_current: bool) -> Row<'static> {
    let get = |flag| flags.get(flag).map(String::as_str);
    row![
        "name" => name,
        "current" => is_current,
        "endpoints" => get("endpoints").or(get("discovery-srv")),
        "user" => get("user").and_then(|user| user.split(':').next()),
        "cert" => get("cert"),
    ]
}
