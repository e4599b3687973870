//! Continuous backups: the process that makes one, and the commands that read it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    path::{Path, PathBuf},
    process::Output,
};

use age::secrecy::ExposeSecret;
use quorate_core::offline::etcd_files::{FileHash, hash_kv};
use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;
use tokio::process::{Child, Command};

use super::{command, environment::cluster_dir, migration::text, signals, wait_for, wait_until};

/// Flags of `backup run` with which it deletes objects within seconds.
pub const QUICK_PRUNES: &[&str] = &["--keep=2s", "--shorten", "--snapshot-every=1s"];

/// A part of the name of each object that stores the retention.
const MARK: &str = "backup1_retention_";

/// The place of a backup, and its keys.
pub struct Backup {
    pub url: String,
    /// The credentials of the store.
    pub env: BTreeMap<&'static str, String>,
    pub recipient: Option<String>,
    dir: TempDir,
}

/// A running `backup run`.
pub struct Process {
    child: Child,
    log: PathBuf,
}

impl Backup {
    /// A backup in a local folder.
    pub fn local() -> Self {
        let dir = cluster_dir();
        Self {
            url: text(&dir.path().join("store")).into(),
            env: BTreeMap::new(),
            recipient: None,
            dir,
        }
    }

    /// Makes a new pair of keys, which replaces the old one.
    #[expect(deprecated, reason = "these keys are the usual ones")]
    pub fn encrypted(mut self) -> Self {
        let identity = age::x25519::Identity::generate();
        fs::write(self.path("key.txt"), identity.to_string().expose_secret()).unwrap();
        self.recipient = Some(identity.to_public().to_string());
        self
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Builds `quorate backup VERB URL`, with the key that the verb needs.
    pub fn command(&self, endpoints: &[String], verb: &str, args: &[&str]) -> Command {
        let mut command = command::quorate(
            endpoints,
            &[
                "backup",
                verb,
                &self.url,
                "--command-timeout=1m",
                "--dial-timeout=1m",
            ],
        );
        match (&self.recipient, verb) {
            (Some(key), "run") => command.arg(format!("--recipient={key}")),
            (Some(_), "restore" | "verify") => command.arg("--identity").arg(self.path("key.txt")),
            _ => &mut command,
        };
        command
            .args(args)
            .envs(&self.env)
            .current_dir(self.dir.path());
        command
    }

    pub fn start(&self, endpoints: &[String], args: &[&str]) -> Process {
        let log = self.path(&format!("{}.log", rand::random::<u64>()));
        Process {
            child: self
                .command(endpoints, "run", args)
                .stderr(File::create(&log).unwrap())
                .spawn()
                .unwrap(),
            log,
        }
    }

    /// Starts a process, and waits for its first snapshot.
    pub async fn follow(&self, endpoints: &[String], args: &[&str]) -> Process {
        let mut process = self.start(endpoints, args);
        process.logs("saved a snapshot").await;
        process
    }

    /// Runs a verb that needs no cluster. Returns all that it printed, as an error if it has
    /// failed.
    pub async fn run(&self, verb: &str, args: &[&str]) -> Result<String, String> {
        let Output {
            status,
            stdout,
            stderr,
        } = command::output(&mut self.command(&["127.0.0.1:1".into()], verb, args)).await;
        let printed = String::from_utf8([stdout, stderr].concat()).unwrap();
        if status.success() {
            Ok(printed)
        } else {
            Err(printed)
        }
    }

    /// The rows of `backup list`.
    pub async fn list(&self) -> Vec<Value> {
        serde_json::from_str(&self.run("list", &["--output=json"]).await.unwrap()).unwrap()
    }

    pub async fn states(&self) -> Vec<String> {
        self.list()
            .await
            .iter()
            .map(|row| row["state"].as_str().unwrap().to_owned())
            .collect()
    }

    /// The ids of the timelines that can be restored, oldest first.
    pub async fn timelines(&self) -> Vec<String> {
        let mut ids: Vec<_> = self
            .list()
            .await
            .iter()
            .filter_map(|row| Some(row["timeline"].as_str()?.to_owned()))
            .collect();
        ids.dedup();
        ids
    }

    /// Waits until the newest row of the list has a revision, and returns its time.
    pub async fn reaches(&self, revision: i64) -> String {
        wait_for(&format!("the backup has revision {revision}"), async || {
            let newest = self
                .list()
                .await
                .into_iter()
                .max_by_key(|row| row["to"].to_string())?;
            let is_there = newest["state"] == "complete" && newest["last_revision"] == revision;
            is_there.then(|| newest["to"].as_str().unwrap().to_owned())
        })
        .await
    }

    /// Restores to the file `moment.db`, and returns its path.
    pub async fn snapshot(&self, args: &[&str]) -> Result<PathBuf, String> {
        let path = self.path("moment.db");
        if path.exists() {
            fs::remove_file(&path).unwrap();
        }
        let restored = self
            .run(
                "restore",
                &[&["--snapshot-file", text(&path)], args].concat(),
            )
            .await;
        assert_eq!(path.exists(), restored.is_ok(), "{restored:?}");
        restored.map(|_| path)
    }

    /// Restores, and returns the hash of the result.
    pub async fn hash(&self, args: &[&str]) -> Result<FileHash, String> {
        self.snapshot(args)
            .await
            .map(|path| hash_kv(&path, 0).unwrap())
    }
}

/// The files in a folder whose names have `part`, in the order of their runs and numbers. The
/// [`marks`] are left out.
pub fn objects(folder: impl AsRef<Path>, part: &str) -> Vec<PathBuf> {
    let mut objects = files(folder, part);
    objects.retain(|file| !text(file).contains(MARK));
    objects
}

/// The objects that store the retention.
pub fn marks(folder: impl AsRef<Path>) -> Vec<PathBuf> {
    files(folder, MARK)
}

fn files(folder: impl AsRef<Path>, part: &str) -> Vec<PathBuf> {
    let mut files: Vec<_> = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    files.retain(|file| text(file).contains(part) && !text(file).contains('#'));
    files.sort();
    files
}

impl Process {
    pub fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }

