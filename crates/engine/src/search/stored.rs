//! A full-text index as a snapshot shows it, and its verification against the documents.

use std::collections::{BTreeMap, HashSet};
use std::ops::ControlFlow;

use bonsaidb_core::document::{DocumentId, Header};
use bonsaidb_core::internal::catalog::search::SearchDefinition;
use bonsaidb_core::internal::error::display;
use bonsaidb_core::schema::{CollectionName, Schematic, ViewName};
use bonsaidb_search::{Analyzer, Segment, SegmentBuilder};
use bonsaidb_store::{Read, Scope, Snapshot, TableId};

use super::extract::{Extractor, weights};
use super::manifest::{DEFINITION_KEY, Identity, Manifest, main_table, segment_number};
use crate::documents::{Packing, change_log, packed};
use crate::index::{Changed, StoredIndex};
use crate::tables::{ABSENT, change_log_table, has_row, replicated_table, table_name};
use crate::{Error, Result};

/// The memory of the documents that are compared at once.
const BATCH_BYTES: usize = 2 << 20;
const BATCH_IDS: usize = 1_024;
/// The most documents that are reported.
const PROBLEMS_MAX: usize = 100;

/// Returns the definition of a collection's stored index, if this program can read it.
pub fn stored_definition(
    snapshot: &Snapshot,
    collection: &CollectionName,
) -> Option<SearchDefinition> {
    let row = snapshot.get(
        snapshot.find_table(&main_table(collection), Scope::Node)?,
        DEFINITION_KEY,
    );
    bonsaidb_pot::from_slice(&row.ok()??)
        .ok()
        .filter(|definition| Identity::of(definition).is_ok())
}

pub(super) struct StoredSearch {
    name: ViewName,
    table: TableId,
}

impl StoredSearch {
    pub fn find(snapshot: &Snapshot, collection: &CollectionName) -> Option<Self> {
        let table = snapshot.find_table(&main_table(collection), Scope::Node)?;
        Some(Self {
            name: SearchDefinition::index_name(collection),
            table,
        })
    }

    /// Returns the ids of the scanned documents that the index has yet to catch up with.
    fn changed_since(
        &self,
        snapshot: &Snapshot,
        Manifest { progress, .. }: &Manifest,
    ) -> Result<HashSet<Vec<u8>>> {
        let (log, mut changed) = (
            snapshot.find_table(&change_log_table(&self.name.collection), Scope::Node),
            HashSet::new(),
        );
        change_log::visit(
            snapshot,
            log.unwrap_or(ABSENT),
            progress.next_change,
            |_, change_log::LoggedChange { id, .. }| {
                changed.extend(progress.has_scanned(id).then(|| id.to_vec()));
                Ok(ControlFlow::Continue(()))
            },
        )?;
        Ok(changed)
    }
}

impl StoredIndex for StoredSearch {
    fn name(&self) -> &ViewName {
        &self.name
    }

    fn bytes(&self, snapshot: &Snapshot) -> Result<u64> {
        let main = main_table(&self.name.collection);
        let tables = snapshot
            .tables()
            .filter(|(name, _)| *name == main || segment_number(&main, name).is_some());
        tables
            .map(|(_, table)| Ok(snapshot.table_bytes(table)?))
            .sum()
    }

    fn documents_behind(&self, snapshot: &Snapshot, limit: u64) -> Result<u64> {
        Manifest::read_progress(snapshot, self.table)?.documents_behind(
            snapshot,
            &self.name.collection,
            true,
            limit,
        )
    }

    fn skipped(&self, snapshot: &Snapshot) -> Result<Vec<(Header, String)>> {
        let (manifest, mut found) = (Manifest::read(snapshot, self.table)?, Vec::new());
        let (changed, documents) = (
            self.changed_since(snapshot, &manifest)?,
            replicated_table(snapshot, &table_name(&self.name.collection)),
        );
        let packing = Packing::for_reading(snapshot, &self.name.collection);
        for id in manifest
            .segments
            .iter()
            .flat_map(|segment| segment.unreadable(snapshot))
        {
            let id = DocumentId::try_from(&*id?)?;
            if !changed.contains(&id[..]) {
                let row = snapshot.get(documents, &id).ok().flatten();
                let revision = row
                    .and_then(|row| packed::revision(snapshot, &packing, &row, &id).ok())
                    .unwrap_or(packed::UNKNOWN);
                found.push((
                    Header { id, revision },
                    "its text is unreadable or too long; a search reports the reason".to_owned(),
                ));
            }
        }
        Ok(found)
    }

