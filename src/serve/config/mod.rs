//! Checks the settings together, and makes the configurations of the server and of the logger from
//! them.
//!
//! Each submodule converts one group of flags. This file converts all other flags.

mod discovery;
mod gates;
mod ineffective;
mod initial_users;
mod join;
mod logging;
mod slips;
mod tls;
mod users;

use std::{net::IpAddr, path::PathBuf, time::Duration};

pub(super) use logging::log_config;
use quorate_client::gotext::{from_nanos, parse_nanos};
use quorate_core::config::{
    AutoCompaction, BootstrapError, ClusterSource, InitialMember, ListenUrl, ServerConfig,
    TracingConfig, UrlAddress,
};
use quorate_net::tls::TlsSettings;
pub(super) use slips::refuse_slips;

use super::{
    error::ConfigError,
    flags::{self, Flag, List, Support, TypedFlag, former},
    settings::{Origin, Settings},
};
use crate::urls;

/// A larger `--max-request-bytes` causes a warning: very large requests delay all others.
const REQUEST_BYTES_WARN: u64 = 10 * 1024 * 1024;
const REQUEST_BYTES_CAP: u64 = quorate_core::config::limits::REQUEST_BYTES_CAP as u64;
/// A larger space quota causes a warning: a large database takes long to send and to copy.
const QUOTA_BYTES_WARN: i64 = 8 * 1024 * 1024 * 1024;
/// Longest election timeout, in milliseconds. With a longer one, a dead leader would not be
/// replaced soon enough.
const ELECTION_MILLIS_MAX: u64 = 50_000;
/// With fewer heartbeats in an election timeout, one late heartbeat would cause an election.
const HEARTBEATS_PER_ELECTION_MIN: u64 = 5;
/// Shortest time between two progress notifications.
const PROGRESS_INTERVAL_MIN: Duration = Duration::from_millis(100);
/// The port of an address without one. Source: gRPC's `doc/naming.md`.
const GRPC_PORT_DEFAULT: u16 = 443;

/// Checks all other settings and makes the server's configuration. `warnings` must be logged, even
/// after an error.
pub(crate) fn server_config(
    settings: &Settings,
    warnings: &mut Vec<String>,
) -> Result<ServerConfig, ConfigError> {
    refuse_leftover(settings)?;
    logging::check_audit_log(settings)?;
    refuse_unsupported(settings, warnings)?;
    let mut server = config_without_tls(settings, warnings)?;
    add_initial_cluster(settings, &mut server, warnings)?;
    if gates::parse(&settings.get(flags::FEATURE_GATES))?.set_member_local_addr {
        server.peer_source_address = source_address(&server.initial_advertise_peer_urls);
    }
    (server.client_tls, server.peer_tls) = tls::settings(settings, &server, warnings)?;
    join::add_join(settings, &mut server)?;
    // A data directory that was used before has the current members. Then these flags are ignored.
    if server.cluster_source == ClusterSource::Listed && !server.has_data() {
        check_bootstrap(&server)?;
    }
    refuse_v2_features(settings, &server)?;
    ineffective::warn(settings, &server, warnings);
    Ok(server)
}

/// Reads `--initial-cluster`. Without it, the initial cluster has only this member.
fn add_initial_cluster(
    settings: &Settings,
    server: &mut ServerConfig,
    warnings: &mut Vec<String>,
) -> Result<(), ConfigError> {
    let text = settings.get(flags::INITIAL_CLUSTER);
    // Tools pass the default explicitly, also for a member with another name.
    if text == flags::INITIAL_CLUSTER.default || server.cluster_source != ClusterSource::Listed {
        return Ok(());
    }
    match initial_cluster(&text) {
        Ok(members) => server.initial_cluster = members,
        Err(error) if server.has_data() => {
            warnings.push(format!("{error}; it only matters at the first start"));
        }
        Err(error) => return Err(error),
    }
    // A member that joins need not advertise its URLs: the cluster knows them. RKE2 relies on that.
    let has_default_urls =
        server.initial_advertise_peer_urls == [flags::INITIAL_ADVERTISE_PEER_URLS.default];
    let mut members = server.initial_cluster.iter();
    if server.join_existing
        && has_default_urls
        && let Some(own) = members.find(|member| member.name == server.name)
    {
        server
            .initial_advertise_peer_urls
            .clone_from(&own.peer_urls);
    }
    Ok(())
}

