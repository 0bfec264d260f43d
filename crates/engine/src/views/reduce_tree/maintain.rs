//! Keeping a summary right for its entries (S11), in steps of bounded size.
//!
//! A summary is built by the first reduce that would have to read more than a few entries. From
//! then on what is touched is noted, and taken in before the next reduce: user code never runs
//! while documents are committed, and queries never wait for it. Each step is one derived write;
//! when user code fails, nothing of its step is written, and the next reduce tries again.
//!
//! Many rows of a summary that is built are [imported](Database::import). Before the first of them,
//! it is said durably that the summary is stale; so what a crash leaves is removed, and not taken
//! for a summary.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bonsaidb_core::schema::{ViewName, view};
use bonsaidb_store::{Database, Direction, Import, Plan, Read};

use crate::Error;
use crate::views::entry::{Layout, bounds};
use crate::views::index::Tables;
use crate::views::reduce_tree::apply::TreeUpdate;
use crate::views::reduce_tree::build::TreeBuilder;
use crate::views::reduce_tree::dirty_log::{DirtyLog, MARK};
use crate::views::reduce_tree::hash::Shape;
use crate::views::reduce_tree::read::Reader;
use crate::views::reduce_tree::record::{META, Meta, Phase, Record};
use crate::views::reduce_tree::rereduce_check::RereduceChecks;
use crate::views::reduce_tree::rows::{Rows, damaged, key_part};
use crate::views::reduce_tree::values::{Reducer, Values};

/// How much is done at once.
#[derive(Clone, Copy, Debug)]
pub(super) struct StepLimits {
    /// Up to this many entries are read rather than summarized.
    pub scan_max: usize,
    /// How many entries one step takes in.
    pub step: usize,
    /// Up to this many rows of a summary that is built are written, more are imported.
    pub written: usize,
    /// How many bytes of such rows are gathered before they are.
    pub gathered_bytes: usize,
    /// Up to this many touched entries are taken in, however few there are in all.
    pub rebuild_min: u64,
}

impl Default for StepLimits {
    fn default() -> Self {
        Self {
            scan_max: 64,
            step: 32_768,
            written: 1_024,
            gathered_bytes: 1 << 20,
            rebuild_min: 1_024,
        }
    }
}

/// Keeps the summary of one view.
#[derive(Clone, Copy)]
pub struct TreeMaintainer<'a> {
    pub(super) dirty_log: DirtyLog,
    pub(super) layout: Layout,
    pub(super) reducer: Reducer<'a>,
    pub(super) checks: &'a RereduceChecks,
    pub(super) limits: StepLimits,
}

/// Rows of a summary that is being built, and are not imported yet.
#[derive(Default)]
struct RowBuffer {
    rows: Vec<(Vec<u8>, Vec<u8>)>,
    bytes: usize,
    /// There are some that were imported.
    is_begun: bool,
}

impl RowBuffer {
    fn push(&mut self, row: Vec<u8>, record: Vec<u8>) {
        self.bytes += row.len() + record.len();
        self.rows.push((row, record));
    }
}

impl<'a> TreeMaintainer<'a> {
    pub fn new(
        dirty_log: DirtyLog,
        layout: Layout,
        view: &'a dyn view::Serialized,
        name: &'a ViewName,
        warned: &'a AtomicBool,
        checks: &'a RereduceChecks,
    ) -> Self {
        Self {
            dirty_log,
            layout,
            reducer: Reducer { view, name, warned },
            checks,
            limits: StepLimits::default(),
        }
    }

    /// The same for another generation of the index.
    pub const fn of(self, tables: Tables) -> Self {
        let is_eager = self.dirty_log.is_eager;
        Self {
            dirty_log: DirtyLog { tables, is_eager },
            ..self
        }
    }

