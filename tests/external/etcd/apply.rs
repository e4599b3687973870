//! `quorate apply` works with the newest etcd, and refuses what that lacks before any write.

use crate::{
    common::{Cluster, ServerCommand, migration::text, shell::run},
    programs::{self, ETCD_RELEASES},
};

const FILE: &str = "auth: true
users:
  root: {password: {env: PASSWORD}}
  ann: {password: secret, write: [/a/], read: [{key: b}]}
keys:
  /a/: {b: 010}";

#[tokio::test]
async fn etcd_is_brought_into_the_state_of_a_file() {
    let etcd = programs::etcd_release(ETCD_RELEASES[2]).await.join("etcd");
    let command = ServerCommand::from_line(text(&etcd));
    let cluster = Cluster::start_with(&command, 1, &["--bcrypt-cost=4"]).await;
    std::fs::write(cluster.dir().join("f"), FILE).unwrap();
    for (line, end) in [
        (
            "echo 'rates: {ann: 5}' | PASSWORD=a quorate apply -f f -f -",
            "have no rates; remove that from the file\n? 4\n",
        ),
        ("PASSWORD=a quorate apply -f f", "Changes applied: 5.\n"),
        ("PASSWORD=a quorate apply -f f --prune", "No differences.\n"),
        (
            "PASSWORD=b quorate apply -f f --user root:a",
            "root: new password\n! Changes applied: 1.\n",
        ),
        ("quorate get /a/b --user ann:secret", "010\n"),
        (
            "export ETCDCTL_USER=root:b; quorate apply --export --all-keys | quorate apply -f - --prune",
            "No differences.\n",
        ),
    ] {
        let printed = run(&cluster, line).await;
        assert!(printed.ends_with(end), "{line}: {printed}");
    }
}
