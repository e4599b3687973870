//! Checks the TLS flags and makes the TLS settings of the client port and the peer port.

use std::path::{Path, PathBuf};

use thiserror::Error;

use super::{settings::Settings, urls};
use quorate_core::{
    config::{ListenAddress, ListenUrl, ServerConfig, UrlAddress},
    security::tls::{AutoTls, ClientTlsSettings, IdentityFiles, Protocols, TlsError, TlsSettings, TlsVersion},
};

/// Folder of generated certificates, below the data directory, as in etcd.
const GENERATED_CLIENT: [&str; 2] = ["fixtures", "client"];
const GENERATED_PEER: [&str; 2] = ["fixtures", "peer"];

/// An error in these flags.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum TlsFlagError {
    #[error("--{given} needs --{missing} too")]
    Incomplete { given: String, missing: String },
    #[error("--{prefix}client-cert-auth needs --{prefix}trusted-ca-file to verify client certificates")]
    NoAuthority { prefix: &'static str },
    #[error(
        "--peer-auto-tls creates a self-signed certificate, but --peer-client-cert-auth, --peer-trusted-ca-file and \
         --peer-crl-file require certificates signed by a CA; remove these flags or --peer-auto-tls"
    )]
    AutoAndAuthority,
    #[error("--{prefix}cert-allowed-cn and --{prefix}cert-allowed-hostname exclude each other; leave one out")]
    TwoKindsOfNames { prefix: &'static str },
    #[error("--self-signed-cert-validity must be from 1 to {YEARS_MAX}")]
    Validity,
    #[error(transparent)]
    Protocols(#[from] TlsError),
}

/// Dates after the year 9999 cannot be encoded in a certificate. This limit is well below.
const YEARS_MAX: i128 = 1000;

/// The TLS settings of the client port and the peer port.
pub fn settings(
    settings: &Settings,
    server: &ServerConfig,
    warnings: &mut Vec<String>,
) -> Result<(TlsSettings, TlsSettings), TlsFlagError> {
    let protocols = protocols(settings, warnings)?;
    let listening = [&server.listen_client, &server.listen_client_http, &server.listen_metrics];
    let client_urls: Vec<&ListenUrl> = listening.into_iter().flatten().collect();
    let peer_urls: Vec<&ListenUrl> = server.listen_peer.iter().collect();
    let mut client = port_settings(settings, "", &client_urls, &protocols, warnings)?;
    let mut peer = port_settings(settings, "peer-", &peer_urls, &protocols, warnings)?;
    client.auto =
        auto(settings, ("auto-tls", &GENERATED_CLIENT), server, &client_urls, &server.advertise_client_urls, &client, warnings)?;
    peer.auto = auto(
        settings,
        ("peer-auto-tls", &GENERATED_PEER),
        server,
        &peer_urls,
        &server.initial_advertise_peer_urls,
        &peer,
        warnings,
    )?;
    if peer.auto.is_some() && (peer.demands_certificates() || peer.crl.is_some()) {
        return Err(TlsFlagError::AutoAndAuthority);
    }
    for (prefix, urls, tls) in [("", &client_urls, &client), ("peer-", &peer_urls, &peer)] {
        if urls.iter().any(|url| url.tls) && tls.client_cert_auth && tls.ca.is_none() {
            return Err(TlsFlagError::NoAuthority { prefix });
        }
        warn_of_plain_urls(prefix, urls, tls, warnings);
        warn_of_unused_names(prefix, urls, tls, warnings);
    }
    if server_name_by_domain(server) && peer.ca.is_none() {
        peer.server_name = Some(settings.text("discovery-srv"));
    }
    Ok((client, peer))
}

/// The TLS settings for connections to a discovery service.
pub fn discovery(settings: &Settings) -> Result<ClientTlsSettings, TlsFlagError> {
    Ok(ClientTlsSettings {
        identity: identity(settings, "discovery-cert", "discovery-key")?,
        ca: path(settings, "discovery-cacert"),
        server_name: None,
        skip_verify: settings.bool("discovery-insecure-skip-tls-verify"),
        protocols: Protocols::default(),
    })
}

/// Whether endpoints of a discovery service without a scheme use TLS.
pub fn discovery_by_default(settings: &Settings) -> bool {
    let files = ["discovery-cert", "discovery-key", "discovery-cacert"];
    !settings.bool("discovery-insecure-transport") || files.iter().any(|flag| !settings.text(flag).is_empty())
}

/// The TLS settings of one port. If none of its URLs uses TLS, errors in the flags become warnings,
/// as in etcd.
fn port_settings(
    settings: &Settings,
    prefix: &'static str,
    urls: &[&ListenUrl],
    protocols: &Protocols,
    warnings: &mut Vec<String>,
) -> Result<TlsSettings, TlsFlagError> {
    let flag = |name: &str| format!("{prefix}{name}");
    // Flags about the clients of a port have another prefix.
    let client_prefix = client_prefix(prefix);
    let allowed = |what: &str| settings.list(&format!("{client_prefix}cert-allowed-{what}"));
    let (allowed_cns, mut allowed_hostnames) = (allowed("cn"), allowed("hostname"));
    let is_secured = urls.iter().any(|url| url.tls);
    let mut warn_if_plain = |error: TlsFlagError| {
        if is_secured {
            return Err(error);
        }
        warnings.push(format!("{error}; that has no effect yet, as nothing is served with TLS there"));
        Ok(())
    };
    if !allowed_cns.is_empty() && !allowed_hostnames.is_empty() {
        warn_if_plain(TlsFlagError::TwoKindsOfNames { prefix: client_prefix })?;
        allowed_hostnames.clear();
    }
    let shown = match identity(settings, &flag("cert-file"), &flag("key-file")) {
        Err(half) => warn_if_plain(half).map(|()| None)?,
        Ok(identity) => identity,
    };
    Ok(TlsSettings {
        identity: shown,
        client_identity: identity(settings, &flag("client-cert-file"), &flag("client-key-file"))?,
        ca: path(settings, &flag("trusted-ca-file")),
        crl: path(settings, &format!("{client_prefix}crl-file")),
        client_cert_auth: settings.bool(&flag("client-cert-auth")),
        allowed_cns,
        allowed_hostnames,
        skip_client_san: !prefix.is_empty() && settings.bool("peer-skip-client-san-verification"),
        auto: None,
        server_name: None,
        protocols: protocols.clone(),
    })
}

fn path(settings: &Settings, flag: &str) -> Option<PathBuf> {
    Some(settings.text(flag)).filter(|path| !path.is_empty()).map(PathBuf::from)
}

fn identity(settings: &Settings, cert_flag: &str, key_flag: &str) -> Result<Option<IdentityFiles>, TlsFlagError> {
    match (path(settings, cert_flag), path(settings, key_flag)) {
        (Some(cert), Some(key)) => Ok(Some(IdentityFiles { cert, key })),
        (None, None) => Ok(None),
        (Some(_), None) => Err(TlsFlagError::Incomplete { given: cert_flag.to_owned(), missing: key_flag.to_owned() }),
        (None, Some(_)) => Err(TlsFlagError::Incomplete { given: key_flag.to_owned(), missing: cert_flag.to_owned() }),
    }
}

fn auto(
    settings: &Settings,
    (flag, place): (&str, &[&str]),
    server: &ServerConfig,
    listening: &[&ListenUrl],
    advertised: &[String],
    tls: &TlsSettings,
    warnings: &mut Vec<String>,
) -> Result<Option<AutoTls>, TlsFlagError> {
    if !settings.bool(flag) {
        return Ok(None);
    }
    if tls.identity.is_some() {
        warnings.push(format!("--{flag} has no effect: a certificate is configured"));
        return Ok(None);
    }
    let years = settings.number("self-signed-cert-validity");
    let validity_years = u32::try_from(years).ok().filter(|_| (1..=YEARS_MAX).contains(&years)).ok_or(TlsFlagError::Validity)?;
    let mut hosts = vec!["localhost".to_owned()];
    hosts.extend(listening.iter().filter_map(|url| match &url.address {
        ListenAddress::Tcp(address) => Some(address.ip().to_string()),
        ListenAddress::Unix(_) => None,
    }));
    hosts.extend(advertised.iter().filter_map(|url| match urls::parse(url).ok()?.address {
        UrlAddress::Tcp { host, .. } => Some(host),
        UrlAddress::Unix(_) => None,
    }));
    hosts.sort();
    hosts.dedup();
    let dir = place.iter().fold(server.data_dir.clone(), |dir, name| dir.join(Path::new(name)));
    Ok(Some(AutoTls { dir, hosts, validity_years }))
}

/// Warns of URLs without TLS although TLS flags are set.
fn warn_of_plain_urls(prefix: &str, urls: &[&ListenUrl], tls: &TlsSettings, warnings: &mut Vec<String>) {
    for url in urls.iter().filter(|url| !url.tls) {
        if tls.can_serve() {
            let url = &url.text;
            warnings.push(format!(
                "{url} is served without TLS, though --{prefix}cert-file or --{prefix}auto-tls is set; https:// would use it"
            ));
        }
        if tls.demands_certificates() {
            let url = &url.text;
            warnings.push(format!("{url} is served without TLS, so no certificate is required there"));
        }
    }
}

/// The prefix of the flags about the clients of a port.
fn client_prefix(prefix: &'static str) -> &'static str {
    if prefix.is_empty() { "client-" } else { prefix }
}

/// Warns of allowed names without authorities: then no client certificate is requested, so the
/// names have no effect.
fn warn_of_unused_names(prefix: &'static str, urls: &[&ListenUrl], tls: &TlsSettings, warnings: &mut Vec<String>) {
    let has_names = !tls.allowed_cns.is_empty() || !tls.allowed_hostnames.is_empty();
    if has_names && tls.ca.is_none() && urls.iter().any(|url| url.tls) {
        let client_prefix = client_prefix(prefix);
        warnings.push(format!(
            "--{client_prefix}cert-allowed-cn and --{client_prefix}cert-allowed-hostname have no effect without --{prefix}trusted-ca-file: \
             no certificate is required"
        ));
    }
}

/// Whether the members' certificates are issued for the discovery domain instead of their own
/// names. Source: etcd.
fn server_name_by_domain(server: &ServerConfig) -> bool {
    matches!(server.cluster_source, quorate_core::config::ClusterSource::Srv(_))
        && server.initial_advertise_peer_urls.iter().any(|url| url.starts_with("https://"))
}

fn protocols(settings: &Settings, warnings: &mut Vec<String>) -> Result<Protocols, TlsFlagError> {
    let version = |flag: &str| match settings.text(flag).as_str() {
        "TLS1.2" => Some(TlsVersion::Tls12),
        "TLS1.3" => Some(TlsVersion::Tls13),
        _ => None,
    };
    let protocols = Protocols {
        min: version("tls-min-version").unwrap_or_default(),
        max: version("tls-max-version"),
        cipher_suites: settings.list("cipher-suites"),
    };
    for suite in protocols.check()? {
        warnings.push(format!("--cipher-suites: {suite} is insecure and is ignored"));
    }
    Ok(protocols)
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use super::*;
    use crate::cmd::serve::config::server_config;

    fn plan(args: &[&str]) -> Result<(ServerConfig, Vec<String>), String> {
        let settings = Settings::from_args(&args.iter().map(OsString::from).collect::<Vec<_>>()).unwrap().0;
        let mut warnings = Vec::new();
        server_config(&settings, &mut warnings).map(|server| (server, warnings)).map_err(|error| error.to_string())
    }

    const PEER: [&str; 3] = [
        "--listen-peer-urls=https://127.0.0.1:1",
        "--initial-advertise-peer-urls=https://127.0.0.1:1",
        "--initial-cluster=default=https://127.0.0.1:1",
    ];
    const HTTPS: [&str; 2] = ["--listen-client-urls=https://127.0.0.1:1", "--advertise-client-urls=https://db.example:1"];

    #[test]
    fn files_versions_and_names_reach_the_server() {
        let (server, warnings) = plan(&[
            HTTPS[0],
            HTTPS[1],
            "--cert-file=c",
            "--key-file=k",
            "--trusted-ca-file=ca",
            "--client-crl-file=crl",
            "--client-cert-auth",
            "--client-cert-allowed-hostname=a,b",
            "--tls-min-version=TLS1.3",
            "--peer-cert-allowed-cn=m",
            "--host-whitelist=db.example",
        ])
        .unwrap();
        let tls = &server.client_tls;
        assert_eq!(tls.identity, Some(IdentityFiles { cert: "c".into(), key: "k".into() }));
        assert_eq!((tls.ca.clone(), tls.crl.clone()), (Some("ca".into()), Some("crl".into())));
        assert!(tls.client_cert_auth);
        assert_eq!(tls.allowed_hostnames, ["a", "b"]);
        assert_eq!(tls.protocols.min, TlsVersion::Tls13);
        assert_eq!(server.peer_tls.allowed_cns, ["m"]);
        assert_eq!(server.host_whitelist, ["db.example"]);
        assert_eq!(warnings, [""; 0]);
    }

    #[test]
    fn incomplete_and_contradicting_flags_are_refused() {
        for (args, text) in [
            (&[HTTPS[0], HTTPS[1], "--cert-file=c"][..], "--cert-file needs --key-file too"),
            (&[PEER[0], PEER[1], PEER[2], "--peer-key-file=k"], "--peer-key-file needs --peer-cert-file too"),
            (&[HTTPS[0], HTTPS[1], "--auto-tls", "--client-cert-auth"], "--client-cert-auth needs --trusted-ca-file"),
            (&["--peer-auto-tls", "--peer-trusted-ca-file=c"], "--peer-auto-tls creates a self-signed certificate"),
            (&[PEER[0], PEER[1], PEER[2], "--peer-cert-allowed-cn=a", "--peer-cert-allowed-hostname=b"], "exclude each other"),
            (
                &[HTTPS[0], HTTPS[1], "--client-cert-allowed-cn=a", "--client-cert-allowed-hostname=b"],
                "--client-cert-allowed-cn and",
            ),
            (&["--auto-tls", "--self-signed-cert-validity=0"], "--self-signed-cert-validity must be from 1"),
            (&["--cipher-suites=NONE"], "there is no TLS cipher suite \"NONE\""),
            (&["--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"], "above the maximum"),
        ] {
            let error = plan(args).unwrap_err();
            assert!(error.contains(text), "{args:?}: {error}");
        }
    }

    /// Both versions of etcd start with such flags.
    #[test]
    fn incomplete_flags_without_tls_cause_warnings() {
        for (args, text) in [
            (&["--cert-file=c"][..], "--cert-file needs --key-file too; that has no effect yet"),
            (&["--peer-key-file=k"], "--peer-key-file needs --peer-cert-file too; that has no effect yet"),
            (&["--peer-cert-allowed-cn=a", "--peer-cert-allowed-hostname=b"], "exclude each other"),
        ] {
            let (_, warnings) = plan(args).unwrap();
            assert!(warnings[0].contains(text), "{args:?}: {warnings:?}");
        }
    }

    #[test]
    fn empty_min_version_means_default() {
        let (server, _) = plan(&["--tls-min-version="]).unwrap();
        assert_eq!(server.client_tls.protocols.min, TlsVersion::Tls12);
    }

    #[test]
    fn flags_without_effect_cause_warnings() {
        let tls = [HTTPS[0], HTTPS[1], "--cert-file=c", "--key-file=k", "--client-cert-allowed-hostname=a"];
        let (_, warnings) = plan(&tls).unwrap();
        assert!(warnings[0].contains("--client-cert-allowed-hostname have no effect without --trusted-ca-file"), "{warnings:?}");
        let (_, warnings) = plan(&["--cert-file=c", "--key-file=k", "--trusted-ca-file=ca"]).unwrap();
        assert!(warnings[0].contains("http://localhost:2379 is served without TLS, though --cert-file"), "{warnings:?}");
        assert!(warnings[1].contains("no certificate is required"), "{warnings:?}");
    }

    #[test]
    fn generated_certificate_covers_listened_and_advertised_hosts() {
        let (server, _) = plan(&[HTTPS[0], HTTPS[1], "--auto-tls", "--data-dir=d"]).unwrap();
        let auto = server.client_tls.auto.unwrap();
        assert_eq!(auto.hosts, ["127.0.0.1", "db.example", "localhost"]);
        assert_eq!((auto.dir, auto.validity_years), ("d/fixtures/client".into(), 1));
    }
}
