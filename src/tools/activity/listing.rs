//! A list that was merged from the answers of several members.

/// The first items of a list that may be longer.
pub struct Listing<T> {
    pub items: Vec<T>,
    /// The length of the whole list.
    pub count: u64,
    /// A sentence for each member that has not answered.
    pub problems: Vec<String>,
}
