//! One history: old copies overwrite nothing, and a replaced cluster serves no client.
//!
//! `rollbacks` and `recoveries` are tables over all layouts. Each runs a few rows by default, and all
//! of them as a long search.

mod files;
mod layout;
mod ordinary;
mod recoveries;
mod rollbacks;
