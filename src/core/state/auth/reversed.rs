//! Whether etcd permits a reversed range, whose end lies below its start.
//!
//! Such a range has no keys, and we permit it if its start is granted. etcd searches a red-black
//! tree of the grants, and misses the start if a grant between the two ends is in the way. That
//! refuses a whole transaction, so in etcd mode the tree is built here too.
//!
//! Source: etcd 3.5 to 3.7, `server/auth/range_perm_cache.go` and `pkg/adt/interval_tree.go`.

use std::cmp::Ordering;

/// `[start, end)`. Without an end it contains all keys from the start on.
pub(super) type Grant = (Vec<u8>, Option<Vec<u8>>);

/// The grants of one kind of access, in the shape that etcd's insertions give.
#[derive(Default)]
pub(super) struct GrantTree(Option<Box<Node>>);

struct Node {
    grant: Grant,
    is_red: bool,
    /// The left and the right child. A *side* is an index into this array.
    children: [GrantTree; 2],
}

impl GrantTree {
    /// From etcd 3.7 on, grants with the same start are ordered by their ends.
    pub(super) fn of(grants: impl Iterator<Item = Grant>, orders_ends: bool) -> Self {
        let goes_right =
            |(start, end): &Grant, (other_start, other_end): &Grant| match start.cmp(other_start) {
                Ordering::Equal if orders_ends => {
                    // A missing end sorts last.
                    (end.is_none(), end) >= (other_end.is_none(), other_end)
                }
                order => order.is_ge(),
            };
        grants.fold(Self::default(), |tree, grant| {
            let mut root = tree.insert(grant, &goes_right);
            root.is_red = false;
            Self(Some(Box::new(root)))
        })
    }

    /// Whether the search for the reversed range finds a grant that contains `start`.
    pub(super) fn finds(&self, start: &[u8], end: &[u8]) -> bool {
        let Some(Node {
            grant: (from, to),
            children,
            ..
        }) = self.0.as_deref()
        else {
            return false;
        };
        if start < from.as_slice() {
            return children[0].finds(start, end);
        }
        if to.as_deref().is_none_or(|to| start < to) {
            return true;
        }
        // etcd ends its search at a grant that begins between the two ends.
        from.as_slice() < end && children.iter().any(|child| child.finds(start, end))
    }

    fn is_red(&self) -> bool {
        self.0.as_ref().is_some_and(|node| node.is_red)
    }

    /// Inserts from the leaf upwards, as in Cormen et al., Introduction to Algorithms, section
    /// 13.3.
    fn insert(self, grant: Grant, goes_right: &impl Fn(&Grant, &Grant) -> bool) -> Node {
        let Some(mut node) = self.0.map(|node| *node) else {
            return Node {
                grant,
                is_red: true,
                children: Default::default(),
            };
        };
        let side = usize::from(goes_right(&grant, &node.grant));
        let mut child = std::mem::take(&mut node.children[side]).insert(grant, goes_right);
        let has_two_reds = child.is_red && child.children.iter().any(Self::is_red);
        let rotates = has_two_reds && !node.children[1 - side].is_red();
        if rotates && child.children[1 - side].is_red() {
            child = child.lift(1 - side);
        }
        node.children[side] = Self(Some(Box::new(child)));
        if has_two_reds {
            node.is_red = true;
            for child in node.children.iter_mut().flat_map(|child| &mut child.0) {
                child.is_red = false;
            }
        }
        if rotates { node.lift(side) } else { node }
    }
}

impl Node {
    /// Rotates, so that the child on `side` takes this node's place.
    fn lift(mut self, side: usize) -> Self {
        let mut child = *self.children[side].0.take().expect("a red child exists");
        self.children[side] = std::mem::take(&mut child.children[1 - side]);
        child.children[1 - side] = GrantTree(Some(Box::new(self)));
        child
    }
}
