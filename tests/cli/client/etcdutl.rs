//! `etcdutl migrate` and `etcdutl completion`.

use super::{WITHIN, output, quorate, real_etcdctl::real_etcd, stdout};
use crate::common::{put, range_all};

#[tokio::test]
async fn completion_offers_the_commands_of_etcdutl() {
    assert!(stdout(&mut quorate(&[], &["etcdutl", "completion", "bash"])).await.contains("_etcdutl etcdutl"));
    assert_eq!(stdout(&mut quorate(&[], &["etcdutl", "__complete", "etcdutl hashk"])).await, "hashkv\n");
}

#[tokio::test]
async fn real_etcd_keeps_its_data_through_changes_of_the_storage_version() {
    let mut cluster = real_etcd().await;
    put(&mut cluster.clients().await, "k", "v").await;
    let dir = cluster.members[0].data_dir.display().to_string();
    let migrate = async |version| {
        let args = ["etcdutl", "migrate", "--timeout=1ms", "--data-dir", &dir, "--target-version", version];
        output(&mut quorate(&[], &args)).await.status.code().unwrap()
    };
    assert_eq!(migrate("3.6").await, 1, "the member runs");
    cluster.members[0].terminate(WITHIN).await;
    for (version, code, stored) in
        [("3.6", 0, "3.6.0"), ("3.4", 128, "3.6.0"), ("3", 128, "3.6.0"), ("3.9", 1, "3.6.0"), ("3.5", 0, "")]
    {
        assert_eq!(migrate(version).await, code, "{version}");
        let status = stdout(&mut quorate(&[], &["etcdutl", "snapshot", "status", &format!("{dir}/member/snap/db")])).await;
        assert!(status.ends_with(&format!(", {stored}\n")), "{version}: {status}");
    }
    cluster.members[0].restart().await;
    assert_eq!(range_all(&mut cluster.clients().await).await.unwrap().kvs[0].value, "v");
}
