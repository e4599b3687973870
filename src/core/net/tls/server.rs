//! TLS for incoming connections.

use std::sync::{Arc, Weak};

use rustls::{ServerConfig, server::NoServerSessionStorage, sign::SingleCertAndKey};

use super::{
    expiry::{Expiries, Expiry, ExpiryKind},
    files::Contents,
    identity,
    reload::{Reloading, Watched},
    revocable::Revocations,
    revoked::Revoked,
    self_signed,
    settings::TlsSettings,
    settings_error::TlsError,
    trust::Trust,
    verify::{ClientVerifier, Rules},
};

/// The protocols that a handshake offers (ALPN).
const BOTH: &[&[u8]] = &[b"h2", b"http/1.1"];
const HTTP_2: &[&[u8]] = &[b"h2"];

/// TLS configuration of one kind of port, reloaded when its files change.
pub struct ServerTls {
    configs: Arc<Reloading<Configs>>,
    settings: TlsSettings,
    /// `None` without a revocation list.
    pub(super) revocations: Option<Arc<Revocations>>,
}

/// Configurations that differ in the HTTP versions they offer.
struct Configs {
    both: Arc<ServerConfig>,
    http_2: Arc<ServerConfig>,
}

impl ServerTls {
    /// Reads the files. Creates a self-signed certificate first if the settings ask for one.
    ///
    /// `name` is the port's name in the log; `ca_flag` is the flag for authorities, used in errors.
    ///
    /// # Errors
    /// If a file cannot be read or used, or the settings contradict each other.
    pub fn new(
        name: &'static str,
        ca_flag: &'static str,
        settings: &TlsSettings,
    ) -> Result<Self, TlsError> {
        let mut settings = settings.clone();
        if settings.identity.is_none()
            && let Some(auto) = &settings.auto
        {
            settings.identity = Some(self_signed::load_or_create(auto)?);
        }
        settings.protocols.check()?;
        if let Some(crl) = &settings.crl
            && settings.ca.is_none()
        {
            return Err(TlsError::RevocationListAlone {
                path: crl.clone(),
                flag: ca_flag,
            });
        }
        let for_making = settings.clone();
        let revocations = settings.crl.is_some().then(Arc::<Revocations>::default);
        let in_force = revocations.clone();
        let make = Box::new(move |contents: &Contents| {
            build_config(contents, &for_making, in_force.as_deref())
        });
        let configs = Arc::new(Reloading::new(
            name,
            settings.files(settings.identity.as_ref()),
            make,
        )?);
        Ok(Self {
            configs,
            settings,
            revocations,
        })
    }

    /// Returns the configuration for a port that serves HTTP/2 and HTTP/1.1.
    pub(crate) fn both(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.configs.current().both)
    }

    /// Returns the configuration for a port that serves only HTTP/2.
    pub(crate) fn http_2(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.configs.current().http_2)
    }

    /// Returns the settings, including the files of a self-signed certificate.
    pub fn settings(&self) -> &TlsSettings {
        &self.settings
    }

    /// Returns the handle for [`super::reload::watch`].
    pub fn watched(&self) -> Weak<dyn Watched> {
        let configs: Arc<dyn Watched> = Arc::clone(&self.configs) as _;
        Arc::downgrade(&configs)
    }

    /// Calls `callback` with the expiry dates of the files, now and after each reload.
    pub fn on_reload(&self, callback: impl Fn(&Expiries, bool) + Send + Sync + 'static) {
        self.configs.on_reload(Box::new(callback));
    }
}

/// Builds the configuration of rustls from the contents of the files. It runs at each reload.
/// If all files are usable, their lists replace those in `revocations`.
fn build_config(
    contents: &Contents,
    settings: &TlsSettings,
    revocations: Option<&Revocations>,
) -> Result<(Configs, Expiries), TlsError> {
    let provider = settings.protocols.provider();
    let mut expiries = Expiries::new();
    let builder = ServerConfig::builder_with_provider(Arc::clone(&provider))
        .with_protocol_versions(&settings.protocols.versions())
        .map_err(|error| TlsError::Setup(error.to_string()))?;
    let mut revoked = Arc::default();
    let builder = match &settings.ca {
        None => builder.with_no_client_auth(),
        Some(ca) => {
            let trust = Trust::read(contents, ca)?;
            expiries.extend(Expiry::of_certificates(
                ExpiryKind::Authority,
                ca,
                &trust.certificates,
            ));
            let rules = read_rules(contents, settings, &trust, &mut expiries)?;
            revoked = Arc::clone(&rules.revoked);
            builder.with_client_cert_verifier(Arc::new(ClientVerifier {
                trust,
                rules,
                provider: Arc::clone(&provider),
            }))
        }
    };

    let Some(files) = &settings.identity else {
        return Err(TlsError::Setup("no certificate is configured".to_owned()));
    };
    let certified = identity::read(contents, files, &provider)?;
    expiries.extend(Expiry::of_certificates(
        ExpiryKind::Certificate,
        &files.cert,
        &certified.cert,
    ));
    let mut config = builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(certified)));
    if settings.ca.is_some() {
        // A resumed session skips the verification of the certificate, which may have been revoked
        // since.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
    }
    if let Some(revocations) = revocations {
        revocations.replace(revoked);
    }

    let offering = |protocols: &[&[u8]]| {
        let mut config = config.clone();
        config.alpn_protocols = protocols.iter().map(|name| name.to_vec()).collect();
        Arc::new(config)
    };
    Ok((
        Configs {
            both: offering(BOTH),
            http_2: offering(HTTP_2),
        },
        expiries,
    ))
}

/// Reads the rules that apply to valid certificates: revocation lists and allowed names.
pub(crate) fn read_rules(
    contents: &Contents,
    settings: &TlsSettings,
    trust: &Trust,
    expiries: &mut Expiries,
) -> Result<Rules, TlsError> {
    let mut revoked = Revoked::default();
    if let Some(crl) = &settings.crl
        && let Some(ca) = &settings.ca
    {
        revoked = Revoked::read(contents, crl, ca, &trust.certificates)?;
        expiries.extend(Expiry::of_revoked(crl, &revoked));
    }
    Ok(Rules {
        allowed_cns: settings.allowed_cns.clone(),
        allowed_hostnames: settings.allowed_hostnames.clone(),
        revoked: Arc::new(revoked),
    })
}
