//! `apply`: brings a cluster into the state of YAML files, or prints such a file.

use std::{
    env,
    ffi::OsString,
    io::{self, IsTerminal},
    path::{Path, PathBuf},
    time::Duration,
};

use bytes::Bytes;
use console::{Color, style};
use quorate_client::{Client, gotext::parse_duration};
use quorate_core::config::parse_url;
use quorate_proto::MemberKind;
use quorate_tools::{
    apply::{ApplyError, Change, Difference, Plan, Prune, Reader, State, Step, export},
    cluster::{status::StatusCollector, view::MemberView},
    membership::{Goal, NewMember},
    reason::Reason,
};

use super::{
    member,
    support::{
        context::{Context, Session},
        error::{CliError, Kind, note},
        key,
        keys::{progress, text_diff},
        output::{self, Cell, Layout, Output, printable, row},
        text_input::StandardInput,
    },
};

const FIELDS: &str = "\
The parts of a file, which are all optional:

  auth: true or false
  users:    NAME: {password: VALUE, roles: [NAME], PERMISSIONS}
  roles:    NAME: {PERMISSIONS}
  quotas:   PREFIX: {keys: COUNT, bytes: SIZE}
  rates:    USER: COUNT
  keys:     KEY: VALUE, or PREFIX/: {REST: VALUE}
  members:  NAME: {peer_urls: [URL], kind: voter, learner, witness or standby}
  preferred_leaders: [NAME]

PERMISSIONS are the lists read, write and write_only, and read_all or write_all: true. \
write includes reading. An item is a prefix, {key: KEY}, {from: KEY} or {from: KEY, to: END}.

A VALUE is a text as it is written, {file: PATH}, {env: NAME} or {base64: TEXT}. A path begins at \
the folder of its file. Binary names have the tag !!binary.

A file may have 64 MiB, and all keys 256 MiB. If its first line is \"# begin\", its last one must \
be \"# end\", so that a cut file is refused.";

const RUN_AGAIN: &str = "Finished steps stay; run the same command again to continue";

