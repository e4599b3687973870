//! `--initial-users-file` on a cluster that has users already.

use std::fs;

use crate::common::{
    Cluster,
    remedies::{refusal, step},
};

/// Regression: authentication was turned on, and nobody could log in as root.
#[tokio::test]
async fn root_without_a_password_is_not_locked_out() {
    let mut cluster = Cluster::single().await;
    step(&cluster, &["user", "add", "root", "--no-password"]).await;
    let file = cluster.dir().join("users.yaml");
    fs::write(&file, "root: {password: r}\n").unwrap();
    let member = &mut cluster.members[0];
    member.terminate().await;
    member.add_flags(&[&format!("--initial-users-file={}", file.display())]);
    let error = refusal(member).await;
    assert!(error.contains("`quorate user delete root`"), "{error}");
}
