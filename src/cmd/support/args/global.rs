//! The flags of every client command, and the `ETCDCTL_` variables that replace flags not given.

use std::{ffi::OsString, path::PathBuf, sync::LazyLock, time::Duration};

use clap::{Arg, ArgAction, Args, Command};
use parking_lot::Mutex;
use quorate_client::{
    Dialer,
    gotext::{flag_int, parse_bool, parse_duration},
    without_user,
};
use quorate_command_line::{Line, Personality};
use quorate_net::tls::{ClientTls, ClientTlsSettings, IdentityFiles};
use quorate_tools::reason::Reason;

use super::contexts::{is_connection_flag, names_endpoints};
use crate::cmd::support::{
    error::{CliError, Kind},
    output::{Decode, Format, Layout},
};

/// Where commands connect if no source names a cluster.
pub(crate) const DEFAULT_ENDPOINT: &str = "127.0.0.1:2379";

const HEADING: &str = "Global options";
const PREFIX: &str = "ETCDCTL_";
/// Variables of the watch command, which are not flags.
const WATCH_VARIABLES: [&str; 2] = ["ETCDCTL_WATCH_KEY", "ETCDCTL_WATCH_RANGE_END"];
/// Send limit in bytes if the flag is 0. Source: etcd 3.7, `client/v3/options.go`.
const REQUEST_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Receive limit in bytes if the flag is 0. Source: etcd 3.7, `client/v3/options.go`.
const RESPONSE_BYTES_MAX: usize = i32::MAX as usize;

/// Removes the spaces, line breaks and quotes that templates and files of variables leave around an
/// endpoint. etcd's programs work in spite of them, and also read only the first line. It also
/// removes a user and a password.
#[expect(clippy::unnecessary_wraps, reason = "clap needs a result")]
pub(crate) fn bare_endpoint(text: &str) -> Result<String, !> {
    let first_line = text.trim().lines().next().unwrap_or_default();
    Ok(without_user(first_line.trim_matches('"')))
}

