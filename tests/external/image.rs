//! The image that takes the place of etcd's, without a container engine.
//!
//! Commands run with the image's files as their root directory, and with the settings of its stage
//! in `deploy/Containerfile`.

use std::{
    env, fs,
    os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt},
    path::Path,
};

use tempfile::TempDir;
use tokio::process::Command;

use crate::{
    common::{Cluster, ServerCommand, command::stdout, free_ports, http::get, tls::Kit},
    programs::{kubernetes_node, require},
};

struct Image {
    root: TempDir,
    /// The instructions of the stage `etcd`.
    stage: String,
}

impl Image {
    async fn build() -> Self {
        require("unshare");
        let root = tempfile::tempdir().unwrap();
        let deploy = Path::new(env!("CARGO_MANIFEST_DIR")).join("deploy");
        stdout(
            Command::new(deploy.join("image-files"))
                .arg(env!("CARGO_BIN_EXE_quorate"))
                .arg(root.path()),
        )
        .await;
        fs::create_dir(root.path().join("proc")).unwrap();
        let file = fs::read_to_string(deploy.join("Containerfile")).unwrap();
        let stage = file
            .split("\nFROM ")
            .find(|stage| stage.starts_with("scratch AS etcd\n"))
            .unwrap()
            .to_owned();
        Self { root, stage }
    }

    fn setting(&self, instruction: &str) -> Option<&str> {
        self.stage
            .lines()
            .find_map(|line| line.strip_prefix(instruction)?.strip_prefix(' '))
    }

    /// Returns the command that a container engine would run for these words.
    fn command(&self, words: &str) -> ServerCommand {
        assert_eq!(
            (self.setting("ENTRYPOINT"), self.setting("USER")),
            (None, None),
            "etcd's images have neither"
        );
        let root = self.root.path().display();
        let dir = self.setting("WORKDIR").unwrap();
        let path = self.setting("ENV").unwrap();
        ServerCommand::from_line(&format!(
            "env -i {path} unshare --mount-proc --root={root} --wd={dir} {words}"
        ))
    }

    async fn run(&self, words: &str) -> String {
        stdout(&mut self.command(words).with(&[]).into()).await
    }
}

#[tokio::test]
async fn docker_lines_for_etcd_work() {
    let image = Image::build().await;
    let default: Vec<String> = serde_json::from_str(image.setting("CMD").unwrap()).unwrap();
    let mut cluster =
        Cluster::start_with(&image.command(&default.join(" ")), 1, &["--data-dir="]).await;
    let etcdctl = format!(
        "/usr/local/bin/etcdctl --command-timeout=1m --endpoints={}",
        cluster.members[0].endpoint()
    );
    assert_eq!(image.run(&format!("{etcdctl} put key value")).await, "OK\n");
    image
        .run(&format!("{etcdctl} snapshot save /tmp/backup.db"))
        .await;
    assert!(cluster.members[0].terminate().await.success());
    assert!(image.root.path().join("var/lib/etcd/m1.etcd").is_dir());

    image
        .run("etcdutl snapshot restore /tmp/backup.db --data-dir /etcd-data")
        .await;
    cluster.members[0].add_flags(&["--data-dir=/etcd-data"]);
    cluster.members[0].restart().await;
    assert_eq!(
        image.run(&format!("{etcdctl} get key")).await,
        "key\nvalue\n"
    );
}

#[tokio::test]
async fn kubeadm_command_opens_files_that_only_root_may_read() {
    let image = Image::build().await;
    let kit = Kit::new();
    let pki = image.root.path().join("etc/kubernetes/pki/etcd");
    let data = image.root.path().join("var/lib/etcd");
    fs::DirBuilder::new()
        .mode(0o700)
        .recursive(true)
        .create(&pki)
        .unwrap();
    for name in [
        "ca.pem",
        "server.pem",
        "server.key",
        "member.pem",
        "member.key",
    ] {
        fs::copy(kit.path(name), pki.join(name)).unwrap();
    }
    // kubeadm mounts a directory of the node here, which only root may open.
    assert_eq!(fs::metadata(&data).unwrap().uid(), 0);
    fs::set_permissions(&data, fs::Permissions::from_mode(0o700)).unwrap();

    let mut cluster = Cluster::prepare(&image.command("etcd"), 1, &[]);
    let member = &mut cluster.members[0];
    let probes = format!("127.0.0.1:{}", free_ports(1)[0]);
    let client = member.endpoint();
    let peer = member.peer_url().replace("http:", "https:");
    let flags = format!(
        "--advertise-client-urls=https://{client} --cert-file=PKI/server.pem --client-cert-auth=true --data-dir=/var/lib/etcd \
         --experimental-initial-corrupt-check=true --experimental-watch-progress-notify-interval=5s \
         --initial-advertise-peer-urls={peer} --initial-cluster=m1={peer} --key-file=PKI/server.key \
         --listen-client-urls=https://{client} --listen-metrics-urls=http://{probes} --listen-peer-urls={peer} \
         --peer-cert-file=PKI/member.pem --peer-client-cert-auth=true --peer-key-file=PKI/member.key \
         --peer-trusted-ca-file=PKI/ca.pem --snapshot-count=10000 --trusted-ca-file=PKI/ca.pem"
    );
    member.add_flags(
        &flags
            .replace("PKI", "/etc/kubernetes/pki/etcd")
            .split(' ')
            .collect::<Vec<_>>(),
    );
    member.restart().await;
    for path in [
        "/livez",
        "/readyz",
        "/health?exclude=NOSPACE&serializable=true",
    ] {
        assert_eq!(get(&probes, path).await.0, 200, "{path}");
    }

    // curl offers only HTTP/1.1 in the handshake.
    require("curl");
    let mut curl = Command::new("curl");
    curl.args([
        "--silent",
        "--show-error",
        "--http1.1",
        "--noproxy",
        "*",
        "--cacert",
        &kit.text("ca.pem"),
    ]);
    curl.args([
        "--cert",
        &kit.text("member.pem"),
        "--key",
        &kit.text("member.key"),
        &format!("{peer}/members"),
    ]);
    assert!(stdout(&mut curl).await.contains(r#""name":"m1""#));
}

#[tokio::test]
async fn kubeadm_keeps_the_image_through_upgrades() {
    ["unshare", "ip"].into_iter().for_each(require);
    let programs = kubernetes_node().await;
    let path = format!("{}:{}", programs.display(), env::var("PATH").unwrap());
    let repository = Path::new(env!("CARGO_MANIFEST_DIR"));
    let dir = tempfile::tempdir().unwrap();
    let mut script = Command::new("timeout");
    script
        .args(["--signal=KILL", "20m"])
        .arg(repository.join("tests/external/kubeadm.sh"))
        .arg(repository)
        .arg(env!("CARGO_BIN_EXE_quorate"))
        .current_dir(&dir)
        .env("PATH", path);
    let done = script.output().await.unwrap();
    let errors = String::from_utf8_lossy(&done.stderr);
    assert!(done.status.success(), "{errors}");
}
