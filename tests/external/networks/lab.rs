//! A test network of Linux network namespaces: one for each member and one for the test.
//!
//! ```text
//! member 0   10.77.0.1, for clients 10.77.1.1 ─┐
//! member 1   10.77.0.2, for clients 10.77.1.2 ─┼─ router   10.77.0.254   the test, and a name server that responds
//! member 2   10.77.0.3, for clients 10.77.1.3 ─┘           10.77.0.253   a name server that does not respond
//! ```
//!
//! The [`router`] is in this process. Members can change their first address. Clients use the
//! second one, which stays.
//!
//! With `QUORATE_TEST_IPV6`, the network has only IPv6: `10.77.A.B` becomes `fd77::A:B`. Members then
//! listen on `0.0.0.0`, as most charts say.

use std::{
    fs::{self, File},
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    os::fd::AsFd,
    panic,
    process::Command,
    sync::atomic::{AtomicU32, Ordering},
    thread::{self, JoinHandle},
};

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use tempfile::TempDir;

use super::router::{self, Links, Rule};
use crate::{
    common::{Cluster, Member, ServerCommand, http, wait_until},
    programs::require,
};

pub const CLIENT_PORT: u16 = 2379;
pub const PEER_PORT: u16 = 2380;

/// The network namespaces. Dropping it removes them.
pub struct TestNetwork {
    name: String,
    hosts: usize,
    links: Links,
    router: Vec<JoinHandle<()>>,
    /// Directory of `resolv.conf`.
    files: TempDir,
    /// Set if some members run etcd.
    pub mix: Option<Mix>,
}

/// A cluster that begins as one of etcd.
pub struct Mix {
    pub etcd: ServerCommand,
    /// The members that are then replaced by Quorate.
    pub replaced: Vec<usize>,
}

/// Runs an `ip` command.
fn ip(arguments: &str) -> io::Result<()> {
    let output = Command::new("ip")
        .args(arguments.split_whitespace())
        .output()?;
    if output.status.success() {
        return Ok(());
    }
    Err(io::Error::other(format!(
        "ip {arguments}: {}",
        String::from_utf8_lossy(&output.stderr).trim()
    )))
}

fn is_ipv6() -> bool {
    std::env::var_os("QUORATE_TEST_IPV6").is_some()
}

/// Returns an address of the test network, by its last two parts.
fn in_network(subnet: u8, host: u8) -> IpAddr {
    if is_ipv6() {
        Ipv6Addr::new(0xfd77, 0, 0, 0, 0, 0, subnet.into(), host.into()).into()
    } else {
        Ipv4Addr::new(10, 77, subnet, host).into()
    }
}

pub fn name_server() -> IpAddr {
    in_network(0, 254)
}

pub fn dead_name_server() -> IpAddr {
    in_network(0, 253)
}

/// Returns the address at which the others reach a member, after a number of address changes.
pub fn address(host: usize, moves: u8) -> IpAddr {
    in_network(0, u8::try_from(host).unwrap() + 1 + 10 * moves)
}

/// Returns the address at which clients reach a member.
fn client_address(host: usize) -> IpAddr {
    in_network(1, u8::try_from(host).unwrap() + 1)
}

/// Returns the index of the device for an address: 0 is the test's, 1 that of member 0.
fn device_of(address: IpAddr) -> Option<usize> {
    let parts = match address {
        IpAddr::V4(address) if let [10, 77, subnet, host] = address.octets() => (subnet, host),
        IpAddr::V6(address) if let [0xfd, 0x77, .., subnet, 0, host] = address.octets() => {
            (subnet, host)
        }
        _ => return None,
    };
    match parts {
        (0, 250..=255) => Some(0),
        (0 | 1, host @ 1..=255) => Some(usize::from(host - 1) % 10 + 1),
        _ => None,
    }
}

/// Returns `host:port`, with brackets around an address of IPv6.
fn with_port(host: &str, port: u16) -> String {
    match host.parse() {
        Ok(address) => SocketAddr::new(address, port).to_string(),
        Err(_) => format!("{host}:{port}"),
    }
}

/// Gives the device of a namespace an address, which can be used at once.
fn add_address(namespace: &str, address: IpAddr) -> io::Result<()> {
    let option = if is_ipv6() { "nodad" } else { "" };
    ip(&format!(
        "-n {namespace} address add {address} dev eth0 {option}"
    ))
}

