//! `--by-author`: counts the changes of each author and cause.

use std::{cmp::Reverse, collections::BTreeMap};

use jiff::tz::TimeZone;
use quorate_proto::history::Origin;
use quorate_tools::keys::history::Revision;

use crate::cmd::support::{
    error::CliError,
    output::{Cell, Output, row},
    rows::origin::{Form, author_cells, cause_name, requester_cells, requester_text, time_in},
};

/// The counts by author and cause. `None` stands for unknown origins.
#[derive(Default)]
pub(super) struct Authors(BTreeMap<Option<(String, &'static str)>, Tally>);

#[derive(Default)]
struct Tally {
    puts: u64,
    deletes: u64,
    /// The longest beginning that all changed keys share.
    prefix: Vec<u8>,
    first: Option<Origin>,
    last: Option<Origin>,
}

impl Authors {
    pub(super) fn count(&mut self, revision: &Revision) {
        let origin = revision.origin.as_ref();
        let group = origin.map(|it| (requester_text(it.requester.as_ref()), cause_name(it)));
        let tally = self.0.entry(group).or_insert_with(|| Tally {
            prefix: revision.changes[0].key.to_vec(),
            first: origin.cloned(),
            ..Tally::default()
        });
        tally.last = origin.cloned();
        for kv in &revision.changes {
            match kv.version {
                0 => tally.deletes += 1,
                _ => tally.puts += 1,
            }
            let pairs = tally.prefix.iter().zip(&kv.key);
            let shared = pairs.take_while(|(ours, theirs)| ours == theirs).count();
            tally.prefix.truncate(shared);
        }
    }

    pub(super) fn print(self, output: &Output) -> Result<(), CliError> {
        let form = Form::of(output);
        let zone = TimeZone::system();
        let mut tallies = Vec::from_iter(self.0.into_values());
        tallies.sort_by_key(|tally| Reverse(tally.puts + tally.deletes));
        let mut list = output.list();
        for tally in tallies {
            let first = tally.first.as_ref();
            let mut row = author_cells(form, first);
            row.extend(row![
                "puts" => tally.puts,
                "deletes" => tally.deletes,
                "first" => time_in(form, first, &zone),
                "last" => time_in(form, tally.last.as_ref(), &zone),
                "prefix" => Cell::Key(tally.prefix.into()),
            ]);
            if form == Form::Data {
                row.extend(requester_cells(first.and_then(|it| it.requester.as_ref())));
            }
            list.push(row)?;
        }
        list.end()
    }
}
