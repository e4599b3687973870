//! `revert`: takes back a revision, or puts a prefix back to an earlier point.

use std::ffi::OsString;

use jiff::tz::TimeZone;
use quorate_backup::undo::{LaterChanges, Past, Selection, Undo, parse_root};
use quorate_client::{Client, history::read_origins};
use quorate_tools::reason::Reason;

use super::support::{
    context::Session,
    error::{CliError, note},
    key,
    keys::undo::Dialogue,
    point::Point,
    rows::origin::origin_text,
};

/// Take back a revision, or put a prefix back to an earlier time
///
/// The earlier values come from the cluster's own history, which begins at the last compaction. For
/// older ones, use `backup restore --into-cluster`. The command lists the keys that it would change,
/// checks permissions and quotas, and asks. Its writes are new revisions with the cause "undo".
///
/// If a key of REVISION has changed again since, nothing is written unless --keep-changed or
/// --overwrite-changed is given. With --to, all changes since that point are taken back. A key that
/// changes after it was listed always stays as it is. A key whose lease has ended is left out, unless
/// --lease-ttl is given. In each of these cases the exit code is 7.
///
/// Up to 64 keys are changed in one transaction. After an interruption, run the command again.
/// Objects of Kubernetes are protected as by `backup restore`. With etcd, only revisions can be named.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("what").required(true))]
#[command(group = clap::ArgGroup::new("selection"))]
pub(crate) struct Args {
    /// The revision to take back, as `log` shows it
    #[arg(group = "what", value_parser = clap::value_parser!(i64).range(1..))]
    revision: Option<i64>,

    /// Put the keys of --prefix back to this time or revision, such as 14:02 or "20m ago"
    #[arg(
        long,
        value_name = "TIME|REVISION",
        group = "what",
        requires = "selection",
        value_parser = Point::positive
    )]
    to: Option<Point>,

    /// Change only the keys that begin with this
    #[arg(long, value_name = "PREFIX", group = "selection")]
    prefix: Option<OsString>,

    /// Change all keys, in place of --prefix
    #[arg(long, group = "selection")]
    all: bool,

    /// With --to, also delete the keys that did not exist then
    #[arg(long, conflicts_with = "revision")]
    delete_added: bool,

    /// Leave the keys that have changed since REVISION as they are, and revert the others
    #[arg(long, conflicts_with_all = ["to", "overwrite_changed"])]
    keep_changed: bool,

    /// Also revert the keys that have changed since REVISION, and lose these changes
    #[arg(long, conflicts_with = "to")]
    overwrite_changed: bool,

    /// Replace each lease that has ended by a new one with this TTL
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(i64).range(1..=LEASE_TTL_MAX))]
    lease_ttl: Option<i64>,

    /// The prefix of the keys of Kubernetes, which is --etcd-prefix of its API server
    #[arg(long, value_name = "PREFIX", default_value = "/registry")]
    kubernetes_prefix: String,

    /// Show how the values differ, including secret ones
    #[arg(long)]
    show_values: bool,

    /// Only list the differences
    #[arg(long)]
    dry_run: bool,

    /// Do not ask; without a terminal, nothing is written unless this is given
    #[arg(long)]
    yes: bool,
}

/// The longest TTL that servers grant. Source: etcd 3.7, `server/lease/lessor.go`.
const LEASE_TTL_MAX: i64 = 9_000_000_000;

impl Args {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CliError> {
        self.revert(session).await.map_err(with_remedy)
    }

    async fn revert(&self, session: &Session) -> Result<(), CliError> {
        let client = &session.client;
        let undo = Undo {
            selection: Selection::Prefix(key::bytes(self.prefix.clone().unwrap_or_default())),
            kubernetes_root: parse_root(&self.kubernetes_prefix),
            deletes_added: self.delete_added || self.revision.is_some(),
            later_changes: self.later_changes(),
        };
        let (past, past_revision) = if let Some(point) = &self.to {
            let revision = point.revision(client).await?;
            let past = Past::at_revision(client, &undo, revision, self.lease_ttl).await?;
            describe(client, "back to", revision).await?;
            (past, revision)
        } else {
            let revision = self.revision.expect("clap requires a revision or --to");
            let past = Past::before_revision(client, &undo, revision, self.lease_ttl).await?;
            describe(client, "reverting", revision).await?;
            (past, revision - 1)
        };
        let dialogue = Dialogue {
            past_name: format!("revision {past_revision}"),
            shows_values: self.show_values,
            is_dry: self.dry_run,
            asks: !self.yes,
        };
        dialogue.run(session, &undo, past).await
    }

    fn later_changes(&self) -> LaterChanges {
        if self.keep_changed {
            LaterChanges::Keep
        } else if self.overwrite_changed {
            LaterChanges::Overwrite
        } else {
            LaterChanges::Stop
        }
    }
}

/// Names a revision with its origin, so that the user can recognize it.
async fn describe(client: &Client, action: &str, revision: i64) -> Result<(), CliError> {
    let origins = read_origins(client, [revision]).await?.unwrap_or_default();
    match origins.get(&revision) {
        Some(origin) => note(format_args!(
            "{action} revision {revision}: {}",
            origin_text(origin, &TimeZone::system())
        )),
        None => note(format_args!("{action} revision {revision}")),
    }
    Ok(())
}

fn with_remedy(error: CliError) -> CliError {
    match error.reason() {
        Reason::Compacted => error.hint(
            "The cluster no longer has these values, so nothing was changed. A continuous backup \
             can bring them back: `quorate backup restore URL --into-cluster --prefix PREFIX`, with \
             --at or --rev for a point before the change.",
        ),
        Reason::PermissionDenied => {
            error.hint("With --prefix, name keys that this user may both read and write.")
        }
        _ => error,
    }
}
