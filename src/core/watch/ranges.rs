//! Watched key ranges, and an index that finds the ranges that contain a key.
//!
//! [`RangeIndex`] is an interval tree: a balanced tree (AVL) of ranges, ordered by start. Each node
//! also knows the range of its subtree that ends last, so that a search can skip whole subtrees.
//! Insertion and removal take a number of steps proportional to the height.

use std::cmp::Ordering;

use bytes::Bytes;
use quorate_state::key_range::KeyRange;
use slab::Slab;

#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum End {
    /// The first key after the range.
    Before(Bytes),
    /// The range contains every key from its start on.
    Open,
}

impl End {
    /// Whether the range ends after `key`.
    fn is_beyond(&self, key: &[u8]) -> bool {
        match self {
            Self::Before(end) => key < end.as_ref(),
            Self::Open => true,
        }
    }
}

/// The keys of a watcher.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Keys {
    One(Bytes),
    Range { start: Bytes, end: End },
}

impl Keys {
    /// Converts a key and range end of the wire format. `None` if the range is empty.
    pub(crate) fn parse(key: &Bytes, range_end: &Bytes) -> Option<Self> {
        let start = if key.is_empty() {
            Bytes::from_static(&[0])
        } else {
            key.clone()
        };
        match range_end.as_ref() {
            [] => Some(Self::One(start)),
            [0] => Some(Self::Range {
                start,
                end: End::Open,
            }),
            end if start.as_ref() < end => Some(Self::Range {
                start,
                end: End::Before(range_end.clone()),
            }),
            _ => None,
        }
    }

    pub(crate) fn range(&self) -> KeyRange {
        match self.clone() {
            Self::One(only) => KeyRange::One(only),
            Self::Range {
                start,
                end: End::Before(end),
            } => KeyRange::Between(start, end),
            Self::Range {
                start,
                end: End::Open,
            } => KeyRange::From(start),
        }
    }

    /// The lowest key of the range.
    pub(crate) fn start(&self) -> &Bytes {
        match self {
            Self::One(only) => only,
            Self::Range { start, .. } => start,
        }
    }

    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        match self {
            Self::One(only) => only == key,
            Self::Range { start, end } => start.as_ref() <= key && end.is_beyond(key),
        }
    }
}

/// Maps distinct ranges to values, and finds the ranges that contain a key.
#[derive(Debug)]
pub struct RangeIndex<T> {
    nodes: Slab<Box<Node<T>>>,
    root: Link,
}

/// The root of a subtree.
type Link = Option<usize>;

#[derive(Debug)]
struct Node<T> {
    start: Bytes,
    end: End,
    value: T,
    /// Ranges that come before this one, ordered by start, then end.
    left: Link,
    right: Link,
    height: u8,
    /// The node of its subtree whose range ends last.
    last: usize,
}

impl<T> Default for RangeIndex<T> {
    fn default() -> Self {
        Self {
            nodes: Slab::new(),
            root: None,
        }
    }
}

impl<T: Copy> RangeIndex<T> {
    pub fn get(&self, start: &Bytes, end: &End) -> Option<T> {
        let mut link = self.root;
        while let Some(at) = link {
            let node = &self.nodes[at];
            link = match (start, end).cmp(&(&node.start, &node.end)) {
                Ordering::Less => node.left,
                Ordering::Greater => node.right,
                Ordering::Equal => return Some(node.value),
            };
        }
        None
    }

    /// Inserts a range, which must not be in the index yet.
    pub fn insert(&mut self, start: Bytes, end: End, value: T) {
        let last = self.nodes.vacant_key();
        let new = self.nodes.insert(Box::new(Node {
            start,
            end,
            value,
            left: None,
            right: None,
            height: 1,
            last,
        }));
        self.root = Some(self.insert_below(self.root, new));
    }

    pub fn remove(&mut self, start: &Bytes, end: &End) {
        self.root = self.remove_below(self.root, start, end);
    }

    /// Calls `found` with the value of each range that contains `key`.
    pub fn search(&self, key: &[u8], mut found: impl FnMut(T)) {
        self.search_below(self.root, key, &mut found);
    }

