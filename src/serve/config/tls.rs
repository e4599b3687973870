//! Checks the TLS flags and makes the TLS settings of the client port and the peer port.

use quorate_core::config::{ListenAddress, ListenUrl, ServerConfig, UrlAddress};
use quorate_net::tls::{
    AutoTls, ClientTlsSettings, IdentityFiles, Protocols, TlsSettings, TlsVersion,
};

use crate::{
    error::TlsFlagError,
    flags::{self, List, OptionalPath, TypedFlag},
    settings::Settings,
    urls,
};

/// The flags that exist both for the client port and for the peer port.
struct PortFlags {
    cert: &'static TypedFlag<OptionalPath>,
    key: &'static TypedFlag<OptionalPath>,
    client_cert: &'static TypedFlag<OptionalPath>,
    client_key: &'static TypedFlag<OptionalPath>,
    ca: &'static TypedFlag<OptionalPath>,
    crl: &'static TypedFlag<OptionalPath>,
    client_cert_auth: &'static TypedFlag<bool>,
    allowed_cn: &'static TypedFlag<List>,
    allowed_hostname: &'static TypedFlag<List>,
    auto: &'static TypedFlag<bool>,
    /// The folder of generated certificates below the data directory, as in etcd.
    auto_dir: &'static str,
}

const CLIENT_PORT: PortFlags = PortFlags {
    cert: flags::CERT_FILE,
    key: flags::KEY_FILE,
    client_cert: flags::CLIENT_CERT_FILE,
    client_key: flags::CLIENT_KEY_FILE,
    ca: flags::TRUSTED_CA_FILE,
    crl: flags::CLIENT_CRL_FILE,
    client_cert_auth: flags::CLIENT_CERT_AUTH,
    allowed_cn: flags::CLIENT_CERT_ALLOWED_CN,
    allowed_hostname: flags::CLIENT_CERT_ALLOWED_HOSTNAME,
    auto: flags::AUTO_TLS,
    auto_dir: "fixtures/client",
};

const PEER_PORT: PortFlags = PortFlags {
    cert: flags::PEER_CERT_FILE,
    key: flags::PEER_KEY_FILE,
    client_cert: flags::PEER_CLIENT_CERT_FILE,
    client_key: flags::PEER_CLIENT_KEY_FILE,
    ca: flags::PEER_TRUSTED_CA_FILE,
    crl: flags::PEER_CRL_FILE,
    client_cert_auth: flags::PEER_CLIENT_CERT_AUTH,
    allowed_cn: flags::PEER_CERT_ALLOWED_CN,
    allowed_hostname: flags::PEER_CERT_ALLOWED_HOSTNAME,
    auto: flags::PEER_AUTO_TLS,
    auto_dir: "fixtures/peer",
};

/// The TLS settings of the client port and the peer port.
pub(crate) fn settings(
    settings: &Settings,
    server: &ServerConfig,
    warnings: &mut Vec<String>,
) -> Result<(TlsSettings, TlsSettings), TlsFlagError> {
    let protocols = protocols(settings, warnings)?;
    let listening = [
        &server.listen_client,
        &server.listen_client_http,
        &server.listen_metrics,
    ];
    let client_urls: Vec<&ListenUrl> = listening.into_iter().flatten().collect();
    let peer_urls: Vec<&ListenUrl> = server.listen_peer.iter().collect();
    let mut client = port_settings(settings, &CLIENT_PORT, &client_urls, &protocols, warnings)?;
    let mut peer = port_settings(settings, &PEER_PORT, &peer_urls, &protocols, warnings)?;
    peer.skip_client_san = settings.get(flags::PEER_SKIP_CLIENT_SAN_VERIFICATION);
    client.auto = auto(
        settings,
        &CLIENT_PORT,
        server,
        &client_urls,
        &server.advertise_client_urls,
        &client,
        warnings,
    )?;
    peer.auto = auto(
        settings,
        &PEER_PORT,
        server,
        &peer_urls,
        &server.initial_advertise_peer_urls,
        &peer,
        warnings,
    )?;
    if peer.auto.is_some() && (peer.demands_certificates() || peer.crl.is_some()) {
        return Err(TlsFlagError::AutoAndAuthority);
    }
    for (port, urls, tls) in [
        (&CLIENT_PORT, &client_urls, &client),
        (&PEER_PORT, &peer_urls, &peer),
    ] {
        let serves_tls = urls.iter().any(|url| url.tls);
        if serves_tls && tls.client_cert_auth && tls.ca.is_none() {
            return Err(TlsFlagError::NoAuthority {
                auth: port.client_cert_auth.name,
                ca: port.ca.name,
            });
        }
        warn_of_plain_urls(port, urls, tls, warnings);
        warn_of_unused_names(port, urls, tls, warnings);
    }
    if server_name_by_domain(server) && peer.ca.is_none() {
        peer.server_name = Some(settings.get(flags::DISCOVERY_SRV));
    }
    Ok((client, peer))
}

