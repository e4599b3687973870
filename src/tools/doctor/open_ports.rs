//! The checks that strangers cannot use the ports of a member, and that clients cannot act as peers.

use std::net::IpAddr;

use futures_util::future::join_all;
use http::Uri;
use quorate_client::{Client, Error, call};
use quorate_net::tls::{IdentityFiles, PeerCertificate};
use quorate_planner::view::{MemberView, View};
use quorate_proto::etcdserverpb::AuthStatusRequest;
use serde_json::Value;

use super::{
    facts::flag_value,
    finding::{Finding, Verdict},
    measure,
    peer_port::{GET_VERSION, Reply, ask},
};

/// Checks the ports of all members that answer. Their logs show the connections that they refuse.
///
/// # Errors
/// The options of the client are not valid for the address of a member.
pub(super) async fn examine_ports(client: &Client, view: &View) -> Result<Vec<Finding>, Error> {
    if view.members.is_empty() {
        return Ok(Vec::new());
    }
    // Only a cluster with users refuses this call.
    let status = call!(client, Idempotent, auth.auth_status(AuthStatusRequest {})).await;
    let has_users = status.map_or(true, |status| status.enabled);
    let mut members = Vec::new();
    for member in &view.members {
        if let Some(status) = member.status() {
            members.push((
                client.for_endpoint(&status.endpoint)?,
                member,
                &status.endpoint,
            ));
        }
    }
    members.sort_by_key(|(_, member, _)| &member.name);
    let examine = async |(client, member, endpoint): &(Client, &MemberView, &String)| {
        let variables = measure::variables(client, endpoint)
            .await
            .unwrap_or_default();
        let clients =
            listen_urls(&variables, "client").unwrap_or_else(|| vec![(*endpoint).clone()]);
        let is_unknown = variables.is_null() && open_to_network(&clients).is_empty();
        let of_clients = if is_unknown {
            Verdict::unknown(
                "the member does not show its ports",
                "Check --listen-client-urls and --listen-client-http-urls.",
            )
        } else {
            client_port(client, endpoint, &clients, has_users).await
        };
        let peers = listen_urls(&variables, "peer").unwrap_or_else(|| member.peer_urls.clone());
        let name = Some(member.name.as_str());
        [
            of_clients.of("client port", name),
            peer_port(client, member, &peers)
                .await
                .of("peer port", name),
        ]
    };
    let (mut findings, of_peers): (Vec<_>, Vec<_>) = join_all(members.iter().map(examine))
        .await
        .into_iter()
        .map(Into::into)
        .unzip();
    findings.extend(of_peers);
    Ok(findings)
}

async fn client_port(client: &Client, endpoint: &str, urls: &[String], has_users: bool) -> Verdict {
    let open = open_to_network(urls);
    if open.is_empty() {
        return Verdict::ok("open only to its own machine");
    }
    if let Some(url) = open.iter().find(|url| !has_tls(url)) {
        let lacks = if has_users { "TLS" } else { "TLS or users" };
        return Verdict::ok(format!("{url} is open to the network without {lacks}")).warning(
            "Use https, with --cert-file and --key-file, and require users or certificates. \
             `quorate cert init` makes certificates.",
        );
    }
    if has_users {
        return Verdict::ok("uses TLS and users");
    }
    let url = if has_tls(endpoint) { endpoint } else { open[0] };
    match ask(url, None, GET_VERSION, client.options().request_timeout).await {
        Ok(Reply {
            status_line: None, ..
        }) => Verdict::ok("uses TLS, and requires a certificate"),
        Ok(_) => Verdict::ok(format!("{} is open to the network without users", open[0]))
            .warning("Run `quorate auth enable`, or require certificates with --trusted-ca-file."),
        Err(error) => Verdict::unknown(&format!("{url}: {error}"), "Run again with that endpoint."),
    }
}

async fn peer_port(client: &Client, member: &MemberView, urls: &[String]) -> Verdict {
    let open = open_to_network(urls);
    let remedy = "Use https with --peer-cert-file, --peer-key-file and --peer-trusted-ca-file. A \
                  peer can read and change all data.";
    if let Some(url) = open.iter().find(|url| !has_tls(url)) {
        return Verdict::ok(format!("{url} is open to the network without TLS")).warning(remedy);
    }
    let Some(url) = member.peer_urls.iter().find(|url| has_tls(url)) else {
        return Verdict::ok("open only to its own machine");
    };
    let options = client.options();
    let ask_with = |identity| ask(url, identity, GET_VERSION, options.request_timeout);
    let own = options.tls.identity.as_ref();
    let (anonymous, identified) = match (ask_with(None).await, own) {
        (Ok(anonymous), Some(_)) => (anonymous, ask_with(own).await.unwrap_or_default()),
        (Ok(anonymous), None) => (anonymous, Reply::default()),
        (Err(error), _) => {
            return Verdict::unknown(
                &format!("{url}: {error}"),
                "Run this where the peer ports can be reached.",
            );
        }
    };
    if anonymous.status_line.is_some() {
        return Verdict::ok(format!("{url} requires no certificate"))
            .warning_if(!open.is_empty(), remedy);
    }
    match own {
        Some(_) if identified.status_line.is_none() => {
            Verdict::ok("refuses the certificate of this client")
        }
        Some(own) if !is_of_member(own, &identified) => {
            Verdict::ok(format!("{url} accepts the certificate of this client")).warning(
                "A peer can read and change all data. Give the peers an authority of their own, or \
                 set --peer-cert-allowed-cn.",
            )
        }
        _ => Verdict::ok("requires a certificate; run with that of a client to test it too"),
    }
}

/// Whether these files hold a member's certificate, as operators often use on a member's machine.
fn is_of_member(files: &IdentityFiles, reply: &Reply) -> bool {
    let own = PeerCertificate::of_file(&files.cert).ok();
    own.zip(reply.certificate.as_ref())
        .is_some_and(|(own, member)| {
            own.common_name == member.common_name && !own.hosts().is_empty()
        })
}

/// Returns the URLs on which a member listens for this kind of callers, if it shows them. etcd
/// shows only those on its command line.
fn listen_urls(variables: &Value, kind: &str) -> Option<Vec<String>> {
    if let Ok(urls) = serde_json::from_value(variables["listen_urls"][kind].clone()) {
        return Some(urls);
    }
    let command_line: Vec<String> = serde_json::from_value(variables["cmdline"].clone()).ok()?;
    let urls = flag_value(&command_line, &format!("listen-{kind}-urls"))?;
    Some(urls.split(',').map(str::to_owned).collect())
}

/// Returns the URLs that other machines may reach.
fn open_to_network(urls: &[String]) -> Vec<&str> {
    let is_open = |url: &&str| {
        let uri: Uri = url.parse().unwrap_or_default();
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
        let is_local = host == "localhost"
            || host
                .parse()
                .is_ok_and(|ip: IpAddr| ip.to_canonical().is_loopback());
        matches!(uri.scheme_str(), Some("http" | "https")) && !is_local
    };
    urls.iter().map(String::as_str).filter(is_open).collect()
}

fn has_tls(url: &str) -> bool {
    url.to_ascii_lowercase().starts_with("https:")
}
