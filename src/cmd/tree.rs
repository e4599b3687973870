//! `tree`: draws the tree of keys.

use std::ffi::OsString;

use console::style;
use quorate_tools::keys::children::Children;

use super::support::{
    context::Session,
    error::CliError,
    key,
    keys::children::child_row,
    output::{self, row},
    point::Point,
};

/// Draw the keys below a prefix as a tree, with counts
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Directory to draw; the final / is optional
    prefix: Option<OsString>,

    /// Number of levels to show
    #[arg(
        short = 'L',
        long,
        value_name = "N",
        default_value = "32",
        value_parser = clap::value_parser!(u8).range(1..),
    )]
    depth: u8,

    /// Revision or time to read at, 0 for the newest
    #[arg(long, value_name = "REVISION", default_value = "0")]
    rev: Point,
}

impl Args {
    pub(crate) async fn run(self, Session { client, output }: &Session) -> Result<(), CliError> {
        let root = Children::of_directory(
            client,
            &key::bytes(self.prefix.unwrap_or_default()),
            self.rev.revision(client).await?,
        )
        .await?;
        let name = |name: &[u8]| {
            if name.is_empty() {
                ".".to_owned()
            } else {
                output.decode().display_key(name)
            }
        };
        if !output.has_layout() {
            output::styled_line(&directory_label(
                &name(&root.prefix),
                root.scan.count as i64,
            ))?;
        }
        let mut list = output.list();
        // The directories from the root to the current one, each with the indentation of its lines.
        let mut levels = vec![(root, String::new())];
        while let Some((level, indent)) = levels.last_mut() {
            let Some((child, children)) = level.next_with_children().await? else {
                levels.pop();
                continue;
            };
            let (branch, below) = if level.scan.peek().await?.is_some() {
                ("├── ", "│   ")
            } else {
                ("└── ", "    ")
            };
            let below = format!("{indent}{below}");
            if output.has_layout() {
                list.push([child_row(&child), row!["depth" => levels.len()]].concat())?;
            } else {
                let name = name(&child.path[level.prefix.len()..]);
                let label = if child.is_directory {
                    directory_label(&name, child.keys)
                } else {
                    name
                };
                output::styled_line(&format!("{indent}{branch}{label}"))?;
            }
            if let Some(children) = children
                && levels.len() < usize::from(self.depth)
            {
                levels.push((children, below));
            }
        }
        list.end()
    }
}

fn directory_label(name: &str, keys: i64) -> String {
    format!("{} ({keys})", style(name).cyan())
}