/// Returns the first IP address in `urls` at which other hosts can reach this one. Source: etcd
/// 3.7, `InferLocalAddr` in `server/embed/config.go`.
fn source_address(urls: &[String]) -> Option<IpAddr> {
    urls.iter()
        .find_map(|url| match urls::parse(url).ok()?.address {
            UrlAddress::Tcp { host, .. } => host
                .parse()
                .ok()
                .filter(|ip: &IpAddr| !ip.is_loopback() && !ip.is_unspecified()),
            UrlAddress::Unix(_) => None,
        })
}

/// Refuses the former flags for the v2 API where clients would otherwise find an empty store.
fn refuse_v2_features(settings: &Settings, server: &ServerConfig) -> Result<(), ConfigError> {
    let is_set = |flag: &Flag| settings.value(flag) != flag.default_value();
    if is_set(&former::DISCOVERY) && !server.has_data() {
        let why = "there is no v2 discovery; use --discovery-endpoints or --initial-cluster";
        return Err(ConfigError::Refused {
            flag: former::DISCOVERY.name,
            why,
        });
    }
    let asks_for_v2 = settings.source(flags::ENABLE_V2).is_some() && server.http_keys;
    if asks_for_v2 && is_set(&former::V2_PREFIX) {
        let why = "/v2/ would not show the keys that etcd has stored with this prefix";
        return Err(ConfigError::Refused {
            flag: former::V2_PREFIX.name,
            why,
        });
    }
    Ok(())
}

/// Converts the flags, except those for TLS.
fn config_without_tls(
    settings: &Settings,
    warnings: &mut Vec<String>,
) -> Result<ServerConfig, ConfigError> {
    let (heartbeat_interval, election_timeout) = timing(settings)?;
    let gates = gates::parse(&settings.get(flags::FEATURE_GATES))?;
    refuse_missing(settings)?;
    let name = settings.get(flags::NAME);
    let initial_advertise_peer_urls = settings.get(flags::INITIAL_ADVERTISE_PEER_URLS);
    let cluster_source = discovery::cluster_source(settings)?;
    let defaults = ServerConfig::default();
    Ok(ServerConfig {
        kind: join::kind(settings)?,
        client_tls: TlsSettings::default(),
        peer_tls: TlsSettings::default(),
        host_whitelist: names(settings, flags::HOST_WHITELIST),
        cors: names(settings, flags::CORS),
        json_gateway: settings.get(flags::ENABLE_GRPC_GATEWAY),
        http_keys: settings.get(flags::ENABLE_V2),
        data_dir: data_dir(settings, &name),
        wal_dir: settings.get(flags::WAL_DIR),
        listen_client: listen(settings, flags::LISTEN_CLIENT_URLS)?,
        listen_client_http: listen(settings, flags::LISTEN_CLIENT_HTTP_URLS)?,
        listen_peer: listen(settings, flags::LISTEN_PEER_URLS)?,
        listen_metrics: listen(settings, flags::LISTEN_METRICS_URLS)?,
        advertise_client_urls: settings.get(flags::ADVERTISE_CLIENT_URLS),
        initial_cluster: vec![InitialMember {
            name: name.clone(),
            peer_urls: initial_advertise_peer_urls.clone(),
        }],
        initial_advertise_peer_urls,
        peer_source_address: None,
        initial_cluster_token: cluster_token(settings, &cluster_source),
        cluster_source,
        join: None,
        initial_users: initial_users::read(settings)?,
        join_existing: settings.get(flags::INITIAL_CLUSTER_STATE) == "existing",
        force_new_cluster: settings.get(flags::FORCE_NEW_CLUSTER),
        keeps_forced_revision: false,
        marker_file: None,
        heartbeat_interval,
        election_timeout,
        pre_vote: settings.get(flags::PRE_VOTE),
        initial_election_tick_advance: settings.get(flags::INITIAL_ELECTION_TICK_ADVANCE),
        max_request_bytes: max_request_bytes(settings, warnings),
        max_txn_ops: settings.get(flags::MAX_TXN_OPS),
        memory_bytes: settings.get(flags::MEMORY_BYTES),
        max_unread_bytes: settings.get(flags::MAX_UNREAD_BYTES),
        fixed_request_timeout: None,
        max_concurrent_streams: settings.get(flags::MAX_CONCURRENT_STREAMS),
        quota_backend_bytes: space_quota(settings, warnings),
        snapshot_catchup_entries: match settings.get(flags::SNAPSHOT_CATCHUP_ENTRIES) {
            0 => defaults.snapshot_catchup_entries,
            entries => entries,
        },
        watch_progress_notify_interval: match settings.get(flags::WATCH_PROGRESS_NOTIFY_INTERVAL) {
            Duration::ZERO => defaults.watch_progress_notify_interval,
            interval => interval.max(PROGRESS_INTERVAL_MIN),
        },
        auto_compaction: auto_compaction(settings)?,
        grpc_keepalive_interval: settings.get(flags::GRPC_KEEPALIVE_INTERVAL),
        grpc_keepalive_timeout: settings.get(flags::GRPC_KEEPALIVE_TIMEOUT),
        warning_apply_duration: settings.get(flags::WARNING_APPLY_DURATION),
        warning_unary_request_duration: match settings.get(flags::WARNING_UNARY_REQUEST_DURATION) {
            Duration::ZERO => defaults.warning_unary_request_duration,
            limit => limit,
        },
        socket_reuse_port: settings.get(flags::SOCKET_REUSE_PORT),
        strict_reconfig_check: settings.get(flags::STRICT_RECONFIG_CHECK),
        max_learners: count(settings, flags::MAX_LEARNERS)?,
        lease_checkpoint: gates.lease_checkpoint,
        initial_corrupt_check: gates.initial_corrupt_check,
        hash_check_interval: gates
            .compact_hash_check
            .then(|| settings.get(flags::COMPACT_HASH_CHECK_TIME)),
        corrupt_check_interval: settings.get(flags::CORRUPT_CHECK_TIME),
        convert_etcd_data: settings.get(flags::CONVERT_ETCD_DATA),
        auto_repair: settings.get(flags::AUTO_REPAIR),
        auto_disarm_nospace: settings.get(flags::AUTO_DISARM_NOSPACE),
        compression: settings.get(flags::COMPRESSION),
        peer_compression: settings.get(flags::PEER_COMPRESSION),
        metrics_extensive: settings.get(flags::METRICS) == "extensive",
        tracing: tracing(settings)?,
        auth: users::auth_config(settings, warnings)?,
        // Secrets in it are already replaced.
        command_line: Vec::new(),
        name,
    })
}

