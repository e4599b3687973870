//! `downgrade`, against a real etcd.

use super::{WITHIN, etcdctl, output, real_etcdctl::real_etcd};
use crate::common::wait_until;

#[tokio::test]
async fn real_etcd_validates_a_downgrade() {
    let cluster = real_etcd().await;
    let run = async |args: &[&str]| {
        let output = output(etcdctl(&cluster.endpoints(), &["downgrade", "validate"]).args(args)).await;
        (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    };
    let success = (0, "Downgrade validate success, cluster version 3.5.0\n".into());
    wait_until(WITHIN, "the cluster knows its version", async || run(&["3.4"]).await == success).await;
    assert_eq!(run(&["9.9"]).await, (1, "Error: etcdserver: invalid downgrade target version\n".into()));
    assert_eq!(run(&[]).await, (128, "Error: TARGET_VERSION not provided\n".into()));
    assert_eq!(run(&["3.4", "-w", "fields"]).await, (4, "Error: fields not supported as output format\n".into()));
}
