//! Finds damaged data, and the member that has it.
//!
//! | check | finds | when |
//! |---|---|---|
//! | [`scrub`] | changed bytes in the state and the log | continuously, slowly |
//! | [`comparison`] | members whose data differs | at start, periodically, after compactions |
//! | [`initial_check`] | the same, in all data | at start, with the gate `InitialCorruptCheck` |
//!
//! A damaged member stops with a fault that ends with `DAMAGE_REMEDY`. `startup/repair.rs`
//! continues from there.

pub(crate) mod compact_hashes;
mod comparison;
pub(crate) mod hashes;
mod initial_check;
mod scrub;

pub(crate) use comparison::{Comparison, DIFFERS_FROM_PEERS, exclusion, has_quorum_without};
pub(crate) use initial_check::check_corruption;
pub(crate) use scrub::spawn_scrubber;
