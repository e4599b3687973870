//! TLS configurations of a member: for clients, for other members, and for its own connections to
//! them.

use std::{collections::BTreeSet, path::Path, sync::Arc};

use http::Uri;
use parking_lot::Mutex;
use quorate_config::ServerConfig;
use quorate_net::tls::{
    ClientTls, Expiries, Expiry, ExpiryKind, PeerCertificate, ServerTls, TlsError, TlsSettings,
    reload,
};
use quorate_server::metrics::Metrics;

use super::error::ServeError;

/// The TLS configurations that the settings require.
#[derive(Clone, Default)]
pub(crate) struct MemberTls {
    /// For clients and metrics.
    pub clients: Option<Arc<ServerTls>>,
    /// For other members.
    pub peers: Option<Arc<ServerTls>>,
    /// For connections to other members.
    pub peer_calls: Option<Arc<ClientTls>>,
}

impl MemberTls {
    /// Reads the files and starts the thread that reloads them.
    pub(crate) fn new(config: &ServerConfig) -> Result<Self, ServeError> {
        let listening = |urls: &[quorate_config::ListenUrl]| urls.iter().any(|url| url.tls);
        let serves_clients = [
            &config.listen_client,
            &config.listen_client_http,
            &config.listen_metrics,
        ]
        .iter()
        .any(|urls| listening(urls));
        let serving = |name,
                       flag,
                       settings: &TlsSettings,
                       wanted: bool|
         -> Result<Option<Arc<ServerTls>>, TlsError> {
            // Without a certificate, binding the port reports the missing flag.
            if !wanted || !settings.can_serve() {
                return Ok(None);
            }
            ServerTls::new(name, flag, settings).map(Arc::new).map(Some)
        };
        let clients = serving(
            "client",
            "trusted-ca-file",
            &config.client_tls,
            serves_clients,
        )?;
        let peers = serving(
            "peer",
            "peer-trusted-ca-file",
            &config.peer_tls,
            listening(&config.listen_peer),
        )?;
        if let Some(identity) = &config.peer_tls.identity
            && peers.is_some()
        {
            warn_of_other_names(&identity.cert, &config.initial_advertise_peer_urls)?;
        }
        let peer_calls = match &peers {
            // These settings include the self-signed certificate, if one was created.
            Some(peers) => for_calls(peers.settings())?,
            None => peer_calls(config)?,
        };
        let servers = clients.iter().chain(&peers).map(|server| server.watched());
        let watched: Vec<_> = servers
            .chain(peer_calls.iter().map(|calls| calls.watched()))
            .collect();
        if !watched.is_empty() {
            reload::watch(watched).map_err(ServeError::Runtime)?;
        }
        Ok(Self {
            clients,
            peers,
            peer_calls,
        })
    }

    /// Reports the expiry dates and the authorities of the files as metrics.
    pub(crate) fn report_to(&self, metrics: &Arc<Metrics>) {
        for (port, server) in [("client", &self.clients), ("peer", &self.peers)] {
            if let Some(server) = server {
                server.on_reload(reporter(metrics, port, port));
            }
        }
        // The certificate for outgoing connections may be in separate files.
        if let Some(calls) = &self.peer_calls {
            calls.on_reload(reporter(metrics, "peer", "peer-outgoing"));
        }
    }
}

/// Returns a function that updates the metrics for one set of files. Expiry dates have the label
/// `port`, because they also name their file. The other metrics have the label `side`.
fn reporter(
    metrics: &Arc<Metrics>,
    port: &'static str,
    side: &'static str,
) -> impl Fn(&Expiries, bool) + use<> {
    let metrics = Arc::clone(metrics);
    let reported = Mutex::<BTreeSet<(ExpiryKind, String)>>::default();
    move |expiries, are_refused| {
        let refused = metrics.tls_files_refused.with_label_values(&[side]);
        refused.set(are_refused.into());
        let mut current = BTreeSet::new();
        for Expiry {
            kind,
            path,
            until,
            names,
            ..
        } in expiries
        {
            let labels = [port, kind.name(), &path.display().to_string()];
            metrics.tls_expiry.with_label_values(&labels).set(*until);
            current.extend(names.iter().map(|name| (*kind, name.clone())));
        }
        let mut reported = reported.lock();
        for series @ (kind, name) in current.symmetric_difference(&reported) {
            let (metric, labels) = match kind {
                ExpiryKind::RevocationList => (&metrics.tls_revocation_list, vec![side, name]),
                _ => (&metrics.tls_authority, vec![side, kind.name(), name]),
            };
            if current.contains(series) {
                metric.with_label_values(&labels).set(1);
            } else {
                let removed = metric.remove_label_values(&labels);
                removed.expect("an earlier call has added the series");
            }
        }
        *reported = current;
    }
}

/// Logs a warning if the certificate is not valid for a URL of this member. Without it, only the
/// logs of the other members would show the problem.
fn warn_of_other_names(path: &Path, urls: &[String]) -> Result<(), TlsError> {
    let certificate = PeerCertificate::of_file(path)?;
    for url in urls {
        if let Ok(uri) = url.parse::<Uri>()
            && uri
                .host()
                .is_some_and(|host| !certificate.is_valid_for(host))
        {
            let names = certificate.hosts().join(", ");
            let certificate = path.display();
            tracing::warn!(
                %certificate,
                names,
                %url,
                "the certificate is not valid for the URL of this member; connections will fail"
            );
        }
    }
    Ok(())
}

/// Returns the TLS configuration for connections to other members, if a known URL uses TLS.
pub(crate) fn peer_calls(config: &ServerConfig) -> Result<Option<Arc<ClientTls>>, TlsError> {
    let others = config
        .initial_cluster
        .iter()
        .flat_map(|member| &member.peer_urls);
    let mut urls = others.chain(&config.initial_advertise_peer_urls);
    let has_tls_url = urls.any(|url| url.starts_with("https:") || url.starts_with("unixs:"));
    if config.peer_tls == TlsSettings::default() && !has_tls_url {
        return Ok(None);
    }
    for_calls(&config.peer_tls)
}

/// Like etcd, a member starts although it can trust no peer. It may have none that uses TLS.
fn for_calls(settings: &TlsSettings) -> Result<Option<Arc<ClientTls>>, TlsError> {
    match ClientTls::of_member(settings) {
        Err(error @ TlsError::NoSystemAuthorities(_)) => {
            tracing::warn!(%error, "peers with TLS cannot be called; set --peer-trusted-ca-file");
            Ok(None)
        }
        tls => Ok(Some(Arc::new(tls?))),
    }
}
