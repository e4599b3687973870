//! A backend in memory, for unit tests and simulated members. Each commit creates a new view of the
//! tables, so open read transactions do not change.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::RwLock;

use crate::backend::{
    Batch, Dictionaries, Durable, DurableRead, NodeCache, Result, Row, Rows, Sizes, Table,
};

type Tables = [BTreeMap<Vec<u8>, Vec<u8>>; Table::ALL.len()];

/// The content after one commit.
#[derive(Default)]
struct Commit {
    tables: Tables,
    nodes: NodeCache,
}

/// Tables in memory. A clone is an independent copy of the current content.
#[derive(Default)]
pub struct MemoryStore {
    newest: RwLock<Arc<Commit>>,
}

impl Clone for MemoryStore {
    fn clone(&self) -> Self {
        Self {
            newest: RwLock::new(Arc::clone(&self.newest.read())),
        }
    }
}

impl Durable for MemoryStore {
    fn read(&self) -> Result<Box<dyn DurableRead>> {
        Ok(Box::new(MemoryRead {
            commit: Arc::clone(&self.newest.read()),
            dictionaries: Dictionaries::default(),
        }))
    }

    fn commit(&self, fill: &mut dyn FnMut(&mut dyn Batch) -> Result<()>) -> Result<()> {
        let mut batch = MemoryBatch(self.newest.read().tables.clone());
        fill(&mut batch)?;
        *self.newest.write() = Arc::new(Commit {
            tables: batch.0,
            nodes: NodeCache::default(),
        });
        Ok(())
    }

    fn sizes(&self) -> Result<Sizes> {
        let newest = self.newest.read();
        let bytes = newest
            .tables
            .iter()
            .flatten()
            .map(|(key, value)| (key.len() + value.len()) as u64)
            .sum();
        Ok(Sizes {
            allocated: bytes,
            in_use: bytes,
            charged: bytes,
        })
    }
}

struct MemoryRead {
    commit: Arc<Commit>,
    dictionaries: Dictionaries,
}

impl DurableRead for MemoryRead {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<&[u8]>> {
        Ok(self.commit.tables[table as usize]
            .get(key)
            .map(Vec::as_slice))
    }

    fn scan(&self, table: Table, from: &[u8]) -> Result<Rows<'_>> {
        Ok(Box::new(
            self.commit.tables[table as usize]
                .range(from.to_vec()..)
                .map(|(k, v)| Ok((k.as_slice(), v.as_slice()))),
        ))
    }

    fn dictionaries(&self) -> &Dictionaries {
        &self.dictionaries
    }

    fn node_cache(&self) -> Option<&NodeCache> {
        Some(&self.commit.nodes)
    }

    fn last(&self, table: Table) -> Result<Option<Row<'_>>> {
        Ok(self.commit.tables[table as usize]
            .last_key_value()
            .map(|(k, v)| (k.as_slice(), v.as_slice())))
    }
}

struct MemoryBatch(Tables);

impl Batch for MemoryBatch {
    fn get(&mut self, table: Table, key: &[u8]) -> Result<Option<&[u8]>> {
        Ok(self.0[table as usize].get(key).map(Vec::as_slice))
    }

    fn put(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()> {
        self.0[table as usize].insert(key.to_vec(), value.to_vec());
        Ok(())
    }

    fn append(&mut self, table: Table, key: &[u8], value: &[u8]) -> Result<()> {
        self.put(table, key, value)
    }

    fn delete(&mut self, table: Table, key: &[u8]) -> Result<()> {
        self.0[table as usize].remove(key);
        Ok(())
    }
}
