//! Checks the settings together, and makes the configurations of the server and of the logger from
//! them.

use std::{net::IpAddr, path::PathBuf, time::Duration};

use quorate_core::config::{
    AutoCompaction, BootstrapError, ClusterSource, InitialMember, ListenUrl, LogLevel,
    ServerConfig, TracingConfig, UrlAddress,
};
use quorate_net::tls::TlsSettings;
use serde::Deserialize;

use super::{
    discovery,
    error::ConfigError,
    flag::{Flag, List, Support, TypedFlag},
    flags, former_flags, gates,
    settings::{Origin, Settings},
    tls, users,
};
use crate::cmd::support::{
    gotext::{from_nanos, parse_nanos},
    logging::{LogConfig, LogFormat, LogOutput, Rotation},
    urls,
};

/// A larger `--max-request-bytes` causes a warning: very large requests delay all others.
const REQUEST_BYTES_WARN: u64 = 10 * 1024 * 1024;
/// A protobuf message is limited to 2 GiB. This leaves space for the message around the request.
const REQUEST_BYTES_CAP: u64 = 1 << 30;
/// A larger space quota causes a warning: a large database takes long to send and to copy.
const QUOTA_BYTES_WARN: i64 = 8 * 1024 * 1024 * 1024;
/// Longest election timeout, in milliseconds. With a longer one, a dead leader would not be
/// replaced soon enough.
const ELECTION_MILLIS_MAX: u64 = 50_000;
/// With fewer heartbeats in an election timeout, one late heartbeat would cause an election.
const HEARTBEATS_PER_ELECTION_MIN: u64 = 5;
/// Shortest time between two progress notifications.
const PROGRESS_INTERVAL_MIN: Duration = Duration::from_millis(100);

/// etcd's name for the journal of systemd.
const JOURNAL: &str = "systemd/journal";

/// The configuration of the log. It is made first, so that all other errors reach the right
/// outputs.
pub(crate) fn log_config(settings: &Settings) -> Result<LogConfig, ConfigError> {
    let mut outputs: Vec<LogOutput> = Vec::new();
    for name in settings.get(flags::LOG_OUTPUTS) {
        let output = match name.as_str() {
            "" => continue,
            "default" | "stderr" | JOURNAL => LogOutput::Stderr,
            "stdout" => LogOutput::Stdout,
            path => LogOutput::File(path.into()),
        };
        if !outputs.contains(&output) {
            outputs.push(output);
        }
    }
    let files = outputs
        .iter()
        .filter(|output| matches!(output, LogOutput::File(_)))
        .count();
    let rotation = if settings.get(flags::ENABLE_LOG_ROTATION) {
        if files != 1 {
            return Err(ConfigError::RotationNeedsOneFile);
        }
        Some(rotation(&settings.get(flags::LOG_ROTATION_CONFIG_JSON))?)
    } else {
        None
    };
    // The flag takes only the names of levels, and the empty text.
    let level = LogLevel::parse(&settings.get(flags::LOG_LEVEL)).unwrap_or(LogLevel::Info);
    let format = if settings.get(flags::LOG_FORMAT) == "console" {
        LogFormat::Console
    } else {
        LogFormat::Json
    };
    Ok(LogConfig {
        level,
        format,
        outputs,
        rotation,
    })
}

