//! A cluster with the files and flags of `quorate cert`. The second suite runs it with etcd.

use std::path::Path;

use super::{
    Cluster, ServerCommand,
    command::{quorate, stdout},
};

/// Runs `quorate cert` on a folder. Returns the printed flags of each certificate.
pub async fn cert(dir: &Path, args: &[&str]) -> Vec<Vec<String>> {
    let printed = stdout(quorate(&[], &["cert"]).args(args).arg("--dir").arg(dir)).await;
    let lines = printed.lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| shlex::split(line).unwrap()).collect()
}

/// Starts two members, of which one has a renewed certificate. Returns the flags of a client too.
pub async fn cluster(server: &ServerCommand) -> (Cluster, Vec<String>) {
    let mut cluster = Cluster::prepare(server, 2, &[]);
    let mut first = cert(cluster.dir(), &["init", "127.0.0.1"]).await;
    let renewed = cert(cluster.dir(), &["issue", "127.0.0.1"]).await;
    for (member, tls) in cluster.members.iter_mut().zip([&first[0], &renewed[0]]) {
        let secured = member
            .flags()
            .iter()
            .map(|it| it.replace("http:", "https:"));
        let flags: Vec<_> = secured.chain(tls.clone()).collect();
        member.add_flags(&flags.iter().map(String::as_str).collect::<Vec<_>>());
        member.start();
    }
    cluster.all_ready().await.unwrap();
    (cluster, first.remove(1))
}
