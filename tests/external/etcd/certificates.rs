//! The newest etcd and its `etcdctl` with the files and flags of `quorate cert`.

use tokio::process::Command;

use crate::{
    common::{ServerCommand, command::stdout, issued},
    programs::{ETCD_RELEASES, etcd_release},
};

#[tokio::test]
async fn etcd_accepts_issued_certificates() {
    let home = etcd_release(ETCD_RELEASES[2]).await;
    let etcd = ServerCommand::from_line(home.join("etcd").to_str().unwrap());
    let (cluster, flags) = issued::cluster(&etcd).await;
    let mut put = Command::new(home.join("etcdctl"));
    put.arg(format!(
        "--endpoints=https://{}",
        cluster.members[1].endpoint()
    ));
    put.args(flags)
        .args(["--command-timeout=1m", "--dial-timeout=1m", "put", "a", "1"]);
    assert_eq!(stdout(&mut put).await, "OK\n");
}
