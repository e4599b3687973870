//! Authentication and authorization, tested with real server processes.
//!
//! | file | contents |
//! |---|---|
//! | `matrix` | every call as every kind of caller |
//! | `advisories` | security bugs of etcd, each with its CVE or pull request |
//! | `logins` | tokens, passwords, logins by command |
//! | `guessing`, `floods` | many wrong passwords and many unauthorized requests |
//! | `audit` | the audit log |

mod advisories;
mod audit;
mod floods;
mod guessing;
mod logins;
mod matrix;
