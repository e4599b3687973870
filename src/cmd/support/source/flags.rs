//! The commands that can read a source, and the flags that they get for it.

use std::path::PathBuf;

use clap::{Arg, Args, Command};
use quorate_backup::{Millis, RestorePoint, TimelineChoice};
use quorate_command_line::Line;

use crate::cmd::support::{
    args::time::parse_time, backup_args::parse_timeline, error::CliError, point::Point,
};

/// The commands that can read a source. Others would write, or act on members or other programs.
const READERS: &[&str] = &[
    "get",
    "ls",
    "tree",
    "find",
    "du",
    "log",
    "diff",
    "export",
    "events",
    "user get",
    "user list",
    "role get",
    "role list",
    "auth status",
    "lease list",
    "lease timetolive",
    "quota list",
    "shell",
    "ui",
];
/// The long names of [`SourceFlags`].
const NAMES: [&str; 5] = ["at", "at-rev", "timeline", "identity", "wal-dir"];

/// How a source is opened.
#[derive(Debug, Default, Args)]
#[command(next_help_heading = "With --source (see `quorate help sources`)")]
pub(crate) struct SourceFlags {
    /// Read as of this time, such as 14:02 or 20m; for keys, also without --source
    #[arg(long, value_name = "TIME", value_parser = parse_time, conflicts_with = "at_rev")]
    pub at: Option<Millis>,

    /// Read a backup as of this revision
    #[arg(long, value_name = "REVISION", value_parser = Point::positive)]
    pub at_rev: Option<Point>,

    /// Read this timeline of `backup list`, or "newest"
    #[arg(long, value_name = "ID", value_parser = parse_timeline)]
    pub timeline: Option<TimelineChoice>,

    /// Decrypt with the secret keys in this file; may be repeated
    #[arg(long, value_name = "FILE")]
    pub identity: Vec<PathBuf>,

    /// Read the separate log of a data directory from this folder
    #[arg(long, value_name = "DIR")]
    pub wal_dir: Option<PathBuf>,
}

impl SourceFlags {
    /// Reads these flags of a line, and ignores the rest of it.
    ///
    /// # Errors
    /// As [`Line::fill`].
    pub(crate) fn of_line(line: &Line) -> Result<Self, CliError> {
        let mut own = Line {
            flags: line.flags.clone(),
            ..Line::default()
        };
        own.flags.retain(|(name, _)| NAMES.contains(&name.as_str()));
        Ok(own.fill(&mut Self::augment_args(Command::new("quorate")))?)
    }

    /// Returns the restore point that the flags name.
    pub(super) fn point(&self) -> Result<Option<RestorePoint>, CliError> {
        let other = self.at_rev.as_ref().map(Point::restore_point).transpose()?;
        Ok(self.at.map(RestorePoint::Time).or(other))
    }
}

/// The revisions that a command reads. Only those are downloaded from a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Revisions {
    Last,
    One(i64),
    /// All that lead to the restore point.
    All,
    /// Also those before a gap, and in other timelines.
    Retained,
}

impl Revisions {
    /// Returns those that a read at a point needs. Only the history tells the revision of a time.
    pub(crate) fn at(point: &Point) -> Self {
        match point {
            Point::Revision(..1) => Self::Last,
            Point::Revision(revision) => Self::One(*revision),
            Point::Time(_) => Self::All,
        }
    }
}

/// Renames `--at` and `--from-at` to the command's flags for a revision, unless they choose the
/// restore point of a source. A number is left to be refused, because `1402` may be meant as a time.
pub(crate) fn read_times_as_revisions(line: &mut Line) {
    let renamings: &[_] = match line.path.join(" ").as_str() {
        "get" | "ls" | "tree" | "find" | "export" => &[("at", "source", "rev")],
        "log" => &[("at", "source", "until")],
        "diff" => &[
            ("at", "source", "to-rev"),
            ("from-at", "from-source", "from-rev"),
        ],
        _ => &[],
    };
    for (old, source, new) in renamings {
        if line.has(source) || line.has(new) {
            continue;
        }
        for (name, value) in &mut line.flags {
            let is_number = matches!(
                Point::of_go_flag(&value.to_string_lossy()),
                Ok(Point::Revision(_))
            );
            if name == old && !is_number {
                (*new).clone_into(name);
            }
        }
    }
}

/// Returns the revisions that the command of a line reads through its own client.
pub(super) fn revisions_of(line: &Line) -> Revisions {
    let has_other_side = line.has("from-source") || line.has("from-endpoints");
    let compares_revisions = line.has("from-rev") && !has_other_side;
    if line.path == ["log"] {
        return Revisions::Retained;
    }
    if compares_revisions || line.path == ["ui"] {
        return Revisions::All;
    }
    let mut flags = line.flags.iter();
    flags
        .rfind(|(name, _)| name == "rev" || name == "to-rev")
        .and_then(|(_, value)| Point::of_go_flag(&value.to_string_lossy()).ok())
        .map_or(Revisions::Last, |point| Revisions::at(&point))
}

/// Adds [`SourceFlags`] to the commands below `root` that can read a source.
pub(crate) fn add_to_readers(root: Command) -> Command {
    let flags = SourceFlags::augment_args(Command::new(""));
    let flags: Vec<Arg> = flags.get_arguments().cloned().collect();
    add_below(root, "", &flags)
}

fn add_below(group: Command, prefix: &str, flags: &[Arg]) -> Command {
    group.mut_subcommands(|command| {
        let name = format!("{prefix}{}", command.get_name());
        if READERS.contains(&name.as_str()) {
            command.args(flags)
        } else {
            add_below(command, &format!("{name} "), flags)
        }
    })
}

/// Whether a line says anything about its source.
pub(crate) fn names_source(line: &Line) -> bool {
    line.has("source") || (is_reader(line) && NAMES.iter().any(|name| line.has(name)))
}

/// Refuses a command that cannot read a source.
pub(super) fn check_reads(line: &Line) -> Result<(), CliError> {
    if is_reader(line) {
        return Ok(());
    }
    let name = line.path.join(" ");
    let text = format!("a source can only be read, so {name} cannot use it");
    Err(CliError::bad_args(text).hint(format!("These commands can: {}.", READERS.join(", "))))
}

/// Refuses [`SourceFlags`] on a line without a source. The command would read the cluster instead.
pub(super) fn refuse_without_source(line: &Line) -> Result<(), CliError> {
    let opens_other_side = |name: &str| name == "identity" && line.has("from-source");
    let is_unused = |name: &&str| line.has(name) && !opens_other_side(name);
    match NAMES.into_iter().find(is_unused) {
        Some(name) if is_reader(line) => Err(CliError::bad_args(format!(
            "--{name} has no effect without --source"
        ))
        .hint(format!("Add --source, or leave out --{name}"))),
        _ => Ok(()),
    }
}

fn is_reader(line: &Line) -> bool {
    READERS.contains(&line.path.join(" ").as_str())
}
