//! What all layers of a member need to run: the time, tasks and threads.

pub mod background;
pub mod blocking;
pub mod clock;

pub use background::{MemoryCollector, set_memory_collector};