/// Make users, roles, quotas, keys and members match YAML files
///
/// It shows the differences, and then removes them. A bad file changes nothing. It keeps no state, so
/// run it again after an interruption.
#[derive(Debug, clap::Args)]
#[command(after_long_help = FIELDS)]
pub(crate) struct Args {
    /// A file, a folder of .yaml and .yml files without its subfolders, or - for standard input
    #[arg(
        short,
        long,
        value_name = "PATH",
        required_unless_present = "export",
        conflicts_with = "export"
    )]
    file: Vec<PathBuf>,

    /// Only show the differences, and exit with code 7 if there are any
    #[arg(long, conflicts_with = "export")]
    dry_run: bool,

    /// Also remove what the files lack, within the parts and prefixes that they name
    #[arg(long, conflicts_with = "export")]
    prune: bool,

    /// Let --prune remove everything of an empty part or prefix
    #[arg(long, requires = "prune", conflicts_with = "export")]
    allow_empty: bool,

    /// Show the values of the keys that differ; they may be secret
    #[arg(long, conflicts_with = "export")]
    show_values: bool,

    /// Time limit for each change of a member, which includes the wait for its start
    #[arg(
        long,
        value_name = "DURATION",
        default_value = "10m",
        value_parser = parse_duration,
        conflicts_with = "export"
    )]
    timeout: Duration,

    /// Print the file that describes the cluster, without passwords
    #[arg(long)]
    export: bool,

    /// Export the keys with this prefix too
    #[arg(long, value_name = "PREFIX", conflicts_with = "file")]
    keys: Vec<OsString>,

    /// Export all keys too
    #[arg(long, conflicts_with_all = ["file", "keys"])]
    all_keys: bool,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let session = context.session()?;
        session.output.check_rows()?;
        if self.export {
            return self.print_export(&session).await;
        }
        let state = self.read_files(context)?;
        let prune = match (self.prune, self.allow_empty) {
            (false, _) => Prune::No,
            (true, false) => Prune::UnlessEmpty,
            (true, true) => Prune::EvenIfEmpty,
        };
        let plan = Box::pin(Plan::new(session.client, &state, prune)).await?;
        plan.report.notes.iter().for_each(note);
        self.print(&session.output, &plan.report.differences)?;

        let count = plan.report.differences.len();
        if count == 0 {
            note("No differences.");
        } else if self.dry_run {
            note(format_args!("Differences: {count}. Nothing was changed."));
            return Err(CliError::already_reported(Kind::Unmet));
        } else {
            Box::pin(self.execute(plan)).await?;
            note(format_args!("Changes applied: {count}."));
        }
        Ok(())
    }

    fn read_files(&self, context: &Context) -> Result<State, CliError> {
        let mut reader = Reader::new(|name| env::var_os(name));
        for path in &self.file {
            if path != Path::new("-") {
                reader.add_path(path)?;
            } else if context.shell.is_some() {
                return Err(CliError::bad_args("apply needs a file in the shell"));
            } else {
                if io::stdin().is_terminal() {
                    note("Type the file, and end it with Ctrl-D.");
                }
                reader.add_stream(Path::new("standard input"), Path::new(""), StandardInput)?;
            }
        }
        let state = reader.finish();
        for member in state.members.items.values() {
            for url in &member.value.peer_urls {
                parse_url(url).map_err(|error| member.place.invalid(error))?;
            }
        }
        Ok(state)
    }

    fn print(&self, output: &Output, differences: &[Difference]) -> Result<(), CliError> {
        if !output.has_layout() {
            return differences
                .iter()
                .try_for_each(|it| self.print_text(output, it));
        }
        let mut list = output.list();
        for difference in differences {
            let (colour, change) = appearance(difference.change);
            let mut row = row![
                "change" => Cell::Coloured(colour, change.into()),
                "kind" => difference.kind,
                "name" => Cell::Key(difference.name.clone()),
                "details" => difference.details.clone(),
            ];
            if self.show_values {
                let values = difference.values.clone();
                let [old, new] = values.map(|value| value.map_or(Cell::NULL, Cell::Value));
                row.extend([("old", old), ("new", new)]);
            }
            list.push(row)?;
        }
        list.end()
    }

    fn print_text(&self, output: &Output, difference: &Difference) -> Result<(), CliError> {
        let (colour, change) = appearance(difference.change);
        let mut text = format!("{} {}", style(change).fg(colour), difference.kind);
        if !difference.name.is_empty() {
            let name = Cell::Key(difference.name.clone()).display(output.decode());
            text += &format!(" {name}");
        }
        if !difference.details.is_empty() {
            let details = difference.details.join(", ");
            text += &format!(": {}", printable(details.as_bytes()));
        }
        if self.show_values {
            let [old, new] = difference.values.clone().map(Option::unwrap_or_default);
            text.push('\n');
            text += &text_diff::lines(&old, &new, output.decode(), console::colors_enabled());
        }
        output::styled_line(text.trim_end_matches('\n'))
    }

    async fn execute(&self, plan: Plan) -> Result<(), CliError> {
        let mut client = plan.client;
        progress::until_signal(Box::pin(run_steps(&mut client, plan.steps))).await?;
        for goal in plan.members {
            let new = goal.new_member().cloned();
            let reaching = Box::pin(member::reach(client.clone(), goal, self.timeout));
            let reached = progress::until_signal(reaching).await;
            if let Some(new) = new.filter(|new| reached.is_err() && new.kind == MemberKind::Witness)
            {
                Box::pin(self.remove_if_unstarted(&client, &new)).await?;
            }
            client = reached?;
        }
        let last_steps = plan.preference.into_iter().collect();
        progress::until_signal(Box::pin(run_steps(&mut client, last_steps))).await
    }

    /// A witness counts for the quorum from its addition on, so one that never starts must go.
    async fn remove_if_unstarted(
        &self,
        client: &Client,
        witness: &NewMember,
    ) -> Result<(), CliError> {
        let view = StatusCollector::new(client.clone()).fetch(true).await?.view;
        let is_added = |it: &&MemberView| it.peer_urls == witness.peer_urls && !it.is_started();
        if let Some(added) = view.members.iter().find(is_added) {
            let goal = Goal::Remove {
                id: added.id,
                even_if_quorum_is_lost: false,
            };
            member::reach(client.clone(), goal, self.timeout).await?;
            note("The witness has not started, so it was removed again.");
        }
        Ok(())
    }

    async fn print_export(&self, Session { client, output }: &Session) -> Result<(), CliError> {
        if output.has_layout() && output.layout() != Layout::Yaml {
            return Err(CliError::bad_args("--export writes only YAML"));
        }
        let mut prefixes: Vec<_> = self.keys.iter().cloned().map(key::bytes).collect();
        prefixes.extend(self.all_keys.then(Bytes::new));
        let export = Box::pin(export(client, &prefixes)).await?;
        export.notes.iter().for_each(note);
        output::line(&export.text)
    }
}

async fn run_steps(client: &mut Client, steps: Vec<Step>) -> Result<(), CliError> {
    for step in steps {
        let done = step.run(client).await;
        done.map_err(|error| CliError::from(error).hint(RUN_AGAIN))?;
    }
    Ok(())
}

fn appearance(change: Change) -> (Color, &'static str) {
    match change {
        Change::Add => (Color::Green, "add"),
        Change::Update => (Color::Magenta, "change"),
        Change::Remove => (Color::Red, "remove"),
    }
}

impl From<ApplyError> for CliError {
    fn from(error: ApplyError) -> Self {
        let text = error.to_string();
        match error {
            ApplyError::Unreadable { .. } => Self::new(Kind::Io, text),
            ApplyError::Invalid(..) => Self::new(Kind::InvalidInput, text),
            ApplyError::Refused(..) => Self::new(Kind::General, text).because(Reason::Refused),
            ApplyError::Unsupported(..) => Self::new(Kind::Unsupported, text),
            ApplyError::Request(error) => error.into(),
        }
    }
}
