//! A client that writes steadily through the chart's Service, on a separate thread.

use std::{
    collections::BTreeSet,
    mem::take,
    sync::Arc,
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use quorate_client::{Client, IdentityFiles, Options};

use super::node::{Node, poll};

const PAUSE: Duration = Duration::from_millis(200);

/// The writer. It ends when this is dropped.
pub struct Writer {
    progress: Arc<Mutex<Progress>>,
    thread: JoinHandle<()>,
}

#[derive(Default)]
struct Progress {
    /// The keys from `/app/0` up to this number, without it, are acknowledged.
    written: usize,
    revision: i64,
    /// The longest time that a write has taken, with its retries.
    longest: Duration,
}

impl Writer {
    /// Starts to write as the user `app`.
    pub fn start(node: &Node) -> Self {
        let save = |name: &str| {
            let template = format!(r#"{{{{index .data "{name}" | base64decode}}}}"#);
            node.run(&format!(
                "kubectl get secret db-client-app --template '{template}' >~/{name}"
            ));
            node.file(name)
        };
        let address = node.run("kubectl get service db -o jsonpath={.spec.clusterIP}");
        let mut options = Options::new([format!("https://{address}:2379")]);
        options.tls.ca = Some(save("ca.crt"));
        options.tls.identity = Some(IdentityFiles {
            cert: save("tls.crt"),
            key: save("tls.key"),
        });
        options.tls.server_name = Some("db.default.svc".into());
        // Like etcd's clients, it would not notice another cluster.
        options.stays_in_cluster = false;

        let progress = Arc::<Mutex<Progress>>::default();
        let shared = Arc::clone(&progress);
        let thread = thread::spawn(move || write(options, &shared));
        Self { progress, thread }
    }

    /// Waits for `count` further writes. Returns the revision of the last one.
    pub fn wait_for_writes(&self, count: usize) -> i64 {
        let wanted = self.written() + count;
        poll("the cluster accepts writes", || {
            assert!(!self.thread.is_finished(), "the writer has failed");
            self.written() >= wanted
        });
        self.progress.lock().revision
    }

    pub fn written(&self) -> usize {
        self.progress.lock().written
    }

    /// Returns the longest time of a write since the last call.
    pub fn take_longest(&self) -> Duration {
        take(&mut self.progress.lock().longest)
    }

    /// Sends no write while `work` runs.
    pub fn paused(&self, work: impl FnOnce(usize)) {
        let progress = self.progress.lock();
        work(progress.written);
    }
}

/// Checks that a pod has the first `written` keys.
pub fn assert_has_keys(node: &Node, pod: usize, written: usize) {
    let keys = node.run(&format!(
        "kubectl exec db-{pod} -- quorate get --prefix /app/ --keys-only --command-timeout=1m"
    ));
    let keys: BTreeSet<_> = keys.lines().collect();
    let lost = (0..written).find(|number| !keys.contains(&*format!("/app/{number}")));
    assert_eq!(lost, None, "db-{pod} lacks an acknowledged write");
}

#[tokio::main(flavor = "current_thread")]
#[expect(clippy::await_holding_lock, reason = "the lock pauses this thread")]
async fn write(options: Options, shared: &Arc<Mutex<Progress>>) {
    let client = Client::new(options).unwrap();
    let mut first_attempt = None;
    while Arc::strong_count(shared) > 1 {
        tokio::time::sleep(PAUSE).await;
        let mut progress = shared.lock();
        let began = *first_attempt.get_or_insert_with(Instant::now);
        match client.put(format!("/app/{}", progress.written), "").await {
            Ok(revision) => {
                assert!(
                    revision > progress.revision,
                    "an older or empty store has answered"
                );
                progress.revision = revision;
                progress.written += 1;
                progress.longest = progress.longest.max(began.elapsed());
                first_attempt = None;
            }
            Err(error) => println!("  {:.1} a write failed: {error}", jiff::Timestamp::now()),
        }
    }
}
