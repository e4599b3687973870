//! The client commands: the structure that clap fills, and the function that runs it.

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use futures_util::future::{LocalBoxFuture, ready};

use crate::cmd::{
    alarm, apply, auth, backup, cas, check, compaction, completion, cp, defrag, del, diff,
    discovery, doctor, downgrade, du, edit, elect, endpoint, events, export, find, get, import,
    lease, lock, log, ls, make_mirror, member, migrate, move_leader, mv, options, put, quota,
    revert, role, slow, snapshot, status,
    support::{args::global::Global, context::Context, error::CliError},
    top, tree, txn, ui, upgrade, user, version, wait, watch,
};

/// The client's commands.
#[derive(Debug, Parser)]
#[command(
    name = "quorate",
    about = "Run, use and manage a replicated key-value store that speaks the etcd v3 protocol",
    disable_help_subcommand = true,
    subcommand_required = false
)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub global: Global,
    #[command(subcommand)]
    pub verb: Verb,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Verb {
    Put(put::Args),
    Get(get::Args),
    Del(del::Args),
    Txn(txn::Args),
    Watch(watch::Args),
    #[command(flatten)]
    Keys(KeyVerb),
    Shell(ShellArgs),
    Compaction(compaction::Args),
    #[command(subcommand)]
    Lease(lease::Verb),
    #[command(subcommand)]
    Member(member::Verb),
    #[command(subcommand)]
    Discovery(discovery::Verb),
    Endpoint(endpoint::Args),
    MoveLeader(move_leader::Args),
    #[command(subcommand)]
    Alarm(alarm::Verb),
    Defrag(defrag::Args),
    Ui(ui::Args),
    Du(du::Args),
    Top(top::Args),
    Slow(slow::Args),
    Events(events::Args),
    #[command(subcommand)]
    Client(crate::cmd::client::Verb),
    #[command(subcommand)]
    Quota(quota::Verb),
    Apply(apply::Args),
    #[command(subcommand)]
    Snapshot(snapshot::Verb),
    #[command(subcommand)]
    Backup(backup::Verb),
    #[command(subcommand)]
    Migrate(migrate::Verb),
    #[command(subcommand)]
    Upgrade(upgrade::Verb),
    #[command(subcommand)]
    Auth(auth::Verb),
    #[command(subcommand)]
    User(user::Verb),
    #[command(subcommand)]
    Role(role::Verb),
    #[command(subcommand)]
    Downgrade(downgrade::Verb),
    MakeMirror(make_mirror::Args),
    Doctor(doctor::Args),
    Status(status::Args),
    Lock(lock::Args),
    Elect(elect::Args),
    #[command(subcommand)]
    Check(check::Verb),
    #[command(subcommand)]
    Context(crate::cmd::context::Verb),
    Version(version::Args),
    Options(options::Args),
    Completion(completion::Args),
}

// The commands for keys that etcdctl does not have. A doc comment here would replace the help text.
#[derive(Debug, Subcommand)]
pub(crate) enum KeyVerb {
    Ls(ls::Args),
    Tree(tree::Args),
    Find(find::Args),
    Edit(edit::Args),
    Cas(cas::Args),
    Cp(cp::Args),
    Mv(mv::Args),
    Log(log::Args),
    Diff(diff::Args),
    Revert(revert::Args),
    Wait(wait::Args),
    Export(export::Args),
    Import(import::Args),
}

/// Run commands interactively, or from a script
///
/// The shell has history, completion of keys, variables, transactions as text, and watches in the
/// background. A script stops at its first error. `quorate help scripting` describes the language.
#[derive(Debug, clap::Args)]
pub(crate) struct ShellArgs {
    /// Script to run instead of standard input
    pub file: Option<PathBuf>,
}

