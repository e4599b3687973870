//! Authentication and authorization, tested with real server processes.
//!
//! | file | contents |
//! |---|---|
//! | `matrix` | every call as every kind of caller |
//! | `permissions` | permissions in special cases, such as nested transactions |
//! | `logins` | tokens, passwords, logins by command |
//! | `guessing`, `floods` | many wrong passwords and many unauthorized requests |
//! | `lagging` | a follower that lacks the last change |
//! | `audit` | the audit log |

mod audit;
mod floods;
mod guessing;
mod initial_users;
mod lagging;
mod logins;
mod matrix;
mod permissions;
