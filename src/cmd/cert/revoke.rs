//! `cert revoke`: adds certificates to the revocation list, and reports where it is not in force.

use std::{path::PathBuf, process::ExitCode};

use quorate_client::{Client, Options};
use quorate_command_line::Line;
use quorate_net::tls::authority::{Authority, Issued};
use quorate_tools::reason::Reason;
use quorate_tools::revocation::{Gap, Survey, survey};

use crate::cmd::support::{
    client::resolve,
    error::{CliError, Kind, note},
    output,
    runtime::runtime,
};

/// Revoke certificates of the authority of `cert init`
///
/// They are added to revoked.crl in its folder. Members load a new copy of that file without a
/// restart, and end the connections with these certificates. They need --client-crl-file and
/// --peer-crl-file once. Without certificates, the command writes an empty list, so that these flags
/// can be set in advance.
///
/// The command then names each member that does not use the list. With --endpoints or --context, the
/// exit code is 7 until all members use it.
#[derive(clap::Args, Debug)]
pub(crate) struct Args {
    /// Certificates to revoke
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Revoke all certificates in the folder that act as this user; may be repeated
    #[arg(long, value_name = "NAME")]
    client: Vec<String>,
    /// Folder of the authority and the certificates
    #[arg(long, value_name = "DIR", default_value = "certs")]
    dir: PathBuf,
    /// Addresses of one or more members, separated by commas; by default those of other commands
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    endpoints: Vec<String>,
    /// Take the endpoints from this context; see `quorate help context`
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
    /// Connect with the certificate of this client
    #[arg(long, value_name = "NAME", default_value = "root")]
    connect_as: String,
}

impl Args {
    pub(crate) fn run(self) -> Result<ExitCode, CliError> {
        let authority = Authority::open(&self.dir)?;
        let certificates = self.select(&authority)?;
        let is_first_list = !authority.has_list();
        let list = authority.revoke(&certificates)?;
        if is_first_list {
            note(format_args!(
                "This list is new. If the members already use one, copy theirs over {}, and run \
                 this command again.",
                list.display()
            ));
        }
        for certificate in &certificates {
            output::line(&format!("Revoked {}", certificate.path.display()))?;
        }
        if certificates.iter().any(Issued::is_of_member) {
            note(
                "Give the member a new certificate first, or remove it with `quorate member remove`.",
            );
        }
        let has_endpoints = !self.endpoints.is_empty() || self.context.is_some();
        let is_preparation = certificates.is_empty() && !has_endpoints;
        if !is_preparation && self.report(&authority) {
            return Ok(ExitCode::SUCCESS);
        }
        note(format_args!(
            "Copy {} to every member, as the file of --client-crl-file and --peer-crl-file.",
            list.display()
        ));
        note("Then check the members with `quorate cert revoke --endpoints LIST`.");
        Ok(if has_endpoints {
            Kind::Unmet.code().into()
        } else {
            ExitCode::SUCCESS
        })
    }

    /// Names the members that may accept a revoked certificate. Returns whether there are none.
    fn report(&self, authority: &Authority) -> bool {
        let found = match self.ask_members(authority) {
            Ok(found) => found,
            Err(error) => {
                note(format_args!(
                    "The list may not be in force, because no member could be asked: {error}"
                ));
                return false;
            }
        };
        for (member, gap) in &found.gaps {
            note(match gap {
                Gap::NoList(flag) => format!(
                    "Not in force: {member} does not read a revocation list. Restart it with {flag}."
                ),
                Gap::OtherList(flag) => format!(
                    "Not in force: {member} does not report this list as the file of {flag}."
                ),
                Gap::Unknown(problem) => format!("Not checked: {member}: {problem}"),
            });
        }
        if found.gaps.is_empty() {
            note("The list is in force at all members with data.");
        }
        if let Some(witness) = found.witness {
            note(format_args!(
                "The witness {witness} cannot be checked. It needs the list too."
            ));
        }
        found.gaps.is_empty()
    }

    fn ask_members(&self, authority: &Authority) -> Result<Survey, CliError> {
        let mut line = Line::default();
        if !self.endpoints.is_empty() {
            let list = self.endpoints.join(",");
            line.flags.push(("endpoints".to_owned(), list.into()));
        }
        if let Some(name) = &self.context {
            line.flags.push(("context".to_owned(), name.into()));
        }
        let mut options = Options::new(resolve::endpoints_for_tool(&mut line)?);
        options.tls_by_default = true;
        options.fails_fast = true;
        options.tls.ca = Some(self.dir.join("ca.pem"));
        options.tls.identity = authority.files_of_client(&self.connect_as)?;
        let client = Client::new(options)?;
        let digest = authority.list_digest()?;
        Ok(runtime()?.block_on(survey(&client, &authority.name(), &digest))?)
    }

    fn select(&self, authority: &Authority) -> Result<Vec<Issued>, CliError> {
        let mut selected = Vec::new();
        for file in &self.files {
            selected.push(authority.read_issued(file)?);
        }
        for name in &self.client {
            let mut of_client = authority.unexpired()?;
            of_client.retain(|issued| !issued.is_of_member() && issued.common_name == *name);
            if of_client.is_empty() {
                let problem = format!(
                    "{} has no valid certificate of the client {name:?}",
                    self.dir.display()
                );
                return Err(CliError::new(Kind::General, problem)
                    .because(Reason::NotFound)
                    .hint("Name the file of the certificate."));
            }
            selected.extend(of_client);
        }
        Ok(selected)
    }
}
