//! `backup verify`.

use std::time::Duration;

use quorate_backup::{CLOCK_SKEW_MILLIS_MAX, Error, Timeline, Verified, format_time, now};
use quorate_client::gotext::{format_duration, human_bytes};
use quorate_tools::reason::Reason;

use super::drill::{Drilled, drill};
use crate::cmd::support::{
    backup::parse_period,
    backup_args::BackupArgs,
    context::Context,
    error::{CliError, Kind, note},
    keys::progress,
    output::{Cell, Output, row},
};

/// Read a whole backup, compare it with the hashes of the cluster, and print its age
///
/// It exits with 1 if an object is damaged, a segment is missing between two others, no snapshot is
/// left, a hash or an author differs, or the newest restore point is older than --max-age. Only --max-age can notice
/// that the newest segments are lost.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    source: BackupArgs,

    /// Fail if the newest restore point is older than this, such as 5m or 1d; an idle cluster gets a new
    /// restore point every 30s
    #[arg(long, value_name = "DURATION", value_parser = parse_period)]
    max_age: Option<Duration>,

    /// Also restore the newest restore point to temporary files, and read all its keys; fails if
    /// several timelines could be meant
    #[arg(long)]
    drill: bool,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let output = &context.output()?;
        output.check_rows()?;
        // The age is that at the listing. Reading the objects can take long.
        let (listed_at, verified) = self
            .source
            .read(async |backup| Ok((now(), backup.verify().await.map_err(with_hint)?)))
            .await?;
        let age_millis = listed_at - verified.newest.times[1];
        let drilled = if self.drill && verified.problems.is_empty() {
            Some(Box::pin(drill(&self.source, &context.global)).await)
        } else {
            None
        };
        let passed = drilled.as_ref().and_then(|drilled| drilled.as_ref().ok());
        print(output, &verified, age_millis, passed)?;
        drilled
            .transpose()
            .map_err(|error| error.wrapped(|text| format!("the drill has failed: {text}")))?;
        if !verified.problems.is_empty() {
            let error = CliError::new(
                Kind::General,
                format!("the backup is damaged:\n{}", verified.problems.join("\n")),
            )
            .because(Reason::Damaged);
            return Err(error.hint(
                "Put the objects back. A restart of `quorate backup run` saves a new snapshot, \
                 for the restore points from then on.",
            ));
        }
        match self.max_age {
            Some(max_age) => check_age(age_millis, max_age),
            None => Ok(()),
        }
    }
}

fn print(
    output: &Output,
    verified: &Verified,
    age_millis: i64,
    drilled: Option<&Drilled>,
) -> Result<(), CliError> {
    let Verified {
        objects,
        bytes,
        hashes,
        hashed_revision,
        newest,
        ended,
        problems,
    } = verified;
    for timeline in ended {
        note(format_args!(
            "Warning: the backup also has the ended timeline {timeline}"
        ));
    }
    let Timeline {
        id,
        revisions: [_, revision],
        times: [_, time],
        ..
    } = *newest;
    let age = whole_seconds(age_millis);
    let compared = match hashes {
        0 => "no hash of the cluster was compared".into(),
        _ => format!("{hashes} of the cluster's hashes agree, up to revision {hashed_revision}"),
    };
    let mut text = format!(
        "Read {objects} objects of {}; {compared}\nThe newest restore point is revision {revision} of \
         {}, {} ago",
        human_bytes(*bytes),
        format_time(time),
        format_duration(age)
    );
    let mut row = row![
        "objects" => *objects,
        "size" => Cell::Size(*bytes as i64),
        "hashes" => *hashes,
        "hashed_revision" => *hashed_revision,
        "timeline" => format!("{id:x}"),
        "newest_revision" => revision,
        "newest_time" => format_time(time),
        "age_seconds" => age.as_secs(),
        "problems" => problems.clone(),
    ];
    if let Some(&Drilled { revision, keys }) = drilled {
        let keys_read = progress::keys(keys);
        text = format!("{text}\nThe drill has restored revision {revision}, and read {keys_read}");
        row.extend(row!["drill_revision" => revision, "drill_keys" => keys]);
    }
    output.result(&text, row)
}

/// Fails if the backup's newest restore point is older than `max_age`, or more than
/// `CLOCK_SKEW_MILLIS_MAX` in the future.
fn check_age(age_millis: i64, max_age: Duration) -> Result<(), CliError> {
    if age_millis < -CLOCK_SKEW_MILLIS_MAX {
        let error = CliError::new(
            Kind::General,
            "the newest restore point is in the future, so its age is unknown",
        )
        .because(Reason::Unhealthy);
        return Err(error
            .hint("Check the clocks of this machine and of the one with `quorate backup run`."));
    }
    if age_millis > max_age.as_millis() as i64 {
        let age = format_duration(whole_seconds(age_millis));
        let text = format!(
            "the newest restore point is {age} old, and --max-age allows {}",
            format_duration(max_age)
        );
        return Err(CliError::new(Kind::General, text)
            .because(Reason::Unhealthy)
            .hint("Check that `quorate backup run` is running, and read its log."));
    }
    Ok(())
}

/// A negative time counts as 0.
fn whole_seconds(millis: i64) -> Duration {
    Duration::from_secs(millis.max(0) as u64 / 1000)
}

/// An ended timeline may have another key than the present one.
fn with_hint(error: Error) -> CliError {
    match error {
        Error::WrongKey(_) | Error::NotEncrypted(_) => CliError::from(error).hint(
            "--identity may be repeated. With --timeline, only one timeline of `backup list` is \
             read.",
        ),
        other => other.into(),
    }
}
