//! Tests of TLS that span several modules, by subject. `support` has what they share.

mod accepting;
mod algorithms;
mod bundle;
mod check;
mod damaged_sections;
mod handshakes;
mod kinds;
mod reloading;
mod support;
mod trust;
mod unusable_files;
