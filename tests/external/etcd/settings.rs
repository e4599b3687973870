//! Flags, configuration files and log lines, with etcd 3.5, 3.6 and 3.7 as the control.

use std::fs;

use quorate_proto::etcdserverpb::{Compare, TxnRequest};
use serde_json::{Value, json};
use tokio::process::Command;

use crate::{
    common::{
        Clients, Cluster, Member, ServerCommand,
        command::output,
        http::{call, get},
        installers::{check_learner_and_peer_pages, check_log_lines},
        put, wait_until,
    },
    programs::{ETCD_RELEASES, etcd_release},
};

/// Settings, each with several ways to write a value. The lengths differ, so files mix them anew.
const SPELLINGS: [(&str, &[&str]); 12] = [
    (
        "initial-cluster-token",
        &[
            "plain",
            "'yes'",
            "\"0755\"",
            "2024-01-01",
            "!!str 12",
            "!own tagged",
            ">-\n  two\n  lines",
            "''",
        ],
    ),
    (
        "quota-backend-bytes",
        &[
            "8e+9",
            "8E9",
            "4_000_000_000",
            "0x40000000",
            "010000000000",
            "0o7000000000",
            "+3000000000",
            "2.5e9",
            "9000000000.0",
        ],
    ),
    (
        "max-txn-ops",
        &["3", "03", "0b11", "3.", "0_3", "!!int '3'", "30e-1"],
    ),
    (
        "enable-grpc-gateway",
        &[
            "yes", "No", "on", "OFF", "y", "n", "True", "FALSE", "Y", "off", "YES",
        ],
    ),
    (
        "experimental-warning-apply-duration",
        &["1000", "1e3", "1_000", "0x3e8", "1.0e+3"],
    ),
    ("strict-reconfig-check", &["no", "~", "", "null"]),
    ("log-level", &["''", "INFO", "debug"]),
    ("initial-cluster-state", &["''", "new"]),
    ("listen-metrics-urls", &["''", ""]),
    ("auto-compaction-retention", &["''", "'1'", "5m"]),
    ("unknown-key", &["[1, {2: 3}]", "{yes: no}", "0123456789"]),
    (
        "client-transport-security",
        &[
            "",
            "{auto-tls: no}",
            "\n  client-cert-auth: off\n  cert-file: ''",
        ],
    ),
];

/// Ways to put the lines of a file together.
const LAYOUTS: [fn(&str) -> String; 10] = [
    |lines| lines.to_owned(),
    |lines| format!("\u{feff}{lines}"),
    |lines| lines.replace('\n', "\r\n"),
    |lines| format!("%YAML 1.1\n---\n{lines}...\n"),
    |lines| format!("{lines}---\nquota-backend-bytes: 1\n"),
    |lines| format!("quota-backend-bytes: 1\nmax-txn-ops: 1\n{lines}"),
    |lines| {
        format!(
            "{}MAX-TXN-OPS: 1\n",
            lines.replace("quota-backend", "Quota-Backend")
        )
    },
    |lines| {
        format!(
            "base: &base\n{}\n<<: *base\nquota-backend-bytes: 5e9\n",
            indented(lines)
        )
    },
    |lines| {
        format!(
            "base: &base\n{}\nquota-backend-bytes: 5e9\n<<: *base\n",
            indented(lines)
        )
    },
    |lines| {
        format!(
            "a: &a\n{}\nb: &b {{max-txn-ops: 1}}\n<<: [*a, *b]\n",
            indented(lines)
        )
    },
];

fn indented(lines: &str) -> String {
    format!("  {}", lines.replace('\n', "\n  "))
}

async fn release(version: &str) -> ServerCommand {
    ServerCommand::from_line(etcd_release(version).await.join("etcd").to_str().unwrap())
}

