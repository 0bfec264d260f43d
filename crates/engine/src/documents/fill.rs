//! The state of a *fill*: the migration that stores computed defaults, such as a new UUID, before anything reads them.
//!
//! Invariants:
//! 1. The row `filled/<collection>` of the meta table has the fingerprint of a type whose computed defaults all readable documents
//!    of its version have. A program with another type deletes the row before it writes.
//! 2. The documents that other programs send to this one are filled as they are stored, so they leave the row true.
//! 3. A fill is *due* without that row, if a held type lacks such a field. The collection then serves nothing.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use bonsaidb_core as core;
use bonsaidb_core::internal::value::types::{
    Absent, Change, DocumentType, Fingerprint, Type, compare,
};
use bonsaidb_core::schema::{CollectionName, Qualified};
use bonsaidb_store::{Database, Plan, Read, Snapshot, TableId};

use super::{Collection, RecordedTypes, TypeRows};
use crate::Result;
use crate::tables::{ABSENT, has_rows};

const NEVER: u64 = u64::MAX;

/// The paths of the fields whose default may differ between two reads.
#[derive(Debug)]
pub struct ComputedFields(Vec<String>);

impl ComputedFields {
    /// Finds them in a type. A default that differs from a recorded one may be a clock that counts seconds.
    pub fn of(own: &DocumentType, recorded: &RecordedTypes) -> Self {
        let mut paths = Vec::new();
        find_computed(&own.contents, &mut Vec::new(), &mut paths);
        for other in recorded.all().filter(|other| other.version == own.version) {
            let differences = compare(&other.contents, &own.contents).into_iter();
            let changed = differences.filter(|one| one.change == Change::DefaultChanged);
            paths.extend(changed.map(|one| one.field()));
        }
        Self(paths)
    }

    /// Returns one that the documents of `writer` may lack. A conversion supplies those of an earlier version.
    pub fn lacked_by(&self, writer: &DocumentType, own: &DocumentType) -> Option<String> {
        let first = self.0.first()?;
        if ![0, own.version].contains(&writer.version) {
            return None;
        }
        if writer.contents == Type::Opaque {
            return Some(first.clone());
        }
        let differences = compare(&writer.contents, &own.contents).into_iter();
        let added = differences.filter(|one| matches!(one.change, Change::FieldAdded(_)));
        added
            .map(|one| one.field())
            .find(|path| self.0.contains(path))
    }

    /// Returns one that the stored documents may lack.
    pub fn lacked_by_held(&self, recorded: &RecordedTypes, own: &DocumentType) -> Option<String> {
        recorded.held().find_map(|held| self.lacked_by(held, own))
    }
}

fn find_computed(ty: &Type, path: &mut Vec<String>, found: &mut Vec<String>) {
    let mut below = |name: String, ty: &Type, is_computed: bool| {
        path.push(name);
        found.extend(is_computed.then(|| path.join(".")));
        find_computed(ty, path, found);
        path.pop();
    };
    match ty {
        Type::Struct(one) => {
            for field in &one.fields {
                below(
                    field.name.to_string(),
                    &field.ty,
                    field.absent == Absent::Computed,
                );
            }
        }
        Type::Enum(one) => {
            for variant in &one.variants {
                below(variant.name.to_string(), &variant.ty, false);
            }
        }
        Type::Tuple(all) => {
            for (position, ty) in all.iter().enumerate() {
                below(position.to_string(), ty, false);
            }
        }
        _ => {
            for child in ty.children() {
                find_computed(child, path, found);
            }
        }
    }
}

fn has_computed(ty: &Type) -> bool {
    matches!(ty, Type::Struct(one) if one.fields.iter().any(|one| one.absent == Absent::Computed))
        || ty.children().into_iter().any(has_computed)
}

fn row_key(collection: &CollectionName) -> Vec<u8> {
    format!("filled/{}", collection.encoded()).into_bytes()
}

/// Returns the type whose computed defaults are stored. A damaged row counts as missing.
pub fn filled_type(
    reader: &dyn Read,
    meta: TableId,
    collection: &CollectionName,
) -> Option<Fingerprint> {
    let row = (meta != ABSENT).then(|| reader.get(meta, &row_key(collection)));
    Some(Fingerprint(row?.ok()??.try_into().ok()?))
}

/// Updates the row for the program that is about to write. Its type has been recorded.
pub(super) fn update(
    plan: &mut Plan<'_>,
    meta: TableId,
    collection: &CollectionName,
    own: &DocumentType,
) -> Result<()> {
    let filled = filled_type(plan, meta, collection);
    if filled == Some(own.fingerprint()) {
        return Ok(());
    }
    if has_computed(&own.contents) {
        let recorded = TypeRows::new(meta, collection).read(plan)?;
        let fields = ComputedFields::of(own, &recorded);
        if fields.lacked_by_held(&recorded, own).is_none() {
            plan.use_reserve();
            plan.put(meta, row_key(collection), own.fingerprint().0.to_vec());
            return Ok(());
        }
    }
    if filled.is_some() {
        plan.use_reserve();
        plan.delete(meta, row_key(collection));
    }
    Ok(())
}

/// The fill of an open collection that has computed defaults.
#[derive(Debug)]
pub struct Fill {
    pub fields: ComputedFields,
    /// The number of writes by other nodes at which no fill was due.
    settled_at: AtomicU64,
    /// The error that has stopped the fill at the opening.
    pub failure: OnceLock<core::Error>,
}

impl Fill {
    /// Returns `None` for a collection without computed defaults.
    pub(super) fn open(collection: &Collection, snapshot: &Snapshot) -> Option<Box<Self>> {
        let (own, rows) = (
            &collection.document_type,
            TypeRows::new(collection.meta, &collection.name),
        );
        // The usual opening parses no description.
        if !has_computed(&own.contents) && rows.has_only(snapshot, own) {
            return None;
        }
        let recorded = collection.recorded_types(snapshot).unwrap_or_default();
        let fields = ComputedFields::of(own, &recorded);
        (!fields.0.is_empty()).then(|| {
            Box::new(Self {
                fields,
                settled_at: AtomicU64::new(NEVER),
                failure: OnceLock::new(),
            })
        })
    }

    /// Returns a field that documents may lack, if the fill is due.
    pub fn due(&self, collection: &Collection, store: &Database) -> Result<Option<String>> {
        let (own, remote_writes) = (&collection.document_type, store.foreign_writes());
        let snapshot = store.snapshot()?;
        let mut field = None;
        if filled_type(&snapshot, collection.meta, &collection.name) != Some(own.fingerprint())
            && collection.documents != ABSENT
            && has_rows(&snapshot, collection.documents).unwrap_or(true)
        {
            let recorded = TypeRows::new(collection.meta, &collection.name);
            field = self.fields.lacked_by_held(&recorded.read(&snapshot)?, own);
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

    /// Records that all documents have their defaults.
    pub fn finish(plan: &mut Plan<'_>, collection: &Collection) {
        let fingerprint = collection.document_type.fingerprint().0.to_vec();
        plan.put(collection.meta, row_key(&collection.name), fingerprint);
    }
}
