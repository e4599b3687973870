//! A cluster with a witness or a standby.

use std::time::Duration;

use super::{
    Cluster, Member, ServerCommand,
    command::{Running, quorate},
    faults::network::{From, Network, Rule},
    free_ports,
    remedies::attempt,
    wait_for,
};

/// Full members, and one more process at another site. All reach each other through proxies.
pub struct Sites {
    /// The full members.
    pub cluster: Cluster,
    /// The witness or the standby. In `network`, it is the last member.
    pub remote: Member,
    pub remote_metrics: String,
    pub network: Network,
}

impl Sites {
    /// Starts `size` full members, and adds a process with `kind`: `--witness` or `--standby`.
    pub async fn start(size: usize, kind: &str) -> Self {
        let mut network = Network::new(size + 1).await;
        let proxies = network.peer_proxy_ports().to_vec();
        let command = ServerCommand::under_test();
        let mut cluster = Cluster::prepare_with_proxies(&command, size + 1, &[], Some(&proxies));
        let members = cluster.members.iter();
        let targets: Vec<_> = members.map(|it| (it.peer_port, it.client_port)).collect();
        network.open(&targets);
        let url = |at: usize| format!("http://127.0.0.1:{}", proxies[at]);
        let named: Vec<_> = (0..=size)
            .map(|at| format!("m{}={}", at + 1, url(at)))
            .collect();

        let mut remote = cluster.members.pop().unwrap();
        let remote_metrics = format!("127.0.0.1:{}", free_ports(1)[0]);
        remote.set_initial_cluster(&named.join(","), "existing");
        remote.add_flags(&[
            kind,
            &format!("--listen-metrics-urls=http://{remote_metrics}"),
        ]);
        for member in &mut cluster.members {
            member.set_initial_cluster(&named[..size].join(","), "new");
        }
        let mut sites = Self {
            cluster,
            remote,
            remote_metrics,
            network,
        };
        sites.restart(0..size).await;
        let peer_urls = format!("--peer-urls={}", url(size));
        let name = sites.remote.name.clone();
        let addition = ["member", "add", &name, kind, &peer_urls, "--wait"];
        let mut adding = Running::start(&mut quorate(&sites.cluster.endpoints(), &addition));
        while !adding.lines(1).await[0].starts_with("ETCD_INITIAL_CLUSTER=") {}
        sites.restart([size]).await;
        let (printed, code) = adding.finish().await;
        assert_eq!(code, Some(0), "{printed:?}");
        sites
    }

    /// The process at this position of `network`.
    pub fn at(&mut self, at: usize) -> &mut Member {
        self.cluster.members.get_mut(at).unwrap_or(&mut self.remote)
    }

    /// Starts a process without waiting for it.
    pub fn launch(&mut self, at: usize) {
        self.at(at).start();
        let pid = self.at(at).pid();
        self.network.set_pid(at, Some(pid));
    }

    /// Starts these processes, and waits until they are ready.
    pub async fn restart(&mut self, positions: impl IntoIterator<Item = usize> + Clone) {
        positions.clone().into_iter().for_each(|at| self.launch(at));
        for at in positions {
            self.at(at).ready().await.unwrap();
        }
    }

    /// Sets the rule for both directions between two processes.
    pub fn set_link(&self, one: usize, other: usize, rule: Rule) {
        self.network.set(From::Member(one), other, rule);
        self.network.set(From::Member(other), one, rule);
    }

    /// Waits until `quorate status` prints `text`, and returns all that it has printed.
    pub async fn status_with(&self, text: &str) -> String {
        wait_for(&format!("the status has {text:?}"), async || {
            let (_, printed) = attempt(&self.cluster, &["status"]).await;
            printed.contains(text).then_some(printed)
        })
        .await
    }
}

/// A link that carries nothing.
pub const CUT: Rule = Rule {
    holds: true,
    refuses: false,
    delay: Duration::ZERO,
    jitter: Duration::ZERO,
    bytes_per_sec: None,
    records: false,
};
