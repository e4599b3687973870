//! Replaces every TLS file of three members under load, several times, without a failed request.
//!
//! - One member has its files replaced one by one, by renaming. The other two have them replaced
//!   all at once, as Kubernetes mounts a secret: through a link to a directory.
//! - The load keeps connections open and opens new ones, on client ports and on peer ports.
//! - The test checks at the ports that new files are in use: by which certificates are accepted.

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::SeqCst},
    },
    time::Instant,
};

use quorate_net::tls::{ClientTls, ClientTlsSettings, IdentityFiles};
use quorate_proto::{
    etcdserverpb::{
        PutRequest, RangeRequest, WatchCreateRequest, WatchRequest, WatchResponse,
        watch_request::RequestUnion,
    },
    peer::{ClusterQuery, peer_client::PeerClient},
};
use quorate_testing::certificates::Issued;
use tempfile::TempDir;
use tokio::{sync::mpsc, task::JoinSet, time::timeout};
use tonic::Streaming;

use crate::common::{
    Clients, Cluster, DEADLINE, Member, ServerCommand, env_number, header_revision, pause_load,
    put, range_all, retry,
    tls::{Authority, Files, Leaf, dial},
    wait_until,
};

/// Default number of rounds. Each of four rounds breaks another kind of file.
const ROUNDS: u64 = 1;
/// Number of new connections to wait for on each port after each change.
const CONNECTIONS_EACH: u64 = 3;
const IN_USE: &str = "new TLS files are in use";
const REJECTED: &str = "new TLS files can't be used; the old ones stay in use";

/// A directory of TLS files, as a member or a client sees it.
struct Mount {
    dir: PathBuf,
    /// Whether files are replaced as Kubernetes does: `NAME -> ..data/NAME` and `..data -> ..N`,
    /// where the second link is replaced.
    is_secret: bool,
    files: BTreeMap<&'static str, String>,
    swaps: u32,
}

impl Mount {
    fn new(dir: PathBuf, is_secret: bool) -> Self {
        fs::create_dir(&dir).unwrap();
        Self {
            dir,
            is_secret,
            files: BTreeMap::new(),
            swaps: 0,
        }
    }

    fn text(&self, name: &str) -> String {
        self.dir.join(name).display().to_string()
    }

