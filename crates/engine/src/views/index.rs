//! `ViewIndex`: the run-time state of one open map/reduce index, such as its table ids, its update lock and its pinned
//! snapshot.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

use bonsaidb_core as core;
use bonsaidb_core::document::{Header, KeyId};
use bonsaidb_core::internal::catalog::ViewKind;
use bonsaidb_core::internal::catalog::index::IndexDefinition;
use bonsaidb_core::internal::expr::evaluate::ReadFields;
use bonsaidb_core::internal::value::duplicate::{Duplicate, KeyHolders};
use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::schema::ViewName;
use bonsaidb_core::schema::view::{self, ViewUpdatePolicy};
use bonsaidb_store::{self as store, Plan, Read, Snapshot, TableId};

use crate::compression::Compression;
use crate::context::Context;
use crate::documents::{Collection, Packing, fields_read_by};
use crate::index::single_flight::SingleFlight;
use crate::statistics::ViewCounters;
use crate::sync::Latch;
use crate::tables::ABSENT;
use crate::views::entry::{Layout, push_view_key};
use crate::views::reduce::ReduceState;
use crate::views::reduce_tree::DirtyLog;
use crate::views::schedule::Schedule;
use crate::views::snapshot::{PinnedSnapshot, ViewSnapshot};
use crate::views::table_setup::TableRole;
use crate::views::unreadable::SkippedDocuments;
use crate::views::{State, key_text};
use crate::{Error, Result};

/// The number of table generations that old snapshots can still resolve.
const GENERATIONS_MAX: usize = 64;

/// The index of one view.
#[derive(Debug)]
pub struct ViewIndex {
    /// The name.
    pub name: ViewName,
    /// Lazy, eager or unique.
    pub policy: ViewUpdatePolicy,
    /// The key layout of the entries.
    pub layout: Layout,
    pub(crate) kind: ViewKind,
    /// The columns of an `#[index]`, for the query planner.
    pub(crate) definition: Option<Arc<IndexDefinition>>,
    /// The type of the keys of a unique view, for the message of a violation.
    key_layout: Option<KeyLayout>,
    /// The fields that the entries depend on.
    pub(super) fields: ReadFields,
    /// Whether the former keys of short documents are [derived](crate::documents::replaced).
    pub(super) derives_keys: bool,
    /// Whether the documents of the collection expire.
    pub(super) has_expiry: bool,
    /// The document table; valid only for eager views. A replica may open a lazy view before that table exists.
    pub(super) documents: TableId,
    /// Their codec; likewise.
    packing: Packing,
    /// The compression of new values.
    pub compression: Option<Compression>,
    /// The key that its collection is to be encrypted with.
    pub encryption_key: KeyId,
    /// The table with its state.
    pub(super) states: TableId,
    /// The key of its state.
    pub(super) state_key: Vec<u8>,
    /// `None` if the stored index does not match the schema, and this node cannot migrate it.
    tables: Option<Tables>,
    /// The tables of later rebuilds, newest last.
    rebuilt: Latch<Vec<Tables>>,
    /// One more than the last log index at which the view was current, or 0.
    pub(super) current_before: AtomicU64,
    /// Serializes all writers of the reduce tree, and of entries outside of transactions.
    pub(super) updates: SingleFlight<ViewSnapshot>,
    /// The last consistent snapshot of a lazy view.
    pub(super) pinned: PinnedSnapshot,
    pub(super) schedule: Schedule,
    /// Set once an eager view is built, and has no [rivals](super::rivals).
    pub(super) complete: AtomicBool,
    /// The row of the first rival at the last search. The next search begins there, after the deleted rows.
    pub(super) first_rival: Latch<Vec<u8>>,
    /// Set once the entries are known to come from the map function of this program.
    pub(super) is_map_checked: AtomicBool,
    /// The number of remote writes when this node, as the leader, last began to check an eager view.
    pub(super) checked_at: AtomicU64,
    pub(super) skipped: SkippedDocuments,
    pub(super) reduce_state: ReduceState,
    pub(crate) counters: ViewCounters,
}

