//! Finds members at new addresses through the list of `--join` or `--initial-cluster`.
//!
//! A member that has moved calls the others at their old URLs, and tells them its new ones. That
//! fails if they have moved too. The list then supplies further URLs to try. With `--join`, the
//! leader also writes them into the member list.
//!
//! No two members may have the same URL there. So if members have exchanged their URLs, one of them
//! first gets an *interim URL*: its new one, with a zero before the port. That frees its old URL and
//! leads to the right process, and any leader can continue from there.
//!
//! A copy of a data directory has the ids of its original, so a list must not lead to one:
//!
//! - With `--join`, the process must have the secret, advertise the URL, and list this member.
//! - With `--initial-cluster`, the list must give its URL the member's name, and this member must
//!   have moved too.
//! - While any member runs twice, such as at its old URL and at a listed one, the list is not used.
//! - A link still checks the ids, the data directory and the history of the process.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::future::join_all;
use quorate_peer::join::{Query, Report};
use quorate_proto::{etcdserverpb::MemberUpdateRequest, peer::ClusterQuery};
use quorate_server::{
    Rounds, ServerHandle,
    join::{
        link::{Participant, Repetition},
        rules::survey::overlap,
    },
};
use quorate_state::{
    apply::Command,
    membership::{Member, quorum},
};

use super::machine::Machine;

/// A process that has not sent its report after this time is asked again in the next round.
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);

/// A member that runs at other peer URLs than the member list has.
struct Moved {
    /// Its entry in the member list.
    member: Member,
    peer_urls: Vec<String>,
}

/// Two processes have the id of one member.
#[derive(Debug, thiserror::Error)]
#[error(
    "member {name} runs both at {one} and at {other}, so one is a copy; no member is looked for at \
     a new address until that is stopped, or `quorate member update` has named the address"
)]
struct Twins {
    name: String,
    one: String,
    other: String,
}

/// Connects to the members that have moved. It asks nothing while all are where they should be.
pub(super) async fn follow_moved_members(machine: &Machine, rounds: Rounds) {
    let server = &machine.server;
    let mut repetition = Repetition::default();
    let mut in_place = BTreeSet::new();
    loop {
        let followed = match &machine.participant {
            Some(participant) => follow_join_list(machine, participant, &mut in_place).await,
            None => follow_initial_cluster(machine).await,
        };
        if let Err(twins) = followed
            && repetition.is_due(&twins.to_string(), server.clock.now())
        {
            tracing::error!("{twins}");
        }
        rounds.wait().await;
    }
}

/// `in_place` has the members that were linked at a listed URL, for as long as that link lasts. So
/// a `member update` ahead of a move is not undone.
async fn follow_join_list(
    machine: &Machine,
    participant: &Participant,
    in_place: &mut BTreeSet<u64>,
) -> Result<(), Twins> {
    let server = &machine.server;
    let members = server.members();
    let urls = participant.link.listed();
    let listed = members.iter().filter(|it| overlap(&it.peer_urls, &urls));
    in_place.extend(listed.map(|member| member.id));
    let is_interim = |id| members.iter().any(|it| it.id == id && has_interim_url(it));
    in_place.retain(|&id| server.is_connected_to(id) && !is_interim(id));
    let (settled, sought): (Vec<_>, Vec<_>) =
        members.iter().partition(|it| in_place.contains(&it.id));
    let is_settled = |url: &String| settled.iter().any(|it| it.peer_urls.contains(url));
    let has_lost_link = sought.iter().any(|it| !server.is_connected_to(it.id));
    let may_have_moved = !sought.is_empty() && !urls.iter().all(is_settled);
    let must_ask = if server.is_leader() {
        may_have_moved || is_any_url_taken_over(machine, participant, &members)
    } else {
        may_have_moved && has_lost_link
    };
    if !must_ask {
        return Ok(());
    }

    let places = ask_for_places(server, participant, &urls).await?;
    let moved_to = |member: &Member| {
        let peer_urls = places.get(&member.id)?.clone();
        let member = member.clone();
        (!overlap(&member.peer_urls, &peer_urls)).then_some(Moved { member, peer_urls })
    };
    // A link does not show where its member runs. Another member may have taken that URL over.
    let is_displaced = |member: &Member| {
        let mut others = places.iter().filter(|(id, _)| **id != member.id);
        others.any(|(_, urls)| overlap(urls, &member.peer_urls))
    };
    let moved: Vec<_> = members
        .iter()
        .filter(|it| !in_place.contains(&it.id) || is_displaced(it))
        .filter_map(moved_to)
        .collect();
    connect_unless_copied(machine, &moved, &urls).await?;

    // A copy can lead the members of its original. It must not give them the addresses of its list.
    let voters = server.voter_ids();
    let is_found = |id: &&u64| in_place.contains(id) || places.contains_key(id);
    let is_quorum_found = voters.iter().filter(is_found).count() >= quorum(voters.len());
    for update in next_updates(&members, moved) {
        if is_quorum_found && server.is_leader() {
            update_member_list(server, update).await;
        }
    }
    Ok(())
}

