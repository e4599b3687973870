//! Power cuts of real members on loop devices.
//!
//! A cut shuts the file system down without writing its journal or its cached pages, as the tests
//! of Linux's file systems do. What has reached the device survives, even without a flush of the
//! device's cache. `tests/disk` covers that stricter case, in a model of a disk.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    fs::{self, File},
    time::Duration,
};

use futures_util::future::join_all;
use tokio::time::sleep;

use super::noise;
use crate::common::{
    Clients, Cluster, Member, ServerCommand, factor,
    faults::mounts::Mounts,
    range_all, retry,
    storage::{self, compact_all, put_op, txn},
    wait_until,
};

/// The least size of XFS. A segment of the log has a 64th of it, so the load fills several.
const DISK_BYTES: u64 = 300 << 20;
const FLAGS: &[&str] = &["--snapshot-catchup-entries=10"];
const WRITERS: usize = 4;
/// Cuts of each kind, times [`factor`].
const CUTS: usize = 4;

#[tokio::test]
async fn ext4_keeps_all_confirmed_writes() {
    cut_at_all_moments("ext4").await;
}

#[tokio::test]
async fn xfs_keeps_all_confirmed_writes() {
    cut_at_all_moments("xfs").await;
}

/// The control: the same cut harms a member whose syncs do nothing.
#[tokio::test]
async fn member_without_syncs_loses_writes() {
    let strace =
        "strace -D -f -o /dev/null --seccomp-bpf --trace=fdatasync --inject=fdatasync:retval=0";
    let server = ServerCommand::under_test().behind(strace.split(' ').map(String::from).collect());
    for file_system in ["ext4", "xfs"] {
        let mut site = Site::start(&server, file_system, 1).await;
        site.cut_during_load(0).await;
        assert!(site.restart_and_check().await.is_err(), "{file_system}");
    }
}

async fn cut_at_all_moments(file_system: &str) {
    let server = ServerCommand::under_test();
    let mut alone = Site::start(&server, file_system, 1).await;
    for round in 0..CUTS * factor() {
        alone.cut_during_load(round).await;
        alone.restart_and_check().await.unwrap();
        alone.cut_during_compaction(round).await;
        alone.restart_and_check().await.unwrap();
    }
    drop(alone);
    let mut three = Site::start(&server, file_system, 3).await;
    for round in 0..CUTS * factor() {
        three.cut_during_snapshot(round).await;
        three.restart_and_check().await.unwrap();
    }
}

/// Members that each have a disk, and that lose their power together.
struct Site {
    cluster: Cluster,
    mounts: Mounts,
    load: Load,
}

impl Site {
    async fn start(server: &ServerCommand, file_system: &str, size: usize) -> Self {
        let mounts = Mounts::privileged();
        let cluster = Cluster::prepare(&server.behind(mounts.command_prefix()), size, FLAGS);
        for member in &cluster.members {
            let image = member.data_dir.with_extension("img");
            File::create(&image).unwrap().set_len(DISK_BYTES).unwrap();
            fs::create_dir_all(&member.data_dir).unwrap();
            mounts.run(&format!("mkfs.{file_system} -q"), &[&image]);
        }
        let mut site = Self {
            cluster,
            mounts,
            load: Load::default(),
        };
        site.restart_and_check().await.unwrap();
        site
    }

    async fn cut_during_load(&mut self, round: usize) {
        let clients = self.cluster.clients().await;
        let moment = self.load.has_confirmed_more(100 + 37 * round);
        self.load.run_until(&clients, moment).await;
        self.cut();
    }

    /// Compactions and defragmentations follow each other, and each round waits a little longer.
    async fn cut_during_compaction(&mut self, round: usize) {
        let clients = self.cluster.clients().await;
        let maintenance = async {
            loop {
                compact_all(&mut clients.clone()).await;
                storage::run(&self.cluster, "defrag").await.unwrap();
            }
        };
        let moment = async {
            tokio::select! {
                () = maintenance => {}
                () = sleep(Duration::from_millis(20 << (round % 6))) => {}
            }
        };
        self.load.run_until(&clients, moment).await;
        self.cut();
    }

