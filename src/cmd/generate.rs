//! `generate`: writes the completion scripts, the manual pages and `docs/cli.md`.

use super::{
    Personality, completion, definitions,
    error::{CliError, Kind},
    help,
};
use clap::{Command, Parser, Subcommand};
use std::{fs, path::Path, process::ExitCode};

/// File names with their contents.
type Files = Vec<(String, Vec<u8>)>;

/// Write completion scripts, manual pages or docs
#[derive(Debug, Parser)]
#[command(name = "generate", subcommand_required = false, disable_help_subcommand = true)]
pub struct Cli {
    #[command(subcommand)]
    what: What,
}

#[derive(Debug, Subcommand)]
enum What {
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
    /// # Errors
    /// The directory cannot be written: exit code 6.
    pub fn run(self) -> Result<ExitCode, CliError> {
        match self.what {
            What::Completions { directory } => write(Path::new(&directory), &completions())?,
            What::Docs { directory } => write(Path::new(&directory), &vec![("cli.md".into(), reference().into())])?,
            What::Man { directory } => write(Path::new(&directory), &manual()?)?,
        }
        Ok(ExitCode::SUCCESS)
    }
}

fn write(directory: &Path, files: &Files) -> Result<(), CliError> {
    let failed = |path: &Path, error: std::io::Error| {
        CliError::caused(Kind::Io, anyhow::Error::new(error).context(format!("cannot write {}", path.display())))
    };
    fs::create_dir_all(directory).map_err(|error| failed(directory, error))?;
    for (name, content) in files {
        let path = directory.join(name);
        fs::write(&path, content).map_err(|error| failed(&path, error))?;
    }
    Ok(())
}

fn completions() -> Files {
    completion::SHELLS.map(|shell| (shell.file.to_owned(), shell.script.into())).into()
}

fn reference() -> String {
    let mut root = definitions(Personality::Quorate);
    root.build();
    help::reference::markdown(&root)
}

/// One page for the program, and one for each command and subcommand.
fn manual() -> Result<Files, CliError> {
    let mut files = Files::new();
    let mut root = definitions(Personality::Quorate);
    root.build();
    pages(root, None, &mut files)?;
    Ok(files)
}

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
    let page = clap_mangen::Man::new(command.name(name.clone()).display_name(name.clone())).source("quorate").manual("Quorate");
    let mut text = Vec::new();
    page.render(&mut text)?;
    files.push((format!("{name}.1"), text));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    fn compare(directory: &str, files: Files) {
        let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join(directory);
        let names: BTreeSet<_> = files.iter().map(|(name, _)| name.clone()).collect();
        let present: BTreeSet<_> =
            fs::read_dir(&directory).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        assert_eq!(names, present, "run `quorate generate` for {}", directory.display());
        for (name, content) in files {
            let text = String::from_utf8(content).unwrap();
            let committed = fs::read_to_string(directory.join(&name)).unwrap();
            assert!(text == committed, "{name} is stale: run `quorate generate` for {}", directory.display());
        }
    }

    #[test]
    fn committed_reference_is_current() {
        let committed = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/cli.md")).unwrap();
        assert!(committed == reference(), "run `quorate generate docs docs`");
    }

    #[test]
    fn committed_completions_are_current() {
        compare("completions", completions());
    }

    #[test]
    fn committed_manual_pages_are_current() {
        compare("man", manual().unwrap());
    }
}
