//! Tests of the conversion of settings into configurations.

use std::ffi::OsString;

use quorate_core::config::ListenAddress;
use quorate_logging::{LogOutput, Rotation};

use super::{logging::rotation, *};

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
    let plan = plan(&Settings::from_args(&args).unwrap().0).unwrap();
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
        ["--log-outputs=systemd/journal writes to stderr, which systemd forwards to the journal"]
    );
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
        "--initial-cluster gives this member the URLs http://127.0.0.1:8, but \
         --initial-advertise-peer-urls is http://127.0.0.1:9"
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
fn a_listed_url_may_follow_a_space() {
    let members = initial_cluster("a= http://h:1, b=http://h:2").unwrap();
    assert_eq!(members[0].peer_urls, ["http://h:1"]);
}

#[test]
fn an_unstarted_member_is_listed_without_a_name() {
    let server = plan_of(&[
        "--initial-cluster==http://h:2,default=http://h:1",
        "--initial-advertise-peer-urls=http://h:1",
        "--initial-cluster-state=existing",
    ]);
    let unstarted = &server.unwrap().server.initial_cluster[0];
    assert_eq!(unstarted.name, "");
    assert_eq!(unstarted.peer_urls, ["http://h:2"]);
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
fn zero_means_default() {
    let server = plan_of(&[
        "--snapshot-catchup-entries=0",
        "--warning-unary-request-duration=0",
        "--watch-progress-notify-interval=1ms",
    ])
    .unwrap()
    .server;
    assert_eq!(server.snapshot_catchup_entries, 5000);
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
fn collector_of_traces_is_named_as_in_grpc() {
    let address = |target: &str| {
        let flag = format!("--distributed-tracing-address={target}");
        let plan = plan_of(&["--enable-distributed-tracing", &flag]).ok()?;
        Some(plan.server.tracing?.url)
    };
    for (target, url) in [
        ("dns:///otel:4317", "http://otel:4317"),
        ("dns://192.0.2.1:53/otel:4317", "http://otel:4317"),
        ("dns:otel:4317", "http://otel:4317"),
        ("dns:4317", "http://dns:4317"),
        ("passthrough:///otel:1", "http://otel:1"),
        ("http://otel:1/", "http://otel:1"),
        ("otel", "http://otel:443"),
        ("[::1]:1", "http://[::1]:1"),
        (":4317", "http://localhost:4317"),
        ("", "http://localhost:443"),
        ("unix:///run/otel.sock", "unix:///run/otel.sock"),
        ("unix-abstract:otel", "unix://\0otel"),
        ("unix-abstract:///a/b", "unix://\0/a/b"),
        ("unix:otel.sock", "unix://otel.sock"),
    ] {
        assert_eq!(address(target).as_deref(), Some(url), "{target}");
    }
    assert_eq!(address("unix:"), None);
    assert_eq!(address("otel:x"), None);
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
    let json = r#"--log-rotation-config-json={"maxsize":1,"MaxBackups":2,"compress":true,"maxage":-1,"localtime":null}"#;
    let config = logs(&[rotate, "--log-outputs=/a,stderr", json]).unwrap();
    let rotation = Rotation {
        file_bytes_max: 1024 * 1024,
        age_days_max: 0,
        backups_max: 2,
        local_time: false,
        compress: true,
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
    assert_eq!(
        logs(&["--log-outputs=file:///a"]).unwrap().outputs,
        [LogOutput::File("/a".into())]
    );
}

#[test]
fn negative_size_of_a_log_means_the_default() {
    assert_eq!(rotation(r#"{"maxsize":-1}"#), rotation("{}"));
}

#[test]
fn mangled_rotation_always_has_a_file_size() {
    let good =
        r#"{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}"#;
    quorate_testing::mangle::never_panics_on_text(&[good, "{}"], |json| {
        assert!(
            rotation(json).map_or(true, |rotation| rotation.file_bytes_max > 0),
            "{json}"
        );
    });
}

#[test]
fn settings_that_can_never_take_effect_cause_warnings() {
    // Each row has such flags, and another one with which they take effect.
    for (given, remedy, text) in [
        (
            "--auto-compaction-mode=revision --auto-compaction-retention=5m",
            "--auto-compaction-retention=5",
            "history is never compacted",
        ),
        (
            "--auto-compaction-mode=revision",
            "--auto-compaction-retention=5",
            "without --auto-compaction-retention",
        ),
        (
            "--feature-gates=CompactHashCheck=false --compact-hash-check-time=5s",
            "--feature-gates=CompactHashCheck=true",
            "without the feature gate",
        ),
        (
            "--grpc-keepalive-interval=0 --grpc-keepalive-timeout=1s",
            "--grpc-keepalive-interval=1s",
            "without --grpc-keepalive-interval",
        ),
        (
            "--log-rotation-config-json={}",
            "--enable-log-rotation",
            "without --enable-log-rotation",
        ),
        (
            "--auth-token=jwt,priv-key=k,sign-method=HS256 --auth-token-ttl=9",
            "--auth-token=simple",
            "have the option ttl",
        ),
        (
            "--distributed-tracing-address=a:1",
            "--enable-distributed-tracing",
            "without --enable-distributed-tracing",
        ),
        (
            "--discovery-dial-timeout=1s",
            "--discovery-token=t --discovery-endpoints=a:1",
            "without --discovery-endpoints",
        ),
        (
            "--tls-min-version=TLS1.3",
            "--auto-tls --listen-metrics-urls=https://localhost:1",
            "without a certificate",
        ),
        (
            "--peer-cert-allowed-cn=a",
            "--peer-cert-allowed-cn=",
            "without a certificate",
        ),
        (
            "--self-signed-cert-validity=5",
            "--auto-tls --listen-metrics-urls=https://localhost:1",
            "without --auto-tls",
        ),
    ] {
        let warns = |flags: &str| {
            let plan = plan_of(&flags.split(' ').collect::<Vec<_>>()).unwrap();
            plan.warnings.iter().any(|warning| warning.contains(text))
        };
        assert!(warns(given), "{given}");
        assert!(!warns(&format!("{given} {remedy}")), "{given} {remedy}");
    }
}

#[test]
fn line_end_is_no_part_of_a_setting() {
    let args = [
        "--name=a\r\n",
        "--data-dir=/nonexistent/d\r",
        "--pre-vote=true\n",
    ];
    let server = plan_of(&args).unwrap().server;
    assert_eq!(server.name, "a");
    assert_eq!(server.data_dir, PathBuf::from("/nonexistent/d"));
}
