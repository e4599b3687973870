//! `quorate cert revoke` and `cert rotate`, and what `doctor` says about a step out of order.

use std::{fs, path::PathBuf};

use crate::common::{
    Cluster, ServerCommand,
    command::{Running, output, quorate},
    doctor::{assert_has, examine},
    free_ports,
    issued::{self, cert},
    shell::run,
    wait_for, wait_until,
};

/// Two members, each with its own copies of the files in `old`.
struct Secured {
    cluster: Cluster,
}

impl Secured {
    async fn start() -> Self {
        let mut secured = Self {
            cluster: Cluster::prepare(&ServerCommand::under_test(), 2, &[]),
        };
        let old = secured.path("old");
        cert(
            &old,
            &["init", "127.0.0.1", "--client=root", "--client=ann"],
        )
        .await;
        cert(&old, &["revoke"]).await;
        for at in 0..2 {
            fs::create_dir(secured.path(&at.to_string())).unwrap();
            secured.trust(at, "old/ca.pem");
            secured.present(at, "old");
            secured.install(at, "old/revoked.crl", "crl");
            let own = secured.path(&at.to_string());
            let member = &mut secured.cluster.members[at];
            let mut flags: Vec<_> = member
                .flags()
                .iter()
                .map(|it| it.replace("http:", "https:"))
                .collect();
            for port in ["", "peer-"] {
                flags.push(format!("--{port}client-cert-auth"));
                for (flag, file) in [("trusted-ca", "ca"), ("cert", "cert"), ("key", "key")] {
                    flags.push(format!("--{port}{flag}-file={}", own.join(file).display()));
                }
            }
            for port in ["client", "peer"] {
                flags.push(format!("--{port}-crl-file={}", own.join("crl").display()));
            }
            member.add_flags(&flags.iter().map(String::as_str).collect::<Vec<_>>());
            member.start();
        }
        secured.cluster.all_ready().await.unwrap();
        secured
    }

    fn path(&self, name: &str) -> PathBuf {
        self.cluster.dir().join(name)
    }

    fn install(&self, member: usize, from: &str, name: &str) {
        fs::copy(self.path(from), self.path(&format!("{member}/{name}"))).unwrap();
    }

    fn trust(&self, member: usize, bundle: &str) {
        self.install(member, bundle, "ca");
    }

    fn present(&self, member: usize, folder: &str) {
        self.install(member, &format!("{folder}/member-127.0.0.1.pem"), "cert");
        self.install(member, &format!("{folder}/member-127.0.0.1.key"), "key");
    }

    /// Returns the flags of a client with these files, which talks to the first member.
    fn client(&self, bundle: &str, title: &str) -> [String; 4] {
        [
            format!(
                "--endpoints=https://127.0.0.1:{}",
                self.cluster.members[0].client_port
            ),
            format!("--cacert={}", self.path(bundle).display()),
            format!("--cert={}.pem", self.path(title).display()),
            format!("--key={}.key", self.path(title).display()),
        ]
    }

    async fn accepts(&self, bundle: &str, title: &str) -> bool {
        let mut put = quorate(&[], &["put", "k", "v", "--command-timeout=2s"]);
        output(put.args(self.client(bundle, title)))
            .await
            .status
            .success()
    }

    async fn doctor(&self, bundle: &str, title: &str) -> String {
        let client = self.client(bundle, title);
        let mut flags: Vec<_> = client.iter().map(String::as_str).collect();
        flags.extend(["--skip-hash", "--command-timeout=30s"]);
        examine(&self.cluster, &flags).await
    }

    /// Runs `cert revoke` against the first member. Returns its exit code and its report.
    async fn revoke(&self, args: &[&str]) -> (Option<i32>, String) {
        let [endpoint, ..] = self.client("", "");
        let mut revoke = quorate(&[], &["cert", "revoke", "--dir=old", &endpoint]);
        let done = output(revoke.args(args).current_dir(self.cluster.dir())).await;
        (done.status.code(), String::from_utf8(done.stderr).unwrap())
    }

    /// Runs `cert rotate` until the members have loaded their files. Returns its exit code.
    async fn rotate_until(&self, expected: &str) -> i32 {
        let [endpoint, ..] = self.client("", "");
        wait_for(expected, async || {
            let mut rotate = quorate(&[], &["cert", "rotate", "--dir=old", "--to=new", &endpoint]);
            let done = output(rotate.current_dir(self.cluster.dir())).await;
            let is_expected = String::from_utf8_lossy(&done.stdout).contains(expected);
            done.status.code().filter(|_| is_expected)
        })
        .await
    }
}

