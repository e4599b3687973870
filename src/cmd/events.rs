//! `events`: lists what has happened to the cluster.

use std::{ops::RangeInclusive, time::Duration};

use clap::builder::PossibleValuesParser;
use jiff::tz::TimeZone;
use quorate_client::{Client, history::list_events};
use quorate_proto::history::{ClusterEvent, ListEventsResponse};

use super::support::{
    args::time::Time,
    context::{Context, Session},
    error::{CliError, Kind, note},
    output::Output,
    rows::{
        events::{KINDS, event_row, fold_compactions, kind_name},
        origin::{Form, is_named},
    },
};

/// The pause between two requests of `--follow`.
const FOLLOW_INTERVAL: Duration = Duration::from_millis(500);
/// Rows of a table without `--last` and `--since`.
const TABLE_ROWS_MAX: usize = 50;
const NOT_CURRENT: &str =
    "This member has no quorum, or is behind. Other members may have newer events.";

/// List what has happened to the cluster, with time and author
///
/// The cluster keeps the last 256 events of each kind, also through compactions and native snapshots.
/// The author "cluster" stands for the members themselves. A table shows the last 50 events, and joins
/// repeated compactions unless --kind is given.
///
/// With authentication on, it needs the role root. It needs no quorum, and --source reads the data
/// directory of a stopped member.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Args {
    /// Only the events from this time on, such as 14:02 or 1h
    #[arg(long, value_name = "TIME")]
    since: Option<Time>,

    /// Only the events up to this time
    #[arg(long, value_name = "TIME")]
    until: Option<Time>,

    /// Only the events by this user, certificate or address
    #[arg(long, value_name = "NAME")]
    author: Option<String>,

    /// Only the events of these kinds
    #[arg(long, value_name = "KIND", value_delimiter = ',')]
    #[arg(value_parser = PossibleValuesParser::new(KINDS.map(|(_, name)| name)))]
    kind: Vec<String>,

    /// Only the last events
    #[arg(short = 'n', long, value_name = "COUNT")]
    last: Option<usize>,

    /// Then wait for further events
    #[arg(short, long, conflicts_with = "until")]
    follow: bool,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let session = &context.session()?;
        let Session { client, output } = session;
        output.check_rows()?;
        if self.author.as_deref() == Some("") {
            return Err(CliError::bad_args("--author must not be empty"));
        }
        if self.follow && context.source.is_some() {
            return Err(CliError::bad_args(
                "a source never changes, so it cannot be followed",
            ));
        }
        let mut reply = events_after(client, 0).await?;
        let period = self.period(reply.now_millis)?;
        let mut events = std::mem::take(&mut reply.events);
        events.retain(|event| self.selects(event, &period));

        let is_for_person = output.is_for_person();
        if is_for_person && self.kind.is_empty() {
            events = fold_compactions(&events);
        }
        let default_limit = (is_for_person && self.since.is_none()).then_some(TABLE_ROWS_MAX);
        let limit = self.last.or(default_limit).unwrap_or(usize::MAX);
        let older = events.len().saturating_sub(limit);
        print(output, &events[older..], self.follow)?;
        if older > 0 && self.last.is_none() {
            note(format_args!(
                "{older} older events are left out. Use --since or --last."
            ));
        } else if events.is_empty() && !self.follow && !output.has_layout() {
            note("No events");
        }
        if !reply.is_current {
            note(NOT_CURRENT);
        }
        if self.follow {
            self.follow(session, &period, reply).await?;
        }
        Ok(())
    }

    /// Prints the events after those of `previous`, until a request fails.
    async fn follow(
        &self,
        Session { client, output }: &Session,
        period: &RangeInclusive<u64>,
        previous: ListEventsResponse,
    ) -> Result<(), CliError> {
        let mut seen = previous.last_number;
        let mut was_current = previous.is_current;
        loop {
            tokio::time::sleep(FOLLOW_INTERVAL).await;
            let mut reply = events_after(client, seen).await?;
            if reply.is_current && reply.last_number < seen {
                let text = "the cluster was restored, and has lost events that were shown";
                return Err(CliError::new(Kind::Interrupted, text).hint("Run the command again."));
            }
            reply.events.retain(|event| self.selects(event, period));
            print(output, &reply.events, true)?;
            if was_current && !reply.is_current {
                note(NOT_CURRENT);
            }
            was_current = reply.is_current;
            // The next answer may come from a member that is behind.
            seen = seen.max(reply.last_number);
        }
    }

    /// Returns the selected times. A duration counts from the present of the cluster.
    fn period(&self, now_millis: u64) -> Result<RangeInclusive<u64>, CliError> {
        let millis = |time: &Option<Time>, default| match time {
            Some(time) => time
                .millis_in_cluster(now_millis.cast_signed())
                .map(i64::cast_unsigned)
                .map_err(CliError::bad_args),
            None => Ok(default),
        };
        let period = millis(&self.since, 0)?..=millis(&self.until, u64::MAX)?;
        if period.is_empty() {
            return Err(CliError::bad_args("--since is later than --until"));
        }
        Ok(period)
    }

    fn selects(&self, event: &ClusterEvent, period: &RangeInclusive<u64>) -> bool {
        let has_kind = self.kind.is_empty() || self.kind.iter().any(|it| it == kind_name(event));
        let is_by = |name| {
            event
                .requester
                .as_ref()
                .is_some_and(|it| is_named(it, name))
        };
        has_kind && period.contains(&event.millis) && self.author.as_deref().is_none_or(is_by)
    }
}

async fn events_after(client: &Client, number: u64) -> Result<ListEventsResponse, CliError> {
    list_events(client, number).await?.ok_or_else(|| {
        CliError::new(Kind::Unsupported, "this server records no events").hint(
            "Events are recorded neither by etcd, nor by Quorate 0.1, nor in etcd mode before \
             `quorate migrate finish`. A proxy with --namespace does not pass them on.",
        )
    })
}

fn print(output: &Output, events: &[ClusterEvent], is_following: bool) -> Result<(), CliError> {
    // Each part would print an empty list.
    if is_following && events.is_empty() {
        return Ok(());
    }
    let (form, zone) = (Form::of(output), TimeZone::system());
    let rows = events.iter().map(|event| event_row(event, form, &zone));
    output.rows(&rows.collect::<Vec<_>>())
}
