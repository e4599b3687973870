//! A cluster of server processes in one temporary directory.

use std::path::Path;

use quorate_proto::etcdserverpb::MoveLeaderRequest;
use tempfile::TempDir;

use super::{
    connect::Clients,
    environment::{cluster_dir, raise_file_limit},
    member::{Member, Ports, ServerCommand},
    ports::free_ports,
    wait::{retry, wait_for},
};

/// Another process can take a port between the probe and the server's bind. More failures than this
/// have another cause.
const START_ATTEMPTS: usize = 5;
/// An election timeout that no busy machine reaches. It also raises the timeout of requests to 45
/// seconds, and the minimum TTL of leases to 30 seconds.
pub const LONG_ELECTION_TIMEOUT: &str = "--election-timeout=20000";

/// A cluster. Dropping it kills the processes and removes the directory.
pub struct Cluster {
    pub members: Vec<Member>,
    dir: TempDir,
}

impl Cluster {
    /// Starts one member with etcd's defaults, except for names and addresses.
    pub async fn single() -> Self {
        Self::start(1, &[]).await
    }

    /// Starts `size` members with additional `flags` and waits until all are ready.
    pub async fn start(size: usize, flags: &[&str]) -> Self {
        Self::start_with(&ServerCommand::under_test(), size, flags).await
    }

    /// Like [`Cluster::start`], for tests that rely on the leader to stay. The second member leads.
    ///
    /// All members get [`LONG_ELECTION_TIMEOUT`]. To save the wait for the first election, the
    /// first member wins it with the usual timeout, hands over and restarts.
    pub async fn stable(size: usize, flags: &[&str]) -> Self {
        let flags = [
            &[
                LONG_ELECTION_TIMEOUT,
                "--initial-election-tick-advance=false",
            ],
            flags,
        ]
        .concat();
        let mut cluster = Self::prepare(&ServerCommand::under_test(), size, &flags);
        cluster.members[0].add_flags(&[
            "--election-timeout=1000",
            "--initial-election-tick-advance=true",
        ]);
        cluster.members.iter_mut().for_each(Member::start);
        cluster
            .all_ready()
            .await
            .unwrap_or_else(|text| panic!("{text}"));
        cluster.move_leader(1).await;
        cluster.members[0].kill();
        cluster.members[0].add_flags(&flags);
        cluster.members[0].restart().await;
        cluster
    }

    /// Makes the member with this index the leader.
    pub async fn move_leader(&self, target: usize) {
        let status = Clients::to(&self.members[target].endpoint())
            .await
            .status()
            .await
            .unwrap();
        let request = MoveLeaderRequest {
            target_id: status.header.unwrap().member_id,
        };
        // An election can come between the two steps, and Raft gives up a transfer that is slow.
        // etcd then never answers.
        retry("the leadership moves", async || {
            let mut leader = Clients::to(&self.members[self.leader().await].endpoint()).await;
            leader.maintenance.move_leader(request).await.ok()
        })
        .await;
    }

    /// Like [`Cluster::start`], with the given server program.
    pub async fn start_with(command: &ServerCommand, size: usize, flags: &[&str]) -> Self {
        let mut failures = Vec::new();
        for _ in 0..START_ATTEMPTS {
            let mut cluster = Self::prepare(command, size, flags);
            for member in &mut cluster.members {
                member.start();
            }
            match cluster.all_ready().await {
                Ok(()) => return cluster,
                Err(text) if text.contains("address") && text.contains("in use") => {
                    failures.push(text);
                }
                Err(text) => panic!("{text}"),
            }
        }
        panic!(
            "the cluster did not start in {START_ATTEMPTS} attempts: {}",
            failures.join("\n")
        );
    }

    /// Creates the members with addresses and flags, but does not start them.
    pub fn prepare(command: &ServerCommand, size: usize, flags: &[&str]) -> Self {
        Self::prepare_with_proxies(command, size, flags, None)
    }

