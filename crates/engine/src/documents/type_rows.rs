//! The rows of the meta table with the [recorded types](RecordedTypes) of a collection: a short one with all marks, which
//! writes read, and one for each description.
//!
//! A description that is lost or does not parse is opaque.

use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::internal::catalog::CollectionDefinition;
use bonsaidb_core::internal::value::types::{DocumentType, Fingerprint, Type};
use bonsaidb_core::schema::{CollectionName, Qualified};
use bonsaidb_store::{ALL_KEYS, Plan, Read, TableId};

use super::recorded_types::{Entry, Mark};
use super::{RecordedTypes, expiry_default};
use crate::Result;
use crate::tables::{ABSENT, has_row, has_rows};

/// The start of the keys of all collections.
pub(crate) const KEY_PREFIX: &str = "types/";
/// The length of a fingerprint with its mark.
const ENTRY_BYTES: usize = 24;

/// The place of one collection's rows.
#[derive(Debug)]
pub struct TypeRows {
    meta: TableId,
    key: Vec<u8>,
}

impl TypeRows {
    /// Returns the rows of a collection. `meta` may be [`ABSENT`].
    pub fn new(meta: TableId, collection: &CollectionName) -> Self {
        let key = [KEY_PREFIX, &collection.encoded()].concat().into_bytes();
        Self { meta, key }
    }

    fn description_key(&self, fingerprint: Fingerprint) -> Vec<u8> {
        [&self.key[..], b"/", &fingerprint.0].concat()
    }

    /// Reads the row of marks, which is empty if there is none.
    pub(super) fn marks(&self, reader: &dyn Read) -> Result<Vec<u8>> {
        if self.meta == ABSENT {
            return Ok(Vec::new());
        }
        Ok(reader.get(self.meta, &self.key)?.unwrap_or_default())
    }

    /// Whether no other type than `own` is recorded.
    pub(super) fn has_only(&self, reader: &dyn Read, own: &DocumentType) -> bool {
        let marks = self.marks(reader).ok().and_then(|row| decode(&row));
        marks.is_none_or(|(_, marks)| marks.iter().all(|(one, _)| *one == own.fingerprint()))
    }

    /// Makes a plan depend on the marks.
    pub(super) fn guard(&self, plan: &mut Plan<'_>) {
        plan.guard(self.meta, &self.key);
    }

    /// Reads the types. Damaged rows count as missing, and a collection without rows holds an opaque type.
    pub fn read(&self, reader: &dyn Read) -> Result<RecordedTypes> {
        match self.read_intact(reader) {
            Err(error) if error.is_damaged_data() => Ok(RecordedTypes::unknown()),
            types => types,
        }
    }

    /// Like [`read`](Self::read), but parses nothing if only `own` is recorded. The defaults are then those of the program.
    pub(crate) fn read_for(
        &self,
        reader: &dyn Read,
        own: &Arc<DocumentType>,
    ) -> Result<RecordedTypes> {
        let types = self
            .marks(reader)
            .ok()
            .and_then(|row| Self::only_own(&row, own));
        types.map_or_else(|| self.read(reader), Ok)
    }

    /// Returns the types of a row of marks, if it has only `own`.
    pub(super) fn only_own(row: &[u8], own: &Arc<DocumentType>) -> Option<RecordedTypes> {
        let (expiry, marks) = decode(row)?;
        let [(fingerprint, mark)] = marks[..] else {
            return None;
        };
        (fingerprint == own.fingerprint()).then(|| {
            let mut types = RecordedTypes::default();
            types.insert(0, Arc::clone(own), mark);
            types.expiry = expiry;
            types
        })
    }

    pub(super) fn read_intact(&self, reader: &dyn Read) -> Result<RecordedTypes> {
        let Some((expiry, marks)) = decode(&self.marks(reader)?) else {
            return Ok(RecordedTypes::unknown());
        };
        let mut entries = Vec::new();
        for (fingerprint, mark) in marks {
            let json = reader.get(self.meta, &self.description_key(fingerprint))?;
            let ty = json.and_then(|json| serde_json::from_slice(&json).ok());
            entries.push(Entry {
                fingerprint,
                ty: Arc::new(ty.unwrap_or_else(|| DocumentType::opaque(0))),
                mark,
            });
        }
        Ok(RecordedTypes { entries, expiry })
    }