/// Checks all other settings and makes the server's configuration. `warnings` must be logged, even
/// after an error.
pub(crate) fn server_config(
    settings: &Settings,
    warnings: &mut Vec<String>,
) -> Result<ServerConfig, ConfigError> {
    refuse_leftover(settings)?;
    refuse_unbuilt(settings, warnings)?;
    let mut server = config_without_tls(settings, warnings)?;
    add_initial_cluster(settings, &mut server, warnings)?;
    if gates::parse(&settings.get(flags::FEATURE_GATES))?.set_member_local_addr {
        server.peer_source_address = source_address(&server.initial_advertise_peer_urls);
    }
    (server.client_tls, server.peer_tls) = tls::settings(settings, &server, warnings)?;
    // A data directory that was used before has the current members. Then these flags are ignored.
    if server.cluster_source == ClusterSource::Listed && !server.has_data() {
        check_bootstrap(&server)?;
    }
    refuse_v2_features(settings, &server)?;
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
            warnings.push(format!("{error}; it only matters at the first start"))
        }
        Err(error) => return Err(error),
    }
    // A member that joins need not advertise its URLs: the cluster knows them. RKE2 relies on that.
    if let Some(own) = server
        .initial_cluster
        .iter()
        .find(|member| member.name == server.name)
        && server.join_existing
        && server.initial_advertise_peer_urls == [flags::INITIAL_ADVERTISE_PEER_URLS.default]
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
    if is_set(&former_flags::DISCOVERY) && !server.has_data() {
        let why = "there is no v2 discovery; use --discovery-endpoints or --initial-cluster";
        return Err(ConfigError::Refused {
            flag: former_flags::DISCOVERY.name,
            why,
        });
    }
    if is_set(&former_flags::V2_PREFIX)
        && settings.source(flags::ENABLE_V2).is_some()
        && server.http_keys
    {
        let why = "/v2/ would not show the keys that etcd has stored with this prefix";
        return Err(ConfigError::Refused {
            flag: former_flags::V2_PREFIX.name,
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
        client_tls: TlsSettings::default(),
        peer_tls: TlsSettings::default(),
        host_whitelist: names_or_all(settings, flags::HOST_WHITELIST),
        cors: names_or_all(settings, flags::CORS),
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
        join_existing: settings.get(flags::INITIAL_CLUSTER_STATE) == "existing",
        force_new_cluster: settings.get(flags::FORCE_NEW_CLUSTER),
        heartbeat_interval,
        election_timeout,
        pre_vote: settings.get(flags::PRE_VOTE),
        initial_election_tick_advance: settings.get(flags::INITIAL_ELECTION_TICK_ADVANCE),
        max_request_bytes: max_request_bytes(settings, warnings),
        max_txn_ops: settings.get(flags::MAX_TXN_OPS),
        max_unread_bytes: settings.get(flags::MAX_UNREAD_BYTES),
        max_concurrent_streams: settings.get(flags::MAX_CONCURRENT_STREAMS),
        quota_backend_bytes: space_quota(settings, warnings),
        snapshot_catchup_entries: settings.get(flags::SNAPSHOT_CATCHUP_ENTRIES),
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
        auto_repair: settings.get(flags::AUTO_REPAIR),
        auto_disarm_nospace: settings.get(flags::AUTO_DISARM_NOSPACE),
        compression: settings.get(flags::COMPRESSION),
        metrics_extensive: settings.get(flags::METRICS) == "extensive",
        tracing: tracing(settings)?,
        auth: users::auth_config(settings, warnings)?,
        // Secrets in it are already replaced.
        command_line: settings.command_line.clone(),
        name,
    })
}

fn tracing(settings: &Settings) -> Result<Option<TracingConfig>, ConfigError> {
    if !settings.get(flags::ENABLE_DISTRIBUTED_TRACING) {
        return Ok(None);
    }
    let address = settings
        .get(flags::DISTRIBUTED_TRACING_ADDRESS)
        .trim_start_matches("http://")
        .to_owned();
    if !address
        .parse::<http::uri::Authority>()
        .is_ok_and(|address| address.port().is_some())
    {
        return Err(ConfigError::Refused {
            flag: flags::DISTRIBUTED_TRACING_ADDRESS.name,
            why: "it must have the form HOST:PORT",
        });
    }
    Ok(Some(TracingConfig {
        address,
        service_name: settings.get(flags::DISTRIBUTED_TRACING_SERVICE_NAME),
        instance_id: settings.get(flags::DISTRIBUTED_TRACING_INSTANCE_ID),
        samples_per_million: settings.get(flags::DISTRIBUTED_TRACING_SAMPLING_RATE),
    }))
}