/// The tables of one view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tables {
    pub entries: TableId,
    pub emitted: TableId,
    /// The documents that could not be read.
    pub skipped: TableId,
    /// The [rivals](super::rivals) of a unique view.
    pub rivals: TableId,
    /// The reduce tree; always node-local.
    pub reduce_tree: TableId,
    /// The entries that changed since the last update of the reduce tree; always node-local.
    pub dirty_log: TableId,
}

impl Tables {
    /// Returns the tables that every view has.
    pub const fn all(self) -> [TableId; 5] {
        [
            self.entries,
            self.emitted,
            self.skipped,
            self.reduce_tree,
            self.dirty_log,
        ]
    }

    /// Returns the tables that a build fills.
    pub const fn built(self) -> [TableId; 3] {
        [self.entries, self.emitted, self.skipped]
    }

    /// Creates the tables for the rebuild of a lazy view.
    pub fn create(plan: &mut Plan<'_>, view: &ViewName, state: &State) -> Result<Self> {
        let mut create = |kind: TableRole| plan.table(&kind.name(view, state), kind.scope(state));
        Ok(Self {
            entries: create(TableRole::Entries)?,
            emitted: create(TableRole::Emitted)?,
            skipped: create(TableRole::Skipped)?,
            rivals: ABSENT,
            reduce_tree: create(TableRole::ReduceTree)?,
            dirty_log: create(TableRole::DirtyLog)?,
        })
    }

    /// Finds the tables of an index. A replica may lack the node-local ones, and a salvaged file any.
    pub fn find(snapshot: &Snapshot, view: &ViewName, state: &State) -> Option<Self> {
        let find =
            |kind: TableRole| snapshot.find_table(&kind.name(view, state), kind.scope(state));
        Some(Self {
            entries: find(TableRole::Entries)?,
            emitted: find(TableRole::Emitted)?,
            skipped: find(TableRole::Skipped).unwrap_or(ABSENT),
            rivals: find(TableRole::Rivals).unwrap_or(ABSENT),
            reduce_tree: find(TableRole::ReduceTree).unwrap_or(ABSENT),
            dirty_log: find(TableRole::DirtyLog).unwrap_or(ABSENT),
        })
    }
}

impl ViewIndex {
    /// `is_new` means that this process writes all entries.
    pub(super) fn new(
        view: &dyn view::Serialized,
        snapshot: &Snapshot,
        states: TableId,
        collection: &Collection,
        tables: Option<Tables>,
        is_new: bool,
    ) -> Self {
        let policy = view.update_policy();
        let name = view.view_name();
        Self {
            states,
            state_key: State::key(&name),
            skipped: SkippedDocuments::new(name.clone()),
            name,
            policy,
            layout: Layout::of(policy),
            kind: view.kind(),
            definition: view
                .index_definition()
                .filter(|_| tables.is_some())
                .cloned()
                .map(Arc::new),
            key_layout: (policy == ViewUpdatePolicy::Unique).then(|| view.key_layout()),
            fields: fields_read_by(view, &collection.fields),
            derives_keys: false,
            has_expiry: false,
            packing: Packing::for_reading(snapshot, &collection.name),
            documents: collection.documents,
            compression: collection.packing.compression,
            encryption_key: collection.encryption_key.clone(),
            tables,
            rebuilt: Latch::default(),
            current_before: AtomicU64::new(0),
            updates: SingleFlight::default(),
            pinned: PinnedSnapshot::default(),
            schedule: Schedule::default(),
            complete: AtomicBool::new(false),
            first_rival: Latch::default(),
            is_map_checked: AtomicBool::new(is_new),
            checked_at: AtomicU64::new(0),
            reduce_state: ReduceState::new(is_new),
            counters: ViewCounters::default(),
        }
    }

    /// Reads the stored state.
    pub fn state(&self, reader: &impl Read) -> Result<Option<State>> {
        State::read(reader, self.states, &self.state_key)
    }

