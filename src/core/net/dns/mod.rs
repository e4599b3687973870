//! Lookups of SRV records, and of the names of an address. The system's resolver offers no calls for
//! them; [`crate::host_names`] uses it for all other lookups.
//!
//! The files of the system are read as Go reads them, and the name servers are asked in Go's order.
//! `hickory_resolver` only exchanges single queries. Its own parsers refuse files that work with
//! etcd, and it asks several servers at once, although often only the first knows a private zone.
//!
//! Source: package `net` of Go 1.26.

mod hosts_file;
mod resolv_conf;
mod resolver;

pub use hosts_file::HostsFile;
pub use resolver::{DnsError, Resolver, SrvRecord};

/// Returns the words in each line of a file, without comments. Bytes that
/// are not UTF-8 spoil only their own word.
fn words_by_line(file: &[u8]) -> Vec<Vec<String>> {
    let words = |line: &str| {
        let content = line.split('#').next().unwrap_or_default();
        content.split_whitespace().map(str::to_owned).collect()
    };
    String::from_utf8_lossy(file).lines().map(words).collect()
}

/// Parses an IP address, and drops its zone if it has one.
fn parse_address(text: &str) -> Option<std::net::IpAddr> {
    text.split('%').next()?.parse().ok()
}
