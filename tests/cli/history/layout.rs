//! A cluster in any layout, with or without `--join`.

use std::{fs, path::PathBuf};

use futures_util::future::join_all;
use quorate_storage::data_dir::notes::LastRun;
use tokio::process::Command;

use crate::common::{
    Clients, Cluster, Member, ServerCommand,
    command::{put_with_retries, stdout},
    range_all,
    remedies::{advised, attempt, step},
    retry, wait_for, wait_until,
};

pub const WITNESS: &str = "--witness";
pub const STANDBY: &str = "--standby";

/// The processes of a cluster. The full members come first.
#[derive(Clone, Copy, Debug)]
pub struct Layout {
    pub full: usize,
    /// The flag of one further process.
    pub other: Option<&'static str>,
    pub has_join: bool,
}

impl Layout {
    pub const fn new(full: usize, other: Option<&'static str>, has_join: bool) -> Self {
        Self {
            full,
            other,
            has_join,
        }
    }

    pub fn all() -> impl Iterator<Item = Self> {
        let kinds = [
            (3, None),
            (5, None),
            (2, Some(WITNESS)),
            (4, Some(WITNESS)),
            (3, Some(STANDBY)),
        ];
        let both = |(full, other)| [false, true].map(|has_join| Self::new(full, other, has_join));
        kinds.into_iter().flat_map(both)
    }

    pub fn processes(self) -> usize {
        self.full + usize::from(self.other.is_some())
    }

    pub fn voters(self) -> usize {
        self.full + usize::from(self.other == Some(WITNESS))
    }

    pub fn is_witness(self, at: usize) -> bool {
        at == self.full && self.other == Some(WITNESS)
    }
}

/// The running processes of a layout.
pub struct Site {
    pub layout: Layout,
    pub cluster: Cluster,
}

impl Site {
    pub async fn start(layout: Layout, flags: &[&str]) -> Self {
        let cluster = Cluster::unjoined(&ServerCommand::under_test(), layout.processes(), flags);
        let mut site = Self { layout, cluster };
        if let Some(kind) = layout.other {
            site.at(layout.full).add_flags(&[kind]);
        }
        if layout.has_join {
            site.found_with_join().await;
        } else {
            site.found_with_initial_cluster().await;
        }
        site
    }

    async fn found_with_join(&mut self) {
        let secret = self.cluster.dir().join("secret");
        fs::write(&secret, "the secret of these tests").unwrap();
        let urls: Vec<_> = self.cluster.members.iter().map(Member::peer_url).collect();
        let join = format!("--join={}", urls.join(","));
        let secret = format!("--join-secret-file={}", secret.display());
        for member in &mut self.cluster.members {
            member.add_flags(&[&join, &secret]);
        }
        self.restart(&self.all()).await;
    }

    async fn found_with_initial_cluster(&mut self) {
        let named = |member: &Member| format!("{}={}", member.name, member.peer_url());
        let list: Vec<_> = self.cluster.members.iter().map(named).collect();
        let full: Vec<_> = (0..self.layout.full).collect();
        for &at in &full {
            self.at(at)
                .set_initial_cluster(&list[..full.len()].join(","), "new");
        }
        self.restart(&full).await;
        let Some(kind) = self.layout.other else {
            return;
        };
        let other = self.at(full.len());
        other.set_initial_cluster(&list.join(","), "existing");
        let (name, urls) = (
            other.name.clone(),
            format!("--peer-urls={}", other.peer_url()),
        );
        // As in etcd, the members must have been connected for some time.
        let is_added = async || {
            attempt(&self.cluster, &["member", "add", &name, kind, &urls])
                .await
                .0
                == 0
        };
        wait_until("the addition", is_added).await;
        self.restart(&[full.len()]).await;
    }

    pub fn at(&mut self, at: usize) -> &mut Member {
        &mut self.cluster.members[at]
    }

    pub fn all(&self) -> Vec<usize> {
        (0..self.layout.processes()).collect()
    }

