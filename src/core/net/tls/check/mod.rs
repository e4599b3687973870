//! Diagnosis of TLS files: finds all problems, not only the first one that a handshake would
//! report.

mod authorities;
mod certificates;
mod dates;
mod input;
mod key;
mod report;
mod request;
mod revocation;

use self::{
    authorities::{check_authorities, check_chain},
    certificates::check_certificates,
    dates::{Usable, check_dates},
    input::{read_bundle, read_chain, read_file},
    key::check_key,
    revocation::{check_list_without_bundle, check_revoked},
};
pub use self::{
    dates::relative_time,
    report::{CertificateFacts, Finding, Report},
    request::CheckRequest,
};
use crate::tls::{
    certificate::unix_time,
    files::{KEY, REVOCATIONS},
};

/// Checks the files as of `unix_secs`.
pub fn check(request: &CheckRequest, unix_secs: u64) -> Report {
    let mut report = Report::default();
    let now = unix_secs.cast_signed();
    let chain = read_chain(&mut report, request);
    let bundle = read_bundle(&mut report, request);
    if let Some(key) = &request.key
        && let Some(contents) = read_file(&mut report, key, KEY)
    {
        let cert = chain.as_ref().map(|chain| chain.path.as_path());
        check_key(&mut report, cert, key, &contents);
    }

    // The outcome of a handshake. It is known only with both a certificate and a bundle.
    let mut handshake = None;
    if let Some(chain) = &chain {
        check_certificates(&mut report, request, chain);
        if let Some(bundle) = &bundle {
            handshake = Some(check_chain(&mut report, request, chain, bundle, now));
        }
    }
    if let Some(bundle) = &bundle {
        check_authorities(&mut report, &bundle.path, &bundle.trust);
    }
    if let Some(crl) = &request.crl
        && let Some(contents) = read_file(&mut report, crl, REVOCATIONS)
    {
        match &bundle {
            Some(bundle) => check_revoked(&mut report, crl, &contents, bundle, chain.as_ref()),
            None => check_list_without_bundle(&mut report, request, crl, &contents),
        }
    }
    let usable = Usable {
        authority: bundle.is_some_and(|bundle| bundle.trust.has_valid_authority(unix_time(now))),
        chain: matches!(handshake, Some(Ok(()))),
    };
    check_dates(&mut report, now, usable);

    // A refused certificate must fail the check, even if no finding explains the refusal.
    if report.is_ok()
        && let Some(Err(error)) = handshake
        && let Some(chain) = &chain
    {
        let file = chain.path.display();
        report.error(
            "chain",
            format!("the certificate in {file} is refused: {error}"),
        );
    }
    report
}
