//! Names, addresses and identifiers that look like those of a real cluster.

use crate::data::random::draw;

const WORDS: [&str; 24] = [
    "api", "audit", "billing", "cache", "cart", "catalog", "checkout", "export", "feed", "gateway",
    "identity", "index", "ingest", "ledger", "mail", "media", "orders", "pricing", "queue",
    "ranking", "search", "session", "stock", "worker",
];

pub(crate) fn node_name(node: u64) -> String {
    format!("ip-{}", node_address(node).replace('.', "-"))
}

/// Returns a node's IP address. Multiplying by an odd number scatters addresses without collisions.
pub(crate) fn node_address(node: u64) -> String {
    address((node + 1) * 0x9e_3779)
}

pub(crate) fn address(number: u64) -> String {
    let [a, b, c, ..] = number.to_le_bytes();
    format!("10.{c}.{b}.{a}")
}

pub(crate) fn word(number: u64) -> &'static str {
    WORDS[number as usize % WORDS.len()]
}

/// Returns the random end of a generated name.
pub(crate) fn suffix(seed: u64, length: u64) -> String {
    const LETTERS: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";
    (0..length)
        .map(|n| char::from(LETTERS[draw(seed, n) as usize % LETTERS.len()]))
        .collect()
}

pub(crate) fn digest(seed: u64) -> String {
    let [a, b, c, d] = [0, 1, 2, 3].map(|n| draw(seed, n));
    format!("{a:016x}{b:016x}{c:016x}{d:016x}")
}

pub(crate) fn uid(seed: u64) -> String {
    let hex = digest(seed);
    format!(
        "{}-{}-4{}-{:x}{}-{}",
        &hex[..8],
        &hex[8..12],
        &hex[12..15],
        8 + seed % 4,
        &hex[15..18],
        &hex[18..30]
    )
}
