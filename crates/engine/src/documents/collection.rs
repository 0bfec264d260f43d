//! The run-time state of one document collection (its table ids, id allocator and field name dictionary), and the
//! creation of its tables.

use std::ops::ControlFlow;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::document::KeyId;
use bonsaidb_core::internal::catalog::unknown_fields::FindUnknownFields;
use bonsaidb_core::internal::catalog::{Decode, ViewKind, keep};
use bonsaidb_core::internal::expr::evaluate::{ChangedFields, FieldBits, ReadFields};
use bonsaidb_core::internal::value::document::natural_id_cache as checked;
use bonsaidb_core::internal::value::types::DocumentType;
use bonsaidb_core::schema::view;
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_store::{LogIndex, Plan, Read, Scope, Snapshot, TableId};

use super::id_allocator::IdAllocator;
use super::id_allocator::IdFilter;
use super::natural_ids::{Comparison, GeneratedId};
use crate::Result;
use crate::catalog::description::Description;
use crate::compression::Compression;
use crate::documents::change_log::{self, ChangePosition};
use crate::documents::field_names::{FieldNames, field_names_table};
use crate::documents::{Fill, Packing, RecordedTypes, TypeMarks, TypeRows, packed, replaced};
use crate::sync::Latch;
use crate::tables::{ABSENT, META_TABLE, change_log_table, id_keys, overflow_table, table_name};
use crate::user_code;

/// Creates the missing collection tables of one scope.
pub fn update(plan: &mut Plan<'_>, schematic: &Schematic, scope: Scope) -> Result<()> {
    let names: &[fn(&CollectionName) -> String] = match scope {
        Scope::Replicated => &[table_name, overflow_table, field_names_table],
        Scope::Node => &[change_log_table],
    };
    for collection in schematic.collections() {
        for name in names {
            plan.table(&name(collection), scope)?;
        }
        if scope == Scope::Node {
            let name = replaced::table_name(collection);
            if replaced::readers(schematic, collection).next().is_some() {
                plan.table(&name, scope)?;
            } else if let Some(table) = plan.find_table(&name, scope) {
                plan.drop_table(table)?;
            }
        } else {
            FieldNames::new(collection, |name| plan.find_table(name, scope)).repair(plan);
            super::natural_ids::update(plan, schematic, collection)?;
            let (meta, definition) = (
                plan.table(META_TABLE, scope)?,
                schematic.collection(collection)?,
            );
            let documents = plan.table(&table_name(collection), scope)?;
            TypeRows::new(meta, collection).record(plan, documents, definition)?;
            super::fill::update(plan, meta, definition)?;
        }
    }
    Ok(())
}

/// Returns the fields that the entries of a view depend on.
pub(crate) fn fields_read_by(view: &dyn view::Serialized, fields: &FieldBits) -> ReadFields {
    let definition = view.index_definition();
    let definition = definition.filter(|_| view.kind() != ViewKind::Custom);
    definition.map_or_else(ReadFields::all, |definition| definition.read_fields(fields))
}

/// A collection of an open database.
#[derive(Debug)]
#[allow(clippy::struct_excessive_bools)] // independent properties of its type
pub struct Collection {
    /// The name.
    pub name: CollectionName,
    /// Document id -> stored document.
    pub documents: TableId,
    /// The meta table, which holds the id counters.
    pub meta: TableId,
    /// The codec of the documents.
    pub packing: Packing,
    /// The size of an indexing batch, in bytes of documents.
    pub batch_bytes: usize,
    /// The [change log](super::change_log).
    pub changes: TableId,
    /// The [replaced rows](replaced).
    pub replaced: TableId,
    /// The fields whose change needs a replaced row, if an index reads those.
    replaced_fields: Option<ReadFields>,
    /// The top-level fields of the type.
    pub(crate) fields: FieldBits,
    /// The description of this program's type.
    pub document_type: Arc<DocumentType>,
    /// The marks of the types that have written its documents.
    pub types: TypeMarks,
    /// Set if the type has computed defaults, or a field with `#[generated_id]`.
    pub(crate) fill: Option<Box<Fill>>,
    /// The version of the type.
    version: u16,
    /// Whether a lazy index reads the change log. Otherwise it is not written; an index added later starts with a full
    /// scan.
    pub has_lazy_views: bool,
    /// The log index of the last transaction on this collection that this engine planned.
    last_change: AtomicU64,
    /// The row of the meta table that holds the high-water mark of ids.
    pub greatest_id_key: Vec<u8>,
    /// The row of the meta table that holds the longest [gap](super::free_ids) between ids.
    pub gap_key: Vec<u8>,
    /// The row of the meta table that holds the last id that was assigned below the greatest.
    pub free_id_key: Vec<u8>,
    /// The key that the documents are to be encrypted with.
    pub encryption_key: KeyId,
    pub(crate) ids: IdAllocator,
    /// False for a collection of raw bytes, which may begin like a version by chance.
    pub(crate) has_versions: bool,
    /// Finds unknown fields, if it protects them.
    pub(crate) protected_fields: Option<FindUnknownFields>,
    /// Whether the type may write equal values in several orders.
    pub(crate) may_reorder: bool,
    /// Whether the type has opaque parts, in which another type with the same description may have more fields.
    pub(crate) has_hidden_names: bool,
    /// Whether a document that lacks its field with `#[expires]` has expired.
    pub(crate) has_expired_default: bool,
    /// Whether new ids are independent of earlier ones, and so need no reservation or high-water mark.
    pub(crate) generates_ids: bool,
    /// The field with `#[generated_id]`, if the type has one.
    pub(crate) generated_id: Option<Box<GeneratedId>>,
    /// Finds the natural id in contents, if the collection has one.
    natural_id: Option<Decode>,
    /// The result of the [scan of the natural ids](super::natural_ids), if one was needed.
    pub(super) natural_id_comparison: Latch<Comparison>,
    /// Set when the indexes open, if the documents expire.
    pub(crate) expiry: OnceLock<Arc<super::ExpiryIndex>>,
}