/// The TLS settings for connections to a discovery service.
pub(crate) fn discovery(settings: &Settings) -> Result<ClientTlsSettings, TlsFlagError> {
    Ok(ClientTlsSettings {
        identity: identity(settings, flags::DISCOVERY_CERT, flags::DISCOVERY_KEY)?,
        ca: settings.get(flags::DISCOVERY_CACERT),
        server_name: None,
        skip_verify: settings.get(flags::DISCOVERY_INSECURE_SKIP_TLS_VERIFY),
        protocols: Protocols::default(),
    })
}

/// Whether endpoints of a discovery service without a scheme use TLS.
pub(crate) fn discovery_by_default(settings: &Settings) -> bool {
    let files = [
        flags::DISCOVERY_CERT,
        flags::DISCOVERY_KEY,
        flags::DISCOVERY_CACERT,
    ];
    !settings.get(flags::DISCOVERY_INSECURE_TRANSPORT)
        || files.iter().any(|flag| settings.get(*flag).is_some())
}

/// The TLS settings of one port. If none of its URLs uses TLS, errors in the flags become warnings,
/// as in etcd.
fn port_settings(
    settings: &Settings,
    port: &PortFlags,
    urls: &[&ListenUrl],
    protocols: &Protocols,
    warnings: &mut Vec<String>,
) -> Result<TlsSettings, TlsFlagError> {
    let allowed_cns = settings.get(port.allowed_cn);
    let mut allowed_hostnames = settings.get(port.allowed_hostname);
    let is_secured = urls.iter().any(|url| url.tls);
    let mut warn_if_plain = |error: TlsFlagError| {
        if is_secured {
            return Err(error);
        }
        warnings.push(format!(
            "{error}; that has no effect yet, as nothing is served with TLS there"
        ));
        Ok(())
    };
    if !allowed_cns.is_empty() && !allowed_hostnames.is_empty() {
        warn_if_plain(TlsFlagError::TwoKindsOfNames {
            cn: port.allowed_cn.name,
            hostname: port.allowed_hostname.name,
        })?;
        allowed_hostnames.clear();
    }
    let server_identity = match identity(settings, port.cert, port.key) {
        Err(incomplete) => {
            warn_if_plain(incomplete)?;
            None
        }
        Ok(identity) => identity,
    };
    Ok(TlsSettings {
        identity: server_identity,
        client_identity: identity(settings, port.client_cert, port.client_key)?,
        ca: settings.get(port.ca),
        crl: settings.get(port.crl),
        client_cert_auth: settings.get(port.client_cert_auth),
        allowed_cns,
        allowed_hostnames,
        protocols: protocols.clone(),
        ..TlsSettings::default()
    })
}

/// Reads the flags of a certificate and its key, which must be given together.
fn identity(
    settings: &Settings,
    cert: &TypedFlag<OptionalPath>,
    key: &TypedFlag<OptionalPath>,
) -> Result<Option<IdentityFiles>, TlsFlagError> {
    match (settings.get(cert), settings.get(key)) {
        (Some(cert), Some(key)) => Ok(Some(IdentityFiles { cert, key })),
        (None, None) => Ok(None),
        (Some(_), None) => Err(TlsFlagError::Incomplete {
            given: cert.name,
            missing: key.name,
        }),
        (None, Some(_)) => Err(TlsFlagError::Incomplete {
            given: key.name,
            missing: cert.name,
        }),
    }
}

