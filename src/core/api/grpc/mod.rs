//! What all gRPC services share.
//!
//! - [`router`] passes each call to its service.
//! - Before the work: [`metadata`] checks the call, [`credentials`] identifies the user, and
//!   [`space_quota`] checks that a write fits.
//! - Around the work: [`audited`] writes the audit log, [`blocking`] moves long work to another
//!   thread, and [`leader_loss`] ends streams when there is no leader.
//! - For the response: [`header`] fills in its header, and [`error`] maps errors to etcd's codes and
//!   texts. [`unary`] and [`raw_codec`] send stored records without decoding them.

pub mod audited;
pub mod blocking;
pub mod credentials;
pub mod error;
pub mod header;
pub mod leader_loss;
pub mod metadata;
pub mod raw_codec;
pub mod router;
pub mod space_quota;
pub mod unary;