/// Runs a client command. Each command has its own boxed future, so the compiler does not merge
/// them into one huge function.
pub(crate) fn dispatch(verb: Verb, context: &Context) -> LocalBoxFuture<'_, Result<(), CliError>> {
    match verb {
        Verb::Put(args) => Box::pin(args.run(context)),
        Verb::Get(args) => Box::pin(args.run(context)),
        Verb::Del(args) => Box::pin(args.run(context)),
        Verb::Txn(args) => Box::pin(args.run(context)),
        Verb::Watch(args) => Box::pin(args.run(context)),
        Verb::Keys(verb) => Box::pin(verb.run(context)),
        Verb::Shell(_) => {
            unreachable!("the program starts the shell, which refuses to start itself")
        }
        Verb::Compaction(args) => Box::pin(args.run(context)),
        Verb::Lease(verb) => Box::pin(verb.run(context)),
        Verb::Member(verb) => Box::pin(verb.run(context)),
        Verb::Discovery(verb) => Box::pin(verb.run(context)),
        Verb::Endpoint(args) => Box::pin(args.run(context)),
        Verb::MoveLeader(args) => Box::pin(args.run(context)),
        Verb::Alarm(verb) => Box::pin(verb.run(context)),
        Verb::Defrag(args) => Box::pin(args.run(context)),
        Verb::Ui(args) => Box::pin(args.run(context)),
        Verb::Du(args) => Box::pin(args.run(context)),
        Verb::Top(args) => Box::pin(args.run(context)),
        Verb::Slow(args) => Box::pin(args.run(context)),
        Verb::Events(args) => Box::pin(args.run(context)),
        Verb::Client(verb) => Box::pin(verb.run(context)),
        Verb::Quota(verb) => Box::pin(verb.run(context)),
        Verb::Apply(args) => Box::pin(args.run(context)),
        Verb::Snapshot(verb) => Box::pin(verb.run(context)),
        Verb::Backup(verb) => Box::pin(verb.run(context)),
        Verb::Migrate(verb) => Box::pin(verb.run(context)),
        Verb::Upgrade(verb) => Box::pin(verb.run(context)),
        Verb::Auth(verb) => Box::pin(verb.run(context)),
        Verb::User(verb) => Box::pin(verb.run(context)),
        Verb::Role(verb) => Box::pin(verb.run(context)),
        Verb::Downgrade(verb) => Box::pin(verb.run(context)),
        Verb::MakeMirror(args) => Box::pin(args.run(context)),
        Verb::Doctor(args) => Box::pin(args.run(context)),
        Verb::Status(args) => Box::pin(args.run(context)),
        Verb::Lock(args) => Box::pin(args.run(context)),
        Verb::Elect(args) => Box::pin(args.run(context)),
        Verb::Check(verb) => Box::pin(verb.run(context)),
        Verb::Context(verb) => Box::pin(ready(verb.run(context))),
        Verb::Version(_) => Box::pin(ready(version::print(context))),
        Verb::Options(_) => Box::pin(ready(options::print(context.personality))),
        Verb::Completion(args) => Box::pin(ready(args.run(context.personality.program()))),
    }
}

impl KeyVerb {
    async fn run(self, context: &Context) -> Result<(), CliError> {
        let session = &context.session()?;
        session.output.check_rows()?;
        match self {
            Self::Ls(args) => args.run(session).await,
            Self::Tree(args) => args.run(session).await,
            Self::Find(args) => args.run(session).await,
            Self::Edit(args) => args.run(session, &context.global.endpoints).await,
            Self::Cas(args) => args.run(session).await,
            Self::Cp(args) => args.run(session).await,
            Self::Mv(args) => args.run(session).await,
            Self::Log(args) => args.run(session, context).await,
            Self::Diff(args) => args.run(session, context).await,
            Self::Revert(args) => Box::pin(args.run(session)).await,
            Self::Wait(args) => args.run(session).await,
            Self::Export(args) => args.run(session).await,
            Self::Import(args) => args.run(session).await,
        }
    }
}
