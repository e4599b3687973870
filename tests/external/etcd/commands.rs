//! Our commands, against a real etcd.

use quorate_proto::etcdserverpb::{AlarmRequest, AlarmType, alarm_request::AlarmAction};

use super::real_etcd;
use crate::common::{
    Cluster,
    command::{etcdctl, output, quorate, stdout},
    doctor::{assert_has, examine},
    put, range_all, shell, wait_until,
};

#[tokio::test]
async fn real_etcd_validates_a_downgrade() {
    let cluster = real_etcd().await;
    let run = async |args: &[&str]| {
        let output =
            output(etcdctl(&cluster.endpoints(), &["downgrade", "validate"]).args(args)).await;
        (
            output.status.code().unwrap(),
            String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
        )
    };
    let success = (
        0,
        "Downgrade validate success, cluster version 3.5.0\n".into(),
    );
    wait_until("the cluster knows its version", async || {
        run(&["3.4"]).await == success
    })
    .await;
    assert_eq!(
        run(&["9.9"]).await,
        (
            1,
            "Error: etcdserver: invalid downgrade target version\n".into()
        )
    );
    assert_eq!(
        run(&[]).await,
        (128, "Error: TARGET_VERSION not provided\n".into())
    );
    assert_eq!(
        run(&["3.4", "-w", "fields"]).await,
        (4, "Error: fields not supported as output format\n".into())
    );
}

#[tokio::test]
async fn log_of_etcd_has_unknown_origins_and_refuses_to_filter_by_them() {
    let cluster = real_etcd().await;
    let run = async |line: &str| shell::run(&cluster, line).await;
    run("quorate put /a/k 1; quorate del /a/k; quorate put other 1").await;
    assert_eq!(
        run("quorate log --prefix /a/ -n 1").await,
        "3\tDELETE\t/a/k\t0\tunknown\t\tunknown\tunknown\n"
    );
    assert_eq!(run("quorate log /a/k --until 2 | cut -f5").await, "1\n");
    for line in [
        "log --since 5m",
        "log --author ann",
        "get k --at 5m",
        "compaction 0s",
    ] {
        let refusal = run(&format!("quorate {line}")).await;
        assert!(
            refusal.contains("are unknown") && refusal.ends_with("? 4\n"),
            "{refusal}"
        );
    }
}

async fn raise_alarm(cluster: &Cluster) {
    let alarm = AlarmRequest {
        action: AlarmAction::Activate.into(),
        member_id: 7,
        alarm: AlarmType::Corrupt.into(),
    };
    cluster
        .clients()
        .await
        .maintenance
        .alarm(alarm)
        .await
        .unwrap();
}

#[tokio::test]
async fn real_etcd_is_measured_and_its_alarm_is_critical() {
    let cluster = real_etcd().await;
    raise_alarm(&cluster).await;
    assert_has(
        &examine(&cluster, &[]).await,
        &[
            "critical alarms CORRUPT of member 7",
            "ok clocks",
            "ms now",
            "of 2.1 GB",
            " open",
        ],
    );
}

#[tokio::test]
async fn real_etcd_keeps_its_data_through_changes_of_the_storage_version() {
    let mut cluster = real_etcd().await;
    put(&mut cluster.clients().await, "k", "v").await;
    let dir = cluster.members[0].data_dir.display().to_string();
    let migrate = async |version| {
        let args = [
            "etcdutl",
            "migrate",
            "--timeout=1ms",
            "--data-dir",
            &dir,
            "--target-version",
            version,
        ];
        output(&mut quorate(&[], &args))
            .await
            .status
            .code()
            .unwrap()
    };
    assert_eq!(migrate("3.6").await, 1, "the member runs");
    cluster.members[0].terminate().await;
    for (version, code, stored) in [
        ("3.6", 0, "3.6.0"),
        ("3.4", 128, "3.6.0"),
        ("3", 128, "3.6.0"),
        ("3.9", 1, "3.6.0"),
        ("3.5", 0, ""),
    ] {
        assert_eq!(migrate(version).await, code, "{version}");
        let status = stdout(&mut quorate(
            &[],
            &[
                "etcdutl",
                "snapshot",
                "status",
                &format!("{dir}/member/snap/db"),
            ],
        ))
        .await;
        assert!(
            status.ends_with(&format!(", {stored}\n")),
            "{version}: {status}"
        );
    }
    cluster.members[0].restart().await;
    assert_eq!(
        range_all(&mut cluster.clients().await).await.unwrap().kvs[0].value,
        "v"
    );
}