/// Flags of every client command.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = HEADING)]
pub(crate) struct Global {
    /// Addresses of the members, separated by commas; the next one is tried when one does not
    /// answer
    #[arg(
        long,
        value_name = "LIST",
        action = ArgAction::Append,
        value_delimiter = ',',
        value_parser = bare_endpoint,
        default_value = DEFAULT_ENDPOINT,
    )]
    pub endpoints: Vec<String>,

    /// Take endpoints and credentials from this context; see `quorate help context`
    #[arg(long, value_name = "NAME")]
    pub context: Option<String>,

    /// Read this snapshot, backup or stopped data directory instead of a cluster; see `quorate help
    /// sources`
    #[arg(id = "saved_data", long = "source", value_name = "PATH|URL")]
    pub source: Option<PathBuf>,

    /// Set the output format: fields, json, protobuf, simple or table
    #[arg(short, long, value_name = "FORMAT", default_value = "simple")]
    pub write_out: String,

    /// Print the result as rows with named fields; see `quorate help output`
    #[arg(short, long, value_name = "LAYOUT")]
    pub output: Option<Layout>,

    /// How to show keys and values
    #[arg(long, value_name = "KIND")]
    pub decode: Option<Decode>,

    /// Print byte strings in hexadecimal
    #[arg(long)]
    pub hex: bool,

    /// Log the client's actions to stderr
    #[arg(long)]
    pub debug: bool,

    /// Timeout for establishing a connection
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = parse_duration)]
    pub dial_timeout: Duration,

    /// Timeout for a command, including the time to connect
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = parse_duration)]
    pub command_timeout: Duration,

    /// Time between keep-alive pings on a busy connection, at least 10s
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = parse_duration)]
    pub keepalive_time: Duration,

    /// Time to wait for the answer to a keep-alive ping
    #[arg(long, value_name = "DURATION", default_value = "6s", value_parser = parse_duration)]
    pub keepalive_timeout: Duration,

    /// Largest request to send, in bytes; 0 means 2 MiB
    #[arg(long, value_name = "BYTES", default_value = "0", value_parser = flag_int)]
    pub max_request_bytes: i64,

    /// Largest response to accept, in bytes; 0 means 2 GiB
    #[arg(long, value_name = "BYTES", default_value = "0", value_parser = flag_int)]
    pub max_recv_bytes: i64,

    /// Connect without TLS
    #[arg(
        long,
        value_name = "BOOL",
        action = ArgAction::Set,
        num_args = 0..=1,
        require_equals = true,
        default_value = "true",
        default_missing_value = "true",
        value_parser = parse_bool,
    )]
    pub insecure_transport: bool,

    /// Accept insecure records when discovering endpoints by DNS
    #[arg(
        long,
        value_name = "BOOL",
        action = ArgAction::Set,
        num_args = 0..=1,
        require_equals = true,
        default_value = "true",
        default_missing_value = "true",
        value_parser = parse_bool,
    )]
    pub insecure_discovery: bool,

    /// Do not verify the server's certificate
    #[arg(long)]
    pub insecure_skip_tls_verify: bool,

    /// Certificate file that identifies this client
    #[arg(
        long,
        value_name = "FILE",
        default_value = "",
        hide_default_value = true
    )]
    pub cert: String,

    /// Key file of the certificate
    #[arg(
        long,
        value_name = "FILE",
        default_value = "",
        hide_default_value = true
    )]
    pub key: String,

    /// CA bundle that verifies the server's certificate
    #[arg(
        long,
        value_name = "FILE",
        default_value = "",
        hide_default_value = true
    )]
    pub cacert: String,

    /// JSON web token to authenticate with
    #[arg(
        long,
        value_name = "TOKEN",
        default_value = "",
        hide_default_value = true
    )]
    pub auth_jwt_token: String,

    /// User to authenticate as, with or without the password: name[:password]
    #[expect(
        rustdoc::broken_intra_doc_links,
        reason = "the brackets are part of the help text"
    )]
    #[arg(
        long,
        value_name = "NAME",
        default_value = "",
        hide_default_value = true
    )]
    pub user: String,

    /// Password of the user
    #[arg(
        long,
        value_name = "TEXT",
        default_value = "",
        hide_default_value = true
    )]
    pub password: String,

    /// Domain whose DNS records name the endpoints; QUORATE_RESOLVER=ADDRESS:PORT in the
    /// environment names the server to ask
    #[arg(
        short = 'd',
        long,
        value_name = "DOMAIN",
        default_value = "",
        hide_default_value = true
    )]
    pub discovery_srv: String,

    /// Service name to ask DNS for
    #[arg(
        long,
        value_name = "NAME",
        default_value = "",
        hide_default_value = true
    )]
    pub discovery_srv_name: String,

    /// It leads to an open source, and takes the place of the endpoints.
    #[arg(skip)]
    pub dialer: Option<Dialer>,

    /// Whether a command fails at once if no endpoint accepts its first connection.
    #[arg(skip)]
    pub fails_fast: bool,

    /// Whether the first login must succeed within the dial timeout, as in etcdctl.
    #[arg(skip)]
    pub limits_first_login: bool,

    /// Whether timeouts are explained, instead of being reported as etcdctl does.
    #[arg(skip)]
    pub explains_timeouts: bool,

    /// Whether an empty item was removed from the endpoints.
    #[arg(skip)]
    pub had_empty_endpoint: bool,
}

impl Global {
    /// Reads the global flags of a line, and ignores the rest of it.
    ///
    /// # Errors
    /// As [`Line::fill`].
    pub(crate) fn of_line(line: &Line) -> Result<Self, CliError> {
        // The lines of the shell mostly have the same flags.
        static LAST: Mutex<Option<(Flags, Global)>> = Mutex::new(None);
        let flags = flags_of(line);
        let mut last = LAST.lock();
        if let Some((_, global)) = last.as_ref().filter(|(known, _)| *known == flags) {
            return Ok(global.clone());
        }
        let only_global = Line {
            flags,
            ..Line::default()
        };
        let global: Self = only_global.fill(&mut Self::augment_args(Command::new("quorate")))?;
        *last = Some((only_global.flags, global.clone()));
        Ok(global)
    }

    /// Whether a user is given without a password, and needs one. A source needs no login.
    pub(crate) fn asks_for_password(&self) -> bool {
        let has_password = self.user.contains(':') || !self.password.is_empty();
        !self.user.is_empty() && !has_password && self.source.is_none()
    }

