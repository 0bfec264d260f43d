//! The second step of recovering a corrupt database: it makes the salvaged rows logically consistent again, and reports
//! the lost documents.
//!
//! It restores these invariants:
//!
//! 1. Every document is complete. Fragments of others are removed.
//! 2. The id counters are at least the greatest stored ids.
//! 3. There are no indexes or change records. They are rebuilt when the database is opened.
//! 4. The database does not open until the repair is finished.
//! 5. The transaction log is complete, or starts afresh.
//! 6. End users pay only for the documents that remain.

use std::collections::{BTreeMap, BTreeSet};

use bonsaidb_core::document::{DocumentId, Revision};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_engine::changes::{KeyRecord, TRANSACTIONS_TABLE, gaps, history};
use bonsaidb_engine::documents::{Packing, overflow, packed};
use bonsaidb_engine::idempotency::IDEMPOTENCY_TABLE;
use bonsaidb_engine::kv::{self, EXPIRATIONS_TABLE, KEYS_TABLE};
use bonsaidb_engine::tables::{
    META_TABLE, change_log_table, greatest_id_key, has_row, overflow_table, stored_collections,
    table_name,
};
use bonsaidb_engine::views::stored_views;
use bonsaidb_local::Error;
use bonsaidb_local::internal::id_above_counter;
use bonsaidb_store::{
    ALL_KEYS, Database, Direction, Read, Salvaged, Scope, Snapshot, TableId, TableKey, continue_if,
};

use super::{RecoveredCollection, RecoveredDatabase, UNFINISHED};
use crate::Result;

/// The number of row changes per transaction.
const BATCH_ROWS: usize = 10_000;
/// The limit on reported ids of lost documents.
const IDS_MAX: usize = 10_000;

/// Repairs a salvaged database, and reports the recovered and the lost data.
pub(super) fn repair(database: &Database, salvaged: Salvaged) -> Result<RecoveredDatabase> {
    let snapshot = database.snapshot()?;
    let repair = Repair {
        database,
        snapshot: &snapshot,
        salvaged: &salvaged,
    };
    let found = stored_collections(&snapshot).collect::<BTreeMap<_, _>>();
    let mut sums = BTreeMap::new();
    let collections = found
        .iter()
        .map(|(name, documents)| repair.collection(name, *documents, &mut sums));
    let collections = collections.collect::<Result<Vec<_>, _>>()?;
    bonsaidb_engine::usage::replace_all(database, &sums)?;
    let (keys, lost_keys) = repair.repair_kv()?;
    let is_lossless =
        salvaged.is_lossless() && collections.iter().all(|found| found.lost_count == 0);
    if !is_lossless {
        repair.drop_logs()?;
    }
    repair.drop_indexes(&found.keys().collect::<Vec<_>>())?;
    repair.finish()?;
    Ok(RecoveredDatabase {
        database: database.name().to_owned(),
        damaged_file: salvaged.damaged_file,
        collections,
        keys,
        lost_keys,
        lacks_keys: salvaged.gaps.iter().any(|gap| gap.table == KEYS_TABLE),
        orphaned_rows: salvaged.orphaned_rows,
        is_uncertain: salvaged.is_uncertain,
        lacks_wal: salvaged.lacks_wal,
        others_lacking_wal: salvaged.others_lacking_wal,
        was_interrupted: salvaged.was_marked,
    })
}

/// The documents that are lost.
#[derive(Default)]
struct LostDocuments {
    ids: BTreeSet<DocumentId>,
    /// The number of lost documents beyond `ids`.
    unlisted: u64,
}

impl LostDocuments {
    fn add(&mut self, id: &[u8]) {
        if let Ok(id) = DocumentId::try_from(id)
            && !self.ids.contains(&id)
        {
            if self.ids.len() < IDS_MAX {
                self.ids.insert(id);
            } else {
                self.unlisted += 1;
            }
        }
    }
}

/// A change of a row in a table.
enum Change {
    /// Inserts a row with an empty value.
    Add(TableId, Vec<u8>),
    Remove(TableId, Vec<u8>),
}

struct Repair<'a> {
    database: &'a Database,
    /// The salvaged rows, before any repair.
    snapshot: &'a Snapshot,
    salvaged: &'a Salvaged,
}

