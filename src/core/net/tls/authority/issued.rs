//! Reads the certificates that an authority has issued.

use std::{
    fs,
    net::IpAddr,
    path::{Path, PathBuf},
};

use x509_parser::{extensions::GeneralName, parse_x509_certificate, pem::parse_x509_pem};

use super::{Authority, AuthorityError, Result, Subject, at, now};
use crate::text;

/// A certificate of an authority.
pub struct Issued {
    pub path: PathBuf,
    /// The user of a client, or `quorate-member`.
    pub common_name: String,
    pub(super) serial: Vec<u8>,
    /// Empty for a client.
    pub(super) hosts: Vec<String>,
    has_expired: bool,
}

impl Issued {
    /// Whether it belongs to a member.
    pub fn is_of_member(&self) -> bool {
        !self.hosts.is_empty()
    }

    /// Returns the title of its subject, and the number that a renewal has added to its file.
    pub(super) fn title_and_number(&self) -> (String, u32) {
        let stem = self.path.file_stem().unwrap_or_default().to_string_lossy();
        let renewed = stem.rsplit_once('+');
        let renewed = renewed.and_then(|(title, number)| Some((title, number.parse().ok()?)));
        let (title, number) = renewed.unwrap_or((&stem, 1));
        (title.to_owned(), number)
    }

    pub(super) fn subject(&self) -> Subject {
        Subject {
            title: self.title_and_number().0,
            common_name: self.common_name.clone(),
            hosts: self.hosts.clone(),
        }
    }
}

impl Authority {
    /// Reads a certificate of this authority.
    ///
    /// # Errors
    /// [`AuthorityError::File`] if it cannot be read, and [`AuthorityError::NotIssued`] if it is
    /// something else, or the certificate of the authority itself.
    pub fn read_issued(&self, path: &Path) -> Result<Issued> {
        let file = fs::read(path).map_err(at(path))?;
        self.parse_issued(path, &file)
            .ok_or_else(|| AuthorityError::NotIssued(path.into()))
    }

    /// Returns the certificates in its folder that have not expired, in the order of their paths.
    ///
    /// # Errors
    /// [`AuthorityError::File`] if the folder or a certificate in it cannot be read.
    pub fn unexpired(&self) -> Result<Vec<Issued>> {
        let mut all = Vec::new();
        for entry in fs::read_dir(&self.dir).map_err(at(&self.dir))? {
            let path = entry.map_err(at(&self.dir))?.path();
            if path.extension().is_some_and(|extension| extension == "pem") {
                let file = fs::read(&path).map_err(at(&path))?;
                all.extend(self.parse_issued(&path, &file).filter(|it| !it.has_expired));
            }
        }
        all.sort_by(|one, other| one.path.cmp(&other.path));
        Ok(all)
    }

    fn parse_issued(&self, path: &Path, file: &[u8]) -> Option<Issued> {
        let (_, pem) = parse_x509_pem(&text::decode(file)).ok()?;
        let (_, certificate) = parse_x509_certificate(&pem.contents).ok()?;
        let issuer = certificate
            .issuer()
            .iter_common_name()
            .next()?
            .as_str()
            .ok()?;
        if issuer != self.name() || certificate.is_ca() {
            return None;
        }
        let names = certificate.subject_alternative_name().ok()?;
        let names = names.iter().flat_map(|names| &names.value.general_names);
        let common_name = certificate
            .subject()
            .iter_common_name()
            .next()?
            .as_str()
            .ok()?;
        Some(Issued {
            path: path.into(),
            common_name: common_name.to_owned(),
            serial: certificate.raw_serial().to_vec(),
            hosts: names.filter_map(host_of).collect(),
            has_expired: certificate.validity().not_after.to_datetime() <= now(),
        })
    }
}

fn host_of(name: &GeneralName<'_>) -> Option<String> {
    match name {
        GeneralName::DNSName(name) => Some((*name).to_owned()),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
            let address = v4.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from));
            Some(address.ok()?.to_string())
        }
        _ => None,
    }
}