/// Returns the settings of a self-signed certificate, if the port is to generate one.
fn auto(
    settings: &Settings,
    port: &PortFlags,
    server: &ServerConfig,
    listening: &[&ListenUrl],
    advertised: &[String],
    tls: &TlsSettings,
    warnings: &mut Vec<String>,
) -> Result<Option<AutoTls>, TlsFlagError> {
    if !settings.get(port.auto) {
        return Ok(None);
    }
    if tls.identity.is_some() {
        warnings.push(format!(
            "--{} has no effect: a certificate is configured",
            port.auto.name
        ));
        return Ok(None);
    }
    let years = settings.get(flags::SELF_SIGNED_CERT_VALIDITY);
    if years == 0 {
        return Err(TlsFlagError::Validity);
    }
    let validity_years = u32::try_from(years).unwrap_or(u32::MAX);
    let mut hosts = vec!["localhost".to_owned()];
    hosts.extend(listening.iter().filter_map(|url| match &url.address {
        ListenAddress::Tcp(address) => Some(address.ip().to_string()),
        ListenAddress::Unix(_) => None,
    }));
    hosts.extend(
        advertised
            .iter()
            .filter_map(|url| match urls::parse(url).ok()?.address {
                UrlAddress::Tcp { host, .. } => Some(host),
                UrlAddress::Unix(_) => None,
            }),
    );
    hosts.sort();
    hosts.dedup();
    Ok(Some(AutoTls {
        dir: server.data_dir.join(port.auto_dir),
        hosts,
        validity_years,
    }))
}

/// Warns of URLs without TLS although TLS flags are set.
fn warn_of_plain_urls(
    port: &PortFlags,
    urls: &[&ListenUrl],
    tls: &TlsSettings,
    warnings: &mut Vec<String>,
) {
    for url in urls.iter().filter(|url| !url.tls) {
        if tls.can_serve() {
            let url = &url.text;
            let cert = port.cert.name;
            let auto = port.auto.name;
            warnings.push(format!(
                "{url} is served without TLS, though --{cert} or --{auto} is \
                set; https:// would use it"
            ));
        }
        if tls.demands_certificates() {
            let url = &url.text;
            warnings.push(format!(
                "{url} is served without TLS, so no certificate is required there"
            ));
        }
    }
}

/// Warns of allowed names without authorities: then no client certificate is requested, so the
/// names have no effect.
fn warn_of_unused_names(
    port: &PortFlags,
    urls: &[&ListenUrl],
    tls: &TlsSettings,
    warnings: &mut Vec<String>,
) {
    let has_names = !tls.allowed_cns.is_empty() || !tls.allowed_hostnames.is_empty();
    if has_names && tls.ca.is_none() && urls.iter().any(|url| url.tls) {
        let cn = port.allowed_cn.name;
        let hostname = port.allowed_hostname.name;
        let ca = port.ca.name;
        warnings.push(format!(
            "--{cn} and --{hostname} have no effect without --{ca}: no certificate is required"
        ));
    }
}

/// Whether the members' certificates are issued for the discovery domain instead of their own
/// names. Source: etcd 3.7, `server/embed/config.go`.
fn server_name_by_domain(server: &ServerConfig) -> bool {
    matches!(
        server.cluster_source,
        quorate_core::config::ClusterSource::Srv(_)
    ) && server
        .initial_advertise_peer_urls
        .iter()
        .any(|url| url.starts_with("https://"))
}

