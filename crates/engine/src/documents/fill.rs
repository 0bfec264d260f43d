//! The state of a *fill*: the migration that stores computed defaults, such as a new UUID, before anything reads them.
//!
//! Invariants:
//! 1. The row `filled/<collection>` of the meta table names the computed defaults that all documents have, or all that one type can
//!    read. Before a program writes, it removes from the row what its own type would not keep true.
//! 2. The documents that other programs send to this one are filled as they are stored, so they leave the row true.
//! 3. A fill is *due* without that row, if a held type lacks such a field. The collection then serves nothing.
//! 4. It is also due without the [proof](super::natural_ids) that all documents have their id in the field with `#[generated_id]`.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use bonsaidb_collections::{IteratorExt, sort};
use bonsaidb_core as core;
use bonsaidb_core::internal::catalog::CollectionDefinition;
use bonsaidb_core::internal::value::types::{
    Change, Difference, DocumentType, Fingerprint, Step, Type, compare,
};
use bonsaidb_core::schema::{CollectionName, Qualified};
use bonsaidb_store::{Database, Plan, Read, Snapshot, TableId};
use serde::{Deserialize, Serialize};

use super::{Collection, RecordedTypes, TypeRows};
use crate::Result;
use crate::tables::{ABSENT, has_rows};

/// The start of the keys of all collections.
pub(crate) const KEY_PREFIX: &str = "filled/";
const NEVER: u64 = u64::MAX;

/// The fields whose default may differ between two reads, in each version that has any. An earlier version is read by its own type,
/// so its defaults count too.
#[derive(Debug)]
pub struct ComputedFields(Vec<VersionFields>);

#[derive(Debug)]
struct VersionFields {
    version: u16,
    /// The type that reads this version.
    reader: Type,
    paths: Vec<String>,
}

impl ComputedFields {
    /// Finds them in the types of a collection. A default that differs from a recorded one may be a clock that counts seconds.
    pub fn of(definition: &CollectionDefinition, recorded: &RecordedTypes) -> Self {
        let own = definition.document_type();
        let previous = (1..own.version)
            .filter_map(|version| Some((version, definition.previous_type(version)?)));
        let mut found = Vec::new();
        for (version, reader) in previous.chain([(own.version, own.contents.clone())]) {
            let mut paths = reader.computed_fields().into_iter().map(path).collect_vec();
            let others = recorded.all().filter(|other| !Arc::ptr_eq(other, own));
            for other in others.filter(|other| other.version == version) {
                let differences = compare(&other.contents, &reader).into_iter();
                let changed = differences.filter(|one| one.change == Change::DefaultChanged);
                paths.extend(changed.map(path));
            }
            sort(&mut paths);
            paths.dedup();
            if !paths.is_empty() {
                found.push(VersionFields {
                    version,
                    reader,
                    paths,
                });
            }
        }
        Self(found)
    }

    /// Whether the type that reads a version has any.
    pub fn has_version(&self, version: u16) -> bool {
        self.0.iter().any(|one| one.version == version)
    }

    /// Returns one that the documents of `writer` may lack.
    pub fn lacked_by(&self, writer: &DocumentType) -> Option<String> {
        let versions = self.0.iter();
        let mut versions = versions.filter(|one| [0, one.version].contains(&writer.version));
        versions.find_map(|fields| {
            if writer.contents == Type::Opaque {
                return fields.paths.first().cloned();
            }
            let differences = compare(&writer.contents, &fields.reader).into_iter();
            let added = differences.filter(|one| matches!(one.change, Change::FieldAdded(_)));
            added.map(path).find(|path| fields.paths.contains(path))
        })
    }

    /// Returns one that the stored documents may lack.
    pub fn lacked_by_held(&self, recorded: &RecordedTypes) -> Option<String> {
        recorded.held().find_map(|held| self.lacked_by(held))
    }

    /// Iterates over the version and the path of each.
    fn paths(&self) -> impl Iterator<Item = (u16, &String)> {
        let versions = self.0.iter();
        versions.flat_map(|one| one.paths.iter().map(move |path| (one.version, path)))
    }
}

/// Returns the path of a field. It names a flattened variant, since another variant may get a field of that name later.
fn path(mut difference: Difference) -> String {
    for step in &mut difference.path {
        if let Step::Flattened { variant, name, .. } = step {
            name.clone_from(variant);
        }
    }
    difference.field()
}

fn row_key(collection: &CollectionName) -> Vec<u8> {
    format!("{KEY_PREFIX}{}", collection.encoded()).into_bytes()
}

/// The computed defaults that all documents have. A fingerprint alone does not tell them from constant ones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Filled {
    /// Set if documents that this type cannot read may lack them.
    writer: Option<Fingerprint>,
    /// Each with its version.
    fields: Vec<(u16, String)>,
}

impl Filled {
    fn new(writer: Option<Fingerprint>, fields: &ComputedFields) -> Self {
        Self {
            writer,
            fields: fields
                .paths()
                .map(|(version, path)| (version, path.clone()))
                .collect_vec(),
        }
    }

    /// Reads the row. A damaged one counts as missing.
    pub(crate) fn read(reader: &dyn Read, meta: TableId, name: &CollectionName) -> Option<Self> {
        let row = (meta != ABSENT).then(|| reader.get(meta, &row_key(name)));
        serde_json::from_slice(&row?.ok()??).ok()
    }

    fn write(&self, plan: &mut Plan<'_>, meta: TableId, name: &CollectionName) -> Result<()> {
        let row = serde_json::to_vec(self).map_err(core::Error::internal)?;
        plan.put(meta, row_key(name), row);
        Ok(())
    }

