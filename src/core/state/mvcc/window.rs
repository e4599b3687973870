//! Selects the items with the lowest revisions from a list in key order, in limited memory.

/// Collects the items of the main revisions `[from, to]`, and lowers `to` if there are too many.
pub(super) struct Window<T> {
    from: i64,
    /// The window has all items up to this main revision.
    pub to: i64,
    /// The items with their main revisions, in the order in which they were added.
    pub items: Vec<(i64, T)>,
    /// Exceeded only if a single revision has more items.
    items_max: usize,
}

impl<T> Window<T> {
    pub(super) fn new(from: i64, to: i64, items_max: usize) -> Self {
        Self {
            from,
            to,
            items: Vec::new(),
            items_max,
        }
    }

    /// Adds an item if its revision is in the window.
    pub(super) fn add(&mut self, main: i64, item: T) {
        if (self.from..=self.to).contains(&main) {
            self.items.push((main, item));
        }
        // The versions of one key come newest first. Halving lets the caller skip most of them.
        while self.items.len() > self.items_max && self.to > self.from {
            self.to = self.from + (self.to - self.from) / 2;
            self.items.retain(|(main, _)| *main <= self.to);
        }
    }
}