#[tokio::test]
async fn generated_files_mean_the_same_as_in_etcd() {
    for number in 0..30 {
        let version = ETCD_RELEASES[number % 3];
        let mut lines = String::new();
        for (key, values) in SPELLINGS {
            let key = if version.starts_with("3.7") {
                key.trim_start_matches("experimental-")
            } else {
                key
            };
            lines += &format!("{key}: {}\n", values[number % values.len()]);
        }
        let mut cluster = Cluster::prepare(&release(version).await, 1, &[]);
        let file = cluster.dir().join("etcd.yaml");
        let member = &cluster.members[0];
        for flag in member
            .flags()
            .iter()
            .filter(|flag| !flag.starts_with("--initial-cluster-state"))
        {
            lines += &format!("{}\n", flag[2..].replacen('=', ": ", 1));
        }
        let text = LAYOUTS[number % LAYOUTS.len()](&lines);
        fs::write(&file, &text).unwrap();
        let member = &mut cluster.members[0];
        member.add_flags(&[&format!("--config-file={}", file.display())]);
        let of_etcd = effects(member).await;

        fs::remove_dir_all(&member.data_dir).unwrap();
        member.set_command(ServerCommand::under_test_as_etcd());
        assert_eq!(effects(member).await, of_etcd, "etcd {version}:\n{text}");
    }
}

/// Runs the member, and returns what the settings in [`SPELLINGS`] have caused.
async fn effects(member: &mut Member) -> Value {
    let earlier_log = member.log_text().len();
    member.restart().await;
    let mut clients = Clients::to(&member.endpoint()).await;
    put(&mut clients, "key", "value").await;
    let is_slow =
        async || member.log_text()[earlier_log..].contains(r#""expected-duration":"1µs""#);
    wait_until("the put is logged as slow", is_slow).await;
    let mut accepted = Vec::new();
    for count in [3, 4] {
        let compare = vec![
            Compare {
                key: "key".into(),
                ..Default::default()
            };
            count
        ];
        accepted.push(
            clients
                .kv
                .txn(TxnRequest {
                    compare,
                    ..Default::default()
                })
                .await
                .is_ok(),
        );
    }
    let (_, metrics) = get(&member.endpoint(), "/metrics").await;
    let quota = metrics
        .as_str()
        .unwrap()
        .lines()
        .find_map(|line| line.strip_prefix("etcd_server_quota_backend_bytes "));
    let effects = json!({
        "cluster id": clients.status().await.unwrap().header.unwrap().cluster_id,
        "quota": quota.unwrap().parse::<f64>().unwrap(),
        "transactions": accepted,
        "gateway": call(&member.endpoint(), "/v3/kv/range", &[], &json!({"key": "a2V5"})).await.0,
    });
    member.kill();
    effects
}

#[tokio::test]
async fn flags_in_the_help_of_each_release_are_accepted() {
    for version in ETCD_RELEASES {
        let etcd = release(version).await;
        let run = async |server: &ServerCommand, flags: &[String]| {
            output(&mut Command::from(server.with(flags))).await
        };
        let help = run(&etcd, &["--help".to_owned()]).await;
        let help = String::from_utf8([help.stdout, help.stderr].concat()).unwrap();
        let mut accepted = vec!["--version".to_owned()];
        for line in help
            .lines()
            .filter(|line| line.trim_start().starts_with("--"))
        {
            let name = line
                .split([' ', '\t', '='])
                .find(|word| !word.is_empty())
                .unwrap();
            // The help has wrong defaults, and a few flags that do not exist.
            for value in [line.split('\'').nth(1).unwrap_or_default(), "1", "1s"] {
                let flag = format!("{name}={value}");
                if run(&etcd, &[flag.clone(), "--version".to_owned()])
                    .await
                    .status
                    .success()
                {
                    accepted.push(flag);
                    break;
                }
            }
        }
        assert!(accepted.len() > 90, "{accepted:?}");
        let ours = run(&ServerCommand::under_test_as_etcd(), &accepted).await;
        assert!(
            ours.status.success(),
            "etcd {version}: {}",
            String::from_utf8_lossy(&ours.stderr)
        );
    }
}

/// `tests/cli/installers.rs` runs the same checks against Quorate.
#[tokio::test]
async fn releases_behave_as_installers_expect() {
    for version in ETCD_RELEASES {
        check_log_lines(&release(version).await).await;
        check_learner_and_peer_pages(&release(version).await).await;
    }
}