    fn publish(&mut self, changed: &[(&'static str, &str)]) {
        self.files.extend(
            changed
                .iter()
                .map(|(name, text)| (*name, (*text).to_owned())),
        );
        if !self.is_secret {
            for (name, text) in changed {
                Files(&self.dir).write(name, text);
            }
            return;
        }
        let old = format!("..{}", self.swaps);
        self.swaps += 1;
        let new = format!("..{}", self.swaps);
        fs::create_dir(self.dir.join(&new)).unwrap();
        for (name, text) in &self.files {
            fs::write(self.dir.join(&new).join(name), text).unwrap();
            if !self.dir.join(name).is_symlink() {
                symlink(Path::new("..data").join(name), self.dir.join(name)).unwrap();
            }
        }
        symlink(&new, self.dir.join("..data.new")).unwrap();
        fs::rename(self.dir.join("..data.new"), self.dir.join("..data")).unwrap();
        if self.swaps > 1 {
            fs::remove_dir_all(self.dir.join(old)).unwrap();
        }
    }

    fn identity(&mut self, issued: &Issued) {
        self.publish(&[("tls.crt", &issued.cert), ("tls.key", &issued.key)]);
    }

    fn client(&self) -> Arc<ClientTls> {
        let identity = IdentityFiles {
            cert: self.dir.join("tls.crt"),
            key: self.dir.join("tls.key"),
        };
        let settings = ClientTlsSettings {
            identity: Some(identity),
            ca: Some(self.dir.join("ca.crt")),
            ..Default::default()
        };
        Arc::new(ClientTls::new(&settings).unwrap())
    }
}

/// Progress of the load.
#[derive(Default)]
struct Progress {
    requests: AtomicU64,
    /// Number of new connections by port.
    connections: Vec<AtomicU64>,
    stop: AtomicBool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Kind {
    Client,
    Peer,
}

/// A port of a member, as `127.0.0.1:PORT`.
#[derive(Clone, Debug)]
struct Port(Kind, String);

impl Port {
    /// Opens a new connection and sends one request.
    async fn try_request(&self, tls: &Arc<ClientTls>) -> Result<(), String> {
        let channel = dial(&self.1, tls).await?;
        match self.0 {
            Kind::Client => {
                let get = RangeRequest {
                    key: b"key".as_slice().into(),
                    ..Default::default()
                };
                Clients::over(channel)
                    .kv
                    .range(get)
                    .await
                    .map_err(|status| format!("{status:?}"))?;
            }
            Kind::Peer => {
                let answer = PeerClient::new(channel)
                    .cluster_information(ClusterQuery::default())
                    .await;
                answer.map_err(|status| format!("{status:?}"))?;
            }
        }
        Ok(())
    }
}

/// Opens a new connection for each request.
async fn reconnect_loop(
    at: usize,
    port: Port,
    tls: Arc<ClientTls>,
    progress: Arc<Progress>,
) -> Result<(), String> {
    while !progress.stop.load(SeqCst) {
        port.try_request(&tls)
            .await
            .map_err(|error| format!("{port:?}: {error}"))?;
        progress.requests.fetch_add(1, SeqCst);
        pause_load().await;
        progress.connections[at].fetch_add(1, SeqCst);
    }
    Ok(())
}

/// Writes over one connection, and waits for the watch event of each put before the next.
async fn steady_loop(
    name: String,
    mut clients: Clients,
    progress: Arc<Progress>,
) -> Result<(), String> {
    let (_requests, mut events) = watch(&mut clients, &name).await?;
    for number in 0_u64.. {
        if progress.stop.load(SeqCst) {
            break;
        }
        let value = number.to_string();
        let request = PutRequest {
            key: name.clone().into(),
            value: value.clone().into(),
            ..Default::default()
        };
        let answer = clients
            .kv
            .put(request)
            .await
            .map_err(|status| format!("{name}: {status:?}"))?
            .into_inner();
        assert!(header_revision(&answer.header) > 0);
        let seen = timeout(DEADLINE, events.message())
            .await
            .map_err(|_| format!("{name}: no event"))?;
        let seen = seen
            .map_err(|status| format!("{name}: {status:?}"))?
            .ok_or("the watch ended")?;
        assert!(
            seen.events.iter().any(|event| event
                .kv
                .as_ref()
                .is_some_and(|kv| kv.value == value.as_bytes())),
            "{seen:?}"
        );
        progress.requests.fetch_add(1, SeqCst);
        pause_load().await;
    }
    Ok(())
}

async fn watch(
    clients: &mut Clients,
    key: &str,
) -> Result<(mpsc::Sender<WatchRequest>, Streaming<WatchResponse>), String> {
    let create = WatchCreateRequest {
        key: key.to_owned().into(),
        ..Default::default()
    };
    let (sender, requests) = mpsc::channel(1);
    let create = WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(create)),
    };
    sender
        .send(create)
        .await
        .expect("the stream begins with a request");
    let requests = tokio_stream::wrappers::ReceiverStream::new(requests);
    let mut answers = clients
        .watch
        .watch(requests)
        .await
        .map_err(|status| format!("{status:?}"))?
        .into_inner();
    let created = answers
        .message()
        .await
        .map_err(|status| format!("{status:?}"))?;
    assert!(created.is_some_and(|answer| answer.created && !answer.canceled));
    Ok((sender, answers))
}

/// Three members and the load, each with its TLS files.
struct World {
    cluster: Cluster,
    mounts: Vec<Mount>,
    clients: Mount,
    /// The files of a client outside the load, which tests whether a certificate is accepted.
    probe: Mount,
    ports: Vec<Port>,
    load: JoinSet<Result<(), String>>,
    progress: Arc<Progress>,
    serial: u64,
    /// Declared last, so that it is dropped last.
    _dir: TempDir,
}

impl World {
    async fn start(authority: &Authority) -> Self {
        let dir = tempfile::Builder::new()
            .prefix("quorate-test-")
            .tempdir()
            .unwrap();
        let mut cluster = Cluster::prepare(
            &ServerCommand::under_test(),
            3,
            &["--election-timeout=5000"],
        );
        let secure = |url: String| url.replace("http://", "https://");
        let initial: Vec<String> = cluster
            .members
            .iter()
            .map(|member| format!("{}={}", member.name, secure(member.peer_url())))
            .collect();
        let mut mounts = Vec::new();
        let mut ports = Vec::new();
        for (at, member) in cluster.members.iter_mut().enumerate() {
            let mut mount = Mount::new(dir.path().join(&member.name), at > 0);
            let own = authority.issue(&Leaf {
                common_name: "member",
                serial: 1 + at as u64,
                ..Leaf::default()
            });
            let list = authority.revoke(&[]);
            let files = [
                ("ca.crt", authority.pem.as_str()),
                ("crl.pem", &list),
                ("tls.crt", &own.cert),
                ("tls.key", &own.key),
            ];
            mount.publish(&files);
            member.set_initial_cluster(&initial.join(","), "new");
            member.add_flags(
                &flags(member, &mount)
                    .iter()
                    .map(String::as_str)
                    .collect::<Vec<_>>(),
            );
            member.start();
            ports.push(Port(Kind::Client, member.endpoint()));
            ports.push(Port(Kind::Peer, member.peer_url().replace("http://", "")));
            mounts.push(mount);
        }
        cluster
            .all_ready()
            .await
            .unwrap_or_else(|text| panic!("{text}"));
        let caller = |name: &str| {
            let mut mount = Mount::new(dir.path().join(name), false);
            mount.publish(&[("ca.crt", &authority.pem)]);
            mount.identity(&authority.issue(&Leaf {
                common_name: name,
                serial: 10,
                ..Leaf::default()
            }));
            mount
        };
        let clients = caller("clients");
        let probe = caller("probe");
        let progress = Arc::new(Progress {
            connections: ports.iter().map(|_| AtomicU64::new(0)).collect(),
            ..Default::default()
        });
        let mut load = JoinSet::new();
        let tls = clients.client();
        for (at, port) in ports.iter().enumerate() {
            load.spawn(reconnect_loop(
                at,
                port.clone(),
                Arc::clone(&tls),
                Arc::clone(&progress),
            ));
            if port.0 == Kind::Client {
                let steady = Clients::over(dial(&port.1, &tls).await.unwrap());
                load.spawn(steady_loop(
                    format!("steady {at}"),
                    steady,
                    Arc::clone(&progress),
                ));
            }
        }
        Self {
            cluster,
            mounts,
            clients,
            probe,
            ports,
            load,
            progress,
            serial: 100,
            _dir: dir,
        }
    }

