//! The restore of backups into databases, whatever their format.
//!
//! 1. A missing database is created atomically, with all of its data.
//! 2. On one machine, the backup is merged into an existing database in one transaction. A sharded one takes many, so a
//!    failure can leave part of the data.
//! 3. A cluster never merges, nor does a restore that replaces. These follow a [plan](plan), keep a
//!    [journal], and restore the accounts last.
//! 4. No collection is left out silently. A new database keeps those that the schema lacks, if the backup has the layouts
//!    of their ids. Otherwise they fail the restore.

mod abandon;
#[cfg(feature = "replication")]
mod fence;
mod journal;
mod options;
mod plan;
mod selection;
mod steps;
mod writer;

use std::sync::Arc;
use std::time::{Duration, Instant};

use bonsaidb_core as core;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::{ReadLevel, StorageConnection};
use bonsaidb_core::keyvalue::KeyTransaction;
use bonsaidb_core::schema::{Schematic, SerializedCollection};
use bonsaidb_core::transaction::Transaction;
use bonsaidb_engine::changes::history;
use bonsaidb_engine::write::IdCounters;

use self::journal::{Entry, Layout};
pub use self::options::RestoreOptions;
use self::plan::{Planner, Step, id_counters, refusal};
pub(super) use self::selection::RestoreSource;
use self::selection::{Selected, is_system, select};
pub(super) use self::steps::stored_names;
pub(super) use self::writer::RestoreWriter;
use self::writer::Target;
use crate::auth::staff::END_USER_IDS;
use crate::catalog::StagedDatabase;
use crate::config::BackupProgress;
use crate::shards::{Part, unsupported};
use crate::{Database, Result, Storage};

/// The time that a node gets to remove the files of a deleted database.
const DELETION_TIMEOUT: Duration = Duration::from_secs(60);
/// The lock of planned restores, among those of locations. A command that was interrupted may still run in the server.
const LOCK: &str = "\0restore";

