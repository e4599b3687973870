//! `cert init` and `cert issue`: make certificates, and print the flags that use them.

use std::{path::PathBuf, process::ExitCode};

use quorate_escape::shell_word;
use quorate_net::tls::authority::{Authority, AuthorityError, Subject};

use crate::cmd::support::{
    error::{CliError, Kind, note},
    output,
};

// A doc comment here would replace the help texts of both commands.
#[derive(clap::Args, Debug)]
pub(crate) struct Args {
    /// Host name or IP address of each member
    #[arg(value_name = "HOST", value_delimiter = ',')]
    hosts: Vec<String>,
    /// Make a certificate for a client that acts as this user; may be repeated
    #[arg(long, value_name = "NAME")]
    client: Vec<String>,
    /// Make the members' certificates valid for this name too; may be repeated
    #[arg(long, value_name = "HOST")]
    alias: Vec<String>,
    /// Folder of the authority and the certificates
    #[arg(long, value_name = "DIR", default_value = "certs")]
    dir: PathBuf,
    /// Let the certificates expire after this many days, or with the authority
    #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(u16).range(1..))]
    days: u16,
}

impl Args {
    pub(crate) fn init(mut self) -> Result<ExitCode, CliError> {
        if self.hosts.is_empty() {
            return Err(CliError::bad_args("name the host of each member"));
        }
        if self.client.is_empty() {
            self.client.push("root".into());
        }
        let subjects = self.subjects()?;
        self.issue_all(&Authority::create(&self.dir)?, &subjects)?;
        note("Use https:// in all URLs. Keep ca.key safe: only `quorate cert` needs it.");
        Ok(ExitCode::SUCCESS)
    }

    pub(crate) fn issue(self) -> Result<ExitCode, CliError> {
        let subjects = self.subjects()?;
        if subjects.is_empty() {
            return Err(CliError::bad_args(
                "name the host of a member, or give --client",
            ));
        }
        self.issue_all(&Authority::open(&self.dir)?, &subjects)?;
        Ok(ExitCode::SUCCESS)
    }

    fn subjects(&self) -> Result<Vec<Subject>, AuthorityError> {
        let members = self
            .hosts
            .iter()
            .map(|host| Subject::member(host, &self.alias));
        let clients = self.client.iter().map(|name| Subject::client(name));
        members.chain(clients).collect()
    }

    fn issue_all(&self, authority: &Authority, subjects: &[Subject]) -> Result<(), CliError> {
        for subject in subjects {
            let mut flags = Vec::new();
            for (name, value) in authority.issue(subject, self.days)? {
                let value = shell_word(&value);
                flags.push(format!("--{name}={value}"));
            }
            output::line(&format!("# {}\n{}", subject.title, flags.join(" ")))?;
        }
        Ok(())
    }
}

impl From<AuthorityError> for CliError {
    fn from(error: AuthorityError) -> Self {
        let kind = match error {
            AuthorityError::Host(_) | AuthorityError::Client(_) => Kind::BadArgs,
            AuthorityError::File(..) | AuthorityError::Exists(_) => Kind::Io,
            _ => Kind::General,
        };
        Self::new(kind, error.to_string())
    }
}