    fn search_below(&self, root: Link, key: &[u8], found: &mut impl FnMut(T)) {
        let Some(at) = root else { return };
        let node = &self.nodes[at];
        if !self.nodes[node.last].end.is_beyond(key) {
            return;
        }
        self.search_below(node.left, key, found);
        if node.start.as_ref() <= key {
            if node.end.is_beyond(key) {
                found(node.value);
            }
            self.search_below(node.right, key, found);
        }
    }

    /// Adds a node to a subtree. Returns the new root of the subtree, as do the functions below.
    fn insert_below(&mut self, root: Link, new: usize) -> usize {
        let Some(at) = root else { return new };
        let node = &self.nodes[at];
        let added = &self.nodes[new];
        let left = node.left;
        let right = node.right;
        match (&added.start, &added.end).cmp(&(&node.start, &node.end)) {
            Ordering::Less => self.nodes[at].left = Some(self.insert_below(left, new)),
            Ordering::Greater => self.nodes[at].right = Some(self.insert_below(right, new)),
            Ordering::Equal => unreachable!("ranges are distinct"),
        }
        self.balanced(at)
    }

    /// Removes a range from the subtree at `root`. Returns the new root, or `None` if it is empty.
    fn remove_below(&mut self, root: Link, start: &Bytes, end: &End) -> Link {
        let at = root?;
        let node = &self.nodes[at];
        let left = node.left;
        let right = node.right;
        match (start, end).cmp(&(&node.start, &node.end)) {
            Ordering::Less => self.nodes[at].left = self.remove_below(left, start, end),
            Ordering::Greater => self.nodes[at].right = self.remove_below(right, start, end),
            Ordering::Equal => {
                self.nodes.remove(at);
                let Some(right) = right else { return left };
                // The next range replaces it.
                let (next, rest) = self.take_first(right);
                self.nodes[next].left = left;
                self.nodes[next].right = rest;
                return Some(self.balanced(next));
            }
        }
        Some(self.balanced(at))
    }

    /// Removes the first node of a subtree. Returns it and the new root.
    fn take_first(&mut self, root: usize) -> (usize, Link) {
        let Some(left) = self.nodes[root].left else {
            return (root, self.nodes[root].right);
        };
        let (first, rest) = self.take_first(left);
        self.nodes[root].left = rest;
        (first, Some(self.balanced(root)))
    }

    /// Rebalances a subtree after the height of one side has changed by one.
    fn balanced(&mut self, at: usize) -> usize {
        let left = self.nodes[at].left;
        let right = self.nodes[at].right;
        if self.height(left) > self.height(right) + 1 {
            let left = left.expect("it is the higher one");
            if self.height(self.nodes[left].left) < self.height(self.nodes[left].right) {
                self.nodes[at].left = Some(self.rotated_left(left));
            }
            return self.rotated_right(at);
        }
        if self.height(right) > self.height(left) + 1 {
            let right = right.expect("it is the higher one");
            if self.height(self.nodes[right].right) < self.height(self.nodes[right].left) {
                self.nodes[at].right = Some(self.rotated_right(right));
            }
            return self.rotated_left(at);
        }
        self.update(at);
        at
    }

    /// Makes the right child the root of this subtree, and returns it.
    fn rotated_left(&mut self, at: usize) -> usize {
        let up = self.nodes[at].right.expect("the right side is higher");
        self.nodes[at].right = self.nodes[up].left.replace(at);
        self.update(at);
        self.update(up);
        up
    }

    /// Makes the left child the root of this subtree, and returns it.
    fn rotated_right(&mut self, at: usize) -> usize {
        let up = self.nodes[at].left.expect("the left side is higher");
        self.nodes[at].left = self.nodes[up].right.replace(at);
        self.update(at);
        self.update(up);
        up
    }

    fn height(&self, root: Link) -> u8 {
        root.map_or(0, |at| self.nodes[at].height)
    }

