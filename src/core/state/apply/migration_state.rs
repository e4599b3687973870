//! The stored progress of a live migration. [`super::migration`] applies its steps.

use prost::Message;
use quorate_proto::migration::{Position, State, Step};

use quorate_storage::{
    backend::{BackendError, DurableRead, Generation, Result, Table, table::meta},
    revision::Revision,
};

/// The state of the migration, if there is or was one.
#[derive(Debug, Default)]
pub struct Migration {
    pub(super) state: State,
}

impl Migration {
    /// Loads the state from the disk.
    pub fn load(disk: &dyn DurableRead) -> Result<Self> {
        let Some(bytes) = disk.get(Table::Meta, meta::MIGRATION)? else { return Ok(Self::default()) };
        let damaged = |_| BackendError::Damaged { table: Table::Meta.name(), key: meta::MIGRATION.to_vec() };
        Ok(Self { state: State::decode(bytes).map_err(damaged)? })
    }

    /// Whether this cluster receives data, and so refuses changes by clients.
    pub fn is_receiving(&self) -> bool {
        self.state.source != 0 && !self.state.open
    }

    /// Whether the step was sent again, because its response was lost or late.
    pub(super) fn has_done(&self, step: &Step) -> bool {
        step.session != 0 && step.session == self.state.session && (1..=self.state.steps).contains(&step.number)
    }

    pub(super) fn received(&self) -> Revision {
        let Position { main, sub } = self.state.received.unwrap_or_default();
        Revision::new(main, sub)
    }

    pub(super) fn set_received(&mut self, revision: Revision) {
        self.state.received = Some(Position { main: revision.main, sub: revision.sub });
    }

    pub(super) fn save(&self, out: &Generation) {
        out.put_small(Table::Meta, meta::MIGRATION, &self.state.encode_to_vec());
    }
}
