//! Models of Quorate's protocol, which `stateright` explores completely within small bounds.
//!
//! The simulator samples long runs of whole members. The models try *every* order of events in
//! short runs of the pure code.
//!
//! | model | real code | mechanisms |
//! |---|---|---|
//! | `consensus` | `Node`, `Witness`, `InFlight`, `recover`, `is_logged`, `start_after_repair` | bound proposals, applying before the sync, repair, the witness, rollbacks |
//! | `founding` | `entering::decide` | founding with `--join` |
//! | `freezes` | `Freezes`, `Confirmation` | writes that are cancelled during a freeze |
//! | `revisions` | `RevisionRaise` | the first revision after a restore |
//!
//! Each mechanism has a planted bug, which the model must find. `docs/internals/model.md` has the
//! bounds, and what is left out.

#![cfg(test)]

mod consensus;
mod founding;
mod freezes;
mod revisions;

use stateright::{Checker, Expectation, Model};

/// Explores all states. Panics if an invariant is broken, or an expected situation never occurs.
fn exhaust<M>(model: M)
where
    M: Model + Send + Sync + 'static,
    M::State: std::hash::Hash + std::fmt::Debug + Clone + PartialEq + Send + Sync,
    M::Action: std::fmt::Debug + Clone + PartialEq,
{
    let checker = model.checker().spawn_dfs().join();
    checker.assert_properties();
    println!("{} states", checker.unique_state_count());
}

/// Searches until an invariant is broken, and returns the state in which it is.
fn find_violation<M>(model: M) -> M::State
where
    M: Model + Send + Sync + 'static,
    M::State: std::hash::Hash + Clone + PartialEq + Send + Sync,
    M::Action: Clone + PartialEq,
{
    let builder = model.checker();
    let first_failure = stateright::HasDiscoveries::AnyFailures;
    let checker = builder.finish_when(first_failure).spawn_dfs().join();
    let mut invariants = checker.model().properties();
    invariants.retain(|it| it.expectation == Expectation::Always);
    let path = invariants.iter().find_map(|it| checker.discovery(it.name));
    let path = path.expect("the planted bug is found");
    path.last_state().clone()
}
