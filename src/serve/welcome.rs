//! The text that a first start shows on a terminal: address, directory and a command to try.

use std::path::Path;

use quorate_core::{config::ServerConfig, runtime::clock};
use quorate_escape::shell_word;
use quorate_net::tls::{
    IdentityFiles, TlsSettings,
    check::{CheckRequest, check},
};

/// The URLs that the client reaches without `--endpoints`.
const DEFAULT_URLS: [&str; 2] = ["http://localhost:2379", "http://127.0.0.1:2379"];

/// Returns the text for a member that serves gRPC at `urls`, or `None` if there is no such URL.
pub(super) fn text(server: &ServerConfig, urls: &[String]) -> Option<String> {
    let url = urls.iter().min_by_key(|url| is_tls(url))?;
    // The program may not be in the search path, so it is named as it was started.
    let mut program = std::env::args_os().next()?.to_string_lossy().into_owned();
    if program.contains('/') {
        program = absolute(Path::new(&program));
    }
    let mut words = vec![shell_word(&program)];
    if is_tls(url) {
        // Certificates name the advertised host, and no address such as 0.0.0.0.
        let mut advertised = server.advertise_client_urls.iter();
        let named = advertised.find(|url| is_tls(url) && !url.ends_with(":0"));
        words.push(flag("endpoints", named.unwrap_or(url)));
        words.extend(tls_flags(&server.client_tls));
    } else if !DEFAULT_URLS.contains(&url.as_str()) {
        words.push(flag("endpoints", url));
    }
    if server.initial_users.is_some() {
        words.push(flag("user", "root"));
    }
    Some(format!(
        "\nQuorate is ready. Ctrl-C stops it.\n  Address:    {}\n  Directory:  {}\n\n\
         Try this in another terminal:\n  {} put greeting hello\n\n",
        urls.join(", "),
        absolute(&server.data_dir),
        words.join(" "),
    ))
}

fn is_tls(url: &str) -> bool {
    url.starts_with("https:") || url.starts_with("unixs:")
}

/// Returns the flags with which a client on this machine passes the handshake.
fn tls_flags(tls: &TlsSettings) -> Vec<String> {
    let generated = tls.auto.as_ref().map(|auto| auto.files());
    let own = tls.identity.as_ref().or(generated.as_ref());
    // The server's own certificate is trusted, because `--trusted-ca-file` need not have its issuer.
    let mut flags: Vec<_> = own
        .iter()
        .map(|own| flag("cacert", &absolute(&own.cert)))
        .collect();
    if tls.demands_certificates() {
        let mut candidates = tls.client_identity.iter().chain(own);
        let (cert, key) = match candidates.find(|files| is_accepted(tls, files)) {
            Some(files) => (absolute(&files.cert), absolute(&files.key)),
            None => ("YOUR_CLIENT_CERT".into(), "YOUR_CLIENT_KEY".into()),
        };
        flags.extend([flag("cert", &cert), flag("key", &key)]);
    }
    flags
}

/// Whether the port is known to accept a client with this certificate.
fn is_accepted(tls: &TlsSettings, files: &IdentityFiles) -> bool {
    let request = CheckRequest {
        cert: Some(files.cert.clone()),
        ca: tls.ca.clone(),
        crl: tls.crl.clone(),
        as_client: true,
        ..CheckRequest::default()
    };
    let allows_all_names = tls.allowed_cns.is_empty() && tls.allowed_hostnames.is_empty();
    allows_all_names && check(&request, clock::unix_millis() / 1000).is_ok()
}

fn flag(name: &str, value: &str) -> String {
    format!("--{name}={}", shell_word(value))
}

/// Returns the path as it is valid in any directory, unless the current directory is unknown.
fn absolute(path: &Path) -> String {
    let whole = std::path::absolute(path);
    whole.as_deref().unwrap_or(path).display().to_string()
}