    /// Changes the types, and returns whether that has written anything. It leaves damaged rows alone, since a write to a
    /// damaged page would stop all checkpoints.
    pub(super) fn update(
        &self,
        plan: &mut Plan<'_>,
        change: &mut dyn FnMut(&mut RecordedTypes),
    ) -> Result<bool> {
        self.guard(plan);
        let before = match self.read_intact(plan) {
            Err(error) if error.is_damaged_data() => return Ok(false),
            before => before?,
        };
        let (stored, mut after) = (self.marks(plan)?, before.clone());
        change(&mut after);
        let marks = encode(&after);
        if marks == stored {
            return Ok(false);
        }
        for entry in &before.entries {
            if after.find(entry.fingerprint).is_none() && !stored.is_empty() {
                plan.delete(self.meta, self.description_key(entry.fingerprint));
            }
        }
        for entry in &after.entries {
            if before.find(entry.fingerprint).is_none() || stored.is_empty() {
                let json = serde_json::to_vec(&*entry.ty).map_err(core::Error::internal)?;
                plan.put(self.meta, self.description_key(entry.fingerprint), json);
            }
        }
        plan.put(self.meta, self.key.clone(), marks);
        Ok(true)
    }

    /// Records the type that opens the collection. Writes nothing if it is recorded already.
    pub(crate) fn record(
        &self,
        plan: &mut Plan<'_>,
        documents: TableId,
        definition: &CollectionDefinition,
    ) -> Result<()> {
        let own = definition.document_type();
        let expiry = definition.expiry.as_ref().map(expiry_default::identity);
        let marks = self.marks(plan).ok().and_then(|row| decode(&row));
        let key = self.description_key(own.fingerprint());
        let is_listed = (marks.iter().flat_map(|(_, entries)| entries))
            .any(|(one, _)| *one == own.fingerprint());
        // A salvage may have lost the description alone.
        if is_listed && matches!(has_row(&*plan, self.meta, &key), Ok(false)) {
            let json = serde_json::to_vec(&**own).map_err(core::Error::internal)?;
            plan.put(self.meta, key, json);
        }
        // The usual opening ends here.
        if marks.is_some_and(|(stored, marks)| {
            let is_own = |fingerprint| fingerprint == own.fingerprint();
            stored == expiry
                && is_listed
                && (marks.iter()).all(|(one, mark)| is_own(*one) == (*mark != Mark::Free))
        }) {
            return Ok(());
        }
        let has_documents = has_rows(plan, documents).unwrap_or(true);
        if !has_documents {
            plan.guard_range(documents, ALL_KEYS);
        }
        let has_written = self.update(plan, &mut |types| {
            types.expiry = expiry;
            if has_documents {
                types.hold_some();
            } else {
                let entries = types.entries.iter_mut();
                for entry in entries.filter(|entry| entry.fingerprint != own.fingerprint()) {
                    entry.mark = Mark::Free;
                }
            }
            if own.contents != Type::Opaque {
                types.push(Arc::clone(own));
            }
            types.trim(own);
        })?;
        if has_written {
            plan.use_reserve(); // A program must open a full disk, to delete documents.
        }
        Ok(())
    }
}

type Marks = (Option<u64>, Vec<(Fingerprint, Mark)>);

fn encode(types: &RecordedTypes) -> Vec<u8> {
    let mut row = vec![u8::from(types.expiry.is_some())];
    row.extend(types.expiry.unwrap_or(0).to_le_bytes());
    for entry in &types.entries {
        let mark = match entry.mark {
            Mark::Free => 0,
            Mark::Releasing(since) => since.saturating_add(1),
            Mark::Held => u64::MAX,
        };
        row.extend(entry.fingerprint.0);
        row.extend(mark.to_le_bytes());
    }
    row
}

fn decode(row: &[u8]) -> Option<Marks> {
    let (has_expiry, row) = row.split_first()?;
    let (expiry, row) = row.split_first_chunk()?;
    let entries = row.chunks(ENTRY_BYTES).map(|entry| {
        let (fingerprint, mark) = entry.split_first_chunk()?;
        let mark = match u64::from_le_bytes(mark.try_into().ok()?) {
            0 => Mark::Free,
            u64::MAX => Mark::Held,
            since => Mark::Releasing(since - 1),
        };
        Some((Fingerprint(*fingerprint), mark))
    });
    let expiry = (*has_expiry != 0).then_some(u64::from_le_bytes(*expiry));
    Some((expiry, entries.collect::<Option<_>>()?))
}