    pub fn launch(&mut self, positions: &[usize]) {
        positions.iter().for_each(|at| self.at(*at).start());
    }

    /// Starts these processes, and waits until they are ready.
    pub async fn restart(&mut self, positions: &[usize]) {
        self.launch(positions);
        for &at in positions {
            self.at(at).ready().await.unwrap();
        }
    }

    pub fn kill(&mut self, positions: &[usize]) {
        positions.iter().for_each(|at| self.at(*at).kill());
    }

    /// Stops these processes together, so that they flush their state.
    pub async fn terminate(&mut self, positions: &[usize]) {
        let members = self.cluster.members.iter_mut().enumerate();
        let chosen = members.filter(|(at, _)| positions.contains(at));
        join_all(chosen.map(|(_, member)| member.terminate())).await;
    }

    pub async fn write(&self, at: usize, key: &str) {
        put_with_retries(&[self.cluster.members[at].endpoint()], key, "value").await;
    }

    /// Returns all keys that a full member serves.
    pub async fn keys(&self, at: usize) -> Vec<String> {
        let endpoint = self.cluster.members[at].endpoint();
        let read = async || range_all(&mut Clients::try_to(&endpoint).await?).await.ok();
        let all = retry("a read", read).await;
        let text = |key: &[u8]| String::from_utf8(key.to_vec()).unwrap();
        all.kvs.iter().map(|it| text(&it.key)).collect()
    }

    /// Waits until each process knows that all writes so far are committed.
    pub async fn settle(&self) {
        let status = async |at: usize| {
            let endpoint = self.cluster.members[at].endpoint();
            Clients::try_to(&endpoint).await?.status().await.ok()
        };
        self.keys(0).await;
        let index = wait_for("a status", async || status(0).await)
            .await
            .raft_applied_index;
        for at in self.all() {
            let has_all = async || {
                if self.layout.is_witness(at) {
                    return LastRun::read(&self.cluster.members[at].data_dir).committed >= index;
                }
                let status = status(at).await;
                status.is_some_and(|it| it.raft_applied_index >= index)
            };
            wait_until("each process has all writes", has_all).await;
        }
    }

    /// Copies the data directory of a stopped process.
    pub async fn copy(&self, at: usize) -> PathBuf {
        let root = &self.cluster.members[at].data_dir;
        let copy = root.with_extension("copy");
        stdout(Command::new("cp").arg("-a").args([root, &copy])).await;
        copy
    }

    /// Replaces the data directory of a stopped process by its copy.
    pub fn roll_back(&self, at: usize) {
        let root = &self.cluster.members[at].data_dir;
        fs::remove_dir_all(root).unwrap();
        fs::rename(root.with_extension("copy"), root).unwrap();
    }

    pub async fn logs(&self, at: usize, text: &str) {
        let member = &self.cluster.members[at];
        wait_until(text, async || member.log_of_this_run().contains(text)).await;
    }

    /// Waits until one of these members offers a recovery, carries it out, and returns that member.
    pub async fn recover_one_of(&self, survivors: &[usize]) -> usize {
        const OFFER: &str = "accept the loss with";
        wait_for("a recovery", async || {
            for &at in survivors {
                let log = self.cluster.members[at].log_of_this_run();
                let Some(begin) = log.rfind(OFFER) else {
                    continue;
                };
                let command = advised(&log[begin..], "recover in-place");
                if attempt(&self.cluster, &command).await.0 == 0 {
                    return Some(at);
                }
            }
            None
        })
        .await
    }

    /// Returns the bytes of a backup of what the directory of a stopped member has.
    pub async fn salvage(&self, data_dir: &std::path::Path) -> String {
        let file = self.cluster.dir().join("salvaged.db");
        let paths = [data_dir, &file].map(|it| it.display().to_string());
        step(
            &self.cluster,
            &["recover", "salvage", "--data-dir", &paths[0], &paths[1]],
        )
        .await;
        let bytes = fs::read(&file).unwrap();
        fs::remove_file(file).unwrap();
        String::from_utf8_lossy(&bytes).into_owned()
    }
}
