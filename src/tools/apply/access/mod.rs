//! Compares authentication, users and roles.
//!
//! | module | purpose |
//! |---|---|
//! | [`caller`] | the user as whom the command works |
//! | [`present`] | reads the cluster, and checks passwords |
//! | [`compare`] | finds the steps, and refuses those that would lock out root or the caller |

mod caller;
mod compare;
mod present;
#[cfg(test)]
mod tests;

use caller::Caller;
pub(super) use caller::as_root;
pub(super) use compare::AccessSteps;
use compare::Comparison;
pub(super) use present::Access;
use quorate_client::Client;

use super::{
    error::Result,
    report::Report,
    state::{Prune, State},
};

pub(super) async fn plan(
    client: &Client,
    state: &State,
    prune: Prune,
    report: &mut Report,
) -> Result<AccessSteps> {
    let Some(place) = state.access() else {
        return Ok(AccessSteps::default());
    };
    let present = Access::read(client).await?;
    let comparison = Comparison {
        state,
        passwords: present.check_passwords(client, state).await?,
        present: &present,
        caller: Caller::of(client)?,
        prune,
    };
    comparison.steps(place, report)
}