    fn verify(
        &self,
        snapshot: &Snapshot,
        schematic: Option<&Schematic>,
        progress: &mut dyn FnMut(u64),
        problems: &mut Vec<String>,
    ) -> Result<()> {
        let collection = &self.name.collection;
        // This program would rebuild an index of another version.
        let Some(definition) = stored_definition(snapshot, collection) else {
            return Ok(());
        };
        let identity = Identity::of(&definition)?;
        if !identity.matches(snapshot, self.table)? {
            return Ok(());
        }
        let manifest = Manifest::read(snapshot, self.table)?;
        let schematic = schematic
            .filter(|schematic| schematic.search_definition(collection) == Some(&definition));
        let extractor = schematic
            .map(|schematic| Extractor::bind(schematic, collection, &definition))
            .transpose()?;
        let mut verifier = Verifier {
            snapshot,
            documents: replicated_table(snapshot, &table_name(collection)),
            packing: Packing::for_reading(snapshot, collection),
            extractor: extractor.filter(Extractor::has_types),
            analyzer: &identity.analyzer,
            weights: &weights(&definition),
            changed: self.changed_since(snapshot, &manifest)?,
            progress,
            problems,
        };
        verifier.check_ids(&manifest)?;
        manifest
            .segments
            .iter()
            .try_for_each(|segment| verifier.check_segment(segment))
    }
}

struct Verifier<'a> {
    snapshot: &'a Snapshot,
    documents: TableId,
    packing: Packing,
    /// `None` without the types; then only the ids are compared.
    extractor: Option<Extractor>,
    analyzer: &'a Analyzer,
    weights: &'a [u32],
    /// The documents that the index has yet to catch up with.
    changed: HashSet<Vec<u8>>,
    progress: &'a mut dyn FnMut(u64),
    problems: &'a mut Vec<String>,
}

impl Verifier<'_> {
    /// Checks that each document is live in exactly one segment.
    fn check_ids(&mut self, manifest: &Manifest) -> Result<()> {
        let mut from = Vec::new();
        while let keys @ [.., last] = &*self
            .snapshot
            .range_from(self.documents, &from)?
            .keys(BATCH_IDS)?
        {
            from = [&**last, &[0]].concat();
            let (ids, mut counts) = (
                keys.iter().map(Vec::as_slice).collect::<Vec<_>>(),
                vec![0; keys.len()],
            );
            for segment in &manifest.segments {
                segment
                    .locate(self.snapshot, &ids)?
                    .into_iter()
                    .for_each(|(index, _)| counts[index] += 1);
            }
            for (id, count) in ids.into_iter().zip(counts) {
                if count != u32::from(manifest.progress.has_scanned(id)) {
                    self.report(id, &format!("is indexed {count} times"))?;
                }
            }
            (self.progress)(keys.len() as u64);
        }
        Ok(())
    }

    /// Indexes the documents of a segment again, and compares the results.
    fn check_segment(&mut self, segment: &Segment) -> Result<()> {
        let mut checksums = segment.checksums(self.snapshot, self.weights)?.peekable();
        while checksums.peek().is_some() {
            let (mut builder, mut stored) = (
                SegmentBuilder::new(self.analyzer, self.weights),
                BTreeMap::new(),
            );
            while builder.bytes() < BATCH_BYTES
                && let Some((id, checksum)) = checksums.next().transpose()?
            {
                (self.progress)(1);
                if !has_row(self.snapshot, self.documents, &id)? {
                    self.report(&id, "is indexed, but does not exist")?;
                } else if let Some(extractor) = &self.extractor
                    // The check of the collection reports unreadable documents.
                    && let Ok(document) = self.read(&id)
                    && let Some(Ok(text)) = extractor.extract(&document)
                {
                    builder.add(&id, &text);
                    stored.insert(id, checksum);
                }
            }
            for expected in Segment::in_memory(|sink| builder.finish(sink))?
                .checksums(self.snapshot, self.weights)?
            {
                let (id, checksum) = expected?;
                if stored.get(&id) != Some(&checksum) {
                    self.report(
                        &id,
                        "is indexed with other words than it has: raise `version` in `#[search]` \
                         to rebuild the index",
                    )?;
                }
            }
        }
        Ok(())
    }

    fn read(&self, id: &[u8]) -> Result<Changed> {
        let row = self
            .snapshot
            .get(self.documents, id)?
            .ok_or(Error::InternalCommunication)?;
        packed::document(self.snapshot, &self.packing, &row, id.try_into()?).map(Changed::Present)
    }

    fn report(&mut self, id: &[u8], problem: &str) -> Result<()> {
        if !self.changed.contains(id) && self.problems.len() < PROBLEMS_MAX {
            self.problems.push(format!(
                "document {} {problem}",
                display::Id(&DocumentId::try_from(id)?)
            ));
        }
        Ok(())
    }
}
