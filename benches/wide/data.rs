//! Seeded keys and values of several shapes, each below a prefix with its name.

use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use serde_json::json;

pub(crate) const SHAPES: [&str; 4] = ["text", "json", "binary", "large"];
const WORDS: [&str; 12] = [
    "leader",
    "replica",
    "Zürich",
    "10.0.3.17",
    "ready",
    "東京",
    "timeout",
    "\"quoted\"",
    "no",
    "a:b",
    "volume",
    "2027-01-01",
];

/// Returns about `keys` pairs. Each shape also has the key `last`.
pub(crate) fn pairs(keys: usize) -> Vec<(String, Vec<u8>)> {
    let mut random = StdRng::seed_from_u64(1);
    let counts = [keys / 2, keys / 4, keys / 4, keys / 1000];
    let mut pairs = Vec::new();
    for (shape, count) in SHAPES.into_iter().zip(counts) {
        for number in 0..count {
            let name = match shape {
                "json" => format!("{}/{}/{number}", number % 10, number % (count / 10).max(1)),
                _ => number.to_string(),
            };
            pairs.push((format!("/{shape}/{name}"), value(shape, &mut random)));
        }
        pairs.push((format!("/{shape}/last"), value(shape, &mut random)));
    }
    pairs
}

/// Returns a value of a shape. Texts begin alike, which is hard for a sort.
pub(crate) fn value(shape: &str, random: &mut StdRng) -> Vec<u8> {
    match shape {
        "json" => {
            let document = json!({
                "kind": "Service",
                "labels": {"app": words(2, random), "zone": words(1, random)},
                "ports": random.random::<[u16; 8]>(),
                "note": words(20, random),
            });
            format!("{document:#}").into_bytes()
        }
        "binary" => random.random_iter().take(256).collect(),
        "large" => words(12_000, random).into_bytes(),
        _ => format!("{:-<160}{:096x}", "setting", random.random::<u128>()).into_bytes(),
    }
}

fn words(count: usize, random: &mut StdRng) -> String {
    let word = |_| *WORDS.choose(random).expect("there are words");
    (0..count).map(word).collect::<Vec<_>>().join(" ")
}
