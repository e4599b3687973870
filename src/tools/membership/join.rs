//! What a cluster with `--join` reports: the processes that wait, and the lists of its members.

use std::collections::{BTreeMap, BTreeSet};

use quorate_client::{Client, Code, Error, call};
use quorate_planner::{
    lists::is_outgrown,
    view::{MemberView, View},
};
use quorate_proto::storage::{DescribeJoinRequest, JoinStatus};

/// The remedy for each result of [`stale_lists`].
pub const STALE_LISTS_REMEDY: &str = "A restore waits for each listed URL, and needs equal lists. \
    Correct --join-file now, or --join for the next start of those members.";

/// Asks the leader, or else any member that has answered. Returns `None` if that has no `--join`,
/// or is etcd or 0.1.0.
///
/// # Errors
/// Those of the call. It needs the role root.
pub async fn describe(
    client: &Client,
    view: &View,
    with_lists: bool,
) -> Result<Option<JoinStatus>, Error> {
    let answering = view.members.iter().filter_map(MemberView::status);
    let mut candidates = view.leader_status().into_iter().chain(answering);
    let Some(asked) = candidates.find(|status| status.is_quorate) else {
        return Ok(None);
    };
    let client = client.for_endpoint(&asked.endpoint)?;
    let request = DescribeJoinRequest { with_lists };
    match call!(client, Idempotent, storage.describe_join(request)).await {
        Ok(status) => Ok(status.has_join.then_some(status)),
        Err(error) if error.code() == Code::Unimplemented => Ok(None),
        Err(error) => Err(error),
    }
}

/// Describes each flaw of the lists that would keep the members of `view` from founding a cluster
/// again, as for a restore.
pub fn stale_lists(view: &View, status: &JoinStatus) -> Vec<String> {
    let member_urls: BTreeSet<_> = view.members.iter().flat_map(|it| &it.peer_urls).collect();
    let mut by_strangers = BTreeMap::<Vec<&str>, BTreeSet<&str>>::new();
    let mut by_list = BTreeMap::<&[String], BTreeSet<&str>>::new();
    for list in &status.lists {
        let Some(member) = view.get(list.member) else {
            continue;
        };
        let strangers = list.urls.iter().filter(|url| !member_urls.contains(url));
        let strangers: Vec<_> = strangers.map(String::as_str).collect();
        if !strangers.is_empty() {
            by_strangers
                .entry(strangers)
                .or_default()
                .insert(&member.name);
        }
        // Only listed members found a cluster. The others join it with any list.
        let mut listed = status.lists.iter().flat_map(|list| &list.urls);
        if listed.any(|url| member.peer_urls.contains(url)) {
            by_list.entry(&list.urls).or_default().insert(&member.name);
        }
    }

    let mut flaws = Vec::new();
    for (urls, members) in by_strangers {
        let (urls, members) = (urls.join(", "), names(&members));
        flaws.push(format!(
            "no member has {urls}, which is in the --join list of {members}"
        ));
    }
    if by_list.len() > 1 {
        let lists = by_list.iter();
        let lists =
            lists.map(|(urls, members)| format!("{} on {}", urls.join(","), names(members)));
        flaws.push(format!(
            "the --join lists differ: {}",
            lists.collect::<Vec<_>>().join("; ")
        ));
    }
    flaws
}

/// Returns the names of the members whose lists are too short for a switch to `full_voters`.
pub fn lists_outgrown_by(view: &View, status: &JoinStatus, full_voters: &[u64]) -> Vec<String> {
    let named = view
        .members
        .iter()
        .filter(|it| full_voters.contains(&it.id));
    let voters = named.chain(view.witness());
    let voters: Vec<_> = voters.map(|it| it.peer_urls.as_slice()).collect();
    let mut owners = Vec::new();
    for list in &status.lists {
        if let Some(owner) = view.get(list.member)
            && is_outgrown(&list.urls, &owner.peer_urls, &voters)
        {
            owners.push(owner.name.clone());
        }
    }
    owners
}

fn names(members: &BTreeSet<&str>) -> String {
    Vec::from_iter(members.iter().copied()).join(", ")
}
