//! When each revision was made.

pub mod time;
