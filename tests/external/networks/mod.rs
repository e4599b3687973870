//! Clusters under difficult network conditions.
//!
//! | file | condition |
//! |---|---|
//! | `links` | slow links, lost packets, one-way firewalls, partitions |
//! | `detours` | cut links that are routed around |
//! | `addresses` | changed addresses |
//! | `names` | changed DNS answers, name servers that do not respond |
//! | `mixed` | all of these, in clusters in which some members run etcd |
//!
//! The tests run in network namespaces ([`lab`]), under load ([`scenario`]). They need root,
//! `/dev/net/tun` and iproute2. `QUORATE_TEST_NETWORK_SECS` sets how long each step lasts, and
//! `QUORATE_TEST_IPV6` runs them over IPv6.

mod addresses;
mod detours;
mod lab;
mod links;
mod mixed;
mod names;
mod router;
mod scenario;
