//! `generate`: writes the completion scripts, the manual pages, `docs/cli.md` and
//! `docs/openapi.json`.

use std::{fs, path::Path, process::ExitCode};

use clap::{Command, Parser, Subcommand};

use super::{
    completion, help,
    support::error::{CliError, Kind},
};

/// File names with their contents.
type Files = Vec<(String, Vec<u8>)>;

/// Write completion scripts, manual pages or docs
#[derive(Debug, Parser)]
#[command(
    name = "generate",
    subcommand_required = false,
    disable_help_subcommand = true
)]
pub(crate) struct Cli {
    #[command(subcommand)]
    what: What,
}

#[derive(Debug, Subcommand)]
enum What {
    /// Update all generated files in a checkout of Quorate's source
    ///
    /// These are completions/, man/, docs/cli.md and docs/openapi.json. Manual pages of commands
    /// that no longer exist are deleted.
    All {
        /// Root directory of the checkout
        #[arg(id = "DIR")]
        directory: String,
    },
    /// Write the completion scripts of all shells
    Completions {
        /// Directory to write to, created if it is missing
        #[arg(id = "DIR")]
        directory: String,
    },
    /// Write cli.md, the reference of all commands
    Docs {
        /// Directory to write to, created if it is missing
        #[arg(id = "DIR")]
        directory: String,
    },
    /// Write a manual page for each command
    Man {
        /// Directory to write to, created if it is missing
        #[arg(id = "DIR")]
        directory: String,
    },
}

impl Cli {
    /// Writes the files for `root`, the definition of all commands.
    ///
    /// # Errors
    /// The directory cannot be written: exit code 6.
    pub(crate) fn run(self, mut root: Command) -> Result<ExitCode, CliError> {
        root.build();
        let root = &root;
        match self.what {
            What::All { directory } => update_checkout(Path::new(&directory), root)?,
            What::Completions { directory } => write(Path::new(&directory), &completions())?,
            What::Docs { directory } => write(Path::new(&directory), &vec![reference(root)])?,
            What::Man { directory } => write(Path::new(&directory), &manual(root)?)?,
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// Returns all generated files of the repository, by directory.
fn all(root: &Command) -> Result<[(&'static str, Files); 3], CliError> {
    let docs = vec![
        reference(root),
        (
            "openapi.json".into(),
            quorate_core::openapi_document().into(),
        ),
    ];
    Ok([
        ("completions", completions()),
        ("docs", docs),
        ("man", manual(root)?),
    ])
}

fn update_checkout(checkout: &Path, root: &Command) -> Result<(), CliError> {
    let man = checkout.join("man");
    for entry in fs::read_dir(&man).map_err(CliError::of_file(&man))? {
        let path = entry?.path();
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        if name.starts_with("quorate-") && path.extension() == Some("1".as_ref()) {
            fs::remove_file(&path).map_err(CliError::of_file(&path))?;
        }
    }
    all(root)?
        .iter()
        .try_for_each(|(directory, files)| write(&checkout.join(directory), files))
}

fn write(directory: &Path, files: &Files) -> Result<(), CliError> {
    let failed = |path: &Path, error: std::io::Error| {
        CliError::caused(
            Kind::Io,
            anyhow::Error::new(error).context(format!("cannot write {}", path.display())),
        )
    };
    fs::create_dir_all(directory).map_err(|error| failed(directory, error))?;
    for (name, content) in files {
        let path = directory.join(name);
        fs::write(&path, content).map_err(|error| failed(&path, error))?;
    }
    Ok(())
}

fn completions() -> Files {
    completion::SHELLS
        .map(|shell| (shell.file.to_owned(), shell.script.into()))
        .into()
}

fn reference(root: &Command) -> (String, Vec<u8>) {
    ("cli.md".into(), help::reference::markdown(root).into())
}

/// One page for the program, and one for each command and subcommand.
fn manual(root: &Command) -> Result<Files, CliError> {
    let mut files = Files::new();
    pages(root.clone(), None, &mut files)?;
    Ok(files)
}

/// Adds the man pages of `command` and its subcommands to `files`. Skips hidden commands.
fn pages(command: Command, parent: Option<&str>, files: &mut Files) -> Result<(), CliError> {
    if command.is_hide_set() {
        return Ok(());
    }
    let name = match parent {
        Some(parent) => format!("{parent}-{}", command.get_name()),
        None => command.get_name().to_owned(),
    };
    for sub in command.get_subcommands() {
        pages(sub.clone(), Some(&name), files)?;
    }
    // clap_mangen prints no description for an option that the short help leaves out.
    let command = command.mut_args(|arg| arg.hide_short_help(false));
    let page = clap_mangen::Man::new(command.name(name.clone()).display_name(name.clone()))
        .source("quorate")
        .manual("Quorate");
    let mut text = Vec::new();
    page.render(&mut text)?;
    files.push((format!("{name}.1"), text));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::definitions;
    use quorate_command_line::Personality;

    const REMEDY: &str = "run `cargo run -- generate all .`";

    fn root() -> Command {
        let mut root = definitions(Personality::Quorate);
        root.build();
        root
    }

    #[test]
    fn committed_files_are_current() {
        for (directory, files) in all(&root()).unwrap() {
            let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(directory);
            for (name, content) in &files {
                let is_current =
                    fs::read(path.join(name)).is_ok_and(|committed| committed == *content);
                assert!(is_current, "{directory}/{name} is stale: {REMEDY}");
            }
            // Only docs/ also has files that are written by hand.
            if directory != "docs" {
                assert_eq!(
                    fs::read_dir(path).unwrap().count(),
                    files.len(),
                    "{directory}/ has obsolete files: {REMEDY}"
                );
            }
        }
    }

    #[test]
    fn manual_describes_every_option() {
        for (name, page) in manual(&root()).unwrap() {
            // An entry has a line with the option, and then its description.
            for entry in String::from_utf8(page).unwrap().split("\n.TP\n").skip(1) {
                let description = entry.lines().nth(1).unwrap_or_default();
                assert!(!description.is_empty(), "{name}: {entry}");
            }
        }
    }

    #[test]
    fn update_deletes_only_obsolete_manual_pages() {
        let checkout = tempfile::tempdir().unwrap();
        let man = checkout.path().join("man");
        write(
            &man,
            &vec![
                ("quorate-old.1".into(), Vec::new()),
                ("other.1".into(), Vec::new()),
            ],
        )
        .unwrap();
        update_checkout(checkout.path(), &root()).unwrap();
        assert_eq!(
            ["quorate-old.1", "other.1", "quorate-put.1"].map(|name| man.join(name).exists()),
            [false, true, true]
        );
    }
}
