//! Sends single requests to the peer port of a member, to find out what answers there.

use std::{io, sync::Arc, time::Duration};

use quorate_client::Client;
use quorate_net::tls::{
    ClientTls, ClientTlsSettings, IdentityFiles, NO_HTTP_2, PeerCertificate, connect::Connector,
    is_rejection,
};
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    time::timeout,
};

use super::finding::Verdict;

pub(super) const GET_VERSION: &str = "GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n";
const REMEDY: &str = "Members of Quorate need HTTP/2 from end to end. Let the proxy forward TCP, or \
                      set a peer URL without it: `quorate member update`.";
const STATUS_LINE_BYTES_MAX: u64 = 200;

/// Requests whose answers show whether etcd itself has read them, each with the start of its answer.
///
/// 1. Only Go's server has this text for a missing host.
/// 2. A proxy in Go removes a header that `Connection` names. Then etcd no longer refuses the wrong
///    cluster id, but the empty body. Source: etcd 3.5 to 3.7, `server/etcdserver/corrupt.go`.
const FINGERPRINTS: [(&str, &str); 2] = [
    (
        "GET /version HTTP/1.1\r\n\r\n",
        "HTTP/1.1 400 Bad Request: missing required Host header",
    ),
    (
        "GET /members/hashkv HTTP/1.1\r\nHost: localhost\r\nX-Etcd-Cluster-ID: 0\r\n\
         Connection: X-Etcd-Cluster-ID\r\n\r\n",
        "HTTP/1.1 412",
    ),
];

/// What a port has answered.
#[derive(Default)]
pub(super) struct Reply {
    /// The first line of the response. `None` if the server has hung up before it.
    pub status_line: Option<String>,
    /// The server's certificate, which is not verified.
    pub certificate: Option<PeerCertificate>,
}

/// Checks that the peer URLs of a member of etcd do not lead through a proxy for HTTP. Members of
/// Quorate speak HTTP/2 with each other, which etcd does not need from such a proxy.
pub async fn check_peer_urls(client: &Client, urls: &[String]) -> Verdict {
    let options = client.options();
    let mut verdict = Verdict::ok(format!("etcd itself answers at {}", urls.join(", ")));
    for url in urls {
        if refuses_http_2(url, options.request_timeout).await {
            return Verdict::ok(format!("{url} does not offer HTTP/2 in ALPN")).critical(REMEDY);
        }
        for (request, answer_of_etcd) in FINGERPRINTS {
            let reply = ask(
                url,
                options.tls.identity.as_ref(),
                request,
                options.request_timeout,
            )
            .await;
            let reason = match reply.map(|reply| reply.status_line) {
                Ok(Some(line)) if line.starts_with(answer_of_etcd) => continue,
                Ok(Some(_)) => {
                    return Verdict::ok(format!("{url} leads through a proxy for HTTP"))
                        .critical(REMEDY);
                }
                Ok(None) => "the port has refused the request or the certificate".to_owned(),
                Err(error) => error.to_string(),
            };
            verdict = Verdict::unknown(
                &format!("{url}: {reason}"),
                "Run this on a member, with its peer certificate. Or make sure that no proxy for \
                 HTTP stands before the peer ports.",
            );
            break;
        }
    }
    verdict
}

/// Whether a TLS handshake fails because it asks for HTTP/2. The requests report other failures.
async fn refuses_http_2(url: &str, within: Duration) -> bool {
    let handshake = async { connector(url, None)?.connect().await };
    let result = timeout(within, handshake).await;
    matches!(result, Ok(Err(error)) if error.to_string().ends_with(NO_HTTP_2))
}

/// Sends a request in HTTP/1.1 over a new connection, with this certificate if the URL has TLS.
///
/// # Errors
/// If the port cannot be reached, or does not answer in time.
pub(super) async fn ask(
    url: &str,
    identity: Option<&IdentityFiles>,
    request: &str,
    within: Duration,
) -> io::Result<Reply> {
    let connector = connector(url, identity)?.with_http_1();
    let exchange = async {
        let mut stream = match connector.connect().await {
            Err(error) if is_rejection(&error) => return Ok(Reply::default()),
            stream => stream?,
        };
        let certificate = stream.peer_certificate();
        let mut line = String::new();
        let read = async {
            stream.write_all(request.as_bytes()).await?;
            BufReader::new(stream.take(STATUS_LINE_BYTES_MAX))
                .read_line(&mut line)
                .await
        };
        let is_answered = read.await.is_ok_and(|bytes| bytes > 0);
        Ok(Reply {
            status_line: is_answered.then_some(line),
            certificate,
        })
    };
    timeout(within, exchange).await?
}

fn connector(url: &str, identity: Option<&IdentityFiles>) -> io::Result<Connector> {
    // The requests hold no secret, and the authority of the peers may not be that of the clients.
    let settings = ClientTlsSettings {
        identity: identity.cloned(),
        skip_verify: true,
        ..ClientTlsSettings::default()
    };
    let tls = Arc::new(ClientTls::new(&settings).map_err(io::Error::other)?);
    Connector::new(url, Some(&tls)).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    /// Starts a server that answers the first message of a handshake with this fatal alert.
    async fn refusing_server(alert: u8) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("https://{}", listener.local_addr().unwrap());
        tokio::spawn(async move {
            let (mut client, _) = listener.accept().await?;
            client.write_all(&[21, 3, 3, 0, 2, 2, alert]).await?;
            client.read_to_end(&mut Vec::new()).await
        });
        url
    }

    /// Source of the numbers: RFC 8446, section 6.
    #[tokio::test]
    async fn only_the_alert_about_protocols_means_that_http_2_is_missing() {
        let within = Duration::from_secs(60);
        assert!(refuses_http_2(&refusing_server(120).await, within).await);
        assert!(!refuses_http_2(&refusing_server(40).await, within).await);
    }
}
