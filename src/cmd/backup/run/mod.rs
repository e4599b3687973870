//! `backup run`: follows a cluster, and uploads its changes.
//!
//! ```text
//!  watch ── changes ──┐                  ┌─ segments ──► queue ──┐
//!  polls ─────────────┼─► follower ──────┤                       ├─► store ◄── prune
//!  hashes, snapshots ─┘                  └─ snapshots ───────────┘
//! ```
//!
//! | module | purpose |
//! |---|---|
//! | [`changes`] | the watch of all keys, as events and complete revisions |
//! | [`tree`] | adds the changes of directories and TTLs of the HTTP keys API to the watch |
//! | [`polls`] | what a watch does not show: leases, users, compactions and hashes |
//! | [`follower`] | checks the history at each connection, and decides when to seal a segment or take a snapshot |
//! | [`snapshots`] | when a snapshot is due, and its download |
//! | [`uploads`] | repeats uploads until they succeed, prunes, and has the metrics |

mod changes;
mod follower;
mod polls;
mod snapshots;
mod tree;
mod uploads;

use std::{cell::Cell, sync::Arc, time::Duration};

use bytesize::ByteSize;
use follower::Follower;
use quorate_backup::{Catalog, PublicKeys, Recorder, now, scratch_file};
use snapshots::Schedule;
use tokio::time::timeout;
use uploads::Uploads;

use crate::cmd::support::{
    backup::{open_store, parse_period, restrict_new_files},
    context::Context,
    error::{CliError, Kind, note},
    proxy::listener::Listener,
    signals::Signals,
};

/// After a signal, the time for reading the last changes, and again for their upload.
const STOP_WITHIN: Duration = Duration::from_secs(10);

/// Save a snapshot, and then upload each change within about a second
///
/// It runs until SIGINT or SIGTERM, and works with etcd 3.5 and later too. With authentication on,
/// it needs a user with the role root. Credentials for the store come from the usual variables,
/// such as AWS_ACCESS_KEY_ID and AWS_ENDPOINT_URL. TMPDIR needs space for two snapshots, and 1 GiB
/// for changes while the store fails.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Where to write: a local folder, or a URL that begins with s3://, gs:// or az://
    #[arg(value_name = "URL")]
    url: String,

    /// Encrypt to this public key of age, such as age1…; may be repeated
    #[arg(long, value_name = "KEY")]
    recipient: Vec<String>,

    /// Keep the moments of this period, such as 36h or 7d, and the last moment of each history;
    /// delete the rest
    #[arg(long, value_name = "DURATION", default_value = "3d", value_parser = parse_period)]
    keep: Duration,

    /// Take a new snapshot when the last one is this old
    #[arg(long, value_name = "DURATION", default_value = "6h", value_parser = parse_period)]
    snapshot_every: Duration,

    /// Take a new snapshot after this many bytes of changes; by default the size of the last
    /// snapshot, and at least 256 MiB
    #[arg(long, value_name = "SIZE")]
    snapshot_after: Option<ByteSize>,

    /// Serve /metrics for Prometheus and /health at this address, such as :2382
    #[arg(long, value_name = "HOST:PORT")]
    metrics_addr: Option<String>,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let client = context.session()?.client;
        let keys = PublicKeys::parse(&self.recipient)?;
        scratch_file()?;
        restrict_new_files();
        let store = open_store(&self.url, true)?;
        let catalog = Catalog::read(&store).await?;
        self.check_encryption(&catalog)?;
        let recorder = Recorder::resume(keys.clone(), catalog.newest_segments(now()), now());
        drop(catalog);
        if let Some(recorder) = &recorder {
            client.prefer_cluster(recorder.cluster()).await;
        }
        let uploads = Uploads::start(store, self.keep);
        let metrics = async {
            let Some(address) = &self.metrics_addr else {
                return std::future::pending().await;
            };
            let metrics = Arc::clone(&uploads.metrics);
            Listener::bind(address)
                .await?
                .run(&move |socket| Arc::clone(&metrics).serve(socket))
                .await
        };
        if keys.is_empty() {
            note("Warning: without --recipient, the backup is not encrypted");
        }
        let schedule = Schedule::new(
            self.snapshot_every,
            self.snapshot_after.map(|size| size.as_u64()),
        );
        let mut signals = Signals::listen()?;
        let stop_at = Cell::new(None);
        let mut follower = Follower {
            client: &client,
            keys,
            uploads: &uploads,
            schedule,
            recorder,
            stop_at: &stop_at,
        };
        let stop = async {
            signals.wait().await;
            stop_at.set(Some(now()));
            // A second signal ends the wait early.
            drop(timeout(STOP_WITHIN, signals.wait()).await);
        };
        let has_all_changes = tokio::select! {
            biased;
            failed = metrics => return failed.map_err(|error| CliError::caused(Kind::General, error)),
            ended = Box::pin(follower.run()) => ended?,
            () = stop => false,
        };
        let unsaved = || {
            CliError::new(
                Kind::General,
                "the last changes are not saved; the next start reads them again",
            )
        };
        tokio::select! {
            finished = timeout(STOP_WITHIN, follower.finish()) => finished.map_err(|_| unsaved())??,
            () = signals.wait() => return Err(unsaved()),
        }
        if has_all_changes {
            Ok(())
        } else {
            Err(unsaved())
        }
    }

    /// Refuses to add plain objects to an encrypted backup. The flag has probably been lost.
    fn check_encryption(&self, catalog: &Catalog) -> Result<(), CliError> {
        if self.recipient.is_empty()
            && catalog
                .histories()
                .last()
                .is_some_and(|newest| newest.is_encrypted)
        {
            let error = CliError::bad_args(format!(
                "the backup in {} is encrypted, but --recipient is not given",
                self.url
            ));
            return Err(error
                .hint("Give --recipient, or use another URL for a backup that is not encrypted."));
        }
        Ok(())
    }
}
