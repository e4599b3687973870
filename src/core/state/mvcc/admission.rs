//! How the caller of a range decides whether the result may be copied to memory.

/// What is known about the size of a result while it is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResultSize {
    /// The range has at least 10,000 keys. The size in bytes is not known yet.
    ManyKeys,
    AtLeast(usize),
    /// All records are found, and take this many bytes in the response. They are copied next.
    Exactly(usize),
}

/// The caller's decision on a result that is being read. It lets the server limit its memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    Admitted,
    /// The records are not copied; the caller reads them in parts with
    /// [`super::View::copy_records`]. This is possible only after [`ResultSize::Exactly`], and for
    /// a result with values.
    InParts,
    /// The read ends without a result.
    Refused,
}

/// A callback that learns the size of a result as it grows. It decides whether the read continues,
/// ends without a result, or returns only the revisions of the records.
pub(crate) type Admit<'a> = dyn FnMut(ResultSize) -> Admission + 'a;