    /// Like [`Cluster::prepare`], but members reach each other through proxies on `proxy_ports`.
    pub fn prepare_with_proxies(
        command: &ServerCommand,
        size: usize,
        flags: &[&str],
        proxy_ports: Option<&[u16]>,
    ) -> Self {
        raise_file_limit();
        let dir = cluster_dir();
        let ports = free_ports(2 * size);
        let name = |i: usize| format!("m{}", i + 1);
        let advertised_port =
            |i: usize| proxy_ports.map_or(ports[2 * i + 1], |proxy_ports| proxy_ports[i]);
        let initial: Vec<String> = (0..size)
            .map(|i| format!("{}=http://127.0.0.1:{}", name(i), advertised_port(i)))
            .collect();
        let mut more = vec![
            format!("--initial-cluster={}", initial.join(",")),
            "--initial-cluster-state=new".into(),
        ];
        more.extend(flags.iter().map(|&flag| flag.to_owned()));
        let members = (0..size)
            .map(|i| {
                let ports = Ports {
                    client: ports[2 * i],
                    peer: ports[2 * i + 1],
                    advertised_peer_port: advertised_port(i),
                };
                Member::new(command.clone(), dir.path(), &name(i), ports, &more)
            })
            .collect();
        Self { members, dir }
    }

    /// Creates `count` members that belong to no cluster yet. Each still needs
    /// [`Member::set_initial_cluster`].
    pub fn unjoined(command: &ServerCommand, count: usize, flags: &[&str]) -> Self {
        raise_file_limit();
        let dir = cluster_dir();
        let ports = free_ports(2 * count);
        let more: Vec<String> = flags.iter().map(|&flag| flag.to_owned()).collect();
        let members = (0..count).map(|i| {
            let ports = Ports {
                client: ports[2 * i],
                peer: ports[2 * i + 1],
                advertised_peer_port: ports[2 * i + 1],
            };
            Member::new(
                command.clone(),
                dir.path(),
                &format!("m{}", i + 1),
                ports,
                &more,
            )
        });
        Self {
            members: members.collect(),
            dir,
        }
    }

    /// Creates one more member, which is not added to `members`. It still needs
    /// [`Member::set_initial_cluster`].
    pub fn extra_member(&self, name: &str) -> Member {
        let ports = free_ports(2);
        let ports = Ports {
            client: ports[0],
            peer: ports[1],
            advertised_peer_port: ports[1],
        };
        Member::new(
            ServerCommand::under_test(),
            self.dir.path(),
            name,
            ports,
            &[],
        )
    }

    /// Creates one more member and adds it to `members`. It still needs
    /// [`Member::set_initial_cluster`].
    pub fn add_extra_member(&mut self, name: &str) -> &mut Member {
        let member = self.extra_member(name);
        self.members.push(member);
        self.members
            .last_mut()
            .expect("a member was added just now")
    }

    /// Waits until every member is ready. Returns the log of a member that exited instead.
    pub async fn all_ready(&mut self) -> Result<(), String> {
        for member in &mut self.members {
            member.ready().await?;
        }
        Ok(())
    }

    /// Kills all members, and deletes their data.
    pub fn lose_all_disks(&mut self) {
        for member in &mut self.members {
            member.kill();
            std::fs::remove_dir_all(&member.data_dir).expect("the data directory can be removed");
        }
    }

    /// The temporary directory, which is removed with the cluster.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Keeps the directory when the cluster is dropped.
    pub fn keep_dir(&mut self) {
        self.dir.disable_cleanup(true);
    }

    /// The client addresses of all members.
    pub fn endpoints(&self) -> Vec<String> {
        self.members.iter().map(Member::endpoint).collect()
    }

    /// Connections to the first member.
    pub async fn clients(&self) -> Clients {
        Clients::to(&self.members[0].endpoint()).await
    }

    /// Returns the index of the leader once all running members name the same one.
    pub async fn leader(&self) -> usize {
        wait_for("the running members agree on a leader", async || {
            let mut ids = vec![None; self.members.len()];
            let mut named = Vec::new();
            for (i, member) in self
                .members
                .iter()
                .enumerate()
                .filter(|(_, member)| member.is_running())
            {
                let status = Clients::try_to(&member.endpoint())
                    .await?
                    .status()
                    .await
                    .ok()?;
                ids[i] = Some(status.header?.member_id);
                named.push(status.leader);
            }
            let leader = *named.first().filter(|&&id| id != 0)?;
            if named.iter().any(|&id| id != leader) {
                return None;
            }
            ids.iter().position(|&id| id == Some(leader))
        })
        .await
    }
}