    /// Returns the table of the documents, if the collection is readable.
    pub(super) fn documents(&self, context: &Context) -> Result<TableId> {
        Ok(context.collection(&self.name.collection)?.documents)
    }

    /// Returns the dirty log of the reduce tree.
    pub(super) fn dirty_log(&self) -> Result<DirtyLog> {
        Ok(DirtyLog {
            tables: self.tables()?,
            is_eager: self.policy.is_eager(),
        })
    }

    pub(super) fn damaged_entry(&self) -> Error {
        Error::damaged(format!("an entry of view `{}`", self.name))
    }

    /// Describes the key of an entry that two documents claim.
    pub(super) fn duplicate(&self, entry: &[u8], holders: KeyHolders) -> Duplicate {
        let (fields, mut key) = (key_text::fields(self.definition.as_deref()), Vec::new());
        let layout = push_view_key(entry, &mut key).and(self.key_layout.as_ref());
        let value = layout.and_then(|layout| layout.decode(&key).ok());
        Duplicate {
            key: value.map(|value| key_text::key(&fields, &value)),
            fields: fields.join(", "),
            is_input: false,
            holders,
        }
    }

    /// Returns the error for a `document` that emits a unique key of `holder`.
    pub(super) fn unique_violation(
        &self,
        reader: &impl Read,
        [document, holder]: [&Header; 2],
        duplicate: Duplicate,
    ) -> Error {
        let mut view = self.name.clone();
        view.set_duplicate(duplicate);
        let [conflicting_document, existing_document] = [document, holder].map(|header| {
            let mut header = Box::new(header.clone());
            // The violation matters more than a revision that cannot be read.
            let _ = super::revisions::fill(reader, self.documents, &self.packing, &mut header);
            header
        });
        Error::Core(core::Error::UniqueKeyViolation {
            view,
            conflicting_document,
            existing_document,
        })
    }

    /// Returns the current tables. For a lazy view they are stable only within a [flight](crate::index::single_flight).
    pub fn tables(&self) -> Result<Tables> {
        let first = self
            .tables
            .ok_or_else(|| Error::from(store::Error::ReadOnly))?;
        if self.policy.is_eager() {
            return Ok(first);
        }
        Ok(self.rebuilt.lock().last().copied().unwrap_or(first))
    }

    /// Fails if a replica lacks its tables, which only the leader can create.
    pub(crate) fn check_replicated(&self, context: &Context) -> Result<()> {
        if context.store.is_replicated() && !context.options.read_only && self.tables.is_none() {
            let text = format!(
                "the program of the leader lacks view `{}`, or has another version of it or of \
                 its documents: run the same program on every node",
                self.name
            );
            return Err(bonsaidb_core::Error::unavailable(text).into());
        }
        Ok(())
    }

    /// Returns the oldest generation of tables that exists. A newer one is still being built.
    pub(super) fn tables_where(&self, exists: impl Fn(TableId) -> bool) -> Result<Tables> {
        let first = self
            .tables
            .ok_or_else(|| Error::from(store::Error::ReadOnly))?;
        if self.policy.is_eager() || exists(first.entries) {
            return Ok(first);
        }
        let rebuilt = self.rebuilt.lock();
        let found = rebuilt.iter().find(|tables| exists(tables.entries));
        Ok(found.copied().unwrap_or(first))
    }

    pub(super) fn tables_at(&self, snapshot: &Snapshot) -> Result<Tables> {
        self.tables_where(|table| snapshot.has_table(table))
    }

    /// Registers the next generation of tables. It takes effect when `replace` drops the current one.
    pub(super) fn swap_tables(
        &self,
        tables: Tables,
        replace: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        {
            let mut rebuilt = self.rebuilt.lock();
            rebuilt.push(tables);
            if rebuilt.len() > GENERATIONS_MAX {
                rebuilt.remove(0);
            }
        }
        replace().inspect_err(|_| {
            self.rebuilt.lock().pop();
        })
    }
}
