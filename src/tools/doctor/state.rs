//! The check that all voters have the same users, roles, leases, alarms and members.
//!
//! The hash of etcd's API covers only the keys. The rest is read from each voter. It cannot be read
//! at one revision, so only a difference that stays the same in several rounds counts.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt, TryStreamExt, future::join_all, stream};
use quorate_client::{Client, Error, call};
use quorate_proto::etcdserverpb::{
    AlarmRequest, AuthRoleGetRequest, AuthRoleListRequest, AuthStatusRequest, AuthUserGetRequest,
    AuthUserListRequest, LeaseLeasesRequest, MemberListRequest,
};

use super::{finding::Verdict, hashes::DIFFERS};

const ROUNDS: usize = 3;
/// Users or roles that are read from one voter at a time.
const READS_AT_ONCE: usize = 16;
/// The number of differences that the finding names.
const NAMED_MAX: usize = 3;

/// One part of the state. Passwords cannot be read, but their changes raise the revision of users.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Item {
    Member(u64),
    Role(String),
    User(String),
    Authentication,
    Alarm(u64, i32),
    Lease(i64),
}

/// The items of one voter, each with a text for its content.
type State = BTreeMap<Item, String>;
/// Items that differ, each with its content at each voter. That is `None` where the item is missing.
type Differences = BTreeMap<Item, Vec<Option<String>>>;

/// Compares the voters, which are given with their names.
pub(super) async fn compare(voters: &[(&str, Client)]) -> Verdict {
    if voters.len() < 2 {
        return Verdict::ok("there is no second voter to compare with");
    }
    let mut lasting: Option<Differences> = None;
    for _ in 0..ROUNDS {
        let mut states = Vec::new();
        let answers = join_all(voters.iter().map(|(_, client)| read(client))).await;
        for ((name, _), answer) in voters.iter().zip(answers) {
            match answer {
                Ok(state) => states.push(state),
                Err(error) => {
                    let remedy =
                        "Run again when all voters are healthy, as a user with the role root.";
                    return Verdict::unknown(&format!("{name}: {error}"), remedy);
                }
            }
        }
        let mut found = differences(&states);
        if let Some(earlier) = lasting {
            found.retain(|item, contents| earlier.get(item) == Some(contents));
        }
        if found.is_empty() {
            let count = voters.len();
            return Verdict::ok(format!(
                "{count} voters have the same users, roles, leases, alarms and members"
            ));
        }
        lasting = Some(found);
    }
    let names: Vec<_> = voters.iter().map(|(name, _)| *name).collect();
    Verdict::ok(describe(&lasting.unwrap_or_default(), &names)).critical(DIFFERS)
}

fn differences(states: &[State]) -> Differences {
    let items: BTreeSet<_> = states.iter().flat_map(State::keys).collect();
    let differs = |item: &&Item| {
        states
            .iter()
            .any(|state| state.get(item) != states[0].get(item))
    };
    let contents = |item: &Item| {
        states
            .iter()
            .map(|state| state.get(item).cloned())
            .collect()
    };
    items
        .into_iter()
        .filter(differs)
        .map(|item| (item.clone(), contents(item)))
        .collect()
}

/// Names the first differences, each with the groups of voters that agree on it.
fn describe(differences: &Differences, names: &[&str]) -> String {
    let mut parts = Vec::new();
    for (item, contents) in differences.iter().take(NAMED_MAX) {
        let mut groups = BTreeMap::<_, Vec<&str>>::new();
        for (content, name) in contents.iter().zip(names) {
            groups.entry(content).or_default().push(name);
        }
        let groups: Vec<_> = groups.values().map(|names| names.join(", ")).collect();
        let item = match item {
            Item::Member(id) => format!("the member {id:x}"),
            Item::Role(name) => format!("the role {name:?}"),
            Item::User(name) => format!("the user {name:?}"),
            Item::Authentication => "the status of authentication".to_owned(),
            Item::Alarm(member, _) => format!("an alarm of member {member:x}"),
            Item::Lease(id) => format!("the lease {id:x}"),
        };
        parts.push(format!("{item} differs between {}", groups.join(" and ")));
    }
    if differences.len() > NAMED_MAX {
        parts.push(format!(
            "{} more items differ",
            differences.len() - NAMED_MAX
        ));
    }
    parts.join("; ")
}

/// Reads the state of one voter, after it has applied all confirmed changes.
async fn read(client: &Client) -> Result<State, Error> {
    let mut state = State::new();
    let request = MemberListRequest { linearizable: true };
    for mut member in call!(client, AtMostOnce, cluster.member_list(request))
        .await?
        .members
    {
        member.peer_ur_ls.sort();
        let content = (&member.name, member.is_learner, &member.peer_ur_ls);
        state.insert(Item::Member(member.id), format!("{content:?}"));
    }
    let leases = call!(
        client,
        AtMostOnce,
        lease.lease_leases(LeaseLeasesRequest {})
    )
    .await?
    .leases;
    state.extend(
        leases
            .iter()
            .map(|lease| (Item::Lease(lease.id), String::new())),
    );
    let alarms = call!(
        client,
        AtMostOnce,
        maintenance.alarm(AlarmRequest::default())
    )
    .await?
    .alarms;
    state.extend(
        alarms
            .iter()
            .map(|alarm| (Item::Alarm(alarm.member_id, alarm.alarm), String::new())),
    );

    let status = call!(client, AtMostOnce, auth.auth_status(AuthStatusRequest {})).await?;
    state.insert(
        Item::Authentication,
        format!("{} {}", status.enabled, status.auth_revision),
    );
    let users = call!(client, AtMostOnce, auth.user_list(AuthUserListRequest {}))
        .await?
        .users;
    let roles = call!(client, AtMostOnce, auth.role_list(AuthRoleListRequest {}))
        .await?
        .roles;
    let items = users
        .into_iter()
        .map(Item::User)
        .chain(roles.into_iter().map(Item::Role));
    let reads = stream::iter(items).map(|item| read_user_or_role(client, item));
    let contents: State = reads.buffer_unordered(READS_AT_ONCE).try_collect().await?;
    state.extend(contents);
    Ok(state)
}

async fn read_user_or_role(client: &Client, item: Item) -> Result<(Item, String), Error> {
    let content = match item.clone() {
        Item::User(name) => {
            let user = call!(
                client,
                AtMostOnce,
                auth.user_get(AuthUserGetRequest { name })
            )
            .await?;
            format!("{:?}", user.roles)
        }
        // The order of the grants matters, because it decides what the next grant replaces. Those
        // of root have no effect, and the releases of etcd show them differently.
        Item::Role(role) if role != "root" => {
            let role = call!(
                client,
                AtMostOnce,
                auth.role_get(AuthRoleGetRequest { role })
            )
            .await?;
            format!("{:?}", role.perm)
        }
        _ => String::new(),
    };
    Ok((item, content))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn differences_name_the_items_and_the_voters() {
        let state = |role: &str, leases: &[i64]| {
            let leases = leases.iter().map(|id| (Item::Lease(*id), String::new()));
            leases
                .chain([(Item::Role("app".into()), role.to_owned())])
                .collect()
        };
        let states = [state("a", &[1, 26]), state("b", &[1, 26]), state("a", &[1])];
        assert_eq!(
            describe(&differences(&states), &["m1", "m2", "m3"]),
            "the role \"app\" differs between m1, m3 and m2; the lease 1a differs between m3 and m1, m2"
        );
    }
}