/// Returns the settings for distributed tracing, or `None` if it is disabled.
fn tracing(settings: &Settings) -> Result<Option<TracingConfig>, ConfigError> {
    if !settings.get(flags::ENABLE_DISTRIBUTED_TRACING) {
        return Ok(None);
    }
    let target = settings.get(flags::DISTRIBUTED_TRACING_ADDRESS);
    let url = collector_url(&target).ok_or(ConfigError::Refused {
        flag: flags::DISTRIBUTED_TRACING_ADDRESS.name,
        why: "it must have the form HOST:PORT or unix:PATH",
    })?;
    Ok(Some(TracingConfig {
        url,
        service_name: settings.get(flags::DISTRIBUTED_TRACING_SERVICE_NAME),
        instance_id: settings.get(flags::DISTRIBUTED_TRACING_INSTANCE_ID),
        samples_per_million: settings.get(flags::DISTRIBUTED_TRACING_SAMPLING_RATE),
    }))
}

/// Returns the URL for a target in the syntax of gRPC (its `doc/naming.md`), if it is valid.
///
/// The system's resolver is used even if the target names a DNS server.
fn collector_url(target: &str) -> Option<String> {
    let abstract_name = target
        .strip_prefix("unix-abstract:")
        .or_else(|| target.strip_prefix("unix:@"));
    if let Some(name) = abstract_name {
        let name = name.strip_prefix("//").unwrap_or(name);
        // Linux marks a socket without a file by a zero byte.
        return Some(format!("unix://\0{name}"));
    }
    if let Some(path) = target.strip_prefix("unix:") {
        let path = path.strip_prefix("//").unwrap_or(path);
        return (!path.is_empty()).then(|| format!("unix://{path}"));
    }
    let address = match target.split_once(':') {
        Some(("http", rest)) if rest.starts_with("//") => rest.trim_matches('/'),
        // `dns:4317` is a host and a port.
        Some(("dns" | "passthrough", rest)) if rest.parse::<u16>().is_err() => {
            rest.trim_end_matches('/').rsplit('/').next()?
        }
        _ => target.trim_end_matches('/'),
    };
    let address = if address.is_empty() || address.starts_with(':') {
        format!("localhost{address}")
    } else {
        address.to_owned()
    };
    match address.parse::<http::uri::Authority>().ok()? {
        parsed if parsed.port().is_some() => Some(format!("http://{address}")),
        parsed if parsed.host() == address => Some(format!("http://{address}:{GRPC_PORT_DEFAULT}")),
        _ => None,
    }
}