    /// Whether the documents have these defaults of a type.
    pub(crate) fn covers(&self, own: &DocumentType, fields: &ComputedFields) -> bool {
        let has = |(version, path): (u16, &String)| {
            self.fields
                .iter()
                .any(|one| one.0 == version && one.1 == *path)
        };
        self.writer.is_none_or(|writer| writer == own.fingerprint()) && fields.paths().all(has)
    }
}

/// Updates the row for the program that is about to write. Its type has been recorded.
pub(super) fn update(
    plan: &mut Plan<'_>,
    meta: TableId,
    definition: &CollectionDefinition,
) -> Result<()> {
    let (collection, own) = (&definition.name, definition.document_type());
    let (stored, mut wanted) = (Filled::read(plan, meta, collection), None);
    let rows = TypeRows::new(meta, collection);
    if own.version > 1 || own.contents.has_computed() || !rows.has_only(plan, own) {
        let recorded = rows.read_for(plan, own)?;
        let fields = ComputedFields::of(definition, &recorded);
        let covering = stored.as_ref().filter(|row| row.covers(own, &fields));
        let writer = covering.map_or_else(|| Some(own.fingerprint()), |row| row.writer);
        let is_filled = covering.is_some() || fields.lacked_by_held(&recorded).is_none();
        wanted = (is_filled && !fields.0.is_empty()).then(|| Filled::new(writer, &fields));
    }
    if wanted != stored {
        plan.use_reserve();
        match wanted {
            Some(wanted) => wanted.write(plan, meta, collection)?,
            None => plan.delete(meta, row_key(collection)),
        }
    }
    Ok(())
}

/// The field for which a fill is due.
#[derive(Debug)]
pub struct DueField {
    pub path: String,
    /// Whether it is the one with `#[generated_id]`. No computed default is missing then.
    pub is_id: bool,
}

/// The fill of an open collection that has computed defaults, or a field with `#[generated_id]`.
#[derive(Debug)]
pub struct Fill {
    pub fields: ComputedFields,
    /// The number of writes by other nodes at which no fill was due.
    settled_at: AtomicU64,
    /// The error that has stopped the last attempt.
    pub failure: Mutex<Option<core::Error>>,
}

impl Fill {
    /// Returns `None` for a collection with neither.
    pub(super) fn open(
        collection: &Collection,
        definition: &CollectionDefinition,
        snapshot: &Snapshot,
    ) -> Option<Box<Self>> {
        let (own, rows) = (
            &collection.document_type,
            TypeRows::new(collection.meta, &collection.name),
        );
        // The usual opening parses no description.
        let is_usual =
            own.version <= 1 && !own.contents.has_computed() && rows.has_only(snapshot, own);
        let fields = if is_usual {
            ComputedFields(Vec::new())
        } else {
            let recorded = rows.read_for(snapshot, own).unwrap_or_default();
            ComputedFields::of(definition, &recorded)
        };
        (!fields.0.is_empty() || collection.generated_id.is_some()).then(|| {
            Box::new(Self {
                fields,
                settled_at: AtomicU64::new(NEVER),
                failure: Mutex::default(),
            })
        })
    }

    /// Returns a field that documents may lack, if the fill is due.
    pub fn due(&self, collection: &Collection, store: &Database) -> Result<Option<DueField>> {
        let (own, remote_writes) = (&collection.document_type, store.foreign_writes());
        let snapshot = store.snapshot()?;
        let mut field = None;
        let has_documents = || has_rows(&snapshot, collection.documents).unwrap_or(true);
        if !self.fields.0.is_empty()
            && !Filled::read(&snapshot, collection.meta, &collection.name)
                .is_some_and(|row| row.covers(own, &self.fields))
            && collection.documents != ABSENT
            && has_documents()
        {
            let recorded = TypeRows::new(collection.meta, &collection.name);
            let path = self.fields.lacked_by_held(&recorded.read(&snapshot)?);
            field = path.map(|path| DueField { path, is_id: false });
        }
        if let Some(id) = &collection.generated_id
            && field.is_none()
            && collection.documents != ABSENT
            && !id.is_written(&snapshot, collection)
            && has_documents()
        {
            let path = id.path.clone();
            field = Some(DueField { path, is_id: true });
        }
        // A follower counts a write before its snapshots have it.
        let is_settled = field.is_none() && (!store.is_replicated() || store.takes_writes());
        let settled_at = if is_settled { remote_writes } else { NEVER };
        self.settled_at.store(settled_at, Ordering::Release);
        Ok(field)
    }

    /// Whether no fill was due at the last test, and no other node has written since.
    #[inline]
    pub fn is_settled(&self, store: &Database) -> bool {
        self.settled_at.load(Ordering::Acquire) == store.foreign_writes()
    }

    /// Records that a document which this program cannot read may lack its defaults.
    pub fn record_unreadable(plan: &mut Plan<'_>, collection: &Collection) -> Result<()> {
        let (meta, name) = (collection.meta, &collection.name);
        let writer = Some(collection.document_type.fingerprint());
        let row = Filled::read(plan, meta, name).filter(|row| row.writer.is_none());
        row.map_or(Ok(()), |row| {
            Filled { writer, ..row }.write(plan, meta, name)
        })
    }

    /// Records that all documents have their defaults, or only the readable ones.
    pub fn finish(
        &self,
        plan: &mut Plan<'_>,
        collection: &Collection,
        has_read_all: bool,
    ) -> Result<()> {
        let writer = (!has_read_all).then(|| collection.document_type.fingerprint());
        let row = Filled::new(writer, &self.fields);
        row.write(plan, collection.meta, &collection.name)
    }
}
