//! `table`: members and endpoints in a box.

use std::io::{self, Write};

use comfy_table::{CellAlignment, ContentLineStyle, LineStyle, TableStyle};
use console::{Alignment, pad_str};

use super::{
    columns::{self, Rows},
    format::unsupported,
    reply::{Printer, Reply},
};
use crate::{PrintError, table::title};

/// The lines of the box. No line stands between two rows.
const BOX: TableStyle = TableStyle::new()
    .top_border(LineStyle::new('┌', '─', '┬', '┐'))
    .header_lines(ContentLineStyle::new('│', '│', '│'))
    .content_lines(ContentLineStyle::new('│', '│', '│'))
    .bottom_border(LineStyle::new('└', '─', '┴', '┘'));
/// The line between the titles and the first row.
const BELOW_TITLES: LineStyle = LineStyle::new('├', '─', '┼', '┤');

/// The printer of etcdctl's format `table`.
pub(crate) struct Table;

impl Printer for Table {
    fn print(&self, out: &mut dyn Write, reply: Reply<'_>) -> Result<(), PrintError> {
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
    let titles = list.titles.map(title);
    let mut table = comfy_table::Table::new();
    table.load_style(BOX).set_header(titles.clone());
    table.add_rows(list.rows);
    if !table.is_empty() {
        table.load_style(BOX.header_separator(BELOW_TITLES));
    }
    // etcdctl puts an odd space behind a title, and the library would put it in front.
    let widths = table.column_max_content_widths();
    let centred = |(title, width): (&String, u16)| {
        pad_str(title, width.into(), Alignment::Center, None).into_owned()
    };
    table.set_header(titles.iter().zip(widths).map(centred));
    for column in table.column_iter_mut() {
        column.set_cell_alignment(CellAlignment::Right);
    }
    writeln!(out, "{table}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcdctl::samples::*;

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
