//! `member add`.

use std::{ffi::OsString, time::Duration};

use quorate_client::gotext::parse_duration;
use quorate_proto::MemberKind;
use quorate_tools::{
    cluster::view::View,
    membership::{
        Goal, NewMember, add_member,
        describe::{self, PlanStep},
    },
};

use super::{guided, kind::KindFlags, peer_urls::peer_urls};
use crate::cmd::support::{
    args::extensions,
    client::own_call_error,
    context::Context,
    error::{CliError, Kind},
    key,
    output::Reply,
};

const GUIDED: &str = "With --wait, the member is added as a learner, which has no vote. \
     The command prints the settings for its start, and promotes it \
     when it has caught up with the leader. The command can be \
     interrupted and run again at any time: it continues from the \
     current state of the cluster.";

/// Add a member to the cluster
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate member add <memberName> [options]", after_long_help = GUIDED)]
pub(crate) struct Args {
    /// Name that the member will be started with
    #[arg(value_name = "NAME", num_args = 0..)]
    args: Vec<OsString>,

    /// Peer URLs of the member, separated by commas
    #[arg(
        long,
        value_name = "LIST",
        default_value = "",
        hide_default_value = true
    )]
    peer_urls: String,

    /// Add a learner, which does not vote
    #[arg(long, conflicts_with_all = ["witness", "standby"])]
    learner: bool,
    #[command(flatten)]
    kind: KindFlags,

    /// Add a learner, wait until it has caught up, and promote it; with --learner do not promote it
    #[arg(long, help_heading = extensions::HEADING)]
    wait: bool,

    /// Time limit for the whole command
    #[arg(
        long,
        help_heading = extensions::HEADING,
        value_name = "DURATION",
        default_value = "10m",
        value_parser = parse_duration
    )]
    timeout: Duration,

    /// Print the steps without running them
    #[arg(long, help_heading = extensions::HEADING)]
    dry_run: bool,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let name = name(&self.args)?;
        let urls = peer_urls(&self.peer_urls)?;
        let kind = self.kind.get();
        if self.wait || (self.dry_run && kind != MemberKind::Full) {
            let options = guided::Options {
                dry_run: self.dry_run,
                timeout: self.timeout,
                peer_urls: self.peer_urls,
                possibly_removed: None,
            };
            let new = NewMember::new(name, urls, !self.learner).of_kind(kind);
            return guided::run(context, options, |_| Ok(Goal::Add(new))).await;
        }
        if self.dry_run {
            return guided::print_step(context, |view| self.describe(view, &name, &urls)).await;
        }
        let session = context.session()?;
        let reply = add_member(&session.client, urls, kind, self.learner)
            .await
            .map_err(own_call_error)?;
        session.output.print(Reply::MemberAdd {
            name: &name,
            peer_urls: &self.peer_urls,
            reply: &reply,
        })
    }

    /// Describes what the plain command would do.
    fn describe(&self, view: &View, name: &str, urls: &[String]) -> Result<PlanStep, CliError> {
        if let Some(other) = view
            .members
            .iter()
            .find(|member| member.peer_urls.iter().any(|url| urls.contains(url)))
        {
            let text = format!("member {} has these peer URLs already", other.title());
            return Err(CliError::new(Kind::General, text));
        }
        let before = view.tally();
        let (step, kind, after) = if self.learner {
            ("add-learner", "a learner, which does not vote", before)
        } else {
            ("add-voter", "a voter", view.tally_with_unstarted())
        };
        let mut text = format!(
            "add {name} at {} as {kind}: {}",
            urls.join(","),
            describe::change(before, after)
        );
        if !after.has_quorum() {
            text.push_str(
                "; until it has been started nothing can be written (add --wait avoids that)",
            );
        }
        Ok(PlanStep {
            step,
            text,
            before,
            after,
        })
    }
}

/// The name, which is the only argument.
fn name(args: &[OsString]) -> Result<String, CliError> {
    match args {
        [] => Err(CliError::bad_args("member name not provided")),
        [name] => Ok(key::text(name)),
        args => {
            let error = CliError::bad_args("too many arguments");
            let url = args
                .iter()
                .map(|arg| key::text(arg))
                .find(|arg| arg.to_lowercase().starts_with("http"));
            Err(match url {
                Some(url) => error.hint(format!("Did you mean --peer-urls={url}?")),
                None => error,
            })
        }
    }
}
