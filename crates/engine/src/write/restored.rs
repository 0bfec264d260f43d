//! The metadata that a restore from backup writes with the documents: their original revision numbers, the types
//! that wrote them, each collection's auto-increment counters, and the record of the steps.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use bonsaidb_core::internal::catalog::versions;
use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_core::transaction::{Command, Operation};
use bonsaidb_store::{Plan, Snapshot};
use serde::{Deserialize, Serialize};

use crate::catalog::description::raise_version;
use crate::catalog::step_records::StepRecords;
use crate::context::Context;
use crate::documents::RecordedTypes;
use crate::tables::{META_TABLE, id_keys, read_row};
use crate::{Result, cascades};

/// The extra state in a restore's transaction.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Restored {
    /// The revision number of each operation's document.
    pub revisions: Vec<u32>,
    /// The [payers](crate::usage), by the index of their operation.
    pub payers: BTreeMap<usize, u64>,
    /// The deferred cascades. They come after all documents.
    pub cascades: Vec<cascades::Target>,
    /// The id counters to merge.
    pub counters: Vec<IdCounters>,
    /// The types of the documents. A collection that is missing here holds an opaque one.
    pub types: BTreeMap<CollectionName, RecordedTypes>,
    /// The steps that the documents have passed. They replace those of the database.
    pub steps: Option<StepRecords>,
    /// The change of the fence.
    #[cfg(feature = "replication")]
    pub fence: Option<super::Fence>,
}

impl Restored {
    /// Holds the types of the collections that get documents.
    #[cold]
    pub(super) fn adopt_types(
        &self,
        plan: &mut Plan<'_>,
        context: &Context,
        operations: &[Operation],
    ) -> Result<()> {
        let (mut seen, unknown) = (BTreeSet::new(), RecordedTypes::unknown());
        for operation in operations {
            let name = &operation.collection;
            if matches!(operation.command, Command::Insert { .. }) && seen.insert(name) {
                let types = self.types.get(name).unwrap_or(&unknown);
                context.collection(name)?.types.adopt(plan, types)?;
            }
        }
        Ok(())
    }

    /// Plans the id counters and the record of the steps.
    pub(super) fn plan(&self, plan: &mut Plan<'_>, context: &Context) -> Result<()> {
        for counters in &self.counters {
            counters.plan(plan, context)?;
        }
        if !self.payers.is_empty() || !self.cascades.is_empty() {
            context.was_governed.store(true, Ordering::Release);
        }
        for (collection, id) in &self.cascades {
            plan.put_slices(context.meta, &cascades::key(collection, id), &[]);
        }
        let Some(restored) = &self.steps else {
            return Ok(());
        };
        StepRecords::update(plan, context.meta, |records, _| {
            records.steps.clone_from(&restored.steps);
            // The documents are restored under the names of the schema, so its renames stay done.
            let mut renames = restored.renames.clone();
            records
                .renames
                .retain(|own| renames.iter().all(|one| one.former != own.former));
            renames.append(&mut records.renames);
            records.renames = renames;
            Ok(())
        })
    }
}

/// Records the versions of restored documents that are newer than their type in this program.
#[cold]
pub(super) fn record_versions(
    plan: &mut Plan<'_>,
    context: &Context,
    operations: &[Operation],
) -> Result<()> {
    for Operation {
        collection,
        command,
    } in operations
    {
        // Raw bytes, which have no format, may begin like a version by chance.
        if let Command::Insert { contents, .. } = command
            && let (version @ 2.., _) = versions::split(contents)
            && let Ok(known) = context.schematic.collection(collection)
            && known.version < version
            && known.format.is_some()
        {
            raise_version(plan, context.meta, collection, version)?;
        }
    }
    Ok(())
}

/// The [rows](id_keys) from which a collection assigns ids. With them, the ids of deleted documents stay used.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdCounters {
    collection: CollectionName,
    /// The type of the ids.
    layout: KeyLayout,
    greatest: Vec<u8>,
    longest_gap: Option<Vec<u8>>,
    last_free: Option<Vec<u8>>,
}

impl IdCounters {
    /// Reads the counters of all collections. Damaged ones are omitted, and the restore then continues from the
    /// greatest document.
    pub fn read_all(schematic: &Schematic, snapshot: &Snapshot) -> Result<Vec<Self>> {
        let row = |key: Vec<u8>| match read_row(snapshot, META_TABLE, &key) {
            Err(error) if error.is_damaged_data() => Ok(None),
            row => row,
        };
        let mut counters = Vec::new();
        for collection in schematic.definitions() {
            let [greatest, longest_gap, last_free] = id_keys(&collection.name).map(row);
            if let Some(greatest) = greatest? {
                counters.push(Self {
                    collection: collection.name.clone(),
                    layout: collection.layout.clone(),
                    greatest,
                    longest_gap: longest_gap?,
                    last_free: last_free?,
                });
            }
        }
        Ok(counters)
    }

    /// Returns the counters under the name that their collection has in a schema.
    #[must_use]
    pub fn renamed(mut self, schematic: &Schematic) -> Self {
        if let Some(new) = schematic.new_name(&self.collection) {
            self.collection = new.clone();
        }
        self
    }

    /// Whether the schema has the collection, with the same ids.
    pub fn fits(&self, schematic: &Schematic) -> bool {
        schematic
            .collection(&self.collection)
            .is_ok_and(|known| known.layout.reads(&self.layout))
    }

    /// Returns the greatest id alone. Gaps do not apply to a database that holds other documents.
    #[must_use]
    pub fn without_gaps(self) -> Self {
        Self {
            longest_gap: None,
            last_free: None,
            ..self
        }
    }

    /// Adds these counters to a list with one entry for each collection. The greater id wins, with its gaps.
    pub fn merge_into(self, list: &mut Vec<Self>) {
        match list
            .iter()
            .position(|one| one.collection == self.collection)
        {
            Some(index) if list[index].greatest < self.greatest => list[index] = self,
            Some(_) => {}
            None => list.push(self),
        }
    }

    /// Raises the greatest id. A collection that never had a document takes the gaps as well.
    pub(super) fn plan(&self, plan: &mut Plan<'_>, context: &Context) -> Result<()> {
        let [greatest, longest_gap, last_free] = id_keys(&self.collection);
        if plan.get_guarded(context.meta, &greatest)?.is_none() {
            for (key, value) in [
                (longest_gap, &self.longest_gap),
                (last_free, &self.last_free),
            ] {
                if let Some(value) = value {
                    plan.put(context.meta, key, value.clone());
                }
            }
        }
        plan.merge_max(context.meta, greatest, self.greatest.clone());
        Ok(())
    }
}
