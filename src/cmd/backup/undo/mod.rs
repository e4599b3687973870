//! `backup restore --into-cluster`: writes keys of a moment back into the running cluster.
//!
//! 1. The keys of the moment are compared with the cluster's at one revision. The differences are
//!    shown.
//! 2. Keys are deleted, and then keys are written. Each is changed only if it is still as it was
//!    shown.
//!
//! | module | purpose |
//! |---|---|
//! | [`directories`] | the directories and TTLs of the HTTP keys API |
//! | [`hazards`] | changes that would harm the present objects of Kubernetes |
//! | [`namespace`] | the keys of a Kubernetes namespace, and the moment before its deletion |
//! | [`objects`] | what Kubernetes needs when its objects are written behind its back |
//! | [`writer`] | the conditional writes, and their leases |

mod directories;
mod hazards;
mod namespace;
mod objects;
mod writer;

use std::io::{
    IsTerminal, {self},
};

use bytes::Bytes;
use directories::TreeUndo;
use hazards::Hazards;
pub(super) use namespace::{Namespace, parse_name, parse_root};
use objects::Stage;
use quorate_backup::Rebuilt;
use quorate_proto::mvccpb::KeyValue;
use writer::{Change, Writer};

use crate::cmd::support::{
    backup::path_of,
    context::Session,
    error::{CliError, Kind, note},
    gotext::quote,
    keys::{backup_keys::BackupKeys, progress, requests::with_prefix, scan::Scan, text_diff},
    terminal::confirm,
};

pub(super) struct Undo {
    pub selection: Selection,
    /// The prefix of all keys of Kubernetes. It ends with a slash.
    pub kubernetes_root: Bytes,
    pub deletes_added: bool,
    pub shows_values: bool,
    pub is_dry: bool,
    /// Whether to ask at a terminal.
    pub asks: bool,
}

/// The keys to write back.
pub(super) enum Selection {
    Prefix(Bytes),
    Namespace(Namespace),
}

/// The keys that differ from the moment, and stay as they are.
#[derive(Default)]
struct Skipped {
    added: u64,
    expired: u64,
    /// The quoted keys of volume claims that were created since.
    claims: Vec<String>,
}

impl Undo {
    pub(super) async fn run(self, session: &Session, rebuilt: Rebuilt) -> Result<(), CliError> {
        let keys = BackupKeys::read_matching(&path_of(&rebuilt.file), &|key| {
            self.selection.contains(key)
        })?;
        let tree = match &self.selection {
            Selection::Prefix(prefix) => {
                TreeUndo::compare(&session.client, &rebuilt, &keys, prefix, self.deletes_added)
                    .await?
            }
            // Kubernetes does not use the HTTP keys API.
            Selection::Namespace(_) => TreeUndo::default(),
        };
        self.check_moment(&keys, &tree)?;
        let mut changes = self.compare(session, &keys, &tree).await?;
        self.selection.warn_of_longer_names(&changes, &keys)?;
        if let Selection::Namespace(namespace) = &self.selection {
            namespace
                .warn_of_lost_volumes(&session.client, &keys)
                .await?;
        }
        // Without --rev, the next run might take another moment, because the backup records these
        // changes too.
        let rerun = format!(
            "run the command again, with --rev {} as its moment",
            rebuilt.revision
        );
        let hazards = Hazards {
            client: &session.client,
            root: &self.kubernetes_root,
            selection: &self.selection,
        };
        let left_out = hazards
            .leave_out_taken_services(&mut changes, &keys)
            .await?;
        hazards.check_claims(&changes, &rerun).await?;

        let count = progress::keys_and_directories(changes.len() as u64, tree.directories());
        let is_unchanged = changes.is_empty() && tree.directories() == 0;
        if self.is_dry || is_unchanged {
            note(format_args!(
                "{count} would be written or deleted; nothing was changed"
            ));
        } else {
            if self.asks
                && io::stdin().is_terminal()
                && !confirm(&format!("Write or delete {count}?"))?
            {
                return Err(CliError::new(Kind::Unmet, "nothing was changed"));
            }
            objects::sort_owners_first(&mut changes, &keys)?;
            write(
                Writer::new(&session.client, keys, tree, rebuilt.leases),
                &changes,
                &count,
                &rerun,
            )
            .await?;
        }
        if left_out > 0 {
            let error = CliError::new(
                Kind::Unmet,
                format!("services that are left out: {left_out}"),
            );
            return Err(error.hint(format!(
                "Create them again with kubectl. Or free their addresses, and {rerun}."
            )));
        }
        Ok(())
    }