    pub(super) fn rows<'r>(&self, reader: &'r dyn Read) -> Rows<'r> {
        Rows {
            reader,
            tables: self.dirty_log.tables,
            layout: self.layout,
        }
    }

    /// Answers from the state of `reader`, if a few entries or a summary are all that has to be
    /// read for it.
    pub fn reader<'r>(&self, reader: &'r dyn Read) -> Result<Option<Reader<'r>>, Error>
    where
        'a: 'r,
    {
        let meta = self.rows(reader).meta()?;
        if let Some(meta) = meta {
            if self.is_current(reader, &meta)? {
                return Ok(Some(Reader {
                    meta: Some(meta),
                    ..self.scanner(reader)
                }));
            }
            let count = meta.root.map_or(0, |root| root.count);
            if count > 2 * self.limits.scan_max as u64 {
                return Ok(None); // They have hardly become few since.
            }
        }
        let scan_max = self.limits.scan_max;
        let entries = self.rows(reader).entries(&[], None)?.take(scan_max + 1);
        let entries = entries.collect::<Result<Vec<_>, _>>()?;
        Ok((entries.len() <= scan_max).then(|| self.scanner(reader)))
    }

    /// Answers by reading all entries that match.
    pub fn scanner<'r>(&self, reader: &'r dyn Read) -> Reader<'r>
    where
        'a: 'r,
    {
        Reader {
            rows: self.rows(reader),
            meta: None,
            reducer: self.reducer,
        }
    }

    /// Whether a summary holds for the entries as they are.
    pub(super) fn is_current(&self, reader: &dyn Read, meta: &Meta) -> Result<bool, Error> {
        Ok(meta.phase == Phase::Complete
            && self.is_log_complete(reader, meta)?
            && !self.dirty_log.is_any(reader, meta.applied)?)
    }

    /// Whether all that was touched since is noted.
    fn is_log_complete(&self, reader: &dyn Read, meta: &Meta) -> Result<bool, Error> {
        if !self.dirty_log.is_eager {
            return Ok(true);
        }
        let mark = self.dirty_log.mark(reader)?;
        Ok(mark.is_some_and(|mark| mark <= meta.applied))
    }

    /// Whether the summary would be right after a single step.
    pub fn is_one_step_behind(&self, reader: &dyn Read) -> Result<bool, Error> {
        let Some(meta) = self.rows(reader).meta()? else {
            return Ok(false);
        };
        let step = self.limits.step as u64;
        Ok(meta.phase == Phase::Complete
            && self.is_log_complete(reader, &meta)?
            && self.dirty_log.count(reader, meta.applied, step + 1)? <= step)
    }

    /// Reduces a few values, to find out whether there is a function for them that can be relied on.
    pub fn probe_function(&self, reader: &dyn Read) -> Result<(), Error> {
        let rows = self.rows(reader);
        if let Some(first) = rows.entries(&[], None)?.next() {
            let (entry, stored) = first?;
            let mut values = Values::default();
            values.push(key_part(&entry)?, rows.values(&stored)?)?;
            self.reducer.first(&values)?;
        }
        self.check_rereduce(reader)
    }

    /// Whether transactions note what they touch.
    pub fn has_mark(&self, reader: &dyn Read) -> Result<bool, Error> {
        Ok(self.dirty_log.mark(reader)?.is_some())
    }

    /// Has transactions note what they touch.
    pub fn begin_tracking(&self, store: &Database) -> Result<(), Error> {
        // Those that are admitted behind the first mark note; so from the index that a later plan
        // sees on, nothing is missing.
        self.put_mark(store, |_| u64::MAX)?;
        self.put_mark(store, |plan| plan.index().as_u64())
    }

    fn put_mark(&self, store: &Database, mark: impl Fn(&Plan<'_>) -> u64) -> Result<(), Error> {
        store.derive(|plan| {
            let (table, mark) = (self.dirty_log.tables.dirty_log, mark(plan));
            plan.put(table, MARK.to_vec(), mark.to_be_bytes().to_vec());
            Ok::<_, Error>(())
        })
    }

    /// Removes what is noted and not needed. `noted` is about how much is new since it was counted
    /// last.
    pub fn trim(&self, store: &Database, dirty_count: &AtomicU64) -> Result<(), Error> {
        let snapshot = store.snapshot()?;
        let Some(meta) = self.rows(&snapshot).meta()? else {
            return Ok(());
        };
        let limit = self.dirty_max(&meta);
        let mut is_too_much = false;
        if meta.phase != Phase::Stale && dirty_count.load(Ordering::Relaxed) > limit / 2 {
            dirty_count.store(0, Ordering::Relaxed);
            is_too_much = self.dirty_log.count(&snapshot, meta.applied, limit + 1)? > limit;
        }
        if is_too_much {
            return self.drop_tree(store, &meta);
        }
        if !self.dirty_log.is_eager {
            return Ok(());
        }
        let mark = self.dirty_log.mark(&snapshot)?;
        if mark.is_some_and(|mark| mark < meta.applied) {
            // The mark first: what is missing must never be more than it says.
            self.put_mark(store, |_| meta.applied)?;
            return self.trim_rows(store, meta.applied);
        }
        Ok(())
    }

    /// Marks the summary as stale, so that the next reduce builds another one.
    pub fn discard(&self, store: &Database) -> Result<(), Error> {
        store.derive(|plan| {
            if let Some(meta) = self.rows(plan).meta()? {
                self.put(
                    plan,
                    Meta {
                        phase: Phase::Stale,
                        ..meta
                    },
                );
            }
            Ok(())
        })
    }

    /// Removes a summary that no query uses, and stops noting for it.
    fn drop_tree(&self, store: &Database, meta: &Meta) -> Result<(), Error> {
        tracing::debug!(view = %self.reducer.name, "the summary is given up");
        if self.dirty_log.is_eager {
            store.transact(|plan| {
                plan.delete(self.dirty_log.tables.dirty_log, MARK.to_vec());
                Ok::<_, Error>(())
            })?;
            self.trim_rows(store, u64::MAX)?;
        }
        while !store.derive(|plan| self.clear(plan, meta.clone()))? {}
        Ok(())
    }

    /// Removes the rows of a strict view up to a sequence.
    fn trim_rows(&self, store: &Database, last: u64) -> Result<(), Error> {
        let table = self.dirty_log.tables.dirty_log;
        let end = last.saturating_add(1).to_be_bytes();
        loop {
            let snapshot = store.snapshot()?;
            let rows = snapshot
                .range(table, bounds(&[0], Some(&end)), Direction::Ascending)?
                .take(self.limits.step)
                .map(|row| row.map(|(row, _)| row))
                .collect::<Result<Vec<_>, _>>()?;
            if rows.is_empty() {
                return Ok(());
            }
            store.derive(|plan| {
                for row in &rows {
                    plan.delete(table, row.clone());
                }
                Ok::<_, Error>(())
            })?;
        }
    }

    /// Does a part of what is left to do, if reduces need it.
    pub fn advance(&self, plan: &mut Plan<'_>) -> Result<(), Error> {
        if self.reader(plan)?.is_none() {
            self.step(plan)?;
        }
        Ok(())
    }

    /// Builds a summary of all entries, if there is none. Others must not do so meanwhile. Ends early
    /// when `check` fails.
    pub fn build(
        &self,
        store: &Database,
        check: &dyn Fn() -> Result<(), Error>,
    ) -> Result<(), Error> {
        let snapshot = store.snapshot()?;
        let Some(applied) = self.initial_applied(&snapshot)? else {
            return Ok(());
        };
        self.probe_function(&snapshot)?; // Without it, there is no need to read much.
        let is_counted =
            !self.dirty_log.is_eager && self.reducer.view.kind() == view::ViewKind::CountingIndex;
        let shape = Shape {
            is_counted,
            ..Shape::new()
        };
        let meta = |phase, root| Meta {
            phase,
            shape: shape.clone(),
            applied,
            root,
        };
        let mut gathered = RowBuffer::default();
        let mut build = TreeBuilder {
            shape: &shape,
            reducer: self.reducer,
            take: &mut |(row, record)| {
                check()?;
                gathered.push(row, record.encode());
                if gathered.bytes >= self.limits.gathered_bytes {
                    self.import(store, &mut gathered, &meta(Phase::Stale, None))?;
                }
                Ok(())
            },
        };
        let root = build.run(&self.rows(&snapshot))?;
        if gathered.is_begun || gathered.rows.len() > self.limits.written {
            self.import(store, &mut gathered, &meta(Phase::Stale, None))?;
        }
        store.derive(|plan| {
            for (row, record) in &gathered.rows {
                plan.put(
                    self.dirty_log.tables.reduce_tree,
                    row.clone(),
                    record.clone(),
                );
            }
            let meta = self.put(plan, meta(Phase::Complete, root.clone()));
            #[cfg(debug_assertions)]
            if self.is_current(plan, &meta)? {
                self.check_small(plan, &meta)?;
            }
            drop(meta);
            Ok(())
        })
    }

    /// Up to which number everything touched is part of a summary that is built from the entries as
    /// they are, unless there is one, or what is left of one.
    fn initial_applied(&self, reader: &dyn Read) -> Result<Option<u64>, Error> {
        let tables = self.dirty_log.tables;
        let stale = self.rows(reader).meta()?;
        if let Some(stale) = &stale {
            let is_any = |table, from: &[u8]| {
                let mut rows = reader.range(table, bounds(from, None), Direction::Ascending)?;
                Ok::<_, Error>(rows.next().transpose()?.is_some())
            };
            if stale.phase != Phase::Stale
                || is_any(tables.reduce_tree, &[META[0] + 1])?
                || (!self.dirty_log.is_eager && is_any(tables.dirty_log, &[])?)
            {
                return Ok(None);
            }
        }
        if self.dirty_log.is_eager {
            let mark = self.dirty_log.mark(reader)?;
            let mark = mark.ok_or(Error::InternalCommunication)?;
            return Ok(Some(mark.max(self.dirty_log.newest(reader)?)));
        }
        // Numbers that were in use are not used again: their rows may still be passed over.
        Ok(Some(
            stale.map_or(0, |stale| stale.applied.saturating_add(1)),
        ))
    }

    /// Imports rows of a summary that is being built.
    fn import(
        &self,
        store: &Database,
        gathered: &mut RowBuffer,
        stale: &Meta,
    ) -> Result<(), Error> {
        if !gathered.is_begun {
            store.derive(|plan| {
                self.put(plan, stale.clone());
                Ok::<_, Error>(())
            })?;
            store.settle()?;
            gathered.is_begun = true;
        }
        let mut rows = Import::default();
        for (row, record) in gathered.rows.drain(..) {
            rows.put(
                self.dirty_log.tables.reduce_tree,
                |bytes| bytes.extend_from_slice(&row),
                |bytes| bytes.extend_from_slice(&record),
            );
        }
        gathered.bytes = 0;
        match store.import(&mut rows)? {
            None => Ok(()),
            Some(_) => Err(damaged()),
        }
    }

    /// Does a part of what is left to do. Returns whether the summary is right for the entries
    /// that the plan sees.
    pub fn step(&self, plan: &mut Plan<'_>) -> Result<bool, Error> {
        let Some(meta) = self.rows(plan).meta()? else {
            return Ok(false); // It has to be built.
        };
        if meta.phase == Phase::Stale || !self.is_log_complete(plan, &meta)? {
            let stale = Meta {
                phase: Phase::Stale,
                root: None,
                ..meta.clone()
            };
            if self.clear(plan, meta)? {
                self.put(plan, stale);
            }
            return Ok(false);
        }
        let Some(meta) = self.apply_dirty(plan, meta)? else {
            return Ok(false);
        };
        let is_current = self.is_current(plan, &meta)?;
        #[cfg(debug_assertions)]
        if is_current {
            self.check_small(plan, &meta)?;
        }
        Ok(is_current)
    }

    /// Removes a part of a summary, and of what is noted for it. Returns whether nothing is left.
    fn clear(&self, plan: &mut Plan<'_>, meta: Meta) -> Result<bool, Error> {
        let tables = self.dirty_log.tables;
        let mut left = self.limits.step;
        for (table, from) in [
            (tables.reduce_tree, &[META[0] + 1][..]),
            (tables.dirty_log, &[][..]),
        ] {
            if table == tables.dirty_log && self.dirty_log.is_eager {
                continue; // Not ours to write.
            }
            let rows = plan
                .range(table, bounds(from, None), Direction::Ascending)?
                .take(left)
                .map(|row| row.map(|(row, _)| row))
                .collect::<Result<Vec<_>, _>>()?;
            left -= rows.len();
            for row in rows {
                plan.delete(table, row);
            }
        }
        if left > 0 {
            plan.delete(tables.reduce_tree, META.to_vec());
            return Ok(true);
        }
        self.put(
            plan,
            Meta {
                phase: Phase::Stale,
                ..meta
            },
        );
        Ok(false)
    }

    /// Takes in what was touched. Returns nothing when it is so much that building anew is faster.
    fn apply_dirty(&self, plan: &mut Plan<'_>, meta: Meta) -> Result<Option<Meta>, Error> {
        let limit = self.dirty_max(&meta);
        if self.dirty_log.count(plan, meta.applied, limit + 1)? > limit {
            self.put(
                plan,
                Meta {
                    phase: Phase::Stale,
                    ..meta
                },
            );
            return Ok(None);
        }
        let pending = self
            .dirty_log
            .pending(plan, meta.applied, self.limits.step)?;
        if pending.rows.is_empty() {
            return Ok(Some(meta));
        }
        let entries = pending.entries.iter().map(Vec::as_slice);
        let root = self.apply(plan, &meta, &entries.collect::<Vec<_>>())?;
        let mut applied = meta.applied;
        if self.dirty_log.is_eager {
            applied = DirtyLog::last_number(&pending)?;
        } else {
            if pending.rows.len() < self.limits.step {
                applied = DirtyLog::last_number(&pending)?; // There are no others.
            }
            for row in pending.rows {
                plan.delete(self.dirty_log.tables.dirty_log, row);
            }
        }
        Ok(Some(self.put(
            plan,
            Meta {
                applied,
                root,
                ..meta
            },
        )))
    }

    /// How many touched entries are taken in rather than building anew.
    fn dirty_max(&self, meta: &Meta) -> u64 {
        let count = meta.root.as_ref().map_or(0, |root| root.count);
        self.limits.rebuild_min.max(count / 8)
    }

    fn apply(
        &self,
        plan: &mut Plan<'_>,
        meta: &Meta,
        entries: &[&[u8]],
    ) -> Result<Option<Record>, Error> {
        let mut apply = TreeUpdate {
            plan,
            tables: self.dirty_log.tables,
            layout: self.layout,
            shape: &meta.shape,
            reducer: self.reducer,
        };
        apply.apply(meta.root.clone(), entries)
    }

    fn put(&self, plan: &mut Plan<'_>, meta: Meta) -> Meta {
        plan.put(
            self.dirty_log.tables.reduce_tree,
            META.to_vec(),
            meta.encode(),
        );
        meta
    }

    /// Checks the shape of a summary that is small enough for that.
    #[cfg(debug_assertions)]
    fn check_small(&self, plan: &Plan<'_>, meta: &Meta) -> Result<(), Error> {
        const COUNT_MAX: u64 = 512;
        if meta.root.as_ref().is_none_or(|root| root.count > COUNT_MAX) {
            return Ok(());
        }
        let violation = super::check::check(&self.rows(plan), meta, None)?;
        if let Some(violation) = violation {
            panic!("{violation} of view {}", self.reducer.name);
        }
        Ok(())
    }
}