/// Refuses flags that are empty, zero or missing although the server needs them.
fn refuse_missing(settings: &Settings) -> Result<(), ConfigError> {
    if settings.get(flags::COMPACT_HASH_CHECK_TIME).is_zero() {
        return Err(ConfigError::NotPositive(
            flags::COMPACT_HASH_CHECK_TIME.name,
        ));
    }
    if settings
        .source(flags::LISTEN_CLIENT_URLS)
        .is_some_and(|source| source != Origin::File)
        && settings.source(flags::ADVERTISE_CLIENT_URLS).is_none()
    {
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
fn refuse_unbuilt(settings: &Settings, warnings: &mut Vec<String>) -> Result<(), ConfigError> {
    for (flag, value) in settings.given() {
        if *value == flag.default_value() {
            continue;
        }
        match flag.support {
            Support::Built => {}
            Support::NoEffect(why) => {
                warnings.push(format!("--{} has no effect: {why}", flag.name))
            }
            Support::Refused(why) => {
                return Err(ConfigError::Refused {
                    flag: flag.name,
                    why,
                });
            }
        }
    }
    if settings
        .get(flags::LOG_OUTPUTS)
        .iter()
        .any(|output| output == JOURNAL)
    {
        warnings.push(format!(
            "--log-outputs={JOURNAL} writes to stderr, which systemd forwards to the journal"
        ));
    }
    if settings.get(flags::ENABLE_LOG_ROTATION)
        && compresses(&settings.get(flags::LOG_ROTATION_CONFIG_JSON))
    {
        warnings.push(
            "--log-rotation-config-json: compress has no effect: compressing logs is not built yet"
                .into(),
        );
    }
    warnings.extend(
        settings
            .given()
            .filter_map(|(flag, _)| Some(format!("--{} {}", flag.name, flag.deprecation?))),
    );
    Ok(())
}

/// Returns the names in a list flag, or an empty list if `*` allows all names.
fn names_or_all(settings: &Settings, flag: &TypedFlag<List>) -> Vec<String> {
    match settings.get(flag) {
        all if all.iter().any(|name| name == "*") => Vec::new(),
        names => names.into_iter().filter(|name| !name.is_empty()).collect(),
    }
}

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
/// mention.
pub(in crate::cmd) fn initial_cluster(text: &str) -> Result<Vec<InitialMember>, ConfigError> {
    const FLAG: &str = flags::INITIAL_CLUSTER.0.name;
    let mut members: Vec<InitialMember> = Vec::new();
    for part in text
        .split(',')
        .map(str::trim)
        .filter(|part| !part.is_empty())
    {
        let (name, url) = part.split_once('=').unwrap_or((part, ""));
        if name.is_empty() || url.is_empty() {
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
    Ok(Some(retention).filter(|_| !is_off))
}

/// Size limit of a log file if none is given.
const ROTATION_MEGABYTES_DEFAULT: u64 = 100;

#[derive(Deserialize)]
#[serde(default, rename_all = "lowercase")]
#[derive(Default)]
struct RotationJson {
    maxsize: u64,
    maxage: u64,
    maxbackups: usize,
    localtime: bool,
    compress: bool,
}

/// Whether rotated files should be compressed.
fn compresses(json: &str) -> bool {
    serde_json::from_str(json).is_ok_and(|json: RotationJson| json.compress)
}

fn rotation(json: &str) -> Result<Rotation, ConfigError> {
    let json: RotationJson =
        serde_json::from_str(json).map_err(|error| ConfigError::RotationJson(error.to_string()))?;
    let megabytes = if json.maxsize == 0 {
        ROTATION_MEGABYTES_DEFAULT
    } else {
        json.maxsize
    };
    Ok(Rotation {
        file_bytes_max: megabytes.saturating_mul(1024 * 1024),
        age_days_max: json.maxage,
        backups_max: json.maxbackups,
        local_time: json.localtime,
    })
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use quorate_core::config::ListenAddress;

    use super::*;

    struct Plan {
        server: ServerConfig,
        warnings: Vec<String>,
    }

    fn plan(settings: &Settings) -> Result<Plan, ConfigError> {
        let mut warnings = Vec::new();
        let server = server_config(settings, &mut warnings)?;
        Ok(Plan { server, warnings })
    }

    fn plan_of(args: &[&str]) -> Result<Plan, ConfigError> {
        let mut args: Vec<OsString> = args.iter().map(OsString::from).collect();
        args.insert(0, "--data-dir=/nonexistent/data".into());
        plan(&Settings::from_args(&args).unwrap().0)
    }

    fn refusal(args: &[&str]) -> String {
        plan_of(args).err().expect("a refusal").to_string()
    }

    #[test]
    fn no_flags_give_default_config() {
        let plan = plan(&Settings::default()).unwrap();
        assert_eq!(
            format!("{:?}", plan.server),
            format!("{:?}", ServerConfig::default())
        );
        assert!(plan.warnings.is_empty());
    }

    #[test]
    fn explicit_defaults_give_default_config() {
        let args: Vec<OsString> = flags::shown()
            .map(|flag| format!("--{}={}", flag.name, flag.default).into())
            .collect();
        let mut plan = plan(&Settings::from_args(&args).unwrap().0).unwrap();
        assert_eq!(std::mem::take(&mut plan.server.command_line).len(), 120);
        assert_eq!(
            format!("{:?}", plan.server),
            format!("{:?}", ServerConfig::default())
        );
        assert!(
            plan.warnings.len() == 2
                && plan
                    .warnings
                    .iter()
                    .all(|warning| warning.contains(" is deprecated "))
        );
    }

    #[test]
    fn name_sets_data_dir_and_initial_cluster() {
        let args = [
            "--name=m 1",
            "--initial-advertise-peer-urls=http://10.0.0.1:2380",
        ]
        .map(OsString::from);
        let server = plan(&Settings::from_args(&args).unwrap().0).unwrap().server;
        assert_eq!(server.data_dir, PathBuf::from("m 1.etcd"));
        let peer_urls = vec!["http://10.0.0.1:2380".to_owned()];
        assert_eq!(
            server.initial_cluster,
            [InitialMember {
                name: "m 1".to_owned(),
                peer_urls
            }]
        );
    }

    #[test]
    fn source_address_is_the_first_that_other_hosts_can_reach() {
        let urls = "--initial-advertise-peer-urls=http://0.0.0.0:1,http://127.0.0.1:1,http://[fd00::1]:1,http://a:1";
        let address = |gate| plan_of(&[urls, gate]).unwrap().server.peer_source_address;
        assert_eq!(
            address("--feature-gates=SetMemberLocalAddr=true"),
            Some("fd00::1".parse().unwrap())
        );
        assert_eq!(address("--feature-gates=SetMemberLocalAddr=false"), None);
    }

    #[test]
    fn flags_that_cannot_affect_data_are_never_refused() {
        for (flag, why) in [
            ("--enable-pprof", "profiling over HTTP is not built yet"),
            (
                "--unsafe-no-fsync",
                "an acknowledged write is always on disk",
            ),
            ("--memory-mlock", "locking memory is not built yet"),
            (
                "--snapshot-count=500",
                "the log makes writes durable, and the state is written later in large batches",
            ),
            (
                "--compaction-batch-limit=5",
                "compaction always works in small steps beside the requests",
            ),
            (
                "--grpc-keepalive-min-time=1s",
                "clients may ping as often as they like",
            ),
            (
                "--socket-reuse-address",
                "listeners always set SO_REUSEADDR",
            ),
        ] {
            let name = flag.split('=').next().unwrap();
            assert_eq!(
                plan_of(&[flag]).unwrap().warnings,
                [format!("{name} has no effect: {why}")]
            );
        }
        let journal = plan_of(&["--log-outputs=systemd/journal"])
            .unwrap()
            .warnings;
        assert_eq!(
            journal,
            [
                "--log-outputs=systemd/journal writes to stderr, which systemd forwards to the journal"
            ]
        );
        let compress = plan_of(&[
            "--enable-log-rotation",
            r#"--log-rotation-config-json={"compress":true}"#,
        ])
        .unwrap()
        .warnings;
        assert_eq!(compress.len(), 1, "{compress:?}");
    }

    #[test]
    fn timing_rules_name_both_values() {
        assert_eq!(
            refusal(&["--election-timeout=499"]),
            "--election-timeout=499 must be at least 5 times --heartbeat-interval=100"
        );
        assert_eq!(
            refusal(&["--election-timeout=50001"]),
            "--election-timeout=50001 is too long; the maximum is 50000 (milliseconds)"
        );
        assert_eq!(
            refusal(&["--heartbeat-interval=0"]),
            "--heartbeat-interval must be greater than 0"
        );
        assert!(plan_of(&["--heartbeat-interval=10", "--election-timeout=50"]).is_ok());
    }

    #[test]
    fn listen_client_urls_needs_advertise_client_urls() {
        let listen = "--listen-client-urls=http://127.0.0.1:1";
        assert_eq!(
            refusal(&[listen]),
            "--advertise-client-urls is needed when --listen-client-urls is set"
        );
        let server = plan_of(&[listen, "--advertise-client-urls=http://db:1,http://a:1"])
            .unwrap()
            .server;
        assert_eq!(server.advertise_client_urls, ["http://a:1", "http://db:1"]);
        assert_eq!(
            server.listen_client[0].address,
            ListenAddress::Tcp("127.0.0.1:1".parse().unwrap())
        );
    }

    #[test]
    fn a_new_cluster_must_list_this_member_with_its_advertised_urls() {
        let advertise = "--initial-advertise-peer-urls=http://127.0.0.1:9";
        assert_eq!(
            refusal(&["--initial-cluster=a=http://127.0.0.1:9", advertise]),
            "--initial-cluster does not list this member, --name=default"
        );
        assert_eq!(
            refusal(&["--initial-cluster=default=http://127.0.0.1:8", advertise]),
            "--initial-cluster gives this member the URLs http://127.0.0.1:8, but --initial-advertise-peer-urls is http://127.0.0.1:9"
        );
        assert_eq!(
            refusal(&[
                "--initial-cluster=default=http://127.0.0.1:9,b=http://127.0.0.1:9",
                advertise
            ]),
            "--initial-cluster lists the URL http://127.0.0.1:9 twice"
        );
        assert_eq!(
            refusal(&["--initial-cluster=default"]),
            "--initial-cluster must have the form NAME=URL,NAME=URL,...; \"default\" has no URL"
        );
        assert!(plan_of(&["--initial-cluster=default=http://localhost:9", advertise]).is_ok());
    }

    #[test]
    fn a_member_may_have_several_urls() {
        let server = plan_of(&[
            "--initial-cluster=b=http://h:3,default=http://h:2,default=http://h:1",
            "--initial-advertise-peer-urls=http://h:1,http://h:2",
        ]);
        assert_eq!(
            server.unwrap().server.initial_cluster[1].peer_urls,
            ["http://h:1", "http://h:2"]
        );
    }

    #[test]
    fn retention_is_hours_a_duration_or_revisions() {
        let compaction = |args: &[&str]| plan_of(args).unwrap().server.auto_compaction;
        let hours = |hours: u64| Some(AutoCompaction::Periodic(Duration::from_secs(hours * 3600)));
        assert_eq!(compaction(&["--auto-compaction-retention=0"]), None);
        assert_eq!(compaction(&["--auto-compaction-retention=2"]), hours(2));
        assert_eq!(compaction(&["--auto-compaction-retention=180m"]), hours(3));
        let revision = "--auto-compaction-mode=revision";
        assert_eq!(
            compaction(&[revision, "--auto-compaction-retention=1000"]),
            Some(AutoCompaction::Revision(1000))
        );
        assert_eq!(compaction(&[revision]), None);
        assert_eq!(
            compaction(&[revision, "--auto-compaction-retention=5m"]),
            Some(AutoCompaction::Revision(300_000_000_000))
        );
        assert!(plan_of(&["--auto-compaction-retention=-1"]).is_err());
        assert!(plan_of(&["--auto-compaction-retention=9999999999999"]).is_err());
    }

    #[test]
    fn zero_duration_means_default() {
        let server = plan_of(&[
            "--warning-unary-request-duration=0",
            "--watch-progress-notify-interval=1ms",
        ])
        .unwrap()
        .server;
        assert_eq!(
            server.warning_unary_request_duration,
            Duration::from_millis(300)
        );
        assert_eq!(
            server.watch_progress_notify_interval,
            Duration::from_millis(100)
        );
    }

    #[test]
    fn extreme_values_cause_warnings() {
        let plan = plan_of(&[
            "--max-request-bytes=10485761",
            "--quota-backend-bytes=8589934593",
            "--max-wals=7",
        ])
        .unwrap();
        assert_eq!(plan.warnings.len(), 3, "{:?}", plan.warnings);
        assert_eq!(
            plan_of(&["--quota-backend-bytes=53248"])
                .unwrap()
                .server
                .quota_backend_bytes,
            53248
        );
    }

    #[test]
    fn unexpected_arguments_are_refused() {
        assert_eq!(
            refusal(&["start"]),
            "\"start\" is not a flag: flags begin with --, and a server takes nothing else"
        );
    }

    #[test]
    fn rotation_needs_exactly_one_file() {
        let logs = |args: &[&str]| {
            log_config(
                &Settings::from_args(&args.iter().map(OsString::from).collect::<Vec<_>>())
                    .unwrap()
                    .0,
            )
        };
        let rotate = "--enable-log-rotation";
        assert_eq!(logs(&[rotate]), Err(ConfigError::RotationNeedsOneFile));
        assert_eq!(
            logs(&[rotate, "--log-outputs=/a,/b"]),
            Err(ConfigError::RotationNeedsOneFile)
        );
        let json = r#"--log-rotation-config-json={"maxsize":1,"maxbackups":2}"#;
        let config = logs(&[rotate, "--log-outputs=/a,stderr", json]).unwrap();
        let rotation = Rotation {
            file_bytes_max: 1024 * 1024,
            age_days_max: 0,
            backups_max: 2,
            local_time: false,
        };
        assert_eq!(config.rotation, Some(rotation));
        assert!(matches!(
            logs(&[rotate, "--log-outputs=/a", "--log-rotation-config-json={"]),
            Err(ConfigError::RotationJson(_))
        ));
        assert_eq!(
            logs(&["--log-outputs=systemd/journal"]).unwrap().outputs,
            [LogOutput::Stderr]
        );
    }

    #[test]
    fn mangled_rotation_always_has_a_file_size() {
        let good = r#"{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}"#;
        quorate_testing::mangle::never_panics_on_text(&[good, "{}"], |json| {
            assert!(
                rotation(json).map_or(true, |rotation| rotation.file_bytes_max > 0),
                "{json}"
            );
        });
    }
}