impl Collection {
    /// Finds the tables.
    pub fn open(
        snapshot: &Snapshot,
        name: &CollectionName,
        schematic: &Schematic,
        compression: Option<Compression>,
        id_filter: Option<IdFilter>,
        memory_bytes: usize,
        has_lazy_views: bool,
    ) -> Result<Self> {
        let definition = schematic.collection(name)?;
        let [greatest_id_key, gap_key, free_id_key] = id_keys(name);
        let table = |name: &str, scope| snapshot.find_table(name, scope).unwrap_or(ABSENT);
        let fields = user_code::call("deserialization", || {
            let evaluator = schematic.evaluator(name);
            evaluator.map(|evaluator| FieldBits::of(&evaluator))
        });
        let fields = fields.unwrap_or_default();
        let (replaced, mut replaced_fields) =
            (table(&replaced::table_name(name), Scope::Node), None);
        for view in replaced::readers(schematic, name).filter(|_| replaced != ABSENT) {
            let all: &mut ReadFields = replaced_fields.get_or_insert_default();
            all.add(&fields_read_by(view, &fields));
        }
        let mut collection = Self {
            fill: None,
            replaced,
            replaced_fields,
            fields,
            document_type: Arc::clone(definition.document_type()),
            types: TypeMarks::new(
                table(META_TABLE, Scope::Replicated),
                name,
                definition.document_type(),
            ),
            version: definition.version,
            name: name.clone(),
            documents: table(&table_name(name), Scope::Replicated),
            meta: table(META_TABLE, Scope::Replicated),
            packing: Packing {
                compression,
                ..Packing::for_reading(snapshot, name)
            },
            batch_bytes: (memory_bytes / 128).clamp(256 << 10, 8 << 20),
            changes: table(&change_log_table(name), Scope::Node),
            has_lazy_views,
            encryption_key: definition.encryption_key.clone().unwrap_or(KeyId::None),
            last_change: AtomicU64::new(0),
            expiry: OnceLock::new(),
            greatest_id_key,
            gap_key,
            free_id_key,
            ids: IdAllocator::new(definition.next_id).with_filter(id_filter),
            has_versions: definition.format.is_some()
                || Description::of_collection(snapshot, name)?
                    .is_some_and(|stored| stored.newest_version() > 1),
            protected_fields: definition.protected_fields,
            may_reorder: definition.format == Some("pot")
                && keep::may_reorder(&definition.document_type().contents),
            has_hidden_names: definition.has_names()
                && keep::has_hidden_names(&definition.document_type().contents),
            has_expired_default: (definition.expiry.as_ref())
                .is_some_and(super::expiry_default::has_expired),
            generates_ids: definition.generates_ids,
            generated_id: GeneratedId::of(schematic, name),
            natural_id: definition.natural_id,
            natural_id_comparison: Latch::default(),
        };
        collection.fill = Fill::open(&collection, definition, snapshot);
        Ok(collection)
    }

    /// Returns the recorded types, as far as `reader` needs them: all that wrote a document that it can see are held.
    #[inline]
    pub fn recorded_types(&self, reader: &dyn Read) -> Result<Arc<RecordedTypes>> {
        self.types.read(reader)
    }

    /// Returns the natural id in `contents`, unless it is known to be `id`. Bytes that do not decode have none.
    pub fn natural_id(&self, id: Option<&DocumentId>, contents: &[u8]) -> Option<Box<DocumentId>> {
        let decode = self.natural_id?;
        if id.is_some_and(|id| checked::take(&self.name, id, contents)) {
            return None;
        }
        user_code::call("deserialization", || decode(contents))
            .ok()?
            .map(Box::new)
    }

    /// Returns the fields in which two rows of a document may differ.
    pub(crate) fn changed_fields(&self, old: &[u8], new: &[u8]) -> ChangedFields {
        let mut changed = ChangedFields::default();
        let mut compare = || {
            let (old, new) = (packed::stripped(old)?, packed::stripped(new)?);
            let add = &mut |name: &[u8]| self.fields.add_changed(name, &mut changed);
            self.packing.names.diff([&old, &new], self.version, add)
        };
        // A document that stops being short needs a row in each reverse index.
        if packed::is_short(old) == packed::is_short(new) && compare().is_some() {
            changed
        } else {
            ChangedFields::ALL
        }
    }

    /// Returns whether an index needs the row that a change of these fields replaces.
    pub(crate) fn keeps_replaced_row(&self, changed: ChangedFields) -> bool {
        let fields = self.replaced_fields.as_ref();
        fields.is_some_and(|fields| fields.is_affected_by(changed))
    }

    /// Records the log index of a transaction on this collection.
    pub fn record_change(&self, index: LogIndex) {
        self.last_change
            .fetch_max(index.as_u64(), Ordering::Release);
    }

    /// Whether a document may have changed at or after `from`. False positives are possible.
    pub fn changed_since(&self, snapshot: &Snapshot, from: ChangePosition) -> Result<bool> {
        let known = LogIndex::from(self.last_change.load(Ordering::Acquire));
        if known <= snapshot.index() && from.is_at_or_before(known) {
            return Ok(true);
        }
        let mut has_changed = false;
        change_log::visit(snapshot, self.changes, from, |_, _| {
            has_changed = true;
            Ok(ControlFlow::Break(()))
        })?;
        Ok(has_changed)
    }
}