    /// Refuses a moment that has nothing to write back. It is probably the wrong one, or the name
    /// is mistyped.
    fn check_moment(&self, keys: &BackupKeys, tree: &TreeUndo) -> Result<(), CliError> {
        match &self.selection {
            Selection::Namespace(namespace) => namespace.check_saved(keys),
            Selection::Prefix(prefix)
                if keys.names().next().is_none() && tree.is_empty() && !self.deletes_added =>
            {
                let error = CliError::new(
                    Kind::Unmet,
                    format!("no key of that moment has the prefix {}", quote(prefix)),
                );
                Err(error.hint(
                    "Check --prefix, or name a moment before the deletion with --at or --rev.",
                ))
            }
            Selection::Prefix(_) => Ok(()),
        }
    }

    /// Shows the differences, and returns them in the order of their keys.
    async fn compare(
        &self,
        Session { client, output }: &Session,
        keys: &BackupKeys,
        tree: &TreeUndo,
    ) -> Result<Vec<Change>, CliError> {
        let mut present = Scan::start(client, with_prefix(self.selection.prefix(), 0)).await?;
        let mut saved = keys.names().peekable();
        let mut list = output.list();
        let mut changes = Vec::new();
        let mut skipped = Skipped::default();
        loop {
            let next_present = self.selection.next_key(&mut present).await?;
            let Some(key) = next_present
                .iter()
                .chain(saved.peek().copied())
                .min()
                .cloned()
            else {
                break;
            };
            let now = if next_present.as_ref() == Some(&key) {
                present.next().await?
            } else {
                None
            };
            let then = saved
                .next_if_eq(&&key)
                .map_or(Ok(None), |key| keys.get(key))?;
            if then.is_none() && !self.deletes_added {
                skipped.added += 1;
                continue;
            }
            if then.is_some() && tree.has_expired(&key) {
                skipped.expired += 1;
                continue;
            }
            let has_other_ttl = now.as_ref().is_some_and(|kv| tree.differs(kv));
            if now.as_ref().map(contents) == then.as_ref().map(contents) && !has_other_ttl {
                continue;
            }
            let is_another_object = now
                .as_ref()
                .zip(then.as_ref())
                .is_some_and(|(now, then)| objects::have_other_uids(now, then));
            let deletes = then.is_none() || is_another_object;
            let deletes_object = deletes
                && now
                    .as_ref()
                    .is_some_and(|now| objects::is_object(&now.value));
            if deletes_object && key.starts_with(b"/") && !key.starts_with(&self.kubernetes_root) {
                return Err(outside_root(&key, &self.kubernetes_root));
            }
            if deletes_object && objects::is_volume_claim(&key) {
                skipped.claims.push(quote(&key));
                continue;
            }
            changes.push(Change {
                // A copy, so that the page of the scan is not kept.
                key: Bytes::copy_from_slice(&key),
                revision: now.as_ref().map_or(0, |kv| kv.mod_revision),
                deletes,
                writes: then.is_some(),
                stage: Stage::default(),
            });
            text_diff::print_change(
                output,
                &mut list,
                key,
                [now, then].map(|kv| Some(kv?.value)),
                !self.shows_values,
            )?;
        }
        list.end()?;
        explain(&changes, &skipped);
        Ok(changes)
    }
}

impl Selection {
    /// A prefix of all selected keys.
    fn prefix(&self) -> &Bytes {
        match self {
            Self::Prefix(prefix) => prefix,
            Self::Namespace(namespace) => namespace.root(),
        }
    }

