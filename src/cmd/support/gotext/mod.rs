//! The text forms of Go that etcd's tools read and print: numbers, truth values, durations, quoted
//! strings and sizes. Scripts compare these texts, so they match exactly, error texts included.

mod duration;
mod number;
mod quote;
mod size;

pub(crate) use duration::{format_duration, from_nanos, parse_duration, parse_nanos};
pub(crate) use number::{Hex16, flag_int, parse_bool, parse_int, parse_uint};
pub(crate) use quote::{quote, unquote};
pub(crate) use size::human_bytes;
