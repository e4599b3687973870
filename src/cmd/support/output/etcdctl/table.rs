//! `table`: members and endpoints in a box.

use std::io::{self, Write};

use console::{Alignment, Style};

use super::{
    columns::{self, Rows},
    format::unsupported,
    reply::{Printer, Reply},
};
use crate::cmd::support::{
    error::CliError,
    output::grid::{Frame, Text, title, widen, write_row},
};

const BOX: Frame = Frame {
    left: "│ ",
    gap: " │ ",
    right: " │",
    padded_width_max: usize::MAX,
};

/// The printer of etcdctl's format `table`.
pub(crate) struct Table;

impl Printer for Table {
    fn print(&self, out: &mut dyn Write, reply: Reply<'_>) -> Result<(), CliError> {
        let written = match reply {
            Reply::MemberList(reply) => write_box(out, columns::members(reply)),
            Reply::Health(list) => write_box(out, columns::health(list)),
            Reply::Status(list) => write_box(out, columns::status(list)),
            Reply::HashKv(list) => write_box(out, columns::hashes(list)),
            Reply::FileStatus(status) => write_box(out, columns::file_status(status)),
            Reply::FileHash(hash) => write_box(out, columns::file_hash(hash)),
            _ => return Err(unsupported("table")),
        };
        Ok(written?)
    }
}

/// Writes etcdctl's table: a box around all rows, centred titles, and cells aligned to the right.
fn write_box<const N: usize>(out: &mut dyn Write, list: Rows<N>) -> io::Result<()> {
    let titles = list.titles.map(|name| Text {
        text: title(name),
        style: Style::new(),
        align: Alignment::Center,
    });
    let cell = |text| Text {
        text,
        style: Style::new(),
        align: Alignment::Right,
    };
    let rows: Vec<[Text; N]> = list.rows.into_iter().map(|row| row.map(cell)).collect();
    let mut widths = [0; N];
    rows.iter()
        .chain([&titles])
        .for_each(|row| widen(&mut widths, row));
    let rule = |junction| widths.map(|width| "─".repeat(width + 2)).join(junction);
    writeln!(out, "┌{}┐", rule("┬"))?;
    write_row(out, &titles, &widths, &BOX)?;
    if !rows.is_empty() {
        writeln!(out, "├{}┤", rule("┼"))?;
    }
    rows.iter()
        .try_for_each(|row| write_row(out, row, &widths, &BOX))?;
    writeln!(out, "└{}┘", rule("┴"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::support::output::etcdctl::samples::*;

    #[test]
    fn titles_are_centred_and_cells_are_on_the_right() {
        let text = printed(&Table, Reply::HashKv(&hashes()));
        let expected = "\
┌──────────┬────────────┬───────────────┐
│ ENDPOINT │    HASH    │ HASH REVISION │
├──────────┼────────────┼───────────────┤
│      a:2 │ 1084519789 │             7 │
└──────────┴────────────┴───────────────┘
";
        assert_eq!(text, expected);
    }

    #[test]
    fn an_odd_space_stands_behind_the_title() {
        let text = printed(&Table, Reply::MemberList(&members()));
        assert!(text.contains("│ STATUS  │"), "{text}");
        assert!(text.contains("│ started │"), "{text}");
    }

    #[test]
    fn a_list_of_nothing_has_titles_only() {
        let expected = "\
┌──────────┬──────┬───────────────┐
│ ENDPOINT │ HASH │ HASH REVISION │
└──────────┴──────┴───────────────┘
";
        assert_eq!(printed(&Table, Reply::HashKv(&[])), expected);
    }

    #[test]
    fn replies_without_rows_are_refused() {
        assert_eq!(
            refused(&Table, Reply::Put(&put())),
            "table not supported as output format"
        );
    }
}
