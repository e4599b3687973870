//! `cert revoke`: adds certificates to the revocation list, and says how to put it into force.

use std::{collections::BTreeSet, path::PathBuf, process::ExitCode};

use quorate_net::tls::authority::{Authority, Issued};

use crate::cmd::support::{
    error::{CliError, Kind, note},
    output,
};

/// Revoke certificates of the authority of `cert init`
///
/// They are added to revoked.crl in its folder. Members load a new copy of that file without a
/// restart, but need --client-crl-file and --peer-crl-file once. Without certificates, the command
/// writes an empty list, so that these flags can be set in advance.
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
}

impl Args {
    pub(crate) fn run(self) -> Result<ExitCode, CliError> {
        let authority = Authority::open(&self.dir)?;
        let certificates = self.select(&authority)?;
        let list = authority.revoke(&certificates)?;
        for certificate in &certificates {
            output::line(&format!("Revoked {}", certificate.path.display()))?;
        }
        note(format_args!(
            "Copy {} to every member, as the file of --client-crl-file and --peer-crl-file.",
            list.display()
        ));

        let (members, clients): (Vec<_>, Vec<_>) =
            certificates.iter().partition(|it| it.is_of_member());
        let names: BTreeSet<_> = clients.iter().map(|client| &client.common_name).collect();
        for name in names {
            note(format_args!(
                "Open connections stay. End them afterwards with `quorate client close --name {name}`."
            ));
        }
        if !members.is_empty() {
            note(
                "Give the member a new certificate first, or remove it with `quorate member remove`.",
            );
        }
        Ok(ExitCode::SUCCESS)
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
                return Err(
                    CliError::new(Kind::General, problem).hint("Name the file of the certificate.")
                );
            }
            selected.extend(of_client);
        }
        Ok(selected)
    }
}
