//! What the connections of clients, members and proxies have in common.
//!
//! | module | purpose |
//! |---|---|
//! | [`accept`] | the accept loop of all ports |
//! | [`tls`] | certificates, trust, handshakes, and outgoing connections by URL |
//! | `tcp` | outgoing TCP connections: several addresses, and `HTTPS_PROXY` |
//! | [`attempts`] | overlapping attempts to connect |
//! | [`host_names`] | lookups through the system's resolver, with a cache |
//! | [`dns`] | lookups of SRV records, and of the names of an address |
//! | [`http_limits`] | the settings of all HTTP connections |
//! | [`early_response`] | delivers a response to a client that is still sending |
//! | [`joined_writes`] | joins small HTTP/2 frames into one system call |
//! | [`file_changes`] | detects when certificate and key files have changed |
//! | [`text`] | reads the text that people write: byte order marks, UTF-16 and line ends |
//! | [`log_limiter`] | limits the log lines that other programs can cause |
//! | [`clock`] | the system's clocks |

#![cfg_attr(
    test,
    expect(clippy::disallowed_methods, reason = "tests wait with deadlines")
)]

pub mod accept;
pub mod attempts;
pub mod clock;
pub mod dns;
pub mod early_response;
pub mod file_changes;
pub mod host_names;
pub mod http_limits;
pub mod joined_writes;
pub mod log_limiter;
mod tcp;
pub mod text;
pub mod tls;
