//! `cas`: writes a key if it is in the expected state.

use std::{ffi::OsString, fs, path::PathBuf};

use quorate_client::keys::requests;
use quorate_proto::etcdserverpb::{
    Compare,
    compare::{CompareTarget, TargetUnion},
};
use quorate_tools::keys::write::set_value_if;

use super::support::{context::Session, error::CliError, key, output::row, point::Point};

/// Write a key only if it has the expected value or revision
///
/// The key keeps its lease and its TTL. If the condition does not hold, nothing is written and the
/// exit code is 7.
#[derive(Debug, clap::Args)]
#[command(
    override_usage = "quorate cas <key> <value> --if-value <text> | --if-mod-rev <revision> \
                      | --if-absent"
)]
#[command(group = clap::ArgGroup::new("condition").required(true))]
pub(crate) struct Args {
    /// Key to write
    #[arg(value_name = "KEY")]
    name: OsString,

    /// New value
    #[arg(required_unless_present = "file", conflicts_with = "file")]
    value: Option<OsString>,

    /// Read the new value from a file
    #[arg(long)]
    file: Option<PathBuf>,

    /// Require this value
    #[arg(long, value_name = "TEXT", group = "condition")]
    if_value: Option<OsString>,

    /// Require that the key was last changed at this revision, or is unchanged since this time
    #[arg(long, value_name = "REVISION", group = "condition")]
    if_mod_rev: Option<Point>,

    /// Require that the key does not exist
    #[arg(long, group = "condition")]
    if_absent: bool,

    /// Only check the condition
    #[arg(long)]
    dry_run: bool,
}

impl Args {
    pub(crate) async fn run(self, Session { client, output }: &Session) -> Result<(), CliError> {
        let key = key::bytes(self.name);
        let value = match &self.file {
            Some(path) => fs::read(path).map_err(CliError::of_file(path))?.into(),
            None => key::bytes(self.value.unwrap_or_default()),
        };
        let mod_revision = match &self.if_mod_rev {
            Some(point) => Some(point.mod_revision(client, &key).await?),
            None => None,
        };
        let compare = match self.if_value {
            // A key that is absent has the revision 0.
            None => requests::modified_at(&key, mod_revision.unwrap_or(0)),
            Some(expected) => Compare {
                key: key.clone(),
                target: CompareTarget::Value.into(),
                target_union: Some(TargetUnion::Value(key::bytes(expected))),
                ..Default::default()
            },
        };
        let exists = !self.if_absent && mod_revision != Some(0);
        let reply = if self.dry_run {
            requests::run_if(client, vec![compare], Vec::new()).await?
        } else {
            set_value_if(client, compare, &key, value, exists).await?
        };
        if !reply.succeeded {
            return Err(requests::conflict(client, &key).await.into());
        }
        let text = if self.dry_run {
            "The condition holds; nothing was written"
        } else {
            "OK"
        };
        output.result(
            text,
            row![
                "revision" => reply.header.unwrap_or_default().revision,
                "written" => !self.dry_run,
            ],
        )
    }
}
