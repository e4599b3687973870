//! The time of the cluster, with which proposals are stamped.

use super::handle::ServerHandle;

impl ServerHandle {
    /// Returns the time of the cluster in milliseconds since 1970. It is 0 while this member has
    /// not heard of a leader since its start.
    pub fn cluster_millis(&self) -> u64 {
        self.clock.unix_millis()
    }
}
