//! Prints revisions, with a row for each change.

use jiff::{Timestamp, tz::TimeZone};
use quorate_proto::mvccpb::{KeyValue, event::EventType};
use quorate_tools::keys::history::Revision;

use crate::cmd::support::{
    error::{CliError, note},
    output::{Cell, Decode, List, Output, Row, event_cell, row},
    rows::origin::{Form, author_cells, detail_cells, time_in},
};

/// A table shortens a revision with more changes than this.
const TABLE_CHANGES_MAX: usize = 10;
/// It then shows this many of them.
const TABLE_CHANGES_SHOWN: usize = 3;

pub(super) struct Printer<'o> {
    output: &'o Output,
    /// `None` while no row waits for the end of its list.
    list: Option<List<'o>>,
    form: Form,
    zone: TimeZone,
    shows_keys: bool,
    has_shortened: bool,
}

impl<'o> Printer<'o> {
    pub(super) fn new(output: &'o Output, shows_keys: bool) -> Self {
        Self {
            output,
            list: None,
            form: Form::of(output),
            zone: TimeZone::system(),
            shows_keys,
            has_shortened: false,
        }
    }

    pub(super) fn push(&mut self, revision: &Revision) -> Result<(), CliError> {
        let changes = &revision.changes[..];
        let is_long = self.form == Form::Table && changes.len() > TABLE_CHANGES_MAX;
        let shown = if is_long {
            TABLE_CHANGES_SHOWN
        } else {
            changes.len()
        };
        let (shown, rest) = changes.split_at(shown);
        for kv in shown {
            let value = (kv.version != 0).then(|| Cell::Value(kv.value.clone()));
            let key = Cell::Key(kv.key.clone());
            self.push_row(revision, kv, key, value.unwrap_or(Cell::NULL))?;
        }
        for event in [EventType::Put, EventType::Delete] {
            let mut omitted = rest.iter().filter(|kv| event_of(kv) == event);
            if let Some(kv) = omitted.next() {
                let count = format!("({} more)", 1 + omitted.count());
                self.push_row(revision, kv, count.into(), Cell::NULL)?;
                self.has_shortened = true;
            }
        }
        Ok(())
    }

    /// Prints the waiting rows as a complete list, as a stream does for each response.
    pub(super) fn flush(&mut self) -> Result<(), CliError> {
        self.list.take().map_or(Ok(()), List::end)
    }

    pub(super) fn end(self) -> Result<(), CliError> {
        self.list.unwrap_or_else(|| self.output.list()).end()?;
        if self.has_shortened {
            note("To list all keys of a large revision, add -o plain.");
        }
        Ok(())
    }

    /// Adds the row of a change. Scripts rely on the order of the first columns of a single key.
    fn push_row(
        &mut self,
        revision: &Revision,
        kv: &KeyValue,
        key: Cell,
        value: Cell,
    ) -> Result<(), CliError> {
        let origin = revision.origin.as_ref();
        let recorded = time_in(self.form, origin, &self.zone);
        let time = match origin {
            Some(_) if self.form != Form::Data => recorded.clone(),
            _ => time_of_object(kv).map_or_else(|| recorded.clone(), Cell::from),
        };
        let mut row: Row<'static> =
            row!["revision" => revision.number, "event" => event_cell(event_of(kv))];
        row.extend(self.shows_keys.then_some(("key", key)));
        let author = author_cells(self.form, origin);
        if self.form == Form::Table {
            row.extend([row!["time" => time], author, row!["value" => value]].concat());
        } else {
            row.extend(row!["version" => kv.version, "time" => time, "value" => value]);
            row.extend(author);
        }
        if self.form == Form::Data {
            row.push(("recorded_time", recorded));
            row.extend(detail_cells(origin));
        }
        let list = self.list.get_or_insert_with(|| self.output.list());
        list.push(row)
    }
}

/// A deletion has version 0.
fn event_of(kv: &KeyValue) -> EventType {
    match kv.version {
        0 => EventType::Delete,
        _ => EventType::Put,
    }
}

/// Returns the latest time of change that a Kubernetes object names, or `None` for other values.
fn time_of_object(kv: &KeyValue) -> Option<String> {
    let object = Decode::K8s.data(&kv.value);
    let changes = object["metadata"]["managedFields"]
        .as_array()
        .into_iter()
        .flatten()
        .map(|entry| &entry["time"]);
    let creation = (kv.version == 1).then(|| &object["metadata"]["creationTimestamp"]);
    let times = changes
        .chain(creation)
        .chain([&object["spec"]["renewTime"]]);
    times
        .filter_map(|time| time.as_str()?.parse::<Timestamp>().ok())
        .max()
        .map(|time| format!("{time:.0}"))
}