    /// Returns the name that the user has given to the data: the source or the context.
    pub(crate) fn data_name(&self) -> Option<String> {
        let source = self.source.as_ref().map(|path| path.display().to_string());
        source.or_else(|| self.context.clone())
    }

    /// The output format.
    ///
    /// # Errors
    /// An unknown name: exit code 4.
    pub(crate) fn format(&self) -> Result<Format, CliError> {
        Format::by_name(&self.write_out).ok_or_else(|| {
            CliError::new(Kind::Unsupported, "unsupported output format")
                .hint("Choose fields, json, protobuf, simple or table")
        })
    }

    /// Largest request to send, in bytes.
    pub(crate) fn request_bytes_max(&self) -> usize {
        usize::try_from(self.max_request_bytes)
            .ok()
            .filter(|bytes| *bytes > 0)
            .unwrap_or(REQUEST_BYTES_MAX)
    }

    /// Largest response to accept, in bytes.
    pub(crate) fn response_bytes_max(&self) -> usize {
        usize::try_from(self.max_recv_bytes)
            .ok()
            .filter(|bytes| *bytes > 0)
            .unwrap_or(RESPONSE_BYTES_MAX)
    }

    /// Asks for the user's password if it is missing, so that clients made from these flags do not.
    ///
    /// # Errors
    /// The password cannot be read: exit code 128.
    pub(crate) fn with_password(mut self, prompt: &str) -> Result<Self, CliError> {
        if self.asks_for_password() {
            let asked = crate::cmd::support::terminal::ask_password(prompt);
            let password = asked.map_err(|error| {
                CliError::bad_args(format!("failed to ask for the password: {error}"))
            })?;
            self.user = format!("{}:{password}", self.user);
        }
        Ok(self)
    }

    /// Whether endpoints without a scheme use TLS. Source: etcd 3.7, `client/v3/client.go`.
    pub(crate) fn tls_by_default(&self) -> bool {
        let has_files = [&self.cert, &self.key, &self.cacert]
            .iter()
            .any(|path| !path.is_empty());
        has_files || !self.insecure_transport || self.tls_domain().is_some()
    }

    /// Returns the TLS settings for connections: the client's certificate and the trusted
    /// authorities.
    ///
    /// # Errors
    /// A file that cannot be read or used, or a certificate without its key: exit code 128.
    pub(crate) fn tls(&self) -> Result<ClientTls, CliError> {
        ClientTls::new(&self.tls_settings()?)
            .map_err(|error| quorate_client::Error::Tls(Box::new(error)).into())
    }

    /// Like [`Global::tls`], but does not read the files.
    pub(crate) fn tls_settings(&self) -> Result<ClientTlsSettings, CliError> {
        let path =
            |text: &String| Some(PathBuf::from(text)).filter(|path| !path.as_os_str().is_empty());
        let identity = match (path(&self.cert), path(&self.key)) {
            (Some(cert), Some(key)) => Some(IdentityFiles { cert, key }),
            (None, None) => None,
            _ => {
                return Err(CliError::bad_args(
                    "--cert and --key must both be given, or neither",
                ));
            }
        };
        Ok(ClientTlsSettings {
            identity,
            ca: path(&self.cacert),
            server_name: self.tls_domain().map(str::to_owned),
            skip_verify: self.insecure_skip_tls_verify,
            ..ClientTlsSettings::default()
        })
    }

    /// The domain that certificates of discovered endpoints must be issued for, unless insecure
    /// endpoints are accepted.
    fn tls_domain(&self) -> Option<&str> {
        Some(self.discovery_srv.as_str())
            .filter(|domain| !domain.is_empty() && !self.insecure_discovery)
    }

    /// Refuses a certificate flag with an empty value.
    ///
    /// # Errors
    /// Exit code 128.
    pub(crate) fn refuse_empty_files(&self, line: &Line) -> Result<(), CliError> {
        for (flag, value) in [
            ("cert", &self.cert),
            ("key", &self.key),
            ("cacert", &self.cacert),
        ] {
            if value.is_empty() && line.has(flag) {
                return Err(CliError::bad_args(format!(
                    "empty string is passed to --{flag} option"
                )));
            }
        }
        Ok(())
    }
}