/// Refuses flags that are empty, zero or missing although the server needs them.
fn refuse_missing(settings: &Settings) -> Result<(), ConfigError> {
    if settings.get(flags::COMPACT_HASH_CHECK_TIME).is_zero() {
        return Err(ConfigError::NotPositive(
            flags::COMPACT_HASH_CHECK_TIME.name,
        ));
    }
    let listens_by_flag_or_variable = matches!(
        settings.source(flags::LISTEN_CLIENT_URLS),
        Some(Origin::CommandLine | Origin::Environment)
    );
    if listens_by_flag_or_variable && settings.source(flags::ADVERTISE_CLIENT_URLS).is_none() {
        return Err(ConfigError::AdvertiseMissing);
    }
    if settings.get(flags::NAME).is_empty() {
        return Err(ConfigError::Empty(flags::NAME.name));
    }
    Ok(())
}

fn data_dir(settings: &Settings, name: &str) -> PathBuf {
    match settings.get(flags::DATA_DIR) {
        given if given.is_empty() => format!("{name}.etcd").into(),
        given => given.into(),
    }
}

/// Returns the token that distinguishes this cluster from others. With discovery it is that of the
/// service, as in etcd.
fn cluster_token(settings: &Settings, source: &ClusterSource) -> String {
    match source {
        ClusterSource::Service(service) => service.token.clone(),
        _ => settings.get(flags::INITIAL_CLUSTER_TOKEN),
    }
}

fn refuse_leftover(settings: &Settings) -> Result<(), ConfigError> {
    match settings.leftover.first() {
        Some(word) => Err(ConfigError::Leftover(word.clone())),
        None => Ok(()),
    }
}

/// Refuses flags that are not supported, and warns of flags without effect.
fn refuse_unsupported(settings: &Settings, warnings: &mut Vec<String>) -> Result<(), ConfigError> {
    for (flag, value) in settings.given() {
        if *value == flag.default_value() {
            continue;
        }
        match flag.support {
            Support::Built => {}
            Support::NoEffect(why) => {
                warnings.push(format!("--{} has no effect: {why}", flag.name));
            }
            Support::Refused(why) => {
                return Err(ConfigError::Refused {
                    flag: flag.name,
                    why,
                });
            }
        }
    }
    logging::warn_of_differences(settings, warnings);
    for (flag, _) in settings.given() {
        if let Some(warning) = flag.deprecation {
            warnings.push(format!("--{} {warning}", flag.name));
        }
    }
    Ok(())
}

/// Returns the items of a list flag that are not empty.
fn names(settings: &Settings, flag: &TypedFlag<List>) -> Vec<String> {
    let mut names = settings.get(flag);
    names.retain(|name| !name.is_empty());
    names
}

/// Returns the heartbeat interval and the election timeout, after checking their relation.
fn timing(settings: &Settings) -> Result<(Duration, Duration), ConfigError> {
    let heartbeat = settings.get(flags::HEARTBEAT_INTERVAL);
    let election = settings.get(flags::ELECTION_TIMEOUT);
    for (flag, value) in [
        (flags::HEARTBEAT_INTERVAL, heartbeat),
        (flags::ELECTION_TIMEOUT, election),
    ] {
        if value == 0 {
            return Err(ConfigError::NotPositive(flag.name));
        }
    }
    if heartbeat > election / HEARTBEATS_PER_ELECTION_MIN {
        return Err(ConfigError::ElectionTooShort {
            election,
            heartbeat,
            factor: HEARTBEATS_PER_ELECTION_MIN,
        });
    }
    if election > ELECTION_MILLIS_MAX {
        return Err(ConfigError::ElectionTooLong {
            election,
            max: ELECTION_MILLIS_MAX,
        });
    }
    Ok((
        Duration::from_millis(heartbeat),
        Duration::from_millis(election),
    ))
}

/// Returns the memory of the member at its start.
pub(super) fn memory_bytes(settings: &Settings) -> usize {
    match settings.get(flags::MEMORY_BYTES) {
        0 => quorate_core::config::machine_memory_bytes(),
        bytes => bytes,
    }
}

fn max_request_bytes(settings: &Settings, warnings: &mut Vec<String>) -> usize {
    let value = settings.get(flags::MAX_REQUEST_BYTES);
    if value > REQUEST_BYTES_CAP {
        warnings.push(format!(
            "--max-request-bytes={value} is lowered to the maximum, {REQUEST_BYTES_CAP}"
        ));
    } else if value > REQUEST_BYTES_WARN {
        warnings.push(format!(
            "--max-request-bytes={value} is above the recommended {REQUEST_BYTES_WARN}"
        ));
    }
    usize::try_from(value.min(REQUEST_BYTES_CAP)).expect("between 0 and a gibibyte")
}