    /// The last member misses more than the log keeps. Even rounds cut while it receives the
    /// snapshot, and odd ones while it installs that.
    async fn cut_during_snapshot(&mut self, round: usize) {
        self.cluster.move_leader(1).await;
        self.cluster.members[2].kill();
        let mut clients = self.cluster.clients().await;
        for _ in 0..2 {
            let enough = self.load.has_confirmed_more(200);
            self.load.run_until(&clients, enough).await;
            compact_all(&mut clients).await;
        }
        // A leader keeps its log for a stopped follower, so the sender leads only after its cut.
        self.cluster.move_leader(0).await;
        self.cluster.members[2].start();
        let lagging = &self.cluster.members[2];
        let folder = self.mounts.inside(&lagging.data_dir.join("member/snap"));
        let moment = wait_until("the snapshot arrives", async || {
            let is_arriving = round.is_multiple_of(2) && folder.read_dir().unwrap().count() > 2;
            is_arriving || lagging.log_of_this_run().contains("received a snapshot")
        });
        self.load.run_until(&clients, moment).await;
        self.cut();
    }

    /// The members are suspended first. They would notice that their file system has stopped.
    fn cut(&mut self) {
        self.cluster.members.iter_mut().for_each(Member::pause);
        for member in &mut self.cluster.members {
            self.mounts
                .run("xfs_io -x -c shutdown", &[&member.data_dir]);
            member.kill();
            self.mounts.run("umount", &[&member.data_dir]);
        }
    }

    /// The error is the log of a member that does not start, or names a lost write.
    async fn restart_and_check(&mut self) -> Result<(), String> {
        for member in &mut self.cluster.members {
            let image = member.data_dir.with_extension("img");
            self.mounts
                .run("mount -o loop", &[&image, &member.data_dir]);
            member.start();
        }
        self.cluster.all_ready().await?;
        for member in &self.cluster.members {
            self.load.check(member).await?;
        }
        Ok(())
    }
}

/// Writes numbered keys. Each number has its own value.
#[derive(Default)]
struct Load {
    next: Cell<u64>,
    /// The revision of each confirmed write.
    confirmed: RefCell<BTreeMap<u64, i64>>,
}

impl Load {
    /// Writes until `moment` ends. The last writes are then still on their way.
    async fn run_until(&self, clients: &Clients, moment: impl Future<Output = ()>) {
        let write = async |mut clients: Clients| {
            loop {
                let number = self.next.replace(self.next.get() + 1);
                let put = put_op(number.to_string(), value(number));
                // A write may fail during an election. It is then not confirmed.
                if let Ok(revision) = txn(&mut clients, [put]).await {
                    self.confirmed.borrow_mut().insert(number, revision);
                }
            }
        };
        tokio::select! {
            _ = join_all((0..WRITERS).map(|_| write(clients.clone()))) => {}
            () = moment => {}
        }
    }

    async fn has_confirmed_more(&self, count: usize) {
        let wanted = self.confirmed.borrow().len() + count;
        let is_enough = async || self.confirmed.borrow().len() >= wanted;
        wait_until("writes are confirmed", is_enough).await;
    }

    /// Checks that the member has each confirmed write at its revision, and no false value.
    async fn check(&self, member: &Member) -> Result<(), String> {
        let clients = Clients::to(&member.endpoint()).await;
        let read = async || range_all(&mut clients.clone()).await.ok();
        let mut missing = self.confirmed.borrow().clone();
        for kv in retry("the member answers", read).await.kvs {
            let number = str::from_utf8(&kv.key).unwrap().parse().unwrap();
            assert!(kv.value == value(number), "key {number} has a false value");
            let revision = missing.remove(&number);
            assert!(revision.is_none_or(|revision| revision == kv.mod_revision));
        }
        if missing.is_empty() {
            Ok(())
        } else {
            Err(format!("{} has lost {missing:?}", member.name))
        }
    }
}

/// Most values share a page with others. Some span a few pages, or very many.
fn value(number: u64) -> Vec<u8> {
    let bytes = match number % 100 {
        0 => 300_000,
        1..10 => 9_000,
        _ => 100,
    };
    noise(number, bytes)
}
