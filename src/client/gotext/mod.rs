//! The text forms of Go that etcd's tools read and print: numbers, truth values, durations, quoted
//! strings and sizes. Scripts compare these texts, so they match exactly, error texts included.

mod duration;
mod number;
mod quote;
mod size;

pub use duration::{format_duration, from_nanos, parse_duration, parse_nanos};
pub use number::{Hex16, flag_int, parse_bool, parse_int, parse_uint};
pub use quote::{quote, unquote};
pub use size::human_bytes;
