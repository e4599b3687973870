//! Plans safe changes of a cluster's members. It is pure: it has no clock and no network.
//!
//! The command `quorate member` and the members with `--join` both follow these plans.
//!
//! | item | purpose |
//! |---|---|
//! | [`view::View`] | the members and their status at one time |
//! | [`Goal`], [`Step`], [`Obstacle`] | what is wanted, what comes next, and what prevents it |
//! | [`plan()`] | decides the next step |
//! | [`view_after`] | predicts the cluster after a step |
//! | [`stop::Stop`] | decides whether a member may stop |
//! | [`lists::is_outgrown`] | decides whether a list of `--join` omits too many voters |

mod goal;
pub mod lists;
mod plan;
mod predict;
pub mod stop;
pub mod view;

pub use goal::{Goal, NewMember, Obstacle, Step};
pub use plan::{plan, resume_replacement};
pub use predict::view_after;
