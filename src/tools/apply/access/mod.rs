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

/// `client` has the role root. It may have another login than the `given` one.
pub(super) async fn plan(
    given: &Client,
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
        caller: match Caller::of(given)? {
            Caller::Unknown => Caller::of(client)?,
            known => known,
        },
        prune,
    };
    comparison.steps(place, report)
}
