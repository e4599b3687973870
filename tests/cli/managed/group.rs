//! Processes with `--join`, and the writes that they have acknowledged.

use std::{fs, ops::Range, path::PathBuf};

use quorate_proto::etcdserverpb::{MemberListRequest, PutRequest};

use crate::common::{Clients, Cluster, Member, ServerCommand, range_all, retry, wait_until};

/// Processes with one secret and one `--join-file`.
pub struct Group {
    pub cluster: Cluster,
    /// The number of keys that were written.
    written: usize,
}

impl Group {
    /// Prepares `count` processes, of which the first `listed` are in the list. None runs yet.
    pub fn new(count: usize, listed: usize, flags: &[&str]) -> Self {
        let mut cluster = Cluster::unjoined(&ServerCommand::under_test(), count, flags);
        // The first URL founds the cluster.
        cluster.members.sort_by_key(Member::peer_url);
        let mut group = Self {
            cluster,
            written: 0,
        };
        let secret = group.file("secret", "the secret of these tests\n");
        let secret = format!("--join-secret-file={}", secret.display());
        let list = format!("--join-file={}", group.list(listed).display());
        for member in &mut group.cluster.members {
            member.add_flags(&[&secret, &list]);
        }
        group
    }

    /// Like [`Self::new`], and starts the listed processes and writes a key.
    pub async fn running(count: usize, listed: usize, flags: &[&str]) -> Self {
        let mut group = Self::new(count, listed, flags);
        group.start(0..listed);
        group.check(listed).await;
        group
    }

    pub fn at(&mut self, at: usize) -> &mut Member {
        &mut self.cluster.members[at]
    }

    /// Replaces a file atomically.
    pub fn file(&self, name: &str, text: &str) -> PathBuf {
        let path = self.cluster.dir().join(name);
        fs::write(path.with_extension("new"), text).unwrap();
        fs::rename(path.with_extension("new"), &path).unwrap();
        path
    }

    /// Lists the first `count` processes.
    pub fn list(&self, count: usize) -> PathBuf {
        let urls: Vec<_> = self.cluster.members.iter().map(Member::peer_url).collect();
        self.file("list", &urls[..count].join("\n"))
    }

    /// Gives one process `--join` with the URLs of these processes, instead of the file.
    pub fn join(&mut self, at: usize, listed: Range<usize>) {
        let urls: Vec<_> = self.cluster.members[listed]
            .iter()
            .map(Member::peer_url)
            .collect();
        self.at(at)
            .add_flags(&["--join-file=", &format!("--join={}", urls.join(","))]);
    }

    pub fn start(&mut self, range: Range<usize>) {
        self.cluster.members[range]
            .iter_mut()
            .for_each(Member::start);
    }

    /// Kills a process, and deletes its data.
    pub fn wipe(&mut self, at: usize) {
        self.at(at).kill();
        fs::remove_dir_all(&self.at(at).data_dir).unwrap();
    }

    /// Waits until the present run of a process has logged a text.
    pub async fn logs(&self, at: usize, text: &str) {
        let member = &self.cluster.members[at];
        wait_until(text, async || member.log_of_this_run().contains(text)).await;
    }

    pub fn has_set_aside(&mut self, at: usize, number: usize) -> bool {
        self.at(at)
            .data_dir
            .join(format!("set-aside/{number}/member/snap/db"))
            .exists()
    }

    /// Writes one more key through a process. Returns the revision.
    pub async fn write(&mut self, at: usize) -> i64 {
        let mut clients = Clients::to(&self.at(at).endpoint()).await;
        self.written += 1;
        let request = PutRequest {
            key: self.written.to_string().into(),
            ..PutRequest::default()
        };
        let reply = retry("a write", async || {
            clients.kv.put(request.clone()).await.ok()
        })
        .await;
        reply.into_inner().header.unwrap().revision
    }

    /// Waits until the first `size` processes are the only members. Each must have all keys, and
    /// accept one more. Returns their ids.
    pub async fn check(&mut self, size: usize) -> Vec<u64> {
        let mut ids = Vec::new();
        for at in 0..size {
            self.at(at).ready().await.unwrap();
            let mut clients = Clients::to(&self.at(at).endpoint()).await;
            retry(&format!("there are {size} voters"), async || {
                let request = MemberListRequest { linearizable: true };
                let members = clients
                    .cluster
                    .member_list(request)
                    .await
                    .ok()?
                    .into_inner()
                    .members;
                (members.len() == size && members.iter().all(|it| !it.is_learner)).then_some(())
            })
            .await;
            let all = retry("a read", async || range_all(&mut clients).await.ok()).await;
            assert_eq!(all.kvs.len(), self.written);
            ids.push(all.header.unwrap().member_id);
            self.write(at).await;
        }
        ids
    }
}
