//! The flags that all benchmarks share. The flag names of etcd's benchmark tool are accepted too.

use std::{path::PathBuf, sync::Arc, time::Duration};

use anyhow::{Context, bail};
use clap::ValueEnum;
use quorate_bench::{Endpoint, Pace, Place, Rounds, Settings};
use quorate_client::gotext::parse_nanos;
use quorate_net::tls::{ClientTls, ClientTlsSettings, IdentityFiles};
use quorate_proto::etcdserverpb::AuthenticateRequest;

use crate::cmd::support::terminal;

const DIAL_TIMEOUT_DEFAULT: Duration = Duration::from_secs(5);

/// Longest run. A much longer one could overflow the calculation of its end.
const DURATION_MAX: Duration = Duration::from_secs(366 * 24 * 3600);

/// Flags of every benchmark.
#[derive(clap::Args, Clone, Debug)]
#[command(next_help_heading = "Options of all benchmarks")]
pub(crate) struct Shared {
    /// The program was called as `benchmark`.
    #[arg(skip)]
    pub as_benchmark: bool,
    /// Servers to send to; connections are spread over them in turn
    #[arg(
        long,
        global = true,
        value_delimiter = ',',
        default_value = "127.0.0.1:2379"
    )]
    pub endpoints: Vec<Endpoint>,
    /// Take endpoints and credentials from this context; see `quorate help context`
    #[arg(long = "context", global = true, value_name = "NAME")]
    pub _context: Option<String>,
    /// Send only to the endpoint that is the leader
    #[arg(long, global = true)]
    pub target_leader: bool,
    /// If above 0, send to all voting members; the member list is read once, before the run
    #[arg(
        long,
        global = true,
        value_parser = parse_duration,
        default_value = "0",
        value_name = "DURATION"
    )]
    pub auto_sync_interval: Duration,
    /// Connections to open; client N uses connection N modulo this
    #[arg(long, visible_alias = "conns", global = true, default_value_t = 1)]
    pub connections: usize,
    /// Clients, each with one request in flight
    #[arg(long, global = true, default_value_t = 1)]
    pub clients: usize,
    /// Requests to send, by default 10000 (watch, watch-latency: 1000; mvcc: 100) unless --duration
    /// is given
    #[arg(long, global = true)]
    pub total: Option<u64>,
    /// Send for this long, such as 10s or 1m30s
    #[arg(long, global = true, value_parser = parse_duration)]
    pub duration: Option<Duration>,
    /// Requests per second, with latency measured from the scheduled time; 0 means as fast as the
    /// server answers
    #[arg(long, global = true, default_value_t = 0.0)]
    pub rate: f64,
    /// How requests are spread at a rate; by default even, and limited under the name benchmark
    #[arg(long, global = true, value_enum)]
    pub arrivals: Option<Arrivals>,
    /// Timeout for a request
    #[arg(long, global = true, value_parser = parse_duration, default_value = "10s")]
    pub timeout: Duration,
    /// Time to wait for a connection; 0 means that of a request; by default one attempt of 5s
    #[arg(long, global = true, value_parser = parse_duration)]
    pub dial_timeout: Option<Duration>,
    /// CA bundle that verifies the servers' certificates, instead of the system's CAs
    #[arg(long, global = true, value_name = "FILE")]
    pub cacert: Option<PathBuf>,
    /// Certificate file that identifies this client
    #[arg(long, global = true, value_name = "FILE", requires = "tls_key")]
    pub cert: Option<PathBuf>,
    /// Use this key for the certificate
    #[arg(long = "key", global = true, value_name = "FILE", requires = "cert")]
    pub tls_key: Option<PathBuf>,
    /// Trust any certificate of a server
    #[arg(long, global = true)]
    pub insecure_skip_tls_verify: bool,
    /// User to log in as: name[:password]; a missing password is asked for
    #[expect(
        rustdoc::broken_intra_doc_links,
        reason = "the brackets are part of the help text"
    )]
    #[arg(long, global = true, default_value = "", hide_default_value = true)]
    pub user: String,
    /// Password of the user
    #[arg(
        long,
        global = true,
        value_name = "TEXT",
        default_value = "",
        hide_default_value = true
    )]
    pub password: String,
    /// Format of the results; by default text, and benchmark under that name
    #[arg(short, long, global = true, value_enum)]
    pub output: Option<ReportFormat>,
    /// Also write an HTML report with plots to this file
    #[arg(long, global = true, value_name = "FILE")]
    pub report: Option<PathBuf>,
    /// Print a line for each second, in the format benchmark
    #[arg(long, global = true)]
    pub sample: bool,
    /// Print all digits, in the format benchmark
    #[arg(long, global = true)]
    pub precise: bool,
    /// Also write percentiles for perfdash to $ARTIFACTS or ./_artifacts
    #[arg(long, global = true)]
    pub report_perfdash: bool,
    /// Seed for random keys and values
    #[arg(long, global = true, default_value_t = 1)]
    pub seed: u64,
    /// Read processor time and memory from these local processes, instead of /metrics of the
    /// endpoints
    #[arg(long, global = true, value_delimiter = ',', value_name = "PID")]
    pub server_pid: Vec<u32>,
    /// Compare with these endpoints in alternating rounds; for suite, the command that starts the
    /// other server
    #[arg(long, global = true, value_name = "ENDPOINTS|COMMAND")]
    pub vs: Vec<String>,
    /// Processes of the servers to compare with
    #[arg(
        long,
        global = true,
        value_delimiter = ',',
        value_name = "PID",
        requires = "vs"
    )]
    pub vs_pid: Vec<u32>,
    /// Rounds on each side of a comparison
    #[arg(
        long,
        global = true,
        default_value_t = 3,
        value_parser = clap::value_parser!(u32).range(1..=1000)
    )]
    pub rounds: u32,
    /// Pause between rounds, so that background work of one server does not slow the other
    #[arg(long, global = true, value_parser = parse_duration, default_value = "1s")]
    pub pause: Duration,
}

