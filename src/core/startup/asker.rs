//! Asks a process to which this member has no link which cluster it belongs to.

use std::{sync::Arc, time::Duration};

use quorate_config::ServerConfig;
use quorate_net::tls::ClientTls;
use quorate_peer::ask_cluster;
use quorate_proto::peer::ClusterAnswer;

use crate::tls_files::MemberTls;

/// The settings for such questions.
#[derive(Clone)]
pub(crate) struct Asker {
    pub config: ServerConfig,
    tls: Option<Arc<ClientTls>>,
}

impl Asker {
    pub(crate) fn new(config: &ServerConfig, tls: &MemberTls) -> Self {
        Self {
            config: config.clone(),
            tls: tls.peer_calls.clone(),
        }
    }

    /// Returns the URLs of `--join` that are not `known`, and not those of this member. A member
    /// that was down has missed the addition of the processes there.
    pub(crate) fn unknown_urls<'a>(&self, known: impl Iterator<Item = &'a String>) -> Vec<String> {
        // The manager of `--join` reports a list that cannot be read.
        let join = self.config.join.as_ref();
        let mut urls = join.and_then(|it| it.list.read().ok()).unwrap_or_default();
        let known: Vec<&String> = known.collect();
        let own = &self.config.initial_advertise_peer_urls;
        urls.retain(|url| !known.contains(&url) && !own.contains(url));
        urls
    }

    /// Returns the answer of the process at `url`, if there is one in time.
    pub(crate) async fn ask(&self, url: &str) -> Option<ClusterAnswer> {
        let limit = self.config.election_timeout.max(Duration::from_secs(1));
        let source = self.config.peer_source_address;
        let asking = ask_cluster(url, 0, limit, self.tls.as_ref(), source);
        // The outer limit includes the lookup of the name.
        tokio::time::timeout(3 * limit, asking).await.ok()?.ok()
    }
}
