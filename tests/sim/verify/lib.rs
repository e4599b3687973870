//! Reference models of the store, and checkers that compare recorded runs with them.
//!
//! A run is recorded as its clients saw it. The checkers then look for anything that a correct
//! store could not have done.
//!
//! ```text
//!  simulator, tests, runs of etcd ──► history ──► check ──► report
//!                                                   ▲
//!                                         model, watcher
//! ```
//!
//! - [`history`]: requests, responses, watch streams and their times, as etcd's messages.
//! - [`users`]: the part of a history that concerns users, roles and tokens.
//! - [`model`] and [`watcher`]: small reference models of the store and of a watcher.
//! - [`generator`]: random requests, to send to a model and to a server.
//! - [`check`]: the checkers, one file for each kind of rule.
//!
//! Nothing here uses the server's code (it is no dependency), so a bug of the server cannot
//! hide in its checkers. The checkers do not depend on who recorded the history either.

pub mod check;
pub mod generator;
pub mod history;
pub mod model;
mod span;
pub mod users;
pub mod watcher;
