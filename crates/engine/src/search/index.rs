//! `SearchIndex`: the run-time state of one open full-text index, and its interface for queries.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bonsaidb_core::IncompleteView;
use bonsaidb_core::internal::catalog::search::SearchDefinition;
use bonsaidb_core::internal::expr::evaluate::Column;
use bonsaidb_core::internal::expr::evaluate::ReadFields;
use bonsaidb_core::schema::{CollectionName, ViewName};
use bonsaidb_search::Analyzer;
use bonsaidb_store::{Reservation, Scope, Snapshot, TableId, Usage};

use super::backoff::Backoff;
use super::extract::{Extractor, weights};
use super::manifest::{Identity, main_table};
use super::merges::MergeQueue;
use super::pins::Pins;
use super::snapshot::SearchSnapshot;
use super::state::State;
use super::update::Update;
use crate::context::Context;
use crate::index::Changed;
use crate::index::single_flight::SingleFlight;
use crate::statistics::ViewCounters;
use crate::sync::Latch;
use crate::{Error, Result, user_code};

/// The most documents that an error names, and the most characters of each reason.
const NAMED_MAX: usize = 100;
const REASON_MAX: usize = 500;

/// The full-text index of a collection.
pub struct SearchIndex {
    /// The name.
    pub name: ViewName,
    /// The arguments of `#[search]`.
    pub definition: SearchDefinition,
    /// The analyzer of documents and queries.
    pub analyzer: Analyzer,
    /// The snapshots of paged searches.
    pub pins: Pins,
    pub(super) extractor: Extractor,
    /// The fields that the index depends on.
    pub(super) fields: ReadFields,
    pub(super) weights: Arc<[u32]>,
    /// The main table. A read-only database may lack one with this identity, and then builds the index in memory.
    pub(super) table: Option<TableId>,
    /// `None` until the first update.
    pub(super) state: Latch<Option<State>>,
    /// Set once this program has sampled the index, and retried its unreadable documents.
    pub(super) is_checked: AtomicBool,
    pub(super) updates: SingleFlight<SearchSnapshot>,
    pub(super) merges: MergeQueue,
    pub(super) counters: ViewCounters,
    pub(super) memory: Reservation,
    pub(super) flushes: Backoff,
}

impl SearchIndex {
    pub(super) fn open(
        context: &Context,
        snapshot: &Snapshot,
        collection: &CollectionName,
        definition: &SearchDefinition,
    ) -> Result<Self> {
        let identity = Identity::of(definition)?;
        let paths = definition.fields.iter().map(|field| &field.path);
        let paths = paths.chain(&definition.within).map(|path| &path[..]);
        let extractor = Extractor::bind(&context.schematic, collection, definition)?;
        #[cfg(feature = "access")]
        let paths = paths.chain(
            extractor
                .rules
                .iter()
                .flat_map(|rules| rules.read_columns().map(Column::path)),
        );
        let paths = paths.collect::<Vec<_>>();
        let fields = match context.collections.get(collection) {
            Some(collection) => collection.fields.read_by(paths, None),
            None => ReadFields::all(),
        };
        Ok(Self {
            fields,
            name: SearchDefinition::index_name(collection),
            definition: definition.clone(),
            pins: Pins::default(),
            extractor,
            weights: weights(definition).into(),
            table: match snapshot.find_table(&main_table(collection), Scope::Node) {
                Some(table) if identity.matches(snapshot, table)? => Some(table),
                _ => None,
            },
            analyzer: identity.analyzer,
            state: Latch::default(),
            is_checked: AtomicBool::new(false),
            updates: SingleFlight::default(),
            merges: MergeQueue::default(),
            flushes: Backoff::default(),
            counters: ViewCounters::default(),
            memory: context.store.memory().reserve(Usage::Entries),
        })
    }

    /// Catches the index up, and returns a snapshot with every write that was committed before the call.
    pub fn snapshot(self: &Arc<Self>, context: &Arc<Context>) -> Result<SearchSnapshot> {
        let snapshot = self.refresh(context)?;
        self.schedule_merges(context);
        Ok(snapshot)
    }

    /// Returns the visible, unreadable documents that the index lacks, if there are any.
    pub fn unindexed(
        &self,
        context: &Context,
        snapshot: &SearchSnapshot,
        is_visible: &dyn Fn(&[u8]) -> Result<bool>,
    ) -> Result<Option<IncompleteView>> {
        let (mut count, mut ids) = (0, BTreeSet::new());
        for id in snapshot.unreadable() {
            let id = id?;
            if !is_visible(&id)? {
                continue;
            }
            count += 1;
            ids.insert(id);
            if ids.len() > NAMED_MAX {
                ids.pop_last();
            }
        }
        if count == 0 {
            return Ok(None);
        }
        let (collection, mut documents) = (context.collection(&self.name.collection)?, Vec::new());
        for id in ids {
            let document = Changed::read(&snapshot.documents, collection, &id)?;
            let reason = self.extractor.extract(&document).and_then(Result::err);
            let reason = reason
                .as_deref()
                .unwrap_or("it was unreadable when it was indexed");
            documents.push((
                document.id().clone(),
                reason.chars().take(REASON_MAX).collect(),
            ));
        }
        Ok(Some(IncompleteView {
            view: self.name.clone(),
            count,
            documents,
        }))
    }

    /// Returns the columns of the fields, and that of `within` if its type is known.
    pub fn columns(&self) -> (&[Column], Option<&Column>) {
        (&self.extractor.fields, self.extractor.within.as_ref())
    }

    /// Adds the name of the index to an error.
    pub fn error(&self, error: bonsaidb_search::Error) -> Error {
        match error {
            bonsaidb_search::Error::Damaged => {
                Error::damaged(format!("a segment of index `{}`", self.name))
            }
            other => other.into(),
        }
    }

    pub(super) fn refresh(&self, context: &Context) -> Result<SearchSnapshot> {
        let collection = context.collection(&self.name.collection)?;
        // Read in this order, the state is not newer than the snapshot.
        let state = self
            .is_checked
            .load(Ordering::Acquire)
            .then(|| self.state())
            .flatten();
        let now = context.store.snapshot()?;
        // A later state may have let tables be dropped, and changes be trimmed.
        let is_latest = |manifest: &Arc<_>| {
            let latest = self.state.lock();
            latest
                .as_ref()
                .is_some_and(|latest| Arc::ptr_eq(&latest.current, manifest))
        };
        if let Some(State { current, .. }) = state
            && current.progress.scan_from.is_none()
            && !(current.progress.next_change.is_at_or_before(now.index())
                && collection.changed_since(&now, current.progress.next_change)?)
            && is_latest(&current)
        {
            return Ok(SearchSnapshot {
                documents: now.clone(),
                index: now,
                manifest: current,
                weights: Arc::clone(&self.weights),
            });
        }
        let needed = now.index();
        drop(now);
        user_code::may_wait_for(&self.name)?;
        let mut reporter = context.options.progress.reporter();
        self.updates.share(
            |other| other.documents.index() >= needed,
            || Update::begin(self, context)?.refresh(&mut reporter),
        )
    }
}
