//! The one call of members with `--join`: a [`Query`], answered by a [`Report`].
//!
//! It is a `POST` of JSON to `/join` on the peer port, because either side may have no ids yet.
//! The call changes no membership. `server/join` decides what follows from the reports.
//!
//! - `report` has the messages.
//! - `page` sends, serves and authenticates them.
//! - `early` serves the peer port of a process that is not a member yet.

mod early;
mod page;
mod report;

pub use early::serve_newcomer;
pub(super) use page::PATH;
pub use page::{JoinClient, JoinPage};
pub use report::{
    Invitation, KnownMember, MemberReport, NewcomerReport, Query, Report, Standing, Stopping,
};
