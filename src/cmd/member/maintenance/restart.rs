//! `member restart`.

use std::{ffi::OsString, io, time::Duration};

use quorate_client::gotext::parse_duration;
use quorate_platform::StopSignals;
use quorate_proto::MemberKind;
use quorate_tools::{
    cluster::{
        overview,
        view::{MemberView, View},
    },
    maintenance::restart::{CommandFailure, RollingRestart, Times},
};
use tokio::process::Command;

use crate::cmd::{
    member::id::find_member,
    support::{
        client::{each_member::collector, inherited::ChildEnvironment},
        context::Context,
        error::{CliError, Kind, note},
        output::{Cell, Row, row},
        state_dir::state_dir,
    },
};

/// The exit code of `ssh` if it has lost its connection, and that of a shell after Ctrl-C.
const SSH_FAILED: i32 = 255;
const INTERRUPTED: i32 = 130;

/// Restart all members one by one, with a command of yours
///
/// For each member, it waits until all are healthy and this one may stop. It drains the member,
/// runs COMMAND, and waits until a new process is healthy. A witness and standbys are restarted
/// too, and the leader last. Members of etcd and Quorate 0.1.0 only hand their leadership over.
///
/// COMMAND must restart one member, and start it if it is down. It gets the variables MEMBER_NAME,
/// MEMBER_ID, MEMBER_HOST (of its peer URL) and MEMBER_KIND (full, witness or standby). Its output
/// goes to standard error.
///
/// The first trouble ends the run and its drain. After a signal, its time limit or its exit code 255,
/// COMMAND may continue, so the drain stays, with a note in $XDG_STATE_HOME/quorate/restarts. The exit code is 1 if COMMAND fails or restarts nothing, and 7 if a wait
/// expires. Run again, it restarts all members again, and first those that are down, drained or noted.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate member restart [options] -- <COMMAND>...")]
pub(crate) struct Args {
    /// Restart only this member, by its name or id; may be repeated
    #[arg(long, value_name = "MEMBER")]
    only: Vec<String>,

    /// Time limit for each wait, and for each run of COMMAND
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = parse_duration)]
    timeout: Duration,

    /// How long the old process may still serve after COMMAND has ended
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = parse_duration)]
    stop_timeout: Duration,

    /// Time for clients to return to a member before the next one stops [default: as long as it
    /// was away, plus 2s]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pause: Option<Duration>,

    /// Program that restarts a member, with its arguments
    #[arg(value_name = "COMMAND", last = true, required = true)]
    command: Vec<OsString>,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let output = context.output()?;
        output.check_rows()?;
        let mut collector = collector(context)?;
        let inherited = ChildEnvironment::of(context, collector.client())?;
        let view = overview::view(&mut collector).await?;
        let times = Times {
            timeout: self.timeout,
            stop_timeout: self.stop_timeout,
            pause: self.pause,
        };
        let folder = state_dir().map(|state| state.join("restarts"));
        let mut restart =
            RollingRestart::new(collector, &view, self.members(&view)?, times, folder);

        let mut signals = StopSignals::listen_with_hangup()?;
        let restarted = tokio::select! {
            restarted = self.restart_all(&mut restart, &inherited) => restarted,
            signal = signals.wait() => Err(CliError::new(Kind::Signal, format!("stopped by {signal}"))),
        };
        restart.undo_drain().await;
        output.rows(&restarted?)
    }

    fn members(&self, view: &View) -> Result<Vec<MemberView>, CliError> {
        if self.only.is_empty() {
            return Ok(view.members.clone());
        }
        let named = self.only.iter().map(|who| find_member(view, who).cloned());
        named.collect()
    }

    /// Returns a row for each restarted member.
    async fn restart_all(
        &self,
        restart: &mut RollingRestart,
        inherited: &ChildEnvironment,
    ) -> Result<Vec<Row<'static>>, CliError> {
        let command = async |member: &MemberView| self.run_command(member, inherited).await;
        let mut rows = Vec::new();
        while let Some(member) = restart.next(&command).await? {
            note(format_args!("{} has restarted", member.title()));
            rows.push(row![
                "name" => member.name.as_str(),
                "id" => Cell::member(member.id),
                "restarted" => true,
            ]);
        }
        Ok(rows)
    }

    /// Runs the command. If the wait is given up, it continues, because it may be half done.
    async fn run_command(
        &self,
        member: &MemberView,
        inherited: &ChildEnvironment,
    ) -> Result<(), CommandFailure> {
        let (program, args) = self.command.split_first().expect("it is required");
        let mut child = Command::new(program);
        inherited.apply(&mut child);
        child
            .args(args)
            .envs(variables(member))
            .stdout(io::stderr());
        match child.status().await {
            Ok(status) if status.success() => Ok(()),
            Ok(status) => Err(CommandFailure {
                reason: status.to_string(),
                may_continue: status
                    .code()
                    .is_none_or(|code| code == SSH_FAILED || code == INTERRUPTED),
            }),
            Err(error) => Err(CommandFailure {
                reason: format!("{}: {error}", program.display()),
                may_continue: false,
            }),
        }
    }
}

/// Describes a member to the command.
fn variables(member: &MemberView) -> [(&'static str, String); 4] {
    let mut urls = member
        .peer_urls
        .iter()
        .filter_map(|url| url.parse::<http::Uri>().ok());
    let host = urls.find_map(|url| Some(url.host()?.trim_matches(['[', ']']).to_owned()));
    let kind = match member.kind() {
        MemberKind::Full => "full",
        MemberKind::Witness => "witness",
        MemberKind::Standby => "standby",
    };
    [
        ("MEMBER_NAME", member.name.clone()),
        ("MEMBER_ID", format!("{:x}", member.id)),
        ("MEMBER_HOST", host.unwrap_or_default()),
        ("MEMBER_KIND", kind.to_owned()),
    ]
}
