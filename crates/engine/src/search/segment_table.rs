//! The table of a new segment. A small one is written through the WAL, and a large one is bulk-loaded.

use std::mem;

use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::{self as store, Import, Reservation, Scope, TableId, Usage};

use super::manifest::{main_table, segment_number};
use crate::context::Context;

/// The size from which a bulk load is worth its syncs.
const IMPORT_BYTES_MIN: usize = 1 << 20;
/// The divisor of the memory budget that gives the size of one bulk load.
const BUFFER_DIVISOR: usize = 64;

/// A table that no manifest names yet. After a failure, the next flush drops it.
pub(super) struct SegmentTable<'a> {
    pub id: TableId,
    context: &'a Context,
    rows: Vec<(Vec<u8>, Vec<u8>)>,
    bytes: usize,
    memory: Reservation,
}

impl<'a> SegmentTable<'a> {
    pub fn create(context: &'a Context, collection: &CollectionName) -> Result<Self, store::Error> {
        let main = main_table(collection);
        let id = context.store.derive(|plan| {
            let last = plan
                .tables()
                .filter_map(|(name, _)| segment_number(&main, name))
                .max();
            plan.table(
                &format!("{main}/{}", last.map_or(0, |last| last.wrapping_add(1))),
                Scope::Node,
            )
        })?;
        Ok(Self {
            id,
            context,
            rows: Vec::new(),
            bytes: 0,
            memory: context.store.memory().reserve(Usage::Imports),
        })
    }

    /// Adds a row. Fails once the storage is closing.
    pub fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), store::Error> {
        self.context
            .check_open()
            .map_err(|_| store::Error::Closed)?;
        self.rows.push((key.to_vec(), value.to_vec()));
        self.bytes += key.len() + value.len();
        self.memory.resize(2 * self.bytes);
        if self.bytes >= IMPORT_BYTES_MIN.max(self.memory.budget().bytes() / BUFFER_DIVISOR) {
            self.flush()?;
        }
        Ok(())
    }

    /// Writes the buffered rows.
    pub fn flush(&mut self) -> Result<(), store::Error> {
        let rows = mem::take(&mut self.rows);
        if mem::take(&mut self.bytes) < IMPORT_BYTES_MIN {
            return self.context.store.derive(|plan| {
                rows.iter()
                    .cloned()
                    .for_each(|(key, value)| plan.put(self.id, key, value));
                Ok(())
            });
        }
        let mut import = Import::default();
        for (key, value) in rows {
            import.put_slices(self.id, &key, &value);
        }
        match self.context.store.import(&mut import)? {
            Some(_) => Err(store::Error::ImportConflict {
                database: self.context.name.clone(),
            }),
            None => Ok(()),
        }
    }
}
