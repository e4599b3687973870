//! `diff`: compares the keys of two revisions, two clusters, or a backup and a cluster.

use std::{
    ffi::OsString,
    path::{Path, PathBuf},
};

use quorate_backup::{Millis, TimelineChoice};
use quorate_client::{
    Client,
    keys::{requests::with_prefix, scan::Scan},
};

use super::support::{
    args::{global::Global, time::parse_time},
    backup_args::parse_timeline,
    context::{Context, Session},
    error::{CliError, Kind},
    key,
    keys::{progress, text_diff},
    point::Point,
    source::{
        flags::{Revisions, SourceFlags},
        opened::Source,
    },
};

/// Compare keys with a revision or time, another cluster or a backup
///
/// The --from flags name the old side. The new side is the cluster of --endpoints, or --source. Names
/// and values are compared, not revisions or leases.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("from").required(true).multiple(true))]
pub(crate) struct Args {
    /// Compare only the keys that begin with this
    prefix: Option<OsString>,

    /// Revision or time of the old side
    #[arg(long, value_name = "REVISION", group = "from", value_parser = Point::positive)]
    from_rev: Option<Point>,

    /// Cluster of the old side; it gets the same user and certificates
    #[arg(long, value_name = "LIST", value_delimiter = ',', group = "from")]
    from_endpoints: Vec<String>,

    /// Snapshot, backup or stopped data directory of the old side
    #[arg(
        long,
        alias = "from-snapshot",
        value_name = "PATH|URL",
        group = "from",
        conflicts_with = "from_endpoints"
    )]
    from_source: Option<PathBuf>,

    /// Time of the old side
    #[arg(long, value_name = "TIME", value_parser = parse_time, requires = "from_source")]
    from_at: Option<Millis>,

    /// Timeline of the old side, if that is a backup
    #[arg(long, value_name = "ID", value_parser = parse_timeline, requires = "from_source")]
    from_timeline: Option<TimelineChoice>,

    /// Secret keys of the old side; without --source, --identity does the same
    #[arg(long, value_name = "FILE", requires = "from_source")]
    from_identity: Vec<PathBuf>,

    /// Read the separate log of --from-source from this folder
    #[arg(long, value_name = "DIR", requires = "from_source")]
    from_wal_dir: Option<PathBuf>,

    /// Revision or time of the new side, 0 for the newest
    #[arg(long, value_name = "REVISION", default_value = "0")]
    to_rev: Point,

    /// Omit the values
    #[arg(long)]
    keys_only: bool,

    /// Exit with code 7 if there is a difference
    #[arg(long)]
    exit_code: bool,
}

impl Args {
    pub(crate) async fn run(
        self,
        Session { client, output }: &Session,
        context: &Context,
    ) -> Result<(), CliError> {
        let prefix = key::bytes(self.prefix.clone().unwrap_or_default());
        let other = match (&self.from_source, &self.from_endpoints[..]) {
            (Some(place), _) => Box::pin(self.other_source(context, place)).await?,
            (None, []) => client.clone(),
            (None, endpoints) => other_cluster(context, endpoints)?,
        };
        let from = self.from_rev.clone().unwrap_or_default();
        let from = from.revision(&other).await?;
        let to = self.to_rev.revision(client).await?;
        let mut old_side = Scan::start(&other, with_prefix(&prefix, from)).await?;
        let mut new_side = Scan::start(client, with_prefix(&prefix, to)).await?;
        let bar = progress::bar("Comparing", Some(new_side.count));
        let mut list = output.list();
        let mut differs = false;
        let mut next_old = old_side.next().await?;
        let mut next_new = new_side.next().await?;
        // Both sides are sorted. Each round takes the smallest key from the sides that have it.
        while let Some(key) = next_old
            .iter()
            .chain(&next_new)
            .map(|kv| kv.key.clone())
            .min()
        {
            let old = next_old.take_if(|kv| kv.key == key).map(|kv| kv.value);
            let new = next_new.take_if(|kv| kv.key == key).map(|kv| kv.value);
            if old.is_some() {
                next_old = old_side.next().await?;
            }
            if new.is_some() {
                next_new = new_side.next().await?;
                bar.inc(1);
            }
            if old != new {
                differs = true;
                bar.suspend(|| {
                    text_diff::print_change(output, &mut list, key, [old, new], self.keys_only)
                })?;
            }
        }
        drop(bar);
        list.end()?;
        if differs && self.exit_code {
            Err(CliError::already_reported(Kind::Unmet))
        } else {
            Ok(())
        }
    }

    /// Opens the source of the old side, and returns its client.
    async fn other_source(&self, context: &Context, place: &Path) -> Result<Client, CliError> {
        let mut flags = SourceFlags {
            at: self.from_at,
            at_rev: None,
            timeline: self.from_timeline,
            identity: self.from_identity.clone(),
            wal_dir: self.from_wal_dir.clone(),
        };
        if context.global.source.is_none() {
            flags
                .identity
                .extend(SourceFlags::of_line(&context.line)?.identity);
        }
        let revisions = self
            .from_rev
            .as_ref()
            .map_or(Revisions::Last, Revisions::at);
        let source = Source::open(place, flags, revisions).await?;
        source.client(&context.global, revisions).await
    }
}

/// Creates the client of the old side. Like `--endpoints`, it gets the credentials of a context only
/// if the command line names that context.
fn other_cluster(context: &Context, endpoints: &[String]) -> Result<Client, CliError> {
    let is_implied = |flag| context.line.has(flag) && !context.given.has(flag);
    if let Some(name) = &context.global.context
        && is_implied("context")
        && (is_implied("user") || is_implied("auth-jwt-token"))
    {
        return Err(CliError::bad_args(format!(
            "the credentials of the context {name:?} would be sent to --from-endpoints"
        ))
        .hint(format!("If that is what you want, add --context {name}.")));
    }
    Global {
        endpoints: endpoints.to_vec(),
        source: None,
        dialer: None,
        ..context.global.clone()
    }
    .client()
}
