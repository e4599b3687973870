//! Compares all parts, checks what the server would refuse, and orders the steps.
//!
//! | order | steps | reason |
//! |---|---|---|
//! | 1 | revoke permissions, change passwords | no moment has both old and new permissions |
//! | 2 | set quotas and rates | a new tenant is limited from its first request |
//! | 3 | grant permissions, add users, turn authentication on | running clients find their users |
//! | 4 | write keys | only the new permissions apply to new values |
//! | 5 | turn authentication off | |
//! | 6 | change members, then preferred leaders | a new member may take long to start |

use quorate_client::{Client, Error, gotext::quote};
use quorate_planner::Goal;

use super::{
    access,
    error::{ApplyError, Result},
    keys::{self, KeyChange},
    members,
    quotas::{self, QuotaSteps},
    report::Report,
    state::{Prune, State},
    step::Step,
};
use crate::keys::{preflight::Preflight, tree::is_like_etcd, write::Write};

/// The differences, and what removes them: `steps`, then `members`, then `preference`.
pub struct Plan {
    /// The client for the first step. It may have another login than the given one.
    pub client: Client,
    pub report: Report,
    pub steps: Vec<Step>,
    pub members: Vec<Goal>,
    pub preference: Option<Step>,
}

impl Plan {
    /// Reads the parts of the cluster that the state names. It changes nothing.
    ///
    /// # Errors
    /// A request has failed, or the state cannot be reached safely.
    pub async fn new(given: Client, state: &State, prune: Prune) -> Result<Self> {
        let mut report = Report::default();
        let mut client = given.clone();
        // Concurrent reads would otherwise each open a connection.
        client.connection(client.deadline()).await?;
        let mut lacks_extensions = false;
        if state.needs_root() {
            client = Box::pin(access::as_root(client, state, &mut report)).await?;
            lacks_extensions = is_like_etcd(&client).await?;
        }
        let access = Box::pin(access::plan(&given, &client, state, prune, &mut report)).await?;
        let changes = Box::pin(keys::plan(&client, state, prune, &mut report)).await?;
        let quotas = if lacks_extensions {
            quotas::refuse(state)?
        } else {
            Box::pin(quotas::plan(&client, state, prune, &changes, &mut report)).await?
        };
        let members = members::plan(&client, state, prune, lacks_extensions, &mut report);
        let members = Box::pin(members).await?;

        let mut write_keys = Vec::new();
        if !changes.is_empty() {
            let writes: Vec<_> = changes.iter().map(KeyChange::write).collect();
            let checked = Box::pin(check_writes(&client, &writes, &quotas)).await;
            checked.map_err(|error| with_line(error, state, &changes))?;
            write_keys.push(Step::WriteKeys(writes));
        }
        let steps = [
            access.revocations,
            access.passwords,
            quotas.early,
            access.grants,
            access.new_users,
            access.enabling,
            write_keys,
            quotas.late,
            access.disabling,
        ];
        Ok(Self {
            client,
            report,
            steps: steps.into_iter().flatten().collect(),
            members: members.goals,
            preference: members.preference,
        })
    }
}

async fn check_writes(client: &Client, writes: &[Write], quotas: &QuotaSteps) -> Result<(), Error> {
    let mut preflight = Preflight::start(client).await?;
    for step in &quotas.early {
        if let Step::SetQuota(quota) = step {
            preflight.ignore_quota(&quota.prefix);
        }
    }
    preflight.add(writes).await?;
    preflight.finish().await
}

/// Adds a line to the refusal of the writes: that of the key that it names, or else of the part.
fn with_line(error: Error, state: &State, changes: &[KeyChange]) -> ApplyError {
    let Error::Conflict(text) = &error else {
        return error.into();
    };
    let named = changes.iter().find(|it| text.contains(&quote(&it.key)));
    let stated = named.and_then(|change| state.keys.items.get(&change.key));
    match stated.map(|it| &it.place).or(state.keys.place.as_ref()) {
        Some(place) => place.refused(text),
        None => error.into(),
    }
}
