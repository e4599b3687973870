//! The row that `ls` and `tree` print for a key or a directory.

use quorate_tools::keys::children::Child;

use crate::cmd::support::output::{Cell, Row, row};

pub(crate) fn child_row(child: &Child) -> Row<'static> {
    let kind = if child.is_directory { "dir" } else { "key" };
    row!["name" => Cell::Key(child.path.clone()), "type" => kind, "keys" => child.keys]
}