/// How requests are spread over time, if there is a rate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Arrivals {
    /// Open loop with equal intervals
    Even,
    /// Open loop with random intervals, as from many independent clients
    Poisson,
    /// Closed loop that stays below the rate; latency counts from when a request is sent
    Limited,
}

impl From<Arrivals> for quorate_bench::Arrivals {
    fn from(value: Arrivals) -> Self {
        match value {
            Arrivals::Even => Self::Even,
            Arrivals::Poisson => Self::Poisson,
            Arrivals::Limited => Self::Limited,
        }
    }
}

/// How to report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ReportFormat {
    Text,
    Json,
    Csv,
    Html,
    Benchmark,
}

impl Shared {
    /// Returns the settings for `--endpoints`. `total_default` applies if the flags set no end.
    pub(crate) fn settings(&self, total_default: u64, place: Place) -> anyhow::Result<Settings> {
        let dial_timeout = match self.dial_timeout {
            None => DIAL_TIMEOUT_DEFAULT,
            Some(Duration::ZERO) => self.timeout,
            Some(given) => given,
        };
        Ok(Settings {
            endpoints: self.endpoints.clone(),
            target_leader: self.target_leader,
            tls: self.tls()?,
            user: login_request(&self.user, &self.password),
            clients: self.clients,
            connections: self.connections,
            pace: self.pace(total_default),
            timeout: self.timeout,
            dial_timeout,
            dials_again: self.dial_timeout.is_some(),
            place,
            seed: self.seed,
            as_benchmark: self.as_benchmark,
            server_pids: self.server_pid.clone(),
            title: String::new(),
        })
    }

    /// Returns the run's length and rate. Uses `total_default` if no total or duration is given.
    fn pace(&self, total_default: u64) -> Pace {
        let has_end = self.total.is_some() || self.duration.is_some();
        let total = if has_end {
            self.total
        } else {
            Some(total_default)
        };
        let arrivals = match self.arrivals {
            Some(arrivals) => arrivals,
            None if self.as_benchmark => Arrivals::Limited,
            None => Arrivals::Even,
        };
        Pace {
            total,
            duration: self.duration,
            rate: (self.rate != 0.0).then_some(self.rate),
            arrivals: arrivals.into(),
        }
    }

    pub(crate) fn rounds(&self) -> Rounds {
        Rounds {
            count: self.rounds,
            pause: self.pause,
        }
    }