type Fill<'a, T> = &'a mut dyn FnMut(&T, &mut RestoreWriter<'_>) -> Result<()>;

/// Restores the selected databases. `fill` supplies the data of each.
pub(super) fn restore_all<T>(
    storage: &Storage,
    databases: Vec<RestoreSource<T>>,
    options: &RestoreOptions,
    mut fill: impl FnMut(&T, &mut RestoreWriter<'_>) -> Result<()>,
) -> Result<()> {
    // All databases are validated before any is restored.
    let selected = select(storage, databases, options)?.into_iter();
    let restores = selected.map(|(selected, schematic)| Restore {
        storage,
        options,
        selected,
        schematic: Arc::new(schematic),
    });
    let restores = restores.collect::<Vec<_>>();
    let is_partial = separates_accounts(&restores, options);
    if storage.is_node() || options.replaces {
        restore_planned(storage, options, restores, &mut fill)?;
    } else {
        restore_merging(storage, options, restores, &mut fill)?;
    }
    if is_partial && has_end_users(storage) {
        let text = "the accounts of end users and the other data are now from different times, so \
                    accounts may lack profiles, and profiles accounts: see \"After a partial \
                    restore\" in the guide to end users";
        options.warn(ADMIN_DATABASE_NAME, text);
    }
    Ok(())
}

/// Whether either the accounts or the program's data are restored, but not both. A copy under a new name does not count.
fn separates_accounts<T>(restores: &[Restore<'_, T>], options: &RestoreOptions) -> bool {
    let names = || restores.iter().map(|restore| &restore.selected.name);
    let is_copy = |name| !options.replaces && options.names.values().any(|new| new == name);
    names().any(|name| name == ADMIN_DATABASE_NAME)
        != names().any(|name| !is_system(name) && !is_copy(name))
}

fn has_end_users(storage: &Storage) -> bool {
    let admin = storage.unrestricted().admin();
    let first = core::admin::User::list(END_USER_IDS, &admin)
        .limit(1)
        .headers();
    first.is_ok_and(|users| !users.is_empty())
}

fn restore_merging<T>(
    storage: &Storage,
    options: &RestoreOptions,
    restores: Vec<Restore<'_, T>>,
    fill: Fill<'_, T>,
) -> Result<()> {
    // A restore that replaces may have been interrupted. Damage in `_admin` must not prevent this one.
    let journal = match journal::read(storage) {
        Err(error) if error.is_damaged_data() => [].into(),
        journal => journal?,
    };
    let planner = Planner {
        storage,
        options,
        journal,
    };
    for restore in restores {
        let name = &restore.selected.name;
        let layout = planner.layout(&restore.selected, planner.recorded_layout(name))?;
        if name == ADMIN_DATABASE_NAME || !restore.create(&layout, &[], fill, |_| Ok(()))? {
            let merged = restore.merge(Transaction::new(), KeyTransaction::new(), fill);
            if let Err(crate::Error::Core(core::Error::DocumentConflict(..))) = merged {
                let advice = "it already has documents of the backup, so the restore stops here: \
                              select other databases, or rename or replace this one";
                options.warn(name, advice);
            }
            merged?;
        }
        if planner.journal.contains_key(name) {
            journal::set(storage, name, None)?;
        }
    }
    Ok(())
}

fn restore_planned<T>(
    storage: &Storage,
    options: &RestoreOptions,
    mut restores: Vec<Restore<'_, T>>,
    fill: Fill<'_, T>,
) -> Result<()> {
    let _guard = storage.state.backup_locks.take(LOCK.to_owned());
    storage.await_lease(Some(ReadLevel::Current))?;
    restores.sort_by_key(|one| {
        (
            is_system(&one.selected.name),
            one.selected.name == ADMIN_DATABASE_NAME,
        )
    });
    let planner = Planner {
        storage,
        options,
        journal: journal::read(storage)?,
    };
    let (mut layouts, mut refused, mut pending) = (Vec::new(), Vec::new(), Vec::new());
    for restore @ Restore { selected, .. } in &restores {
        let step = planner.step(selected)?;
        match step {
            Step::Refuse => {
                // An interrupted restore may have fenced it just after its first write.
                #[cfg(feature = "replication")]
                if let Some(former) = planner.recorded_layout(&selected.name) {
                    fence::remove(storage, &selected.name, former)?;
                }
                refused.push(&*selected.name);
            }
            Step::Skip(_) => {}
            _ => {
                let entry = Entry::pending(planner.recorded_layout(&selected.name));
                pending.push(journal::operation(&selected.name, Some(&entry)));
            }
        }
        let former = planner.former_layout(&selected.name)?;
        let layout = planner.layout(selected, former.as_ref())?;
        unsupported::check_schema(
            &selected.name,
            &*storage.registry().schema(&selected.schema)?,
            layout.shards,
        )?;
        if options.replaces && matches!(step, Step::Recreate | Step::Overwrite(..)) {
            // A damaged or stale backup must not cost the present data.
            restore.dry_run(&layout, fill)?;
        }
        layouts.push((layout, former));
    }
    if !refused.is_empty() {
        return Err(refusal(&refused));
    }
    // A single database is restored atomically.
    if restores.len() > 1 {
        journal::write(storage, pending)?;
    }
    for (restore, (layout, former)) in restores.iter().zip(&layouts) {
        options.note(
            &restore.selected.name,
            restore.execute(&planner, layout, former.as_ref(), fill)?,
        );
    }
    journal::write(
        storage,
        restores
            .iter()
            .map(|one| journal::operation(&one.selected.name, None)),
    )
}

/// The restore of one database.
struct Restore<'a, T> {
    storage: &'a Storage,
    options: &'a RestoreOptions,
    selected: Selected<T>,
    schematic: Arc<Schematic>,
}

impl<T> Restore<'_, T> {
    /// Reads the backup with as many writers as [`create`](Self::create), since each compares the steps of its parts.
    fn dry_run(&self, layout: &Layout, fill: Fill<'_, T>) -> Result<()> {
        if layout.shards == self.selected.shards {
            for part in Part::all(layout.shards) {
                self.write(self.writer(Target::Nowhere), Some(part), fill)?;
            }
        } else {
            self.write(self.writer(Target::Nowhere), None, fill)?;
        }
        Ok(())
    }

    /// Plans the step again, since clients may have written meanwhile, and takes it. Returns a note for the operator.
    fn execute(
        &self,
        planner: &Planner<'_>,
        layout: &Layout,
        former: Option<&Layout>,
        fill: Fill<'_, T>,
    ) -> Result<&'static str> {
        let (storage, name) = (self.storage, &self.selected.name);
        let entry = |epoch| {
            let restored = Some(journal::identity(&self.selected.version(), epoch));
            journal::operation(
                name,
                Some(&Entry {
                    restored,
                    ..Entry::pending(former)
                }),
            )
        };
        let counters = match planner.step(&self.selected)? {
            Step::Refuse => return Err(refusal(&[name])),
            Step::Skip(reason) => return Ok(reason),
            Step::Overwrite(documents, mut keys) => {
                if name == ADMIN_DATABASE_NAME {
                    keys.operations
                        .push(entry(crate::backup::lineage::epoch(storage)));
                }
                return self.merge(documents, keys, fill).map(|()| "restored");
            }
            Step::Recreate => self.delete(planner, former.unwrap_or(layout))?,
            Step::Create => Vec::new(),
        };
        if self.create(layout, &counters, fill, |epoch| {
            journal::write(storage, [entry(epoch)])
        })? {
            return Ok("restored");
        }
        Err(core::Error::DatabaseNameAlreadyTaken(name.clone()).into())
    }

    /// Records the layout of the database, deletes it, and waits until this node has removed its files. Returns its
    /// [`id_counters`].
    fn delete(&self, planner: &Planner<'_>, former: &Layout) -> Result<Vec<Vec<IdCounters>>> {
        let (storage, name) = (self.storage, &self.selected.name);
        let shards = storage.catalog().shard_count(name)?;
        let counters = if planner.options.replaces {
            journal::set(storage, name, Some(&Entry::pending(Some(former))))?;
            let counters = id_counters(storage, name, shards);
            storage.delete_database(name)?;
            counters
        } else {
            // Only a cluster plans a restore that does not replace.
            #[cfg(feature = "replication")]
            fence::delete_unused(planner, name, former)?;
            Vec::new()
        };
        let begun = Instant::now();
        for part in Part::all(shards) {
            while storage.store().database_exists(&part.name(name))?
                && begun.elapsed() < DELETION_TIMEOUT
            {
                std::thread::sleep(Duration::from_millis(20));
            }
        }
        Ok(counters)
    }

    /// Creates the database. `on_staged` gets its epoch before it becomes visible. Returns false if the name exists.
    /// It keeps the `counters` of the database that it replaces, since programs may still hold those ids.
    fn create(
        &self,
        layout: &Layout,
        counters: &[Vec<IdCounters>],
        fill: Fill<'_, T>,
        on_staged: impl FnOnce(u64) -> Result<()>,
    ) -> Result<bool> {
        let (storage, selected, name) = (self.storage, &self.selected, &self.selected.name);
        let mut staged = StagedDatabase::new(storage.catalog());
        let (mut parts, mut copied) = (Vec::new(), 0);
        for part in Part::all(layout.shards) {
            let Some(open) = staged.add(&part.name(name), &self.schematic, layout.is_encrypted)?
            else {
                return Ok(false);
            };
            let database = Database::new(open, storage.unrestricted());
            let mut writer = self.writer(Target::Staged(&database));
            // The number of shards changes only if it was one. Each shard then gets all counters.
            let kept = counters
                .get(usize::from(part.number))
                .or(counters.first())
                .filter(|_| part.shards == 1 || part.number > 0);
            if let Some(kept) = kept {
                writer.add_counters(kept);
            }
            if layout.shards == selected.shards {
                writer.copied = copied;
                copied = self.write(writer, Some(part), fill)?;
            } else if !writer.restored.counters.is_empty() {
                writer.flush()?;
            }
            parts.push(database);
        }
        if layout.shards != selected.shards {
            let shards = &parts[usize::from(layout.shards > 1)..];
            copied = self.write(
                self.writer(Target::Resharded(&parts[0], shards)),
                None,
                fill,
            )?;
        }
        on_staged(parts[0].state.transaction_log.epoch)?;
        for part in parts {
            part.state.key_value.close()?;
            if layout.keeps_history {
                // The next opening finds the table. This engine writes no more.
                let store = &part.state.store;
                store.transact(|plan| history::update(plan, Some(true)))?;
            }
        }
        staged.publish(name, &selected.schema, layout.shards, &layout.policies)?;
        if let Some(cluster) = storage.cluster() {
            for part in Part::all(layout.shards) {
                // Wait without a timeout until a quorum has a replica.
                let database = storage.open_by_name(&part.name(name))?;
                while let Err(error) = cluster.await_leader(&database) {
                    if !(error.is_unavailable() && cluster.has_lease()) {
                        return Err(error.into());
                    }
                }
            }
        }
        drop(staged);
        self.report(copied);
        Ok(true)
    }

    /// Restores into the existing database, in a transaction that begins with the given writes.
    fn merge(&self, documents: Transaction, keys: KeyTransaction, fill: Fill<'_, T>) -> Result<()> {
        let (storage, name) = (self.storage, &self.selected.name);
        storage.try_lease()?;
        let database = storage.open_with_schema(name, &self.selected.schema)?;
        if self.selected.is_encrypted && name != ADMIN_DATABASE_NAME {
            for part in Part::all(database.shards()) {
                let store = &storage
                    .unrestricted()
                    .open_by_name(&part.name(name))?
                    .state
                    .store;
                if !store.is_encrypted() {
                    store.encrypt()?;
                }
            }
        }
        let mut writer = self.writer(Target::Live(&database));
        writer.begin_with(documents, keys);
        let written = self.write(writer, None, fill);
        // Even after a failure, a database with shards may have the record of the backup.
        for part in database.each_shard().flatten().chain([database.clone()]) {
            part.state.reconsider_steps();
        }
        self.report(written?);
        database.run_due_steps()
    }

    fn writer<'a>(&'a self, target: Target<'a>) -> RestoreWriter<'a> {
        RestoreWriter::new(
            self.storage,
            &self.selected.name,
            target,
            &self.schematic,
            self.options,
        )
    }

    /// Writes one part of the backup, or all. Returns the writer's count of documents and entries.
    fn write(
        &self,
        mut writer: RestoreWriter<'_>,
        only: Option<Part>,
        fill: Fill<'_, T>,
    ) -> Result<u64> {
        for (part, source) in &self.selected.parts {
            if only.is_none_or(|only| only == *part) {
                fill(&source.contents, &mut writer)?;
            }
        }
        writer.flush()?;
        Ok(writer.copied)
    }

    fn report(&self, copied: u64) {
        let progress = BackupProgress::new(&self.selected.name, copied, true);
        self.storage.backup_reporter().report(progress);
    }
}
