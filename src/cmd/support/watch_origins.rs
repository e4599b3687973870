//! Adds time, author and cause to the events of a watch.

use std::io::Write;

use jiff::tz::TimeZone;
use quorate_client::{
    Client,
    history::{Origins, read_origins},
};
use quorate_proto::{etcdserverpb::WatchResponse, history::Origin, mvccpb::Event};

use super::{
    error::{CliError, note},
    output::{Output, Row, event_row},
    rows::origin::{Form, author_cells, detail_cells, origin_text, time_in},
};

/// The origins of the replies that are being printed.
pub(crate) struct WatchOrigins {
    /// `None` if the output has no place for origins, or the server has none.
    client: Option<Client>,
    origins: Origins,
    zone: TimeZone,
}

impl WatchOrigins {
    /// Without a client, all origins stay unknown.
    pub(crate) fn new(client: Option<Client>) -> Self {
        Self {
            client,
            origins: Origins::new(),
            zone: TimeZone::system(),
        }
    }

    /// Reads the origins for the next replies. A watch outlives failures, so one is only reported.
    pub(crate) async fn read(&mut self, replies: impl Iterator<Item = &WatchResponse>) {
        self.origins.clear();
        let Some(client) = &self.client else {
            return;
        };
        let events = replies.flat_map(|reply| &reply.events);
        let revisions: Vec<i64> = events.map(revision_of).collect();
        match read_origins(client, revisions).await {
            Ok(Some(origins)) => self.origins = origins,
            Ok(None) => self.client = None,
            Err(error) => note(format_args!(
                "The time and author of the next changes are unknown: {error}"
            )),
        }
    }

    /// Describes the origin of an event for a reader, if it is known.
    pub(crate) fn text(&self, event: &Event) -> Option<String> {
        Some(origin_text(self.of(event)?, &self.zone))
    }

    /// Writes the events of a reply as rows. A reply without events gives no list.
    pub(crate) fn write_rows(
        &self,
        output: &Output,
        out: &mut dyn Write,
        reply: &WatchResponse,
    ) -> Result<(), CliError> {
        if reply.events.is_empty() {
            return Ok(());
        }
        let form = Form::of(output);
        let rows: Vec<_> = reply.events.iter().map(|it| self.row(form, it)).collect();
        output.write_rows(out, &rows)
    }

    fn row(&self, form: Form, event: &Event) -> Row<'static> {
        let origin = self.of(event);
        let mut row = event_row(event);
        row.push(("time", time_in(form, origin, &self.zone)));
        row.extend(author_cells(form, origin));
        if form == Form::Data {
            row.extend(detail_cells(origin));
        }
        row
    }

    fn of(&self, event: &Event) -> Option<&Origin> {
        self.origins.get(&revision_of(event))
    }
}

pub(crate) fn revision_of(event: &Event) -> i64 {
    event.kv.as_ref().map_or(0, |kv| kv.mod_revision)
}