/// Runs `work` in a network namespace.
fn run_in<T: Send>(namespace: &str, work: impl FnOnce() -> T + Send) -> io::Result<T> {
    let namespace = File::open(format!("/run/netns/{namespace}"))?;
    let inside = || -> io::Result<T> {
        move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?;
        Ok(work())
    };
    thread::scope(|scope| scope.spawn(inside).join())
        .unwrap_or_else(|panicked| panic::resume_unwind(panicked))
}

impl TestNetwork {
    /// Creates a network for `hosts` members. Panics if this machine does not allow it.
    pub fn new(hosts: usize) -> Self {
        require("ip");
        static NETWORKS: AtomicU32 = AtomicU32::new(0);
        let name = format!(
            "quorate-{}-{}",
            std::process::id(),
            NETWORKS.fetch_add(1, Ordering::Relaxed)
        );
        let files = tempfile::Builder::new()
            .prefix("quorate-test-")
            .tempdir()
            .unwrap();
        let mut network = Self {
            name,
            hosts,
            links: Links::default(),
            router: Vec::new(),
            files,
            mix: None,
        };
        if let Err(error) = network.build() {
            panic!(
                "cannot create network namespaces: {error}; run as root, on a kernel with /dev/net/tun"
            );
        }
        network
    }

    fn build(&mut self) -> io::Result<()> {
        let mut devices = vec![Self::add_host(
            &self.hub(),
            &[name_server(), dead_name_server()],
        )?];
        for i in 0..self.hosts {
            devices.push(Self::add_host(
                &self.host(i),
                &[address(i, 0), client_address(i)],
            )?);
        }
        self.router = router::start(devices, &self.links, device_of);
        self.set_name_servers(&[name_server()])
    }

    /// Creates a namespace with a device that has these addresses.
    fn add_host(name: &str, addresses: &[IpAddr]) -> io::Result<File> {
        ip(&format!("netns add {name}"))?;
        let device = run_in(name, router::create_device)??;
        ip(&format!("-n {name} link set lo up"))?;
        ip(&format!("-n {name} link set eth0 up"))?;
        for address in addresses {
            add_address(name, *address)?;
        }
        Self::set_route(name, addresses[0])?;
        Ok(device)
    }

    /// Routes packets to other members. They come from `source`.
    fn set_route(name: &str, source: IpAddr) -> io::Result<()> {
        let network = if is_ipv6() {
            "fd77::/64"
        } else {
            "10.77.0.0/16"
        };
        ip(&format!(
            "-n {name} route replace {network} dev eth0 src {source}"
        ))
    }

    fn hub(&self) -> String {
        format!("{}-hub", self.name)
    }

    fn host(&self, i: usize) -> String {
        format!("{}-{i}", self.name)
    }

    /// Sets the name servers, in order, for members that start from now on.
    pub fn set_name_servers(&self, servers: &[IpAddr]) -> io::Result<()> {
        let lines: Vec<_> = servers
            .iter()
            .map(|server| format!("nameserver {server}"))
            .collect();
        // Running members keep the file that they have mounted.
        let new = self.files.path().join("new");
        fs::write(&new, lines.join("\n") + "\n")?;
        fs::rename(new, self.files.path().join("resolv.conf"))
    }

    /// Replaces a member's address with the one after `moves` changes.
    pub fn change_address(&self, i: usize, moves: u8) {
        let host = self.host(i);
        add_address(&host, address(i, moves)).unwrap();
        Self::set_route(&host, address(i, moves)).unwrap();
        ip(&format!(
            "-n {host} address del {} dev eth0",
            address(i, moves - 1)
        ))
        .unwrap();
    }

    /// Sets the rule for packets from one member to another, if `applies` to these two.
    pub fn set_rule(&self, rule: Rule, applies: impl Fn(usize, usize) -> bool) {
        for (from, to) in (0..self.hosts).flat_map(|from| (0..self.hosts).map(move |to| (from, to)))
        {
            if from != to && applies(from, to) {
                self.links.set(from + 1, to + 1, rule);
            }
        }
    }

    /// Sets the rule for packets between the test and all members, in both directions.
    pub fn set_rule_for_clients(&self, rule: Rule) {
        for host in 1..=self.hosts {
            self.links.set(0, host, rule);
            self.links.set(host, 0, rule);
        }
    }