/// Whether a member advertises a URL that the member list gives to another one.
fn is_any_url_taken_over(machine: &Machine, participant: &Participant, members: &[Member]) -> bool {
    let own = machine.server.identity.member_id;
    let others = machine.outbox.moved_members(own).into_iter();
    let mut advertised = others
        .map(|it| (it.id, it.peer_urls))
        .chain([(own, participant.peer_urls.clone())]);
    advertised.any(|(id, urls)| {
        let mut owners = members.iter().filter(|it| overlap(&it.peer_urls, &urls));
        owners.any(|owner| owner.id != id)
    })
}

/// Returns the updates that the member list accepts now.
fn next_updates(members: &[Member], mut moved: Vec<Moved>) -> Vec<Moved> {
    let blocks = |owner: &Member, it: &Moved| overlap(&owner.peer_urls, &it.peer_urls);
    let waits_for_moved = |it: &Moved| moved.iter().any(|other| blocks(&other.member, it));
    if moved.iter().all(waits_for_moved) {
        moved.truncate(1);
        for url in moved.iter_mut().flat_map(|it| &mut it.peer_urls) {
            *url = interim_url(url);
        }
    } else {
        moved.retain(|it| !members.iter().any(|owner| blocks(owner, it)));
    }
    moved
}

fn interim_url(url: &str) -> String {
    match url.rsplit_once(':') {
        Some((address, port)) => format!("{address}:0{port}"),
        None => url.to_owned(),
    }
}

fn has_interim_url(member: &Member) -> bool {
    let mut ports = member.peer_urls.iter().filter_map(|it| it.rsplit_once(':'));
    ports.any(|(_, port)| port.starts_with('0'))
}

/// Returns the peer URLs of the members that run at `urls` and list this member, by their ids.
async fn ask_for_places(
    server: &ServerHandle,
    participant: &Participant,
    urls: &[String],
) -> Result<BTreeMap<u64, Vec<String>>, Twins> {
    let own_urls = &participant.peer_urls;
    let mut places = BTreeMap::new();
    if overlap(own_urls, urls) {
        places.insert(server.identity.member_id, own_urls.clone());
    }
    let reports = join_all(urls.iter().map(|url| report_at(server, participant, url))).await;
    for (url, report) in urls.iter().zip(reports) {
        let is_mutual = |it: &Report| it.peer_urls.contains(url) && overlap(&it.listed, own_urls);
        let Some(report) = report.filter(is_mutual) else {
            continue;
        };
        let known = places.entry(report.id).or_insert(report.peer_urls.clone());
        if *known != report.peer_urls {
            return Err(Twins {
                name: report.name,
                one: known.join(","),
                other: url.clone(),
            });
        }
    }
    Ok(places)
}

/// Returns the report of the process at `url`, if that is a member of this cluster.
async fn report_at(server: &ServerHandle, participant: &Participant, url: &str) -> Option<Report> {
    let query = Query {
        from: server.identity.member_id,
        applicant_url: None,
        invitation: None,
    };
    let asking = participant.link.ask(url, &query);
    let report = server
        .clock
        .timeout(REPORT_TIMEOUT, asking)
        .await
        .ok()?
        .ok()?;
    let member = report.member()?;
    is_own_cluster(server, member.cluster_id, member.origin).then_some(report)
}

