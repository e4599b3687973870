//! What all gRPC services share.
//!
//! - [`router`] passes each call to its service.
//! - Before the work: [`metadata`] checks the call, [`credentials`] identifies the user, and
//!   [`space_quota`] checks that a write fits.
//! - Around the work: [`audited`] writes the audit log, [`blocking`] moves long work to another
//!   thread, and [`leader_loss`] ends streams when there is no leader.
//! - For the response: [`header`] fills in its header, and [`error`] maps errors to etcd's codes and
//!   texts. [`unary`] and [`raw_codec`] send stored records without decoding them.

pub(crate) mod audited;
pub(crate) mod blocking;
pub(crate) mod credentials;
pub(crate) mod error;
pub(crate) mod header;
pub(crate) mod leader_loss;
pub(crate) mod metadata;
pub(crate) mod raw_codec;
pub(crate) mod router;
pub(crate) mod space_quota;
pub(crate) mod unary;