#[tokio::test]
async fn revoked_client_is_refused_without_a_restart_and_gets_no_new_certificate() {
    let secured = Secured::start().await;
    let old = secured.path("old");
    cert(&old, &["issue", "--client=ann", "--client=bob"]).await;
    let accepts = async |name| {
        secured
            .accepts("old/ca.pem", &format!("old/client-{name}"))
            .await
    };
    wait_until("the cluster serves", async || accepts("ann").await).await;

    secured.revoke(&["--client=ann"]).await;
    secured.revoke(&["old/client-bob.pem"]).await;
    secured.install(0, "old/revoked.crl", "crl");
    wait_until("the list is loaded", async || !accepts("bob").await).await;
    assert!(!accepts("ann").await && !accepts("ann+2").await);
    wait_until("others are served", async || accepts("root").await).await;

    let list = fs::read(old.join("revoked.crl")).unwrap();
    for wrong in [
        "--client=nobody",
        "old/ca.pem",
        "old/client-root.key",
        "missing",
    ] {
        let mut revoke = quorate(
            &[],
            &["cert", "revoke", "--dir=old", "--client=root", wrong],
        );
        assert!(
            !output(revoke.current_dir(secured.path("")))
                .await
                .status
                .success(),
            "{wrong}"
        );
    }
    assert_eq!(fs::read(old.join("revoked.crl")).unwrap(), list);

    secured.rotate_until("Step 1 of 3").await;
    secured.revoke(&["old/member-127.0.0.1.pem"]).await;
    secured.install(0, "old/revoked.crl", "crl");
    assert_eq!(secured.rotate_until("between members are refused").await, 1);
    let has_successor = |name| secured.path(&format!("new/client-{name}.pem")).exists();
    assert_eq!(
        ["root", "ann", "bob"].map(has_successor),
        [true, false, false]
    );
}

/// Regression: the next list lacked the earlier entries, so these certificates were valid again.
#[tokio::test]
async fn revocation_survives_the_loss_of_the_list() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    cert(
        dir,
        &["init", "a", "--client=ann", "--client=bob", "--client=root"],
    )
    .await;
    let list = dir.join("revoked.crl");
    let revoke = async |args: &[&str]| {
        let mut revoke = quorate(&[], &["cert", "revoke", "--dir=."]);
        let done = output(revoke.args(args).current_dir(dir)).await;
        String::from_utf8(done.stderr).unwrap()
    };
    let is_listed = |name: &str| {
        let pem = fs::read(dir.join(format!("client-{name}.pem"))).unwrap();
        let (_, pem) = x509_parser::pem::parse_x509_pem(&pem).unwrap();
        let certificate = pem.parse_x509().unwrap();
        let serial = certificate.raw_serial();
        let list = fs::read(&list).unwrap();
        list.windows(serial.len()).any(|bytes| bytes == serial)
    };
    // Nothing listens on this port.
    let nowhere = format!("--endpoints=127.0.0.1:{}", free_ports(1)[0]);

    let first_report = revoke(&[]).await;
    let empty = fs::read(&list).unwrap();
    revoke(&["--client=ann", &nowhere]).await;
    fs::remove_file(&list).unwrap();
    let later_report = revoke(&["--client=bob", &nowhere]).await;
    assert_eq!(["ann", "bob", "root"].map(is_listed), [true, true, false]);

    fs::write(&list, empty).unwrap();
    revoke(&[]).await;
    assert_eq!(["ann", "bob"].map(is_listed), [true, true]);
    let is_new = |report: String| report.contains("This list is new");
    assert_eq!([first_report, later_report].map(is_new), [true, false]);
}

#[tokio::test]
async fn revocation_ends_open_connections_and_names_the_members_without_the_list() {
    let secured = Secured::start().await;
    let put = async || secured.accepts("old/ca.pem", "old/client-root").await;
    wait_until("the cluster serves", put).await;
    let [mut ann, mut root] = ["ann", "root"].map(|name| {
        let flags = secured.client("old/ca.pem", &format!("old/client-{name}"));
        Running::start(quorate(&[], &["watch", "k", "--rev=1"]).args(flags))
    });
    ann.lines(3).await;
    root.lines(3).await;

    let (code, report) = secured.revoke(&["--client=ann"]).await;
    assert_eq!(
        (code, report.matches("Not in force").count()),
        (Some(7), 4),
        "{report}"
    );
    for at in 0..2 {
        secured.install(at, "old/revoked.crl", "crl");
    }
    let is_in_force = async || secured.revoke(&[]).await.0 == Some(0);
    wait_until("the list is in force", is_in_force).await;

    let mut list = quorate(&[], &["client", "list"]);
    list.args(secured.client("old/ca.pem", "old/client-root"));
    wait_until("only the connection of root is left", async || {
        let clients = String::from_utf8(output(&mut list).await.stdout).unwrap();
        clients.contains("root") && !clients.contains("ann")
    })
    .await;
    let log = secured.cluster.members[0].log_text();
    assert_eq!(
        log.matches("whose certificate is revoked").count(),
        1,
        "{log}"
    );
}