    /// Updates a node's data about its subtree.
    fn update(&mut self, at: usize) {
        let node = &self.nodes[at];
        let height = 1 + self.height(node.left).max(self.height(node.right));
        let mut last = at;
        for child in [node.left, node.right].into_iter().flatten() {
            let last_of_child = self.nodes[child].last;
            if self.nodes[last_of_child].end > self.nodes[last].end {
                last = last_of_child;
            }
        }
        self.nodes[at].height = height;
        self.nodes[at].last = last;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(key: &'static str, end: &'static str) -> Option<Keys> {
        Keys::parse(&Bytes::from(key), &Bytes::from(end))
    }

    #[test]
    fn an_empty_key_is_a_zero_byte_and_a_zero_end_is_open() {
        assert_eq!(keys("", ""), Some(Keys::One(Bytes::from("\0"))));
        assert_eq!(
            keys("b", "\0"),
            Some(Keys::Range {
                start: Bytes::from("b"),
                end: End::Open
            })
        );
        assert!(keys("", "\0").is_some_and(|all| all.contains(b"\0") && all.contains(b"\xff\xff")));
    }

    #[test]
    fn a_range_that_ends_at_or_before_its_start_is_empty() {
        assert_eq!(keys("b", "b"), None);
        assert_eq!(keys("b", "a"), None);
        assert!(keys("b", "b\0").is_some_and(|one| one.contains(b"b") && !one.contains(b"b\0")));
    }

    #[test]
    fn search_finds_the_ranges_that_contain_the_key() {
        let mut seed = 7_u64;
        let mut draw = |below: u64| {
            seed ^= seed << 13;
            seed ^= seed >> 7;
            seed ^= seed << 17;
            seed % below
        };
        let mut index = RangeIndex::default();
        let mut plain: Vec<(Bytes, End, u64)> = Vec::new();
        for round in 0..2000 {
            let start = Bytes::from(format!("{:02}", draw(60)));
            let end = if draw(10) == 0 {
                End::Open
            } else {
                End::Before(Bytes::from(format!("{:02}", draw(60))))
            };
            match index.get(&start, &end) {
                None => {
                    index.insert(start.clone(), end.clone(), round);
                    plain.push((start, end, round));
                }
                Some(_) => {
                    index.remove(&start, &end);
                    plain.retain(|(s, e, _)| (s, e) != (&start, &end));
                }
            }
            let key = format!("{:02}", draw(62));
            let mut found = Vec::new();
            index.search(key.as_bytes(), |value| found.push(value));
            found.sort_unstable();
            let mut expected: Vec<u64> = plain
                .iter()
                .filter(|(s, e, _)| s.as_ref() <= key.as_bytes() && e.is_beyond(key.as_bytes()))
                .map(|r| r.2)
                .collect();
            expected.sort_unstable();
            assert_eq!(found, expected);
        }
        assert!(plain.len() > 100);
    }

    /// With a sorted list, each insertion in descending order moved all other ranges, and so did
    /// removal. Closing a single stream delayed the events of all others.
    #[test]
    fn the_tree_stays_balanced() {
        const COUNT: u32 = 50_000;
        let range = |at: u32| {
            (
                Bytes::copy_from_slice(&at.to_be_bytes()),
                End::Before(Bytes::copy_from_slice(&(at + 1).to_be_bytes())),
            )
        };
        let mut index = RangeIndex::default();
        // The height of an AVL tree is at most 1.44 times the logarithm.
        let is_low = |index: &RangeIndex<u32>| {
            f64::from(index.height(index.root)) <= 1.44 * f64::from(COUNT).log2() + 1.0
        };
        for at in (0..COUNT).rev() {
            let (start, end) = range(at);
            index.insert(start, end, at);
        }
        assert!(is_low(&index));
        for at in (0..COUNT).filter(|at| at % 8 != 0) {
            let (start, end) = range(at);
            index.remove(&start, &end);
        }
        assert!(is_low(&index));
        let mut found = Vec::new();
        index.search(&800_u32.to_be_bytes(), |value| found.push(value));
        index.search(&801_u32.to_be_bytes(), |value| found.push(value));
        assert_eq!(found, [800]);
        assert_eq!(index.nodes.len() as u32, COUNT / 8);
    }
}
