//! Keys, and the encoded messages that carry them.
//!
//! Key number `i` of a key space is `i` in decimal, padded with zeros to the key size. So keys are
//! readable, sorted by number, and the same in every operation: `range` finds what `load` has
//! written. etcd's tools have binary keys instead ([`KeySpace::binary`]).
//!
//! A message is encoded once, as a [`Template`]. A request is a copy of it with other keys written
//! into its slots.

use anyhow::bail;
use bytes::{Bytes, BytesMut};
use prost::{
    Message,
    encoding::{encode_varint, encoded_len_varint},
};
use rand::{Rng, SeedableRng, rngs::SmallRng};

use super::wire::frame;

/// All keys of one size with numbers in `[0, keys)`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct KeySpace {
    keys: u64,
    key_bytes: usize,
    is_binary: bool,
}

impl KeySpace {
    /// Creates a key space. Fails if `keys` is 0, or if the numbers need more than `key_bytes`
    /// digits.
    pub(crate) fn new(keys: u64, key_bytes: usize) -> anyhow::Result<KeySpace> {
        KeySpace {
            keys,
            key_bytes,
            is_binary: false,
        }
        .checked()
    }

    /// Returns the keys of etcd's tools: the number as a signed varint, followed by zero bytes.
    pub(crate) fn binary(keys: u64, key_bytes: usize) -> anyhow::Result<KeySpace> {
        KeySpace {
            keys,
            key_bytes,
            is_binary: true,
        }
        .checked()
    }

    fn checked(self) -> anyhow::Result<KeySpace> {
        let KeySpace {
            keys,
            key_bytes,
            is_binary,
        } = self;
        if keys == 0 {
            bail!("a key space needs at least one key: give --key-space-size of 1 or more");
        }
        let last = keys - 1;
        let digits = if is_binary {
            encoded_len_varint(last.saturating_mul(2))
        } else {
            last.checked_ilog10().unwrap_or(0) as usize + 1
        };
        if key_bytes < digits {
            bail!(
                "{keys} different keys need {digits} bytes each: raise --key-size, now {key_bytes}"
            );
        }
        Ok(self)
    }

    pub(crate) fn keys(self) -> u64 {
        self.keys
    }

    /// Writes key number `number` over `out`, which must be `key_bytes` long.
    pub(crate) fn write(self, mut number: u64, mut out: &mut [u8]) {
        assert!(number < self.keys && out.len() == self.key_bytes);
        if self.is_binary {
            out.fill(0);
            encode_varint(number << 1, &mut out);
            return;
        }
        for digit in out.iter_mut().rev() {
            *digit = b'0' + (number % 10) as u8;
            number /= 10;
        }
    }

    pub(crate) fn key(self, number: u64) -> Bytes {
        let mut key = BytesMut::zeroed(self.key_bytes);
        self.write(number, &mut key);
        key.freeze()
    }
}

/// The order in which the keys of a key space are used.
#[derive(Debug)]
pub(crate) enum Order {
    /// 0, 1, 2 …, then again from 0.
    Sequential,
    /// Independent random numbers: some keys occur twice, others never.
    Random(Box<SmallRng>),
    /// Every key once in a random order, then the same order again.
    Shuffled { seed: u64 },
}

impl Order {
    pub(crate) fn random(seed: u64) -> Order {
        Order::Random(Box::new(SmallRng::seed_from_u64(seed)))
    }

    /// The key number of step `step`.
    pub(crate) fn number(&mut self, step: u64, space: KeySpace) -> u64 {
        match self {
            Order::Sequential => step % space.keys,
            Order::Random(rng) => rng.random_range(0..space.keys),
            Order::Shuffled { seed } => shuffle(step % space.keys, space.keys, *seed),
        }
    }
}

/// A permutation of `[0, count)` without a table. A Feistel network permutes the numbers below the
/// next even power of two. It is applied repeatedly until the result is below `count`, at most four
/// times on average.
fn shuffle(number: u64, count: u64, seed: u64) -> u64 {
    let half_bits = (u64::BITS - (count - 1).leading_zeros()).div_ceil(2).max(1);
    let mask = (1u64 << half_bits) - 1;
    let mut walk = number;
    loop {
        let mut left = walk >> half_bits;
        let mut right = walk & mask;
        for round in 0..4 {
            let mixed = mix(right ^ seed.rotate_left(round * 16) ^ (u64::from(round) << 56));
            (left, right) = (right, left ^ (mixed & mask));
        }
        walk = left << half_bits | right;
        if walk < count {
            return walk;
        }
    }
}