    pub async fn logs(&mut self, text: &str) {
        wait_until(text, async || {
            assert_eq!(self.child.try_wait().unwrap(), None, "{}", self.log());
            self.log().contains(text)
        })
        .await;
    }

    /// Waits until a snapshot and a segment have vanished from the folder of the store.
    pub async fn prunes(&mut self, folder: impl AsRef<Path>) {
        let mut seen = BTreeSet::new();
        wait_until("old objects vanish", async || {
            assert_eq!(self.child.try_wait().unwrap(), None, "{}", self.log());
            seen.extend(objects(&folder, "backup1_"));
            let has_lost = |kind| {
                seen.iter()
                    .any(|it| text(it).contains(kind) && !it.exists())
            };
            has_lost("_snapshot_") && has_lost("_segment_")
        })
        .await;
    }

    /// Waits until it logs a prune that has deleted objects, and has not failed.
    pub async fn logs_prune(&mut self) {
        // The error has the same words, but they do not end its line.
        self.logs(" old objects\n").await;
    }

    pub fn signal(&self, signal: Signal) {
        signals::send(self.child.id().expect("it still runs"), signal);
    }

    /// Stops it with SIGTERM, after it has saved a restore point from now on.
    pub async fn stop(mut self, backup: &Backup) -> String {
        // After the signal it has only some seconds, which a busy machine may need for other work.
        let now = format!("{:.3}", jiff::Timestamp::now());
        let has_now = |row: &Value| row["state"] == "complete" && row["to"].as_str() > Some(&now);
        wait_until("the backup has the present", async || {
            backup.list().await.iter().any(has_now)
        })
        .await;
        self.signal(Signal::TERM);
        assert_eq!(self.exit_code().await, Some(0), "{}", self.log());
        self.log()
    }

    /// Waits until it has ended.
    pub async fn exit_code(&mut self) -> Option<i32> {
        wait_for("the backup stops", async || self.child.try_wait().unwrap())
            .await
            .code()
    }

    pub async fn kill(mut self) {
        self.child.kill().await.unwrap();
    }
}
