//! The names of the objects of a backup, and the runs and histories that they belong to.

mod history;
mod object;

pub use history::History;
pub(crate) use history::ordinal;
pub use object::{CLOCK_SKEW_MILLIS_MAX, Millis, Object, format_time, now};
pub(crate) use object::{Run, UNRECORDED_MILLIS_MAX};
