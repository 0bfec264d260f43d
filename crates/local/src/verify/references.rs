//! The search for dangling references. Writes leave none, but data that predates its foreign key may have some.

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::document::{BorrowedDocument, OwnedDocument};
use bonsaidb_core::internal::catalog::reference_field::ForeignKey;
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_engine::catalog::step_records::StepRecords;
use bonsaidb_engine::tables::{has_row, table_name};
use bonsaidb_engine::views::map;
use bonsaidb_store::{Scope, Snapshot};

use crate::Result;
use crate::description::format_ids;

/// The most dangling references of one field that are reported individually.
const NAMED_MAX: u64 = 100;

/// The check of one collection. It reads documents, not indexes, which may not be built yet.
pub(super) struct ReferenceCheck<'a> {
    snapshot: &'a Snapshot,
    schematic: &'a Schematic,
    /// Each foreign key, with its number of dangling references.
    keys: Vec<(&'a ForeignKey, u64)>,
    problems: Vec<String>,
}

impl<'a> ReferenceCheck<'a> {
    pub fn new(
        snapshot: &'a Snapshot,
        schematic: &'a Schematic,
        collection: &CollectionName,
    ) -> Self {
        let keys = schematic
            .foreign_keys()
            .iter()
            .filter(|key| key.index.collection == *collection);
        Self {
            snapshot,
            schematic,
            keys: keys.map(|key| (key, 0)).collect_vec(),
            problems: Vec::new(),
        }
    }

    /// Checks a document that decodes.
    pub fn add(&mut self, document: OwnedDocument) -> Result<()> {
        let document = BorrowedDocument {
            header: document.header,
            contents: document.contents.into(),
        };
        for (key, count) in &mut self.keys {
            let ForeignKey {
                index,
                field,
                target,
                ..
            } = key;
            let targets = self
                .snapshot
                .find_table(&table_name(target), Scope::Replicated);
            let emissions = map(key.field_index(self.schematic)?, index, &document)?;
            for target_id in emissions.keys().filter_map(|one| key.target_id(one)) {
                match targets.map_or(Ok(false), |table| has_row(self.snapshot, table, target_id)) {
                    Ok(false) if !is_queued(self.snapshot, target, target_id) => *count += 1,
                    Err(error) if !error.is_damaged_data() => return Err(error),
                    _ => continue, // The store reports damage.
                }
                if *count <= NAMED_MAX {
                    let id = format_ids(self.snapshot, &index.collection, &document.header.id, 1);
                    let target_id = format_ids(self.snapshot, target, target_id, 1);
                    self.problems.push(format!(
                        "field `{field}` of document {id} refers to document {target_id} of \
                         `{target}`, which does not exist"
                    ));
                }
            }
        }
        Ok(())
    }

    /// Returns a sentence for each problem.
    pub fn finish(mut self) -> Vec<String> {
        for (key, count) in self
            .keys
            .into_iter()
            .filter(|(_, count)| *count > NAMED_MAX)
        {
            self.problems.push(format!(
                "field `{}` has {} more dangling references",
                key.field,
                count - NAMED_MAX
            ));
        }
        self.problems
    }
}

/// Whether the cascade of a deleted document is still running.
fn is_queued(snapshot: &Snapshot, collection: &CollectionName, id: &[u8]) -> bool {
    use bonsaidb_engine::{cascades, tables};
    let steps = StepRecords::read(snapshot).unwrap_or_default();
    let mut names = cascades::names(steps.former_names(), collection);
    names.any(|name| {
        let row = tables::read_row(snapshot, tables::META_TABLE, &cascades::key(name, id));
        matches!(row, Ok(Some(_)))
    })
}