/// The finalizer of SplitMix64: each bit of the result depends on all bits of `x`.
fn mix(x: u64) -> u64 {
    let x = (x ^ x >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let x = (x ^ x >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    x ^ x >> 31
}

/// Returns random number `step` of the series that belongs to `seed`.
pub(crate) fn draw(seed: u64, step: u64) -> u64 {
    mix(mix(seed).wrapping_add(step.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15)))
}

/// Like [`draw`], in `[0, 1)`.
pub(crate) fn fraction(seed: u64, step: u64) -> f64 {
    (draw(seed, step) >> 11) as f64 / (1u64 << 53) as f64
}

/// An incompressible value, determined by the seed.
pub(crate) fn random_value(value_bytes: usize, seed: u64) -> Bytes {
    let mut value = vec![0; value_bytes];
    SmallRng::seed_from_u64(mix(seed ^ 0x0076_616c)).fill(&mut value[..]);
    value.into()
}

/// An encoded message with slots that differ in each request.
#[derive(Debug)]
pub(crate) struct Template {
    framed: Bytes,
    slots: Vec<usize>,
    slot_bytes: usize,
}

impl Template {
    /// Encodes two messages that differ only in their slots, to find the positions of the slots.
    /// `make` puts its argument, a filler of `slot_bytes`, into each slot.
    pub(crate) fn new<M: Message>(slot_bytes: usize, make: impl Fn(Bytes) -> M) -> Template {
        let framed = frame(&make(vec![0x00; slot_bytes].into()));
        let other = frame(&make(vec![0xff; slot_bytes].into()));
        assert_eq!(
            framed.len(),
            other.len(),
            "fillers of one length give messages of one length"
        );
        let mut slots = Vec::new();
        let mut at = 0;
        while at < framed.len() {
            if framed[at] == other[at] {
                at += 1;
            } else {
                slots.push(at);
                at += slot_bytes;
            }
        }
        Template {
            framed,
            slots,
            slot_bytes,
        }
    }

    /// A message without slots.
    pub(crate) fn fixed(message: &impl Message) -> Template {
        Template {
            framed: frame(message),
            slots: Vec::new(),
            slot_bytes: 0,
        }
    }

    /// Returns the message with its slots unchanged.
    pub(crate) fn whole(&self) -> Bytes {
        self.framed.clone()
    }

    /// A copy of the message, with its slots written by `fill` in order.
    pub(crate) fn fill(&self, fill: impl FnMut(&mut [u8])) -> Bytes {
        self.copy(fill).freeze()
    }

    /// Position of the first slot in the framed message.
    pub(crate) fn first_slot(&self) -> usize {
        self.slots[0]
    }

    /// Like [`Template::fill`], for a message in which other bytes change too.
    pub(crate) fn copy(&self, mut fill: impl FnMut(&mut [u8])) -> BytesMut {
        let mut framed = BytesMut::from(&self.framed[..]);
        for &slot in &self.slots {
            fill(&mut framed[slot..slot + self.slot_bytes]);
        }
        framed
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use quorate_proto::etcdserverpb::{PutRequest, RequestOp, TxnRequest, request_op::Request};

    use super::*;

    #[test]
    fn keys_are_padded_numbers_in_their_order() {
        let space = KeySpace::new(1000, 8).unwrap();
        assert_eq!(space.key(0), "00000000");
        assert_eq!(space.key(999), "00000999");
    }

    #[test]
    fn a_key_space_that_does_not_fit_its_key_size_is_refused() {
        assert!(KeySpace::new(10, 1).is_ok());
        let refusal = KeySpace::new(11, 1).unwrap_err().to_string();
        assert_eq!(
            refusal,
            "11 different keys need 2 bytes each: raise --key-size, now 1"
        );
        assert!(KeySpace::new(0, 8).is_err());
        assert!(KeySpace::new(1, 0).is_err());
    }

    #[test]
    fn shuffled_order_has_every_key_once() {
        for keys in [1, 2, 3, 4, 5, 16, 17, 1000, 4097] {
            let space = KeySpace::new(keys, 8).unwrap();
            let mut order = Order::Shuffled { seed: 7 };
            let numbers: Vec<u64> = (0..keys).map(|step| order.number(step, space)).collect();
            assert_eq!(
                numbers.iter().copied().collect::<BTreeSet<_>>(),
                (0..keys).collect()
            );
            let steps_up = numbers
                .windows(2)
                .filter(|pair| pair[1] == pair[0] + 1)
                .count() as u64;
            assert!(
                keys < 1000 || steps_up < keys / 20,
                "{steps_up} of {keys} in order"
            );
        }
    }

    #[test]
    fn the_same_seed_draws_the_same_keys() {
        let space = KeySpace::new(1 << 40, 16).unwrap();
        let draw = |seed| {
            let mut order = Order::random(seed);
            (0..20)
                .map(|step| order.number(step, space))
                .collect::<Vec<_>>()
        };
        assert_eq!(draw(1), draw(1));
        assert_ne!(draw(1), draw(2));
        assert_eq!(random_value(9, 1), random_value(9, 1));
    }

    #[test]
    fn filled_template_equals_encoded_message() {
        for (key_bytes, value_bytes) in [(1, 0), (8, 1), (16, 256), (300, 70_000)] {
            let value = random_value(value_bytes, 3);
            let make = |keys: &mut dyn FnMut() -> Bytes| TxnRequest {
                success: (0..3)
                    .map(|_| RequestOp {
                        request: Some(Request::RequestPut(PutRequest {
                            key: keys(),
                            value: value.clone(),
                            ..PutRequest::default()
                        })),
                    })
                    .collect(),
                ..TxnRequest::default()
            };
            let template = Template::new(key_bytes, |filler| make(&mut || filler.clone()));
            let space = KeySpace::new(10, key_bytes).unwrap();
            let mut number = 0;
            let filled = template.fill(|slot| {
                number += 1;
                space.write(number, slot);
            });
            let mut number = 0;
            let expected = frame(&make(&mut || {
                number += 1;
                space.key(number)
            }));
            assert_eq!(filled, expected);
        }
    }
}
