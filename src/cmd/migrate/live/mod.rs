//! `migrate live`: copies a running cluster to another one, and switches over.
//!
//! ```text
//!  source ──backup────► backup_parts ───┐
//!         ──watch─────► follower ───────┴─► copy ──► target (steps, see `state/apply/migration.rs`)
//! ```
//!
//! The target keeps the position. So the command can be interrupted at any time, and run again
//! elsewhere. [`switch`] has the last steps and the way back.

mod backup_parts;
mod comparison;
mod copy;
mod follower;
mod source;
mod switch;
mod target;
#[cfg(test)]
mod tests;

use std::{path::PathBuf, time::Duration};

use tokio::time::Instant;

use crate::cmd::support::{
    args::global::Global,
    context::Context,
    error::{CliError, Kind, note},
    gotext::parse_duration,
    keys::ttl,
    output,
    signals::Signals,
    terminal,
};
use copy::Copy;
use source::Source;
use target::Target;

/// How often compactions and changes of users are copied, and progress is reported.
const SETTINGS_INTERVAL: Duration = Duration::from_secs(5);
/// How long `--status` waits for the target.
const LAG_MAX: Duration = Duration::from_secs(5);

/// Copy a running etcd cluster to a running quorate cluster, and switch over
///
/// --endpoints names the new cluster, which must be empty. It gets all keys with their history, leases, users and roles, and follows the
/// source until this command is interrupted. Run it again to continue. Until the switch, clients can read from the new cluster, but not
/// write.
///
/// With --finish, the source refuses writes from then on, and the new cluster accepts them.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate migrate live --from <list> [--finish | --abort | --status] [options]")]
pub(crate) struct Args {
    /// Addresses of the members to copy from, separated by commas
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    from: Vec<String>,

    /// Copy the rest, stop writes to the source, compare both clusters and open the new one
    #[arg(long)]
    finish: bool,

    /// Confirm that all clients of the source are stopped; without it, --finish refuses a source with leases or with the v2 store of etcd
    #[arg(long)]
    clients_stopped: bool,

    /// Let the source accept writes again after an interrupted --finish
    #[arg(long)]
    abort: bool,

    /// Show how far the new cluster is behind
    #[arg(long)]
    status: bool,

    /// Longest time for which --finish may refuse writes; then it gives up and releases the source
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = parse_duration)]
    max_freeze: Duration,

    /// Directory for snapshots of the source; it needs space for its database
    #[arg(long, value_name = "DIR")]
    temp_dir: Option<PathBuf>,

    /// User of the source with the role root: name[:password]; also for the new cluster, unless --user is given
    #[expect(rustdoc::broken_intra_doc_links, reason = "the brackets are part of the help text")]
    #[arg(long, value_name = "NAME", default_value = "", hide_default_value = true)]
    from_user: String,

    /// CA bundle that verifies the source's certificate
    #[arg(long, value_name = "FILE", default_value = "", hide_default_value = true)]
    from_cacert: String,

    /// Certificate file that identifies this client to the source
    #[arg(long, value_name = "FILE", default_value = "", hide_default_value = true)]
    from_cert: String,

    /// Key file of that certificate
    #[arg(long, value_name = "FILE", default_value = "", hide_default_value = true)]
    from_key: String,

    /// Do not verify the source's certificate
    #[arg(long)]
    from_insecure_skip_tls_verify: bool,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        context.output()?;
        if self.from.is_empty() {
            return Err(CliError::bad_args("--from must name the cluster to copy from"));
        }
        if usize::from(self.finish) + usize::from(self.abort) + usize::from(self.status) > 1 {
            return Err(CliError::bad_args("--finish, --abort and --status exclude each other"));
        }
        let user = self.user()?;
        let mut target = context.global.clone();
        if target.user.is_empty() && target.auth_jwt_token.is_empty() {
            target.user.clone_from(&user);
        }
        let from = Context { global: self.source_flags(&target, user), shell: None, ..context.clone() };
        let source = Source::connect(from).await.map_err(|error| error.wrapped(|text| format!("source: {text}")))?;
        let target =
            Target::connect(&target, source.cluster_id).await.map_err(|error| error.wrapped(|text| format!("target: {text}")));
        let target = target.map_err(|error| if self.abort { error.hint(switch::STILL_FROZEN) } else { error })?;
        let directory = self.temp_dir.clone().unwrap_or_else(std::env::temp_dir);
        let mut copy = Copy::new(source, target, directory);
        if self.status {
            return status(&mut copy, &context.output()?).await;
        }
        if self.abort {
            return abort(&mut copy).await;
        }
        if !copy.target.state.open {
            ttl::refuse_live_copy(copy.source.client()).await?;
        }
        // This comes before the session begins, because that ends a command that is still copying.
        if self.finish && !self.clients_stopped && !copy.target.state.open {
            switch::refuse_locks(&copy).await?;
        }
        if copy.target.state.open || !copy.target.begin(self.finish).await? {
            return output::line("The migration is complete: the target is open for writes");
        }
        let mut signals = Signals::listen()?;
        if self.finish {
            source_revision(&copy).await?;
            return switch::finish(&mut copy, self.max_freeze, self.clients_stopped, &mut signals).await;
        }
        tokio::select! {
            followed = follow(&mut copy) => followed,
            () = signals.wait() => output::line(&format!("Stopped at revision {}", copy.target.state.revision)),
        }
    }

    /// Returns `name:password` for the source, and asks for the password if it is missing.
    fn user(&self) -> Result<String, CliError> {
        if self.from_user.is_empty() || self.from_user.contains(':') {
            return Ok(self.from_user.clone());
        }
        let password = terminal::ask_password(&format!("Password of {} at the source: ", self.from_user));
        let password =
            password.map_err(|error| CliError::new(Kind::BadArgs, format!("failed to ask for the password: {error}")))?;
        Ok(format!("{}:{password}", self.from_user))
    }

    fn source_flags(&self, target: &Global, user: String) -> Global {
        Global {
            endpoints: self.from.clone(),
            cert: self.from_cert.clone(),
            key: self.from_key.clone(),
            cacert: self.from_cacert.clone(),
            insecure_skip_tls_verify: self.from_insecure_skip_tls_verify,
            user,
            password: String::new(),
            auth_jwt_token: String::new(),
            discovery_srv: String::new(),
            ..target.clone()
        }
    }
}

