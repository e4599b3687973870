//! The limits of the client port. Each protects the other clients of this member.
//!
//! | client | what happens when a limit is reached | module |
//! |---|---|---|
//! | opens many connections | the longest idle one is closed | [`connections`] |
//! | does not read responses | its connection is closed | [`connections`] |
//! | fills its share of the memory with calls | further ones are refused | [`connections`] |
//! | does not finish requests | the oldest are cancelled | [`unfinished_requests`] |
//!
//! [`connection_limits`] derives the numbers from the configuration, and holds the shared state.

pub mod connection_limits;
pub mod connections;
pub mod unfinished_requests;
