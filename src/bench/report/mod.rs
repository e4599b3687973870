//! The results of a [`round`], a [`comparison`] and a [`suite`]. Their serialized form is the JSON
//! output of `quorate bench`.

pub(crate) mod comparison;
pub(crate) mod round;
pub(crate) mod suite;