fn space_quota(settings: &Settings, warnings: &mut Vec<String>) -> i64 {
    let value = settings.get(flags::QUOTA_BACKEND_BYTES);
    if value > QUOTA_BYTES_WARN {
        warnings.push(format!(
            "--quota-backend-bytes={value} is above the recommended {QUOTA_BYTES_WARN}"
        ));
    }
    value
}

/// Reads a flag that is signed in etcd, but must not be negative.
fn count(settings: &Settings, flag: &TypedFlag<i64>) -> Result<usize, ConfigError> {
    let value = settings.get(flag);
    usize::try_from(value).map_err(|_| ConfigError::Negative {
        flag: flag.name,
        value,
    })
}

fn listen(settings: &Settings, flag: &TypedFlag<List>) -> Result<Vec<ListenUrl>, ConfigError> {
    let urls = settings.get(flag);
    urls.iter()
        .map(|url| {
            urls::to_listen(url).map_err(|source| ConfigError::Url {
                flag: flag.name,
                source,
            })
        })
        .collect()
}

/// Parses `a=http://1:1,a=http://1:2,b=http://2:1`. Members are in the order of their first
/// mention. As in etcd, a name may be empty: `member add` prints that for an unstarted member.
///
/// # Errors
/// A member has no URL, or one that is malformed.
pub fn initial_cluster(text: &str) -> Result<Vec<InitialMember>, ConfigError> {
    const FLAG: &str = flags::INITIAL_CLUSTER.0.name;
    let mut members: Vec<InitialMember> = Vec::new();
    for part in text
        .split(',')
        .map(str::trim)
        .filter(|part| !part.is_empty())
    {
        let (name, url) = part.split_once('=').unwrap_or((part, ""));
        let url = url.trim_start();
        if url.is_empty() {
            return Err(ConfigError::InitialMember(part.to_owned()));
        }
        urls::parse(url).map_err(|error| ConfigError::Url {
            flag: FLAG,
            source: error.into(),
        })?;
        match members.iter_mut().find(|member| member.name == name) {
            Some(member) => member.peer_urls.push(url.to_owned()),
            None => members.push(InitialMember {
                name: name.to_owned(),
                peer_urls: vec![url.to_owned()],
            }),
        }
    }
    for member in &mut members {
        member.peer_urls.sort();
        member.peer_urls.dedup();
    }
    if members.is_empty() {
        return Err(ConfigError::Empty(FLAG));
    }
    Ok(members)
}

/// As [`ServerConfig::check_bootstrap`], but a host name and its address count as equal.
fn check_bootstrap(server: &ServerConfig) -> Result<(), ConfigError> {
    match server.check_bootstrap() {
        Err(BootstrapError::OtherUrls {
            listed, advertised, ..
        }) if urls::same_places(&listed, &advertised) => Ok(()),
        result => Ok(result?),
    }
}

/// Reads how much history is kept. Returns `None` for a retention of 0, which keeps all of it.
fn auto_compaction(settings: &Settings) -> Result<Option<AutoCompaction>, ConfigError> {
    let text = settings.get(flags::AUTO_COMPACTION_RETENTION);
    let number = if text.is_empty() {
        Some(0)
    } else {
        text.parse::<i64>().ok().filter(|number| *number >= 0)
    };
    let nanos = parse_nanos(&text).ok().filter(|nanos| *nanos >= 0);
    let retention = if settings.get(flags::AUTO_COMPACTION_MODE) == "revision" {
        let refused = || ConfigError::Retention {
            value: text.clone(),
            expected: "a number of revisions",
        };
        // etcd takes the nanoseconds of a duration as revisions, and so never compacts.
        AutoCompaction::Revision(number.or(nanos).ok_or_else(refused)?)
    } else {
        let refused = || ConfigError::Retention {
            value: text.clone(),
            expected: "a number of hours or a duration",
        };
        let nanos = match number {
            Some(hours) => hours
                .checked_mul(3600 * 1_000_000_000)
                .ok_or_else(refused)?,
            None => nanos.ok_or_else(refused)?,
        };
        AutoCompaction::Periodic(from_nanos(nanos))
    };
    let is_off = matches!(
        retention,
        AutoCompaction::Periodic(Duration::ZERO) | AutoCompaction::Revision(0)
    );
    Ok(if is_off { None } else { Some(retention) })
}

#[cfg(test)]
mod tests;
