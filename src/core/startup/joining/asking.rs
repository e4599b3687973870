//! Queries the other members for what they know about the cluster, all at the same time.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_config::ServerConfig;
use quorate_peer::{self as peer, AskError};
use quorate_proto::{is_witness, peer as wire};
use quorate_raft::term_max;
use quorate_runtime::clock;
use tokio_util::sync::CancellationToken;

/// Timeout of the first query. Source: etcd 3.7, `BootstrapTimeoutEffective` in
/// `server/config/config.go`.
pub(crate) const QUERY_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout for members that did not answer in time: enough for a latency of 500 ms in each
/// direction.
pub(crate) const SLOW_QUERY_TIMEOUT: Duration = Duration::from_secs(3);

/// A member as another member knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct KnownMember {
    pub id: u64,
    /// Empty until the member has started for the first time.
    pub name: String,
    pub peer_urls: Vec<String>,
    pub client_urls: Vec<String>,
}

impl KnownMember {
    /// Returns whether the member has ever started. etcd gives a founder its name before that.
    pub(crate) fn has_started(&self) -> bool {
        !self.client_urls.is_empty() || (is_witness(self.id) && !self.name.is_empty())
    }
}

/// Answer of a member that knows its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Answer {
    /// The URL that was queried.
    pub url: String,
    pub cluster_id: u64,
    pub members: Vec<KnownMember>,
    pub was_removed: bool,
    /// Empty while the cluster has not decided it.
    pub cluster_version: String,
    /// The term of the last entry that the member has applied.
    pub term: u64,
    /// Whether the cluster comes from a restore or a recovery.
    pub has_ancestors: bool,
}

/// Results of querying all members once.
#[derive(Debug, Default)]
pub(crate) struct Round {
    /// The answers of the members that know their cluster.
    pub answers: Vec<Answer>,
    /// The other URLs, each with the reason.
    pub failures: Vec<String>,
    /// Whether a query timed out. That member may be running, so it is worth asking again.
    pub is_unfinished: bool,
}

impl Round {
    /// Adds the answer from a URL, or the reason why it must be ignored.
    pub(super) fn add(&mut self, url: String, answer: wire::ClusterAnswer) {
        match reason_to_ignore(&answer) {
            Some(reason) => self.failures.push(format!("{url}: {reason}")),
            None => self.answers.push(parse_answer(url, answer)),
        }
    }
}

/// Asks all URLs of the other members in `initial_cluster` for their cluster, and whether `member`
/// was removed from it. `limit` applies to each query after its host is looked up. One above
/// [`SLOW_QUERY_TIMEOUT`] applies only while no member has answered.
pub(crate) async fn round(config: &ServerConfig, member: u64, limit: Duration) -> Round {
    let tls = match super::super::tls_files::peer_calls(config) {
        Ok(tls) => tls,
        Err(error) => {
            return Round {
                failures: vec![error.to_string()],
                ..Round::default()
            };
        }
    };
    let urls = config.other_initial_urls();
    let answered = CancellationToken::new();
    let ask = async |url: &str| {
        let source = config.peer_source_address;
        let query = wire::ClusterQuery {
            member_id: member,
            history: None,
        };
        let answer = tokio::select! {
            answer = peer::ask_cluster(url, query, limit, tls.as_ref(), source) => answer,
            () = give_up(&answered), if limit > SLOW_QUERY_TIMEOUT => {
                Err(AskError::TimedOut(SLOW_QUERY_TIMEOUT))
            }
        };
        if answer
            .as_ref()
            .is_ok_and(|it| reason_to_ignore(it).is_none())
        {
            answered.cancel();
        }
        answer
    };
    let answers = join_all(urls.iter().map(String::as_str).map(ask)).await;
    let mut round = Round::default();
    for (url, answer) in urls.into_iter().zip(answers) {
        match answer {
            Ok(answer) => round.add(url, answer),
            Err(error) => {
                round.is_unfinished |= matches!(error, AskError::TimedOut(_));
                round.failures.push(format!("{url}: {error}"));
            }
        }
    }
    round
}

/// Completes when another member has answered, but not before [`SLOW_QUERY_TIMEOUT`].
async fn give_up(answered: &CancellationToken) {
    tokio::join!(tokio::time::sleep(SLOW_QUERY_TIMEOUT), answered.cancelled());
}

/// Returns why an answer must be ignored, or `None` if it can be used.
fn reason_to_ignore(answer: &wire::ClusterAnswer) -> Option<String> {
    if answer.members.is_empty() {
        // The other member is itself still starting or joining.
        return Some("it does not know its cluster yet".to_owned());
    }
    // This member will store the term, and terms never decrease.
    (answer.term > term_max(clock::unix_millis()))
        .then(|| format!("its term, {}, is impossibly high", answer.term))
}

fn parse_answer(url: String, answer: wire::ClusterAnswer) -> Answer {
    let member = |member: wire::ClusterMember| {
        let wire::ClusterMember {
            id,
            name,
            peer_urls,
            client_urls,
            ..
        } = member;
        KnownMember {
            id,
            name,
            peer_urls,
            client_urls,
        }
    };
    Answer {
        url,
        cluster_id: answer.cluster_id,
        members: answer.members.into_iter().map(member).collect(),
        was_removed: answer.was_removed,
        cluster_version: answer.cluster_version,
        term: answer.term,
        has_ancestors: !answer.ancestors.is_empty(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn impossible_term_is_refused() {
        let answer = |term| wire::ClusterAnswer {
            members: vec![wire::ClusterMember::default()],
            term,
            ..Default::default()
        };
        assert_eq!(reason_to_ignore(&answer(1 << 30)), None);
        assert!(reason_to_ignore(&answer(1 << 62)).is_some());
        assert_eq!(
            reason_to_ignore(&answer(u64::MAX)).unwrap(),
            format!("its term, {}, is impossibly high", u64::MAX)
        );
    }
}