    pub(crate) fn output(&self) -> ReportFormat {
        let implies_etcd_format = self.as_benchmark || self.sample || self.precise;
        match self.output {
            Some(format) => format,
            None if implies_etcd_format => ReportFormat::Benchmark,
            None => ReportFormat::Text,
        }
    }

    pub(crate) fn vs_endpoints(&self) -> anyhow::Result<Vec<Endpoint>> {
        self.vs
            .iter()
            .flat_map(|list| list.split(','))
            .map(|endpoint| endpoint.parse::<Endpoint>().context("--vs"))
            .collect()
    }

    /// Loads the TLS files, if a flag or an endpoint asks for TLS.
    fn tls(&self) -> anyhow::Result<Option<Arc<ClientTls>>> {
        let is_asked_for =
            self.cacert.is_some() || self.cert.is_some() || self.insecure_skip_tls_verify;
        let others = self.vs_endpoints()?;
        let has_https = self
            .endpoints
            .iter()
            .chain(&others)
            .any(Endpoint::needs_tls);
        if !is_asked_for && !has_https {
            return Ok(None);
        }
        Ok(Some(Arc::new(ClientTls::new(&self.tls_settings())?)))
    }

    pub(super) fn tls_settings(&self) -> ClientTlsSettings {
        let identity = self
            .cert
            .clone()
            .zip(self.tls_key.clone())
            .map(|(cert, key)| IdentityFiles { cert, key });
        ClientTlsSettings {
            identity,
            ca: self.cacert.clone(),
            skip_verify: self.insecure_skip_tls_verify,
            ..ClientTlsSettings::default()
        }
    }
}

/// Asks for the password if there is a user without one.
pub(crate) fn complete_password(user: &str, password: &mut String) -> anyhow::Result<()> {
    let has_password = user.contains(':') || !password.is_empty();
    if !user.is_empty() && !has_password {
        *password =
            terminal::ask_password("Password: ").context("failed to ask for the password")?;
    }
    Ok(())
}

/// Parses `1h2m3.5s`, `250ms`, `10us`, or a plain number of seconds.
pub(crate) fn parse_duration(text: &str) -> anyhow::Result<Duration> {
    let duration = match text.parse::<f64>() {
        Ok(seconds) => Duration::try_from_secs_f64(seconds).ok(),
        Err(_) => parse_nanos(text)
            .ok()
            .and_then(|nanos| u64::try_from(nanos).ok())
            .map(Duration::from_nanos),
    };
    let duration = duration
        .with_context(|| format!("{text:?} is not a duration: give a number with ms, s, m or h"))?;
    if duration > DURATION_MAX {
        bail!("{text:?} is more than a year");
    }
    Ok(duration)
}

/// Returns the login for the flags `--user` and `--password`, if there is a user.
pub(crate) fn login_request(user: &str, password: &str) -> Option<AuthenticateRequest> {
    let (name, password) = match user.split_once(':') {
        Some(both) if password.is_empty() => both,
        _ => (user, password),
    };
    (!name.is_empty()).then(|| AuthenticateRequest {
        name: name.to_owned(),
        password: password.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_written_as_etcd_writes_them_or_as_seconds() {
        for (text, millis) in [
            ("10s", 10_000),
            ("250ms", 250),
            ("1m30s", 90_000),
            ("1.5s", 1500),
            ("2", 2000),
            ("1h", 3_600_000),
        ] {
            assert_eq!(
                parse_duration(text).unwrap(),
                Duration::from_millis(millis),
                "{text}"
            );
        }
        for text in [
            "",
            "s",
            "10x",
            "-1s",
            "-1",
            "1..2s",
            "nan",
            "s10",
            "1e15",
            "9000h",
            "99999999999999h",
        ] {
            assert!(parse_duration(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn password_is_part_of_user_or_separate() {
        let request = |user: &str, password: &str| {
            let AuthenticateRequest { name, password } = login_request(user, password).unwrap();
            [name, password]
        };
        assert_eq!(request("u:p:q", ""), ["u", "p:q"]);
        assert_eq!(request("u", "p"), ["u", "p"]);
        assert_eq!(request("u:v", "p"), ["u:v", "p"]);
        assert_eq!(request("u", ""), ["u", ""]);
    }
}
