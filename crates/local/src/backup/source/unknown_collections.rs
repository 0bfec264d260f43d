//! The stored collections that the program's schema lacks, as after a downgrade. Backups include them, by their stored
//! descriptions.

use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_engine::described;
use bonsaidb_engine::documents::Collection;
use bonsaidb_engine::tables::{has_rows, stored_collections};
use bonsaidb_store::Snapshot;

use crate::Result;

/// The unknown collections of a snapshot that have documents.
pub(super) struct UnknownCollections {
    pub schematic: Schematic,
    collections: Vec<Collection>,
}

impl UnknownCollections {
    pub fn read(known: &Schematic, snapshot: &Snapshot) -> Result<Self> {
        let unknown = stored_collections(snapshot).filter(|(name, table)| {
            known.collection(name).is_err() && has_rows(snapshot, *table).unwrap_or(true)
        });
        let unknown = unknown.map(|(name, _)| described::collection(name, snapshot));
        let schematic = Schematic::described(
            known.name.clone(),
            unknown.collect::<Result<Vec<_>>>()?,
            Vec::new(),
        );
        let open = |name| Collection::open(snapshot, name, &schematic, None, None, 0, false);
        let collections = schematic.collections().map(open).collect::<Result<_>>()?;
        Ok(Self {
            schematic,
            collections,
        })
    }

    pub fn find(&self, name: &CollectionName) -> Option<&Collection> {
        self.collections.iter().find(|one| one.name == *name)
    }
}
