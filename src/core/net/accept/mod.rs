//! Accepts connections, for the ports of members and of proxies.
//!
//! ```text
//! Slots      wait until the port may have another connection
//! Acceptor   take the next connection from a Listener; pause if file descriptors have run out
//! Accepted   do the TLS handshake, if the listener has TLS
//! ```
//!
//! [`Acceptor::serve`] runs each connection in a task. The peer port hands its connections to
//! tonic, so it uses [`Acceptor::poll_accept`].

mod acceptor;
mod bind;
mod listener;
mod refused;
mod rejections;
mod slots;

pub use acceptor::{Acceptor, ConnectionTask};
pub use bind::bind_tcp;
pub use listener::{Accepted, Listener, Offer, remote_name};
pub use refused::{ClientRefusals, PortRefusals, RefusedClients};
pub use rejections::{RejectionLog, protocol_violation};
pub use slots::Slots;