/// These flags are often stale, so they count only for a member that has moved itself.
async fn follow_initial_cluster(machine: &Machine) -> Result<(), Twins> {
    let server = &machine.server;
    let members = server.members();
    let moved_to = |member: &Member| {
        let mut named = server.config.initial_cluster.iter();
        let peer_urls = named.find(|it| it.name == member.name)?.peer_urls.clone();
        let is_taken = members.iter().any(|it| overlap(&it.peer_urls, &peer_urls));
        let member = member.clone();
        (!is_taken).then_some(Moved { member, peer_urls })
    };
    let named: Vec<_> = members.iter().filter_map(moved_to).collect();
    let own = server.identity.member_id;
    let has_moved = named.iter().any(|it| it.member.id == own);
    if !has_moved || named.iter().all(|it| server.is_connected_to(it.member.id)) {
        return Ok(());
    }
    let if_running = async |moved: Moved| {
        let runs = moved.member.id == own || runs_at(machine, &moved.peer_urls[0]).await;
        runs.then_some(moved)
    };
    let running = join_all(named.into_iter().map(if_running)).await;
    let running: Vec<_> = running.into_iter().flatten().collect();
    connect_unless_copied(machine, &running, &[]).await
}

/// Lets the links try the new URLs, unless one of these members still runs at an old one. The
/// processes at the URLs in `asked` have been compared already.
async fn connect_unless_copied(
    machine: &Machine,
    moved: &[Moved],
    asked: &[String],
) -> Result<(), Twins> {
    let mut checks = Vec::new();
    for moved in moved {
        let old_urls = moved.member.peer_urls.iter();
        let old_urls = old_urls.filter(|url| !asked.contains(url));
        checks.extend(old_urls.map(|url| check_vacated(machine, moved, url)));
    }
    join_all(checks)
        .await
        .into_iter()
        .collect::<Result<(), _>>()?;
    for Moved { member, peer_urls } in moved {
        machine.outbox.add_caller(member.id, peer_urls.clone());
    }
    Ok(())
}

/// Checks that no second process of this cluster runs at an old URL of a member.
async fn check_vacated(machine: &Machine, moved: &Moved, old_url: &str) -> Result<(), Twins> {
    if !runs_at(machine, old_url).await {
        return Ok(());
    }
    // The old name may lead to the new address.
    if let Some(participant) = &machine.participant
        && let Some(report) = report_at(&machine.server, participant, old_url).await
        && report.peer_urls == moved.peer_urls
    {
        return Ok(());
    }
    Err(Twins {
        name: moved.member.name.clone(),
        one: old_url.to_owned(),
        other: moved.peer_urls.join(","),
    })
}

/// Whether a member of this cluster answers at `url`. It may run etcd, or have another secret.
async fn runs_at(machine: &Machine, url: &str) -> bool {
    let answer = machine.caller.ask(url, ClusterQuery::default()).await;
    answer.is_some_and(|it| {
        let origin = (it.origin != 0).then_some(it.origin);
        is_own_cluster(&machine.server, it.cluster_id, origin)
    })
}

/// An origin is unknown until a member has applied it.
fn is_own_cluster(server: &ServerHandle, cluster_id: u64, origin: Option<u64>) -> bool {
    let origins = server.state.members.read().origin().zip(origin);
    cluster_id == server.identity.cluster_id && origins.is_none_or(|(own, other)| own == other)
}

/// A failed update is tried again in the next round.
async fn update_member_list(server: &ServerHandle, Moved { member, peer_urls }: Moved) {
    let command = Command::MemberUpdate(MemberUpdateRequest {
        id: member.id,
        peer_ur_ls: peer_urls.clone(),
    });
    let (name, urls) = (&member.name, &peer_urls);
    match server.propose(command).await {
        Ok(Ok(_)) => {
            tracing::info!(
                name,
                ?urls,
                "updated the peer URLs of a member that has moved"
            );
        }
        Ok(Err(error)) => tracing::warn!(name, ?urls, %error, "the new peer URLs were refused"),
        Err(error) => tracing::warn!(name, %error, "the new peer URLs may not be saved yet"),
    }
}