fn protocols(settings: &Settings, warnings: &mut Vec<String>) -> Result<Protocols, TlsFlagError> {
    let version = |flag: &TypedFlag<String>| match settings.get(flag).as_str() {
        "TLS1.2" => Some(TlsVersion::Tls12),
        "TLS1.3" => Some(TlsVersion::Tls13),
        _ => None,
    };
    let protocols = Protocols {
        min: version(flags::TLS_MIN_VERSION).unwrap_or_default(),
        max: version(flags::TLS_MAX_VERSION),
        cipher_suites: settings.get(flags::CIPHER_SUITES),
    };
    for suite in protocols.check()? {
        warnings.push(format!(
            "--cipher-suites: {suite} is insecure and is ignored"
        ));
    }
    Ok(protocols)
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use super::*;
    use crate::config::server_config;

    fn plan(args: &[&str]) -> Result<(ServerConfig, Vec<String>), String> {
        let settings = Settings::from_args(&args.iter().map(OsString::from).collect::<Vec<_>>())
            .unwrap()
            .0;
        let mut warnings = Vec::new();
        server_config(&settings, &mut warnings)
            .map(|server| (server, warnings))
            .map_err(|error| error.to_string())
    }

    const PEER: [&str; 3] = [
        "--listen-peer-urls=https://127.0.0.1:1",
        "--initial-advertise-peer-urls=https://127.0.0.1:1",
        "--initial-cluster=default=https://127.0.0.1:1",
    ];
    const HTTPS: [&str; 2] = [
        "--listen-client-urls=https://127.0.0.1:1",
        "--advertise-client-urls=https://db.example:1",
    ];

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
        assert_eq!(
            tls.identity,
            Some(IdentityFiles {
                cert: "c".into(),
                key: "k".into()
            })
        );
        assert_eq!(
            (tls.ca.clone(), tls.crl.clone()),
            (Some("ca".into()), Some("crl".into()))
        );
        assert!(tls.client_cert_auth);
        assert_eq!(tls.allowed_hostnames, ["a", "b"]);
        assert_eq!(tls.protocols.min, TlsVersion::Tls13);
        assert_eq!(server.peer_tls.allowed_cns, ["m"]);
        assert_eq!(server.host_whitelist, ["db.example"]);
        let expected =
            "--peer-cert-allowed-cn has no effect without a certificate for the peer port";
        assert_eq!(warnings, [expected]);
    }

    #[test]
    fn incomplete_and_contradicting_flags_are_refused() {
        for (args, text) in [
            (
                &[HTTPS[0], HTTPS[1], "--cert-file=c"][..],
                "--cert-file needs --key-file too",
            ),
            (
                &[PEER[0], PEER[1], PEER[2], "--peer-key-file=k"],
                "--peer-key-file needs --peer-cert-file too",
            ),
            (
                &[HTTPS[0], HTTPS[1], "--auto-tls", "--client-cert-auth"],
                "--client-cert-auth needs --trusted-ca-file",
            ),
            (
                &["--peer-auto-tls", "--peer-trusted-ca-file=c"],
                "--peer-auto-tls creates a self-signed certificate",
            ),
            (
                &[
                    PEER[0],
                    PEER[1],
                    PEER[2],
                    "--peer-cert-allowed-cn=a",
                    "--peer-cert-allowed-hostname=b",
                ],
                "exclude each other",
            ),
            (
                &[
                    HTTPS[0],
                    HTTPS[1],
                    "--client-cert-allowed-cn=a",
                    "--client-cert-allowed-hostname=b",
                ],
                "--client-cert-allowed-cn and",
            ),
            (
                &["--auto-tls", "--self-signed-cert-validity=0"],
                "--self-signed-cert-validity must be at least 1",
            ),
            (
                &["--cipher-suites=NONE"],
                "there is no TLS cipher suite \"NONE\"",
            ),
            (
                &["--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"],
                "above the maximum",
            ),
        ] {
            let error = plan(args).unwrap_err();
            assert!(error.contains(text), "{args:?}: {error}");
        }
    }

    /// Both versions of etcd start with such flags.
    #[test]
    fn incomplete_flags_without_tls_cause_warnings() {
        for (args, text) in [
            (
                &["--cert-file=c"][..],
                "--cert-file needs --key-file too; that has no effect yet",
            ),
            (
                &["--peer-key-file=k"],
                "--peer-key-file needs --peer-cert-file too; that has no effect yet",
            ),
            (
                &["--peer-cert-allowed-cn=a", "--peer-cert-allowed-hostname=b"],
                "exclude each other",
            ),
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
        let tls = [
            HTTPS[0],
            HTTPS[1],
            "--cert-file=c",
            "--key-file=k",
            "--client-cert-allowed-hostname=a",
        ];
        let (_, warnings) = plan(&tls).unwrap();
        assert!(
            warnings[0].contains(
                "--client-cert-allowed-hostname have no effect without --trusted-ca-file"
            ),
            "{warnings:?}"
        );
        let (_, warnings) =
            plan(&["--cert-file=c", "--key-file=k", "--trusted-ca-file=ca"]).unwrap();
        assert!(
            warnings[0].contains("http://localhost:2379 is served without TLS, though --cert-file"),
            "{warnings:?}"
        );
        assert!(
            warnings[1].contains("no certificate is required"),
            "{warnings:?}"
        );
    }

    #[test]
    fn generated_certificate_covers_listened_and_advertised_hosts() {
        let (server, _) = plan(&[HTTPS[0], HTTPS[1], "--auto-tls", "--data-dir=d"]).unwrap();
        let auto = server.client_tls.auto.unwrap();
        assert_eq!(auto.hosts, ["127.0.0.1", "db.example", "localhost"]);
        assert_eq!(
            (auto.dir, auto.validity_years),
            ("d/fixtures/client".into(), 1)
        );
    }
}