    /// The bytes that other members have sent to this one since its links have a rule.
    pub fn bytes_sent_to(&self, member: usize) -> usize {
        self.links.offered_bytes(member + 1)
    }

    /// Removes all rules.
    pub fn heal(&self) {
        self.links.heal();
    }

    /// Creates a cluster whose members run in this network. None of them is started.
    pub fn cluster(&self, flags: &[&str]) -> Cluster {
        let server = self
            .mix
            .as_ref()
            .map_or_else(ServerCommand::under_test, |mix| mix.etcd.clone());
        let mut cluster = Cluster::unjoined(&server, self.hosts, flags);
        for (i, member) in cluster.members.iter_mut().enumerate() {
            member.set_command(self.on_host(i, &server));
        }
        cluster
    }

    /// Replaces the members that the [`Mix`] names, one at a time.
    pub async fn replace_members(&self, cluster: &mut Cluster) {
        for &i in self.mix.iter().flat_map(|mix| &mix.replaced) {
            wait_until("etcd has decided the cluster's version", async || {
                let (_, page) = http::get(&endpoint(i), "/version").await;
                page["etcdcluster"]
                    .as_str()
                    .is_some_and(|version| !["not_decided", "3.0.0"].contains(&version))
            })
            .await;
            cluster.members[i].terminate().await;
            cluster.members[i].set_command(self.on_host(i, &ServerCommand::under_test()));
            cluster.members[i].restart().await;
        }
    }

    /// Returns a command that runs a server in the namespace of a member.
    fn on_host(&self, i: usize, server: &ServerCommand) -> ServerCommand {
        let resolver = self.files.path().join("resolv.conf");
        let script = format!(
            "mount --bind {} /etc/resolv.conf && exec \"$@\"",
            resolver.display()
        );
        server.behind(
            [
                "ip",
                "netns",
                "exec",
                &self.host(i),
                "sh",
                "-c",
                &script,
                "sh",
            ]
            .map(str::to_owned)
            .to_vec(),
        )
    }

    /// Runs `work` with its connections in this network.
    pub fn run<T: Send>(&self, work: impl AsyncFnOnce() -> T + Send) -> T {
        let inside = || {
            let runtime = tokio::runtime::Builder::new_multi_thread()
                .worker_threads(2)
                .enable_all()
                .build()
                .unwrap();
            runtime.block_on(work())
        };
        run_in(&self.hub(), inside).unwrap()
    }
}

impl Drop for TestNetwork {
    fn drop(&mut self) {
        // Deleting what was never created fails, which is harmless.
        for name in (0..self.hosts).map(|i| self.host(i)).chain([self.hub()]) {
            let _ = ip(&format!("-n {name} link delete eth0"));
            let _ = ip(&format!("netns delete {name}"));
        }
        for thread in self.router.drain(..) {
            // A panic was printed already.
            let _ = thread.join();
        }
    }
}

/// Sets a member's listen and advertised URLs, and the initial cluster from the host of each
/// member.
pub fn set_addresses(member: &mut Member, i: usize, moves: u8, hosts: &[String]) {
    set_urls(member, i, moves, hosts, "http");
}

/// Like [`set_addresses`], with this scheme in the peer URLs.
pub fn set_urls(member: &mut Member, i: usize, moves: u8, hosts: &[String], scheme: &str) {
    let list: Vec<_> = hosts
        .iter()
        .enumerate()
        .map(|(i, host)| format!("m{}={scheme}://{}", i + 1, with_port(host, PEER_PORT)))
        .collect();
    let listen_on = |address| {
        if is_ipv6() {
            Ipv4Addr::UNSPECIFIED.into()
        } else {
            address
        }
    };
    member.add_flags(&[
        &format!(
            "--listen-client-urls=http://{}:{CLIENT_PORT}",
            listen_on(client_address(i))
        ),
        &format!("--advertise-client-urls=http://{}", endpoint(i)),
        &format!(
            "--listen-peer-urls={scheme}://{}:{PEER_PORT}",
            listen_on(address(i, moves))
        ),
        &format!(
            "--initial-advertise-peer-urls={scheme}://{}",
            with_port(&hosts[i], PEER_PORT)
        ),
        &format!("--initial-cluster={}", list.join(",")),
    ]);
}

/// Returns the client endpoint of a member.
pub fn endpoint(i: usize) -> String {
    SocketAddr::new(client_address(i), CLIENT_PORT).to_string()
}
