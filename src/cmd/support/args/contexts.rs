//! Named contexts: sets of flags for a cluster, kept in a file of the user.
//!
//! | source | it is used | other variables for connections |
//! |---|---|---|
//! | `--context` | always | are ignored |
//! | `ETCDCTL_CONTEXT` | unless a flag names endpoints; empty means none | override it; endpoints are an error |
//! | the current context | unless a flag or a variable names endpoints, and not as `etcdctl` | override it |
//!
//! Other flags override a context. So `--endpoints` gets the credentials of a context only if
//! `--context` is on the command line too.

use std::{
    collections::BTreeMap,
    env,
    ffi::OsString,
    fs,
    io::{self, Write},
    os::unix::fs::DirBuilderExt,
    path::PathBuf,
};

use quorate_command_line::{Line, Personality};
use serde::{Deserialize, Serialize};

use crate::cmd::support::error::{CliError, Kind};

/// The flags that say where to connect.
const ENDPOINT_FLAGS: &[&str] = &["endpoints", "discovery-srv", "discovery-srv-name"];

/// The flags that a context can hold, in groups. A flag from another source replaces its whole group.
const GROUPS: [&[&str]; 7] = [
    ENDPOINT_FLAGS,
    &["user", "auth-jwt-token"],
    &["cert", "key"],
    &["cacert"],
    &["insecure-transport"],
    &["insecure-discovery"],
    &["insecure-skip-tls-verify"],
];

/// The variable that names a context.
const VARIABLE: &str = "ETCDCTL_CONTEXT";

/// The values of flags, by their long names.
pub(crate) type Flags = BTreeMap<String, String>;

/// The content of the file.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Contexts {
    pub current: Option<String>,
    pub contexts: BTreeMap<String, Flags>,
}

impl Contexts {
    /// Reads the file. Without one, there are no contexts.
    ///
    /// # Errors
    /// It cannot be read, or is malformed: exit code 6.
    pub(crate) fn load() -> Result<Self, CliError> {
        let Some(path) = path() else {
            return Ok(Self::default());
        };
        // A service may run with the home of another user, which it may not enter.
        if !path.exists() {
            return Ok(Self::default());
        }
        let text = fs::read_to_string(&path).map_err(CliError::of_file(&path))?;
        let malformed = |problem: String| {
            CliError::new(Kind::Io, format!("{}: {problem}", path.display()))
                .hint("Correct the file, or remove it.")
        };
        let contexts: Self =
            serde_norway::from_str(&text).map_err(|error| malformed(error.to_string()))?;
        let mut flags = contexts.contexts.values().flat_map(Flags::keys);
        match flags.find(|flag| !is_connection_flag(flag)) {
            Some(flag) => Err(malformed(format!(
                "a context cannot hold the flag {flag:?}"
            ))),
            None => Ok(contexts),
        }
    }

    /// Changes the file atomically. Only its owner can read it, because it may hold passwords.
    ///
    /// # Errors
    /// Those of `change` and of [`Self::load`]. It cannot be written: exit code 6.
    pub(crate) fn change(
        change: impl FnOnce(&mut Self) -> Result<(), CliError>,
    ) -> Result<(), CliError> {
        let path = path().ok_or_else(|| {
            CliError::new(Kind::Io, "there is no folder for contexts")
                .hint("Set HOME or XDG_CONFIG_HOME.")
        })?;
        let folder = path.parent().expect("the path has a folder");
        let lock = || -> io::Result<_> {
            fs::DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(folder)?;
            let lock = fs::File::open(folder)?;
            lock.lock()?;
            Ok(lock)
        };
        let _lock = lock().map_err(CliError::of_file(folder))?;
        let mut contexts = Self::load()?;
        change(&mut contexts)?;

        let text = serde_norway::to_string(&contexts).expect("maps of text can be encoded");
        let write = || -> io::Result<()> {
            let mut file = tempfile::NamedTempFile::new_in(folder)?;
            file.write_all(text.as_bytes())?;
            file.as_file().sync_all()?;
            file.persist(&path)?;
            Ok(())
        };
        write().map_err(CliError::of_file(&path))
    }

    /// Returns the flags of a context.
    ///
    /// # Errors
    /// There is none with this name: exit code 128.
    pub(crate) fn get(&self, name: &str) -> Result<&Flags, CliError> {
        self.contexts.get(name).ok_or_else(|| {
            CliError::bad_args(format!("there is no context {name:?}"))
                .hint("`quorate context list` shows all.")
        })
    }
}