#[tokio::test]
async fn revocation_ends_the_links_of_a_member() {
    let secured = Secured::start().await;
    let put = async || secured.accepts("old/ca.pem", "old/client-root").await;
    wait_until("the cluster serves", put).await;
    secured.revoke(&["old/member-127.0.0.1.pem"]).await;
    secured.install(1, "old/revoked.crl", "crl");
    wait_until("there is no quorum", async || !put().await).await;
}

#[tokio::test]
async fn revocation_names_the_flags_that_members_lack() {
    let (cluster, _) = issued::cluster(&ServerCommand::under_test()).await;
    let endpoint = format!("--endpoints={}", cluster.members[0].endpoint());
    let mut revoke = quorate(&[], &["cert", "revoke", "--dir=.", &endpoint]);
    let done = output(revoke.current_dir(cluster.dir())).await;
    let report = String::from_utf8(done.stderr).unwrap();
    assert_eq!(done.status.code(), Some(7), "{report}");
    for flag in ["--client-crl-file", "--peer-crl-file"] {
        let remedy = format!("does not read a revocation list. Restart it with {flag}");
        assert_eq!(report.matches(&remedy).count(), 2, "{report}");
    }
}

#[tokio::test]
async fn client_that_is_revoked_during_a_rotation_gets_no_new_certificate() {
    let cluster = Cluster::single().await;
    let line = "quorate cert init 127.0.0.1 >out; quorate cert issue --client ann >out
                rotate() { quorate cert rotate --to new --endpoints 127.0.0.1:1 2>&1; }
                rotate >out; quorate cert revoke --client ann --endpoints 127.0.0.1:1 &>out; rotate";
    let printed = run(&cluster, line).await;
    assert!(
        printed.contains("revoke --dir new --client ann"),
        "{printed}"
    );
}

#[tokio::test]
async fn rotation_is_guided_and_a_step_out_of_order_is_found_before_a_restart() {
    let mut secured = Secured::start().await;
    let [first, second] = [0, 1].map(|at| secured.cluster.members[at].name.clone());
    assert_eq!(
        secured
            .rotate_until(&format!("both authorities, at {first}, {second}."))
            .await,
        7
    );
    secured.trust(0, "new/both-ca.pem");
    secured
        .rotate_until(&format!("both authorities, at {second}."))
        .await;

    secured.present(0, "new");
    assert_eq!(
        secured
            .rotate_until(&format!("Repeat step 1 at {second}:"))
            .await,
        1
    );
    assert_has(
        &secured.doctor("new/both-ca.pem", "old/client-root").await,
        &[
            &format!("critical handshakes a new connection to {first} fails"),
            &format!("critical handshakes a new connection to {second} fails"),
        ],
    );

    secured.trust(1, "new/both-ca.pem");
    secured
        .rotate_until(&format!(
            "Step 2 of 3: use the new certificates, at {second}."
        ))
        .await;
    secured.present(1, "new");
    secured.rotate_until("Step 3 of 3").await;

    // The revocation list of the old authority cannot be used without it.
    secured.trust(0, "new/ca.pem");
    assert_eq!(
        secured
            .rotate_until(&format!("cannot be used, at {first}."))
            .await,
        1
    );
    let findings = secured.doctor("new/ca.pem", "new/client-root").await;
    assert_has(&findings, &["critical certificates the TLS files on disk"]);

    for at in 0..2 {
        secured.install(at, "new/revoked.crl", "crl");
        secured.trust(at, "new/ca.pem");
    }
    assert_eq!(secured.rotate_until("Done").await, 0);
    let findings = secured.doctor("new/ca.pem", "new/client-root").await;
    assert_eq!(
        findings.matches("ok handshakes new connections").count(),
        2,
        "{findings}"
    );
    secured.cluster.members[1].kill();
    secured.cluster.members[1].restart().await;
    wait_until("a new client is served", async || {
        secured.accepts("new/ca.pem", "new/client-ann").await
    })
    .await;
    assert!(!secured.accepts("new/ca.pem", "old/client-ann").await);
}
