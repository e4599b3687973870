//! TLS between processes.
//!
//! | file | subject |
//! |---|---|
//! | `clients` | our commands as clients |
//! | `members` | connections between members |
//! | `common_names` | users identified by the common name of their certificate |
//! | `hostile` | clients that must be rejected or must not block others |
//! | `rotation`, `under_load` | files replaced under load, on one member and on three |

mod authority;
mod clients;
mod common_names;
mod hostile;
mod issuing;
mod members;
mod rotation;
mod under_load;