/// Whether a context can hold this flag.
pub(crate) fn is_connection_flag(flag: &str) -> bool {
    flag == "password" || GROUPS.iter().any(|group| group.contains(&flag))
}

/// Adds the flags of the context that applies to a line, if one does. Returns the name of the
/// current context if that was chosen.
///
/// # Errors
/// Those of [`Contexts::load`] and [`Contexts::get`].
pub(crate) fn add_context(
    personality: Personality,
    line: &mut Line,
) -> Result<Option<String>, CliError> {
    let named = line.flags.iter().rfind(|(flag, _)| flag == "context");
    if let Some((_, name)) = named {
        let name = name.to_string_lossy().into_owned();
        add_flags(line, Contexts::load()?.get(&name)?);
        return Ok(None);
    }
    let wants_none = env::var_os(VARIABLE).is_some_and(|name| name.is_empty());
    if personality != Personality::Quorate || names_endpoints(line) || wants_none {
        return Ok(None);
    }
    let contexts = Contexts::load()?;
    if let Some(name) = &contexts.current {
        add_flags(line, contexts.get(name)?);
        line.flags.push(("context".into(), name.into()));
    }
    Ok(contexts.current)
}

/// Whether a line says where to connect.
pub(crate) fn names_endpoints(line: &Line) -> bool {
    line.has("endpoints") || line.has("discovery-srv")
}

/// Returns the variables for a program that a command starts. If that runs `quorate`, it must not
/// reach another cluster through a variable that a flag has replaced, or through a later
/// `context use`. `given` is the line as it was typed, and `context` the one that the command uses.
pub(crate) fn variables_for_child(
    given: &Line,
    context: Option<&str>,
) -> Vec<(OsString, OsString)> {
    let mut variables = Vec::new();
    if names_endpoints(given) {
        // A file that cannot be read is reported by the child.
        let has_current = Contexts::load().is_ok_and(|all| all.current.is_some());
        if has_current || env::var_os(VARIABLE).is_some() {
            variables.push((VARIABLE.into(), OsString::new()));
        }
        // Only variables that are set change, since etcdctl refuses a variable beside its flag.
        for flag in ENDPOINT_FLAGS {
            let variable = variable_of(flag);
            if env::var_os(&variable).is_some() {
                let values = given.flags.iter().filter(|(name, _)| name == flag);
                let values: Vec<_> = values.map(|(_, value)| value.as_os_str()).collect();
                variables.push((variable, values.join(",".as_ref())));
            }
        }
        return variables;
    }
    if given.has("context") {
        // An empty variable counts as absent.
        let flags = GROUPS.iter().copied().flatten().chain(&["password"]);
        let all = flags.map(|flag| variable_of(flag));
        let replaced = all.filter(|variable| env::var_os(variable).is_some());
        variables.extend(replaced.map(|variable| (variable, OsString::new())));
    }
    variables.extend(context.map(|name| (VARIABLE.into(), name.into())));
    variables
}

fn variable_of(flag: &str) -> OsString {
    format!("ETCDCTL_{}", flag.to_uppercase().replace('-', "_")).into()
}

/// Adds the flags whose groups the line lacks. A password stays with its user.
fn add_flags(line: &mut Line, flags: &Flags) {
    let is_replaced = |flag: &str| {
        let leader = if flag == "password" { "user" } else { flag };
        let mut group = GROUPS
            .iter()
            .filter(|group| group.contains(&leader))
            .copied()
            .flatten();
        line.has(flag) || group.any(|other| line.has(other))
    };
    let added = flags.iter().filter(|(flag, _)| !is_replaced(flag));
    let added: Vec<_> = added
        .map(|(flag, value)| (flag.clone(), value.into()))
        .collect();
    line.flags.extend(added);
}

/// Source: XDG Base Directory Specification 0.8, which ignores relative paths.
fn path() -> Option<PathBuf> {
    let absolute = |name| Some(PathBuf::from(env::var_os(name)?)).filter(|path| path.is_absolute());
    let folder = absolute("XDG_CONFIG_HOME").or_else(|| Some(absolute("HOME")?.join(".config")))?;
    Some(folder.join("quorate/contexts.yaml"))
}