impl Repair<'_> {
    fn find(&self, name: &str) -> Option<TableId> {
        self.snapshot.find_table(name, Scope::Replicated)
    }

    /// Calls `visit` with each row of a table, and applies the changes that it collects in batches.
    fn update_rows(
        &self,
        table: TableId,
        mut visit: impl FnMut(&[u8], &[u8], &mut Vec<Change>) -> Result<()>,
    ) -> Result<()> {
        let mut rows = self.snapshot.range(table, ALL_KEYS, Direction::Ascending)?;
        loop {
            let mut changes = Vec::new();
            rows.visit(|key, value| {
                visit(key, value, &mut changes)?;
                Ok::<_, Error>(continue_if(changes.len() < BATCH_ROWS))
            })?;
            if changes.is_empty() {
                return Ok(());
            }
            self.database.transact(|plan| {
                for change in &changes {
                    match change {
                        Change::Add(table, key) => plan.put(*table, key.clone(), Vec::new()),
                        Change::Remove(table, key) => plan.delete(*table, key.clone()),
                    }
                }
                Ok::<_, Error>(())
            })?;
        }
    }

    /// Removes the unwanted rows of a table. Returns the number of remaining rows.
    fn retain_rows(
        &self,
        table: TableId,
        mut is_wanted: impl FnMut(&[u8], &[u8]) -> Result<bool>,
    ) -> Result<u64> {
        let mut kept = 0;
        self.update_rows(table, |key, value, changes| {
            if is_wanted(key, value)? {
                kept += 1;
            } else {
                changes.push(Change::Remove(table, key.to_vec()));
            }
            Ok(())
        })?;
        Ok(kept)
    }

    /// Repairs a collection, and adds its bytes and documents to the `usage` of their payers.
    fn collection(
        &self,
        name: &CollectionName,
        documents: TableId,
        usage: &mut BTreeMap<u64, [i64; 2]>,
    ) -> Result<RecoveredCollection> {
        let mut lost = LostDocuments::default();
        let (documents_name, overflow_table) = (table_name(name), overflow_table(name));
        for TableKey { table, key } in &self.salvaged.damaged {
            let id = match key.split_last_chunk::<4>() {
                Some((id, _)) if *table == overflow_table => id,
                _ if *table == documents_name => key,
                _ => continue,
            };
            self.find_lost(documents, id, &mut lost)?;
        }
        self.find_lost_in_views(name, documents, &mut lost)?;
        let packing = Packing::for_reading(self.snapshot, name);
        let count = self.retain_rows(documents, |id, value| {
            let is_intact = self.is_intact(&packing, id, value)?;
            if !is_intact {
                lost.add(id);
            } else if let Some(payer) = packed::payer(value) {
                let length = id.len() + packed::contents_length(value, id)?;
                let [bytes, count] = usage.entry(payer).or_default();
                *bytes += i64::try_from(length).unwrap_or_default();
                *count += 1;
            }
            Ok(is_intact)
        })?;
        if let Some(overflow_rows) = self.find(&overflow_table) {
            let repaired = self.database.snapshot()?;
            self.retain_rows(overflow_rows, |key, _| {
                let Some((id, number)) = key.split_last_chunk::<4>() else {
                    return Ok(false);
                };
                let document = repaired.get(documents, id)?;
                let length = document.map(|document| packed::overflow_length(&document, id));
                let count = overflow::piece_count(length.transpose()?.unwrap_or(0));
                Ok((u32::from_be_bytes(*number) as usize) < count)
            })?;
        }
        self.advance_id_counter(name, documents)?;
        let id = |key: &Option<Vec<u8>>| DocumentId::try_from(key.as_deref()?).ok();
        let gaps = self.salvaged.gaps.iter();
        let gaps = gaps.filter(|gap| gap.table == documents_name);
        let gaps = gaps.map(|gap| (id(&gap.start), id(&gap.end)));
        Ok(RecoveredCollection {
            name: name.clone(),
            documents: count,
            lost_count: lost.ids.len() as u64 + lost.unlisted,
            lost: lost.ids.into_iter().collect(),
            gaps: gaps.collect(),
        })
    }

    /// Records a document as lost if it is missing.
    fn find_lost(&self, documents: TableId, id: &[u8], lost: &mut LostDocuments) -> Result<()> {
        if !has_row(self.snapshot, documents, id)? {
            lost.add(id);
        }
        Ok(())
    }

    /// Records the missing documents that readable indexes reference.
    fn find_lost_in_views(
        &self,
        name: &CollectionName,
        documents: TableId,
        lost: &mut LostDocuments,
    ) -> Result<()> {
        if self.salvaged.is_uncertain {
            return Ok(()); // They may reference deleted documents.
        }
        let views = stored_views(self.snapshot).unwrap_or_default();
        for view in views.iter().filter(|view| view.name.collection == *name) {
            let visited = view
                .visit_indexed_ids(self.snapshot, &mut |id| self.find_lost(documents, id, lost));
            match visited {
                Err(error) if error.is_damaged_value() => {}
                visited => visited?,
            }
        }
        Ok(())
    }

    /// Whether a document matches its revision hash. Chunks may be missing, or belong to another revision.
    fn is_intact(&self, packing: &Packing, id: &[u8], value: &[u8]) -> Result<bool> {
        let document = packed::document(self.snapshot, packing, value, DocumentId::try_from(id)?);
        match document {
            Ok(document) => {
                let revision = document.header.revision;
                Ok(Revision::with_id(revision.id, &document.contents) == revision)
            }
            Err(error) if error.is_damaged_value() => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Advances the id counter past all stored documents.
    fn advance_id_counter(&self, name: &CollectionName, documents: TableId) -> Result<()> {
        let Some([_, greatest]) = id_above_counter(self.snapshot, name, documents)? else {
            return Ok(());
        };
        self.database.transact(|plan| {
            let meta = plan.table(META_TABLE, Scope::Replicated)?;
            plan.merge_max(meta, greatest_id_key(name), greatest.clone());
            Ok::<_, Error>(())
        })?;
        Ok(())
    }

    /// Removes unreadable entries, and rebuilds missing expiration rows. Returns the numbers of kept and lost entries.
    fn repair_kv(&self) -> Result<(u64, u64)> {
        let (Some(keys), Some(expirations)) = (self.find(KEYS_TABLE), self.find(EXPIRATIONS_TABLE))
        else {
            return Ok((0, 0));
        };
        let (mut kept, mut lost) = (0, 0);
        for TableKey { table, key } in &self.salvaged.damaged {
            if table == KEYS_TABLE && !has_row(self.snapshot, keys, key)? {
                lost += 1;
            }
        }
        self.update_rows(keys, |row, value, changes| {
            let expiration = match kv::expiration(row, value) {
                Err(error) if error.is_damaged_value() => {
                    lost += 1;
                    changes.push(Change::Remove(keys, row.to_vec()));
                    return Ok(());
                }
                expiration => expiration?,
            };
            kept += 1;
            if let Some(expiration) = expiration
                && !has_row(self.snapshot, expirations, &expiration)?
            {
                changes.push(Change::Add(expirations, expiration));
            }
            Ok(())
        })?;
        Ok((kept, lost))
    }

    /// Drops the transaction log and the history, which invalidates feeds and page tokens. Drops the idempotency
    /// records too, since no client is retrying now.
    fn drop_logs(&self) -> Result<()> {
        let meta = self.database.table(META_TABLE)?;
        // Consume one id, so that the positions of readers that are up to date are discarded too.
        self.database.transact(|plan| {
            let transactions = plan.table(TRANSACTIONS_TABLE, Scope::Replicated)?;
            KeyRecord::default().append_to(plan, transactions, meta);
            Ok::<_, Error>(())
        })?;
        self.database.transact(|plan| {
            gaps::discard_history(plan, meta)?;
            history::clear(plan)?;
            for table in [TRANSACTIONS_TABLE, IDEMPOTENCY_TABLE] {
                if let Some(table) = plan.find_table(table, Scope::Replicated) {
                    plan.drop_table(table)?;
                }
            }
            Ok::<_, Error>(())
        })?;
        Ok(())
    }

    /// Removes the marker of an unfinished recovery.
    fn finish(&self) -> Result<()> {
        let Some(meta) = self.find(UNFINISHED.table) else {
            return Ok(());
        };
        self.database.transact(|plan| {
            plan.delete(meta, UNFINISHED.key.to_vec());
            Ok::<_, Error>(())
        })?;
        Ok(())
    }

    fn drop_indexes(&self, collections: &[&CollectionName]) -> Result<()> {
        self.database
            .transact(|plan| bonsaidb_engine::drop_indexes(plan, Scope::Replicated))?;
        self.database.derive(|plan| {
            bonsaidb_engine::drop_indexes(plan, Scope::Node)?;
            for name in collections {
                let replaced = bonsaidb_engine::documents::replaced::table_name(name);
                for log in [change_log_table(name), replaced] {
                    if let Some(log) = plan.find_table(&log, Scope::Node) {
                        plan.drop_table(log)?;
                    }
                }
            }
            Ok::<_, Error>(())
        })
    }
}