/// Returns the revision of the source. Fails if the target has copied a later one.
async fn source_revision(copy: &Copy) -> Result<i64, CliError> {
    let revision = copy.source.revision().await?;
    if revision < copy.target.state.revision && copy.target.state.source != 0 && !copy.target.state.open {
        let text = format!("the source is at revision {revision}, below the target; it may have been restored from a backup");
        return Err(CliError::new(Kind::General, text).hint("Start the target again with empty data directories"));
    }
    Ok(revision)
}

/// Copies until there is an error.
async fn follow(copy: &mut Copy) -> Result<(), CliError> {
    if !copy.source.freezes().await?.is_empty() {
        note("The source refuses writes, as after an interrupted --finish. Run --finish or --abort");
    }
    // Users come first, so that no client reads keys without permission.
    copy.copy_settings().await?;
    let goal = source_revision(copy).await?;
    copy.reach(goal).await?;
    output::line(&format!("Up to date at revision {}; following", copy.target.state.revision))?;
    let mut settled = None::<Instant>;
    loop {
        if settled.is_none_or(|settled| settled.elapsed() >= SETTINGS_INTERVAL) {
            copy.copy_settings().await?;
            settled = Some(Instant::now());
        }
        copy.advance(SETTINGS_INTERVAL).await?;
    }
}

async fn abort(copy: &mut Copy) -> Result<(), CliError> {
    if copy.target.state.source == 0 {
        return Err(CliError::new(Kind::General, "there is no migration to this target").hint(switch::STILL_FROZEN));
    }
    if switch::release(copy).await? {
        return output::line("The source accepts writes. The target keeps its data, and `quorate migrate live` continues");
    }
    Err(CliError::new(Kind::General, "the migration is complete: the target is open for writes, so the source stays frozen"))
}

/// Prints the target's lag in revisions, and the time that it needs to catch up.
async fn status(copy: &mut Copy, output: &output::Output) -> Result<(), CliError> {
    let began = Instant::now();
    let revision = source_revision(copy).await?;
    copy.target.refresh().await?;
    let state = &copy.target.state;
    let phase = match (state.source, state.open) {
        (0, _) => "not started",
        (_, true) => "complete",
        (_, false) if copy.source.freezes().await?.is_empty() => "copying",
        (_, false) => "the source is frozen: --finish is running, or was interrupted",
    };
    if output.has_layout() {
        return output
            .rows(&[output::row!["state" => phase, "source_revision" => revision, "target_revision" => state.revision]]);
    }
    output::line(&format!("state: {phase}"))?;
    output::line(&format!("source revision: {revision}"))?;
    output::line(&format!("target revision: {}", state.revision))?;
    if state.source == 0 || state.open {
        return Ok(());
    }
    output::line(&format!("lag: {} revisions", (revision - state.revision).max(0)))?;
    while copy.target.state.revision < revision && began.elapsed() < LAG_MAX {
        tokio::time::sleep(Duration::from_millis(10)).await;
        copy.target.refresh().await?;
    }
    if copy.target.state.revision < revision {
        return output::line(&format!("lag: more than {} s", LAG_MAX.as_secs()));
    }
    output::line(&format!("lag: {:.2} s", began.elapsed().as_secs_f64()))
}
