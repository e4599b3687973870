//! The JSON gateway: the client API for programs that speak only HTTP.
//!
//! | file | subject |
//! |---|---|
//! | `conformance` | recorded answers of etcd 3.7.5 to 130 requests |
//! | `streams` | watches and lease renewals over HTTP and WebSockets |
//! | `access` | tokens, certificates, web origins and host names |
//! | `bad_input` | malformed, endless and unfinished requests |

mod access;
mod bad_input;
mod conformance;
mod early_responses;
mod streams;