    fn contains(&self, key: &[u8]) -> bool {
        match self {
            Self::Prefix(prefix) => key.starts_with(prefix),
            Self::Namespace(namespace) => namespace.contains(key),
        }
    }

    /// Advances a scan of the prefix to the next selected key, and returns its name.
    async fn next_key(&self, scan: &mut Scan<'_>) -> Result<Option<Bytes>, CliError> {
        while let Some(key) = scan.peek().await?.map(|kv| kv.key.clone()) {
            match self {
                Self::Namespace(namespace) if !namespace.contains(&key) => {
                    scan.skip_to(namespace.next_candidate(&key))
                }
                _ => return Ok(Some(key)),
            };
        }
        Ok(None)
    }

    /// Warns if a prefix that ends within a name, such as `shop`, reaches the Kubernetes objects of
    /// `shop2`.
    fn warn_of_longer_names(&self, changes: &[Change], keys: &BackupKeys) -> Result<(), CliError> {
        let Self::Prefix(prefix) = self else {
            return Ok(());
        };
        let ends_within_name = !prefix.is_empty() && !prefix.ends_with(b"/");
        let has_longer_name = |change: &&Change| {
            change
                .key
                .get(prefix.len())
                .is_some_and(|next| *next != b'/')
        };
        if ends_within_name
            && let Some(change) = changes.iter().find(has_longer_name)
            && keys
                .get(&change.key)?
                .is_some_and(|kv| objects::is_object(&kv.value))
        {
            note(format_args!(
                "Warning: the prefix also matches {}; end it with a slash, or use --kubernetes-namespace",
                quote(&change.key)
            ));
        }
        Ok(())
    }
}

/// Makes the changes, and reports how many of `count` were made.
async fn write(
    mut writer: Writer<'_>,
    changes: &[Change],
    count: &str,
    rerun: &str,
) -> Result<(), CliError> {
    let written = progress::until_signal(writer.write(changes)).await;
    note(format_args!(
        "{} of {count} written or deleted",
        writer.done
    ));
    written.map_err(|error| error.hint(format!("For the remaining keys, {rerun}.")))?;
    if writer.conflicts > 0 {
        let text = format!(
            "{} changed meanwhile, and stayed as they are",
            progress::keys(writer.conflicts)
        );
        return Err(
            CliError::new(Kind::Unmet, text).hint(format!("To see their differences, {rerun}."))
        );
    }
    Ok(())
}

/// The error for the deletion of an object whose claims cannot be found.
fn outside_root(key: &[u8], root: &[u8]) -> CliError {
    let text = format!(
        "{} is an object of Kubernetes with a new uid, but is not below {}",
        quote(key),
        quote(root)
    );
    CliError::bad_args(text)
        .hint("Give the API server's --etcd-prefix as --kubernetes-prefix. Nothing was changed.")
}

/// What is compared. A lease may have been replaced by another one.
fn contents(kv: &KeyValue) -> (&Bytes, bool) {
    (&kv.value, kv.lease != 0)
}

/// Reports what the list of differences does not show.
fn explain(changes: &[Change], skipped: &Skipped) {
    if skipped.expired > 0 {
        note(format_args!(
            "not restored, because the TTL of that moment has ended: {}",
            progress::keys(skipped.expired)
        ));
    }
    if skipped.added > 0 {
        note(format_args!(
            "added since that moment, and kept without --delete-added: {}",
            progress::keys(skipped.added)
        ));
    }
    let replaced = changes
        .iter()
        .filter(|change| change.deletes && change.writes)
        .count() as u64;
    if replaced > 0 {
        note(format_args!(
            "created again with another uid, and deleted before the old object returns: {}",
            progress::keys(replaced)
        ));
    }
    for claim in &skipped.claims {
        note(format_args!(
            "Warning: {claim} was created after that moment, and stays, because its deletion could delete its volume"
        ));
    }
}
