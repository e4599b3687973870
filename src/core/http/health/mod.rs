//! Reports whether this member is healthy.
//!
//! | endpoint | healthy if | module |
//! |---|---|---|
//! | `/health` | there is no alarm, and a quorum confirms a read | [`probes`] |
//! | `/livez` | a local read works | [`probes`] |
//! | `/readyz` | the member is an undamaged voter, and both reads work | [`probes`] |
//! | `grpc.health.v1.Health` | the member serves gRPC | `quorate_api::health` |
//!
//! The probes ask through the trait in [`facts`]. [`server_facts`] answers for a running member.
//! While a member converts its directory at a start, [`early`](quorate_listener::early) answers.

pub mod facts;
pub(crate) mod probes;
pub mod server_facts;