/// The definitions of the flags. Only the long help shows them.
pub(crate) fn definitions() -> Vec<Arg> {
    Global::augment_args(Command::new(""))
        .get_arguments()
        .map(|arg| arg.clone().hide_short_help(true))
        .collect()
}

type Flags = Vec<(String, OsString)>;

/// The global flags among those of a line.
pub(crate) fn flags_of(line: &Line) -> Flags {
    let flags = line.flags.iter();
    flags.filter(|(name, _)| is_global(name)).cloned().collect()
}

/// Returns a line without its global flags.
pub(crate) fn without_flags(line: &Line) -> Line {
    let mut rest = line.clone();
    rest.flags.retain(|(name, _)| !is_global(name));
    rest
}

fn is_global(name: &str) -> bool {
    static DEFINITIONS: LazyLock<Vec<Arg>> = LazyLock::new(definitions);
    DEFINITIONS.iter().any(|arg| arg.get_long() == Some(name))
}

/// Hides a global flag if the program does not have it.
pub(crate) fn for_program(personality: Personality, arg: Arg) -> Arg {
    let is_ours = matches!(
        arg.get_long(),
        Some("output" | "decode" | "context" | "source")
    );
    if is_ours && personality != Personality::Quorate {
        arg.hide(true)
    } else {
        arg
    }
}

/// Adds the `ETCDCTL_` variables to a line as if their flags had been given. Returns the names of
/// unknown variables. Under the name `quorate`, a flag overrides its variable.
///
/// # Errors
/// As `etcdctl`, a flag that is also set by its variable: exit code 1.
pub(crate) fn add_environment(
    personality: Personality,
    line: &mut Line,
    variables: impl Iterator<Item = (OsString, OsString)>,
) -> Result<Vec<String>, CliError> {
    let definitions = definitions();
    let given = line.clone();
    let mut unknown = Vec::new();
    for (name, value) in variables {
        let name = name.to_string_lossy();
        let Some(rest) = name.strip_prefix(PREFIX) else {
            continue;
        };
        let flag = rest.to_ascii_lowercase().replace('_', "-");
        if WATCH_VARIABLES.contains(&&*name) {
            continue;
        }
        let names_flag = definitions
            .iter()
            .any(|arg| arg.get_long() == Some(flag.as_str()));
        let has_lowercase = rest.chars().any(|c| c.is_ascii_lowercase());
        let may_be_overridden = personality == Personality::Quorate || flag == "context";
        // A forgotten variable must not make old data pass for that of the cluster.
        if !names_flag || has_lowercase || flag == "source" {
            unknown.push(name.into_owned());
        } else if may_be_overridden && overrides(&given, &flag) {
            // The variable is not used.
        } else if line.has(&flag) {
            return Err(CliError::new(
                Kind::General,
                format!("{name} in the environment and --{flag} are both set"),
            )
            .because(Reason::Usage)
            .hint(format!("Leave out --{flag} or unset {name}")));
        } else if !value.is_empty() {
            line.flags.push((flag, value));
        }
    }
    if !given.has("context") && line.has("context") && names_endpoints(line) {
        return Err(CliError::bad_args(
            "both ETCDCTL_CONTEXT and a variable for endpoints are set",
        )
        .hint("Unset one of them, or choose with --context or --endpoints."));
    }
    unknown.sort();
    Ok(unknown)
}

