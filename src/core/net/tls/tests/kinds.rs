//! Compares the verdict on certificates of many kinds with Go's. `testdata/kinds/main.go` creates
//! them and records the verdicts.

use std::{collections::BTreeSet, time::Duration};

use base64::{Engine, prelude::BASE64_STANDARD};
use rustls::pki_types::{CertificateDer, UnixTime};
use serde::Deserialize;

use crate::tls::{
    PeerCertificate, Protocols,
    certificate::{Purpose, ValidityPeriod},
    files::Contents,
    trust::Trust,
};

#[derive(Deserialize)]
struct Recorded {
    now: u64,
    certificates: Vec<String>,
    kinds: Vec<Kind>,
    hosts: Vec<Host>,
}

#[derive(Deserialize)]
struct Kind {
    name: String,
    /// Indexes into `certificates`.
    bundle: Vec<usize>,
    chain: Vec<usize>,
    /// Whether Go accepts the chain from a server, and from a client.
    serves: bool,
    calls: bool,
}

/// A certificate for `names`; addresses begin with `=`.
#[derive(Deserialize)]
struct Host {
    names: Vec<String>,
    host: String,
    valid: bool,
}

/// Accepted by Go, but refused here. `docs/differences-from-etcd.md` has the reasons.
const REFUSED: &[&str] = &[
    // Weak keys.
    "ECDSA-SHA256 by P-224",
    "ECDSA-SHA256 by P-224, CA:TRUE",
    "SHA256-RSA by RSA 1024",
    "SHA256-RSA by RSA 1024, CA:TRUE",
    "SHA256-RSA by RSA 2047",
    "SHA256-RSA by RSA 2047, CA:TRUE",
    // Policies that an authority requires or maps.
    "critical demand for policies that is met",
    "ordinary demand for policies that is met",
    "critical mapping of policies",
    "ordinary mapping of policies",
    // Name constraints, with a certificate that webpki cannot parse.
    "permitted name that fits, below it CA:TRUE",
    "permitted name that fits, of an intermediate, below it CA:TRUE",
    "excluded name that does not fit, below it CA:TRUE",
    "excluded name that does not fit, of an intermediate, below it CA:TRUE",
];

/// Refused by Go, but accepted by webpki. A trusted authority has signed each of them, and none has
/// more rights than it may.
const ACCEPTED: &[&str] = &[
    "a negative serial number",
    "critical extension that is unknown, of the authority",
    "ordinary demand for policies that is not met",
];

fn recorded() -> Recorded {
    serde_json::from_str(include_str!("../testdata/kinds/kinds.json")).unwrap()
}

#[test]
fn certificates_of_every_kind_get_the_same_verdict_as_in_go() {
    let Recorded {
        now,
        certificates,
        kinds,
        ..
    } = recorded();
    let now = UnixTime::since_unix_epoch(Duration::from_secs(now));
    let algorithms = Protocols::default()
        .provider()
        .signature_verification_algorithms
        .all;
    let der =
        |at: &usize| CertificateDer::from(BASE64_STANDARD.decode(&certificates[*at]).unwrap());
    let mut refused = BTreeSet::new();
    let mut accepted = BTreeSet::new();
    for kind in &kinds {
        let pem = |at: &usize| {
            format!(
                "-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n",
                certificates[*at]
            )
        };
        let pem = kind.bundle.iter().map(pem).collect::<Vec<_>>().concat();
        let path = "bundle.pem".as_ref();
        let trust = Trust::read(&Contents::of_file(path, pem.as_bytes()), path);
        let chain: Vec<_> = kind.chain.iter().map(der).collect();
        for (purpose, by_go) in [
            (Purpose::ServerAuth, kind.serves),
            (Purpose::ClientAuth, kind.calls),
        ] {
            let verdict = match &trust {
                Ok(trust) => trust
                    .verify_chain(
                        &chain[0],
                        &chain[1..],
                        purpose,
                        now,
                        ValidityPeriod::Enforced,
                        algorithms,
                    )
                    .map_err(|error| error.to_string()),
                Err(error) => Err(error.to_string()),
            };
            match (verdict, by_go) {
                (Err(error), true) => {
                    println!("refused: {}: {error}", kind.name);
                    refused.insert(&*kind.name);
                }
                (Ok(()), false) => drop(accepted.insert(&*kind.name)),
                _ => {}
            }
        }
    }
    assert!(kinds.len() > 200);
    assert_eq!(
        accepted,
        ACCEPTED.iter().copied().collect(),
        "accepted here, and refused by Go"
    );
    assert_eq!(
        refused,
        REFUSED.iter().copied().collect(),
        "refused here, and accepted by Go"
    );
}

#[test]
fn host_names_match_as_in_go() {
    for Host { names, host, valid } in recorded().hosts {
        let (addresses, dns_names): (Vec<_>, Vec<_>) =
            names.iter().partition(|name| name.starts_with('='));
        let certificate = PeerCertificate {
            common_name: "".into(),
            dns_names: dns_names.into_iter().cloned().collect(),
            ip_addresses: addresses
                .into_iter()
                .map(|name| name[1..].parse().unwrap())
                .collect(),
        };
        assert_eq!(
            certificate.is_valid_for(&host),
            valid,
            "{names:?} for {host:?}"
        );
    }
}