    fn serial(&mut self) -> u64 {
        self.serial += 1;
        self.serial
    }

    fn publish(&mut self, files: &[(&'static str, &str)]) {
        for mount in &mut self.mounts {
            mount.publish(files);
        }
    }

    /// Issues a new certificate for each member.
    fn issue_member_certificates(&mut self, by: &Authority) {
        for at in 0..self.mounts.len() {
            let leaf = Leaf {
                common_name: "member",
                serial: self.serial(),
                ..Leaf::default()
            };
            self.mounts[at].identity(&by.issue(&leaf));
        }
    }

    /// Counts the log lines with this text: per member, for its client port, its peer port and its
    /// own peer connections.
    fn log_counts(&self, text: &str) -> Vec<usize> {
        let of_port = |log: &str, port: &str| {
            log.lines()
                .filter(|line| line.contains(text) && line.contains(port))
                .count()
        };
        let logs = self.cluster.members.iter().map(Member::log_text);
        logs.flat_map(|log| {
            ["\"client\"", "\"peer\"", "\"peer calls\""].map(|port| of_port(&log, port))
        })
        .collect()
    }

    /// Waits until every count is above `before`.
    async fn wait_for_log(&self, text: &str, before: &[usize], what: &str) {
        wait_until(what, async || {
            self.log_counts(text)
                .iter()
                .zip(before)
                .all(|(now, before)| now > before)
        })
        .await;
    }

    /// Waits until all ports accept, or refuse, a new certificate by this CA.
    async fn wait_for_access(
        &mut self,
        by: &Authority,
        serial: u64,
        is_accepted: bool,
        what: &str,
    ) {
        self.probe.identity(&by.issue(&Leaf {
            common_name: "probe",
            serial,
            ..Leaf::default()
        }));
        let tls = self.probe.client();
        for port in &self.ports {
            let what = format!("{what} at {port:?}");
            // A request can get lost if the server rejects its connection just after the handshake.
            retry(&what, async || {
                (port.try_request(&tls).await.is_ok() == is_accepted).then_some(())
            })
            .await;
        }
    }

    /// Checks the load: every port accepts new connections, and no client has failed.
    async fn check_load(&mut self, what: &str) {
        let before: Vec<u64> = self
            .progress
            .connections
            .iter()
            .map(|count| count.load(SeqCst))
            .collect();
        wait_until(what, async || {
            if let Some(ended) = self.load.try_join_next() {
                panic!("{what}: a client of the load stopped: {:?}", ended.unwrap());
            }
            self.progress
                .connections
                .iter()
                .zip(&before)
                .all(|(now, before)| now.load(SeqCst) >= before + CONNECTIONS_EACH)
        })
        .await;
    }

    /// Moves all members from one CA to the next, and breaks one file on the way.
    async fn rotate(&mut self, old: &Authority, next: &Authority, broken: (&'static str, &str)) {
        let in_use = self.log_counts(IN_USE);
        self.issue_member_certificates(old);
        self.wait_for_log(IN_USE, &in_use, "all members use new certificates")
            .await;
        self.check_load("with new certificates and keys").await;

        let both = format!("{}{}", old.pem, next.pem);
        self.publish(&[("ca.crt", &both)]);
        self.clients.publish(&[("ca.crt", &both)]);
        self.probe.publish(&[("ca.crt", &both)]);
        let serial = self.serial();
        self.wait_for_access(
            next,
            serial,
            true,
            "certificates of the next CA are accepted",
        )
        .await;
        self.check_load("with both CAs").await;

        let revoked = self.serial();
        self.publish(&[(
            "crl.pem",
            &format!("{}{}", old.revoke(&[]), next.revoke(&[revoked])),
        )]);
        self.wait_for_access(
            next,
            revoked,
            false,
            "the revocation list of the next CA is used",
        )
        .await;
        self.check_load("with revocation lists of both CAs").await;

        let in_use = self.log_counts(IN_USE);
        self.issue_member_certificates(next);
        self.wait_for_log(
            IN_USE,
            &in_use,
            "all members use certificates of the next CA",
        )
        .await;
        self.check_load("with member certificates of the next CA")
            .await;
        let client = Leaf {
            common_name: "clients",
            serial: self.serial(),
            ..Leaf::default()
        };
        self.clients.identity(&next.issue(&client));
        self.check_load("with client certificates of the next CA")
            .await;

        let rejections = self.log_counts(REJECTED);
        let valid: Vec<String> = self
            .mounts
            .iter()
            .map(|mount| mount.files[broken.0].clone())
            .collect();
        self.publish(&[broken]);
        self.wait_for_log(REJECTED, &rejections, "the broken file is reported")
            .await;
        self.check_load("with a broken file").await;
        let in_use = self.log_counts(IN_USE);
        for (mount, valid) in self.mounts.iter_mut().zip(&valid) {
            mount.publish(&[(broken.0, valid)]);
        }
        self.wait_for_log(IN_USE, &in_use, "the repaired file is used")
            .await;

        // Remove the old CA's list first: without the old CA, its signature could not be verified.
        let in_use = self.log_counts(IN_USE);
        self.publish(&[("crl.pem", &next.revoke(&[revoked]))]);
        self.wait_for_log(
            IN_USE,
            &in_use,
            "only the revocation list of the next CA is used",
        )
        .await;
        self.publish(&[("ca.crt", &next.pem)]);
        self.clients.publish(&[("ca.crt", &next.pem)]);
        let serial = self.serial();
        self.wait_for_access(old, serial, false, "certificates of the old CA are refused")
            .await;
        self.check_load("with only the next CA").await;
    }

    /// Stops the load. No request may have failed.
    async fn stop(&mut self) {
        self.progress.stop.store(true, SeqCst);
        while let Some(ended) = self.load.join_next().await {
            ended.unwrap().unwrap_or_else(|error| panic!("{error}"));
        }
    }
}

/// Returns the flags for mutual TLS on both ports, with all files from one mount.
fn flags(member: &Member, mount: &Mount) -> Vec<String> {
    let client = format!("https://{}", member.endpoint());
    let peer = member.peer_url().replace("http://", "https://");
    let mut flags = vec![
        format!("--listen-client-urls={client}"),
        format!("--advertise-client-urls={client}"),
        format!("--listen-peer-urls={peer}"),
        format!("--initial-advertise-peer-urls={peer}"),
        "--client-cert-auth".to_owned(),
        "--peer-client-cert-auth".to_owned(),
        format!("--client-crl-file={}", mount.text("crl.pem")),
        format!("--peer-crl-file={}", mount.text("crl.pem")),
    ];
    for prefix in ["", "peer-"] {
        flags.push(format!("--{prefix}cert-file={}", mount.text("tls.crt")));
        flags.push(format!("--{prefix}key-file={}", mount.text("tls.key")));
        flags.push(format!(
            "--{prefix}trusted-ca-file={}",
            mount.text("ca.crt")
        ));
    }
    flags
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "a long search, which `.ci/run --full` runs"]
async fn three_members_replace_tls_files_without_failed_requests() {
    let began = Instant::now();
    let rounds = env_number("QUORATE_TEST_ROTATIONS").unwrap_or(ROUNDS);
    let mut authority = Authority::new("authority 0");
    let mut world = World::start(&authority).await;
    world.check_load("with the first files").await;
    let broken = [
        ("ca.crt", "nothing"),
        ("tls.crt", ""),
        ("crl.pem", "nothing"),
        ("tls.key", "nothing"),
    ];
    for (round, broken) in (1..=rounds).zip(broken.into_iter().cycle()) {
        let next = Authority::new(&format!("authority {round}"));
        world.rotate(&authority, &next, broken).await;
        authority = next;
    }
    world.stop().await;
    let requests = world.progress.requests.load(SeqCst);
    let handshakes = |kind: Kind| -> u64 {
        let counts = world
            .ports
            .iter()
            .zip(&world.progress.connections)
            .filter(|(port, _)| port.0 == kind);
        counts.map(|(_, count)| count.load(SeqCst)).sum()
    };
    println!(
        "{rounds} rounds in {:.1} s: {requests} requests, {} handshakes on client ports and {} on peer ports, none failed; {} reloads",
        began.elapsed().as_secs_f64(),
        handshakes(Kind::Client),
        handshakes(Kind::Peer),
        world.log_counts(IN_USE).iter().sum::<usize>(),
    );

    // Members must also find each other after a restart, with the final files.
    for member in &mut world.cluster.members {
        assert!(member.terminate().await.success());
        member.restart().await;
    }
    let tls = world.clients.client();
    let mut all = Vec::new();
    for member in &world.cluster.members {
        let mut clients = Clients::over(dial(&member.endpoint(), &tls).await.unwrap());
        put(&mut clients, format!("from {}", member.name), "1").await;
        all.push(clients);
    }
    for clients in &mut all {
        assert_eq!(
            range_all(clients).await.unwrap().kvs.len(),
            6,
            "three keys of the load, and one for each member"
        );
    }
}