/// Whether a command line has this flag, or another one that serves the same purpose.
fn overrides(given: &Line, flag: &str) -> bool {
    let is_user_with_password = |(name, value): &(String, OsString)| {
        name == "user" && value.as_encoded_bytes().contains(&b':')
    };
    given.has(flag)
        || (flag == "context" && names_endpoints(given))
        || (given.has("context") && is_connection_flag(flag))
        || (flag == "discovery-srv" && given.has("endpoints"))
        || (flag == "password" && given.flags.iter().any(is_user_with_password))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Probe {
        #[command(flatten)]
        global: Global,
    }

    fn line(flags: &[(&str, &str)]) -> Line {
        let flags = flags
            .iter()
            .map(|(name, value)| ((*name).to_owned(), OsString::from(value)))
            .collect();
        Line {
            flags,
            ..Line::default()
        }
    }

    fn variables(list: &[(&str, &str)]) -> impl Iterator<Item = (OsString, OsString)> {
        list.iter()
            .map(|(name, value)| (name.into(), value.into()))
            .collect::<Vec<_>>()
            .into_iter()
    }

    #[test]
    fn variables_replace_missing_flags() {
        let mut line = line(&[("hex", "true")]);
        let unknown = add_environment(
            Personality::Quorate,
            &mut line,
            variables(&[
                ("ETCDCTL_ENDPOINTS", "a:1,b:2"),
                ("ETCDCTL_DIAL_TIMEOUT", ""),
                ("ETCDCTL_API", "3"),
                ("ETCDCTL_WATCH_KEY", "k"),
                ("HOME", "/"),
            ]),
        );
        assert_eq!(unknown.unwrap(), ["ETCDCTL_API"]);
        assert_eq!(
            line.flags[1..],
            [("endpoints".to_owned(), OsString::from("a:1,b:2"))]
        );
    }

    #[test]
    fn flag_overrides_its_variable_except_for_etcdctl() {
        let mut line = line(&[("endpoints", "a")]);
        let variable = || variables(&[("ETCDCTL_ENDPOINTS", "b")]);
        add_environment(Personality::Quorate, &mut line, variable()).unwrap();
        assert_eq!(line.flags, [("endpoints".to_owned(), OsString::from("a"))]);

        let refused = add_environment(Personality::Etcdctl, &mut line, variable()).unwrap_err();
        assert_eq!(refused.kind(), Kind::General);
        assert!(
            refused.to_string().contains("ETCDCTL_ENDPOINTS"),
            "{refused}"
        );
    }

    #[test]
    fn flag_overrides_other_variables_with_its_purpose() {
        let environment = [
            ("ETCDCTL_DISCOVERY_SRV", "example.com"),
            ("ETCDCTL_PASSWORD", "other"),
        ];
        let added = |flags| {
            let mut line = line(flags);
            add_environment(Personality::Quorate, &mut line, variables(&environment)).unwrap();
            ["discovery-srv", "password"].map(|flag| line.has(flag))
        };
        assert_eq!(added(&[("endpoints", "a"), ("user", "ann")]), [false, true]);
        assert_eq!(added(&[("user", "ann:own")]), [true, false]);
    }

    #[test]
    fn tls_flags_make_tls_the_default() {
        let global = |words: &[&str]| {
            Probe::try_parse_from([&["quorate"], words].concat())
                .unwrap()
                .global
        };
        assert!(!global(&[]).tls_by_default());
        assert!(!global(&["--insecure-skip-tls-verify"]).tls_by_default());
        assert!(global(&["--cacert=ca.pem"]).tls_by_default());
        assert!(global(&["--insecure-transport=false"]).tls_by_default());
        // Without trust in DNS, certificates must be issued for the domain itself.
        assert_eq!(global(&["--discovery-srv=example.test"]).tls_domain(), None);
        let strict = global(&["--discovery-srv=example.test", "--insecure-discovery=false"]);
        assert_eq!(
            (strict.tls_domain(), strict.tls_by_default()),
            (Some("example.test"), true)
        );
        let half = global(&["--cert=c.pem"]).tls().unwrap_err();
        assert_eq!(
            half.to_string(),
            "--cert and --key must both be given, or neither"
        );
        assert_eq!(half.kind(), Kind::BadArgs);
        let missing = global(&["--cacert=/nonexistent/ca.pem"]).tls().unwrap_err();
        assert!(
            missing
                .to_string()
                .contains("can't read the authorities /nonexistent/ca.pem"),
            "{missing}"
        );
        assert_eq!(missing.kind(), Kind::BadArgs);
    }

    #[test]
    fn empty_certificate_flag_is_refused() {
        let check = |words: &[&str]| {
            let probe = Probe::try_parse_from([&["quorate"], words].concat()).unwrap();
            let given: Vec<_> = words
                .iter()
                .map(|word| word.trim_start_matches('-').split_once('=').unwrap())
                .collect();
            probe
                .global
                .refuse_empty_files(&line(&given))
                .map_err(|error| (error.kind(), error.to_string()))
        };
        assert_eq!(check(&["--insecure-transport=true"]), Ok(()));
        assert_eq!(check(&["--cert="]).unwrap_err().0, Kind::BadArgs);
    }
}
