//! Tests that a reduce tree (a view's stored partial aggregates) stays correct under writes, failing reduce functions
//! and power loss.

use std::ops::Bound;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bonsaidb_core::connection::Sort;
use bonsaidb_store::{Database, Direction, Options, Plan, Read, Store};
use bonsaidb_testkit::disk::{Faults, FaultyFolder, Random};
use bonsaidb_testkit::seeds::{fault_points, with_seeds};

use super::functions::{Reducing, concatenation, sum};
use super::model::{Model, Rows, TRIALS, WARNED, change, compare, memory, tables};
use crate::Error;
use crate::views::entry::Layout;
use crate::views::index::Tables;
use crate::views::reduce_tree::check::check;
use crate::views::reduce_tree::dirty_log::DirtyLog;
use crate::views::reduce_tree::maintain::{StepLimits, TreeMaintainer};
use crate::views::reduce_tree::record::{META, Phase};

/// A view key, a document and the value that it emits now.
type Change = (Vec<u8>, Vec<u8>, Option<Vec<u8>>);

const LAYOUT: Layout = Layout::NonUnique;

fn maintainer(view: &Reducing, tables: Tables, is_eager: bool) -> TreeMaintainer<'_> {
    let dirty_log = DirtyLog { tables, is_eager };
    TreeMaintainer {
        limits: StepLimits {
            scan_max: 0,
            step: 16,
            written: [3, 1_000][usize::from(is_eager)],
            buffered_bytes: 500,
            rebuild_min: 50,
        },
        ..TreeMaintainer::new(dirty_log, LAYOUT, view, &view.name, &WARNED, &TRIALS)
    }
}

/// Changes entries and logs them in one write, as view writers do.
fn write(
    database: &Database,
    maintainer: &TreeMaintainer<'_>,
    model: &mut Model,
    changes: &[Change],
) -> Result<(), Error> {
    let before = model.clone();
    let plan = |plan: &mut Plan<'_>| {
        model.clone_from(&before);
        let tracking = maintainer.dirty_log.tracking(plan)?;
        for (key, id, value) in changes {
            let at = (maintainer.dirty_log.tables, LAYOUT);
            let entry = change(plan, at, model, (key, id), value.clone());
            maintainer.dirty_log.record(plan, tracking, &entry);
        }
        Ok::<_, Error>(())
    };
    let written = if maintainer.dirty_log.is_eager {
        database.transact(plan).map(|_| ())
    } else {
        database
            .derive(plan)
            .and_then(|()| database.flush().map_err(Into::into))
    };
    if written.is_err() {
        *model = before;
    }
    written
}

fn changes(random: &mut Random, count: usize) -> Vec<Change> {
    (0..count)
        .map(|_| {
            let key = [0, 1, 2, 30, 200][random.below(5)];
            let key = vec![u8::try_from(random.below(key + 1)).unwrap()];
            let id = (random.below(40) as u64).to_be_bytes()[7..].to_vec();
            let value = random.number().to_le_bytes().to_vec();
            (key, id, random.chance(70).then_some(value))
        })
        .collect()
}

/// Brings the tree up to date, step by step.
fn catch_up(database: &Database, maintainer: &TreeMaintainer<'_>) -> Result<(), Error> {
    if maintainer.dirty_log.is_eager && !maintainer.has_mark(&database.snapshot()?)? {
        maintainer.begin_tracking(database)?;
    }
    loop {
        maintainer.build(database, &|| Ok(()))?;
        if database.derive(|plan| maintainer.step(plan))? {
            return Ok(());
        }
    }
}

fn verify(
    database: &Database,
    maintainer: &TreeMaintainer<'_>,
    model: &Model,
    view: &Reducing,
    random: &mut Random,
    context: &str,
) {
    let snapshot = database.snapshot().unwrap();
    let reader = maintainer.reader(&snapshot).unwrap();
    let reader = reader.unwrap_or_else(|| panic!("{context}: the summary is not right"));
    let meta = reader.meta.clone().unwrap();
    let violation = check(&reader.rows, &meta, Some(reader.reducer)).unwrap();
    assert_eq!(violation, None, "{context}");
    compare(&reader, model, view, random, context);
}

fn rows(database: &Database, maintainer: &TreeMaintainer<'_>) -> [usize; 2] {
    let snapshot = database.snapshot().unwrap();
    let count = |table| {
        let all = (Bound::Unbounded, Bound::Unbounded);
        let rows = snapshot.range(table, all, Direction::Ascending).unwrap();
        rows.count()
    };
    [
        count(maintainer.dirty_log.tables.reduce_tree),
        count(maintainer.dirty_log.tables.dirty_log),
    ]
}

/// Writes, reduces, trims and failures of the function, in any order.
#[test]
fn a_reduce_tree_follows_its_entries() {
    for seed in fault_points(0..16, 3) {
        let mut random = Random::new(seed);
        let database = memory();
        let view = Reducing::new(concatenation);
        let maintainer = maintainer(
            &view,
            tables(&database, "view", seed % 2 == 0),
            seed % 2 == 0,
        );
        let dirty_count = AtomicU64::new(0);
        let mut model = Model::new();
        for step in 0..40 {
            let context = format!("seed {seed}, step {step}");
            match random.below(10) {
                0..6 => {
                    let most = [3, 20, 90][random.below(3)];
                    let count = 1 + random.below(most);
                    let changes = changes(&mut random, count);
                    write(&database, &maintainer, &mut model, &changes).unwrap();
                    dirty_count.fetch_add(count as u64, Ordering::Relaxed);
                }
                6 => maintainer.trim(&database, &dirty_count).unwrap(),
                7 => {
                    // One step only, which may leave a tree half removed.
                    if !maintainer.dirty_log.is_eager {
                        database.derive(|plan| maintainer.step(plan)).unwrap();
                    }
                }
                _ => {
                    catch_up(&database, &maintainer).unwrap();
                    verify(&database, &maintainer, &model, &view, &mut random, &context);
                }
            }
        }
        catch_up(&database, &maintainer).unwrap();
        verify(
            &database,
            &maintainer,
            &model,
            &view,
            &mut random,
            "at the end",
        );
    }
}

#[test]
fn a_function_that_fails_changes_nothing_and_is_called_again() {
    for is_eager in [false, true] {
        let mut random = Random::new(1);
        let database = memory();
        let view = Reducing::new(sum);
        let maintainer = maintainer(&view, tables(&database, "view", is_eager), is_eager);
        let mut model = Model::new();
        let fill = changes(&mut random, 60);
        write(&database, &maintainer, &mut model, &fill).unwrap();
        catch_up(&database, &maintainer).unwrap();
        let more = changes(&mut random, 30);
        write(&database, &maintainer, &mut model, &more).unwrap();
        let before = rows(&database, &maintainer);
        view.fails.store(true, Ordering::Relaxed);
        assert!(catch_up(&database, &maintainer).is_err());
        assert_eq!(rows(&database, &maintainer), before);
        view.fails.store(false, Ordering::Relaxed);
        catch_up(&database, &maintainer).unwrap();
        verify(
            &database,
            &maintainer,
            &model,
            &view,
            &mut random,
            "after failing",
        );
    }
}

/// Without a tree nothing is logged, and with one the log is bounded.
#[test]
fn the_dirty_log_is_bounded() {
    for is_eager in [false, true] {
        let mut random = Random::new(2);
        let database = memory();
        let view = Reducing::new(sum);
        let maintainer = maintainer(&view, tables(&database, "view", is_eager), is_eager);
        let dirty_count = AtomicU64::new(0);
        let mut model = Model::new();
        let fill = changes(&mut random, 300);
        write(&database, &maintainer, &mut model, &fill).unwrap();
        assert_eq!(
            rows(&database, &maintainer),
            [0, 0],
            "nothing was reduced yet"
        );
        catch_up(&database, &maintainer).unwrap();

        let scan_max = changes(&mut random, 30);
        write(&database, &maintainer, &mut model, &scan_max).unwrap();
        assert!(rows(&database, &maintainer)[1] > 10);
        catch_up(&database, &maintainer).unwrap();
        maintainer.trim(&database, &dirty_count).unwrap();
        assert_eq!(
            rows(&database, &maintainer)[1],
            usize::from(is_eager),
            "all is taken in"
        );
        verify(
            &database,
            &maintainer,
            &model,
            &view,
            &mut random,
            "after trimming",
        );

        let many = changes(&mut random, 3_000);
        write(&database, &maintainer, &mut model, &many).unwrap();
        dirty_count.store(3_000, Ordering::Relaxed);
        maintainer.trim(&database, &dirty_count).unwrap();
        assert_eq!(
            rows(&database, &maintainer),
            [0, 0],
            "dropping an unused reduce tree"
        );
        let unlogged = changes(&mut random, 100);
        write(&database, &maintainer, &mut model, &unlogged).unwrap();
        assert_eq!(rows(&database, &maintainer), [0, 0]);
        catch_up(&database, &maintainer).unwrap();
        verify(
            &database,
            &maintainer,
            &model,
            &view,
            &mut random,
            "after giving up",
        );
    }
}

/// With more than an eighth of the entries dirty, the tree is rebuilt under another seed.
#[test]
fn many_dirty_entries_trigger_a_rebuild() {
    for is_eager in [false, true] {
        let mut random = Random::new(3);
        let database = memory();
        let view = Reducing::new(sum);
        let maintainer = maintainer(&view, tables(&database, "view", is_eager), is_eager);
        let mut model = Model::new();
        let fill = changes(&mut random, 500);
        write(&database, &maintainer, &mut model, &fill).unwrap();
        catch_up(&database, &maintainer).unwrap();
        let seed = |database: &Database| {
            let snapshot = database.snapshot().unwrap();
            let meta = maintainer.reader(&snapshot).unwrap().unwrap().meta.unwrap();
            meta.shape.seed
        };
        let first = seed(&database);
        let scan_max = changes(&mut random, 20);
        write(&database, &maintainer, &mut model, &scan_max).unwrap();
        catch_up(&database, &maintainer).unwrap();
        assert_eq!(seed(&database), first);
        for _ in 0..4 {
            let many = changes(&mut random, 100);
            write(&database, &maintainer, &mut model, &many).unwrap();
        }
        catch_up(&database, &maintainer).unwrap();
        assert_ne!(seed(&database), first);
        verify(
            &database,
            &maintainer,
            &model,
            &view,
            &mut random,
            "rebuilt",
        );
    }
}

/// A crash may lose node-local writes but no transaction. The older tree then catches up from the dirty log, or is
/// rebuilt if that was trimmed.
#[test]
fn an_older_reduce_tree_of_an_eager_view_is_recognized() {
    for trims in [false, true] {
        let mut random = Random::new(4);
        let database = memory();
        let view = Reducing::new(concatenation);
        let maintainer = maintainer(&view, tables(&database, "view", true), true);
        let dirty_count = AtomicU64::new(0);
        let mut model = Model::new();
        let fill = changes(&mut random, 200);
        write(&database, &maintainer, &mut model, &fill).unwrap();
        catch_up(&database, &maintainer).unwrap();
        let older = reduce_tree(&database, &maintainer);
        for _ in 0..3 {
            let more = changes(&mut random, 10);
            write(&database, &maintainer, &mut model, &more).unwrap();
            catch_up(&database, &maintainer).unwrap();
        }
        if trims {
            maintainer.trim(&database, &dirty_count).unwrap();
        }
        let newer = reduce_tree(&database, &maintainer);
        database
            .derive(|plan| {
                let table = maintainer.dirty_log.tables.reduce_tree;
                for (row, _) in &newer {
                    plan.delete(table, row.clone());
                }
                for (row, value) in &older {
                    plan.put(table, row.clone(), value.clone());
                }
                Ok::<_, Error>(())
            })
            .unwrap();
        let snapshot = database.snapshot().unwrap();
        assert!(maintainer.reader(&snapshot).unwrap().is_none());
        catch_up(&database, &maintainer).unwrap();
        verify(
            &database,
            &maintainer,
            &model,
            &view,
            &mut random,
            "after going back",
        );
    }
}

fn reduce_tree(database: &Database, maintainer: &TreeMaintainer<'_>) -> Rows {
    let snapshot = database.snapshot().unwrap();
    let all = (Bound::Unbounded, Bound::Unbounded);
    let rows = snapshot.range(
        maintainer.dirty_log.tables.reduce_tree,
        all,
        Direction::Ascending,
    );
    rows.unwrap().map(Result::unwrap).collect()
}

/// After a power loss at any disk call, entries, dirty log and tree agree.
#[test]
fn after_a_power_loss_the_reduce_tree_is_brought_up_to_date() {
    with_seeds(4, |seed| {
        let mut random = Random::new(seed);
        let view = Reducing::new(concatenation);
        let is_eager = seed % 2 == 0;
        let mut folder = FaultyFolder::new(seed);
        let options = || {
            let memtable_bytes = [20_000, 128 << 20][usize::from(seed % 4 < 2)];
            Options::default().memtable_bytes_max(memtable_bytes)
        };
        let mut model = Model::new();
        let mut uncertain = None;
        for life in 0..3 {
            let context = format!("seed {seed}, life {life}");
            let store = Store::open(Arc::new(folder.clone()), options()).unwrap();
            let database = store.database("test").unwrap();
            let maintainer = maintainer(&view, tables(&database, "view", is_eager), is_eager);
            resolve(&database, &mut model, uncertain.take());
            folder.set_faults(Faults {
                power_off_at_call: Some(1 + random.below(80) as u64),
                ..Faults::default()
            });
            while !folder.is_off() && folder.counts().calls < 80 {
                let count = 1 + random.below(30);
                let changes = changes(&mut random, count);
                let mut after = model.clone();
                if write(&database, &maintainer, &mut after, &changes).is_err() {
                    for (key, id, value) in changes {
                        match value {
                            Some(value) => after.insert((key, id), value),
                            None => after.remove(&(key, id)),
                        };
                    }
                    uncertain = Some(after);
                    break;
                }
                model = after;
                if random.chance(60) && catch_up(&database, &maintainer).is_err() {
                    break;
                }
            }
            drop((database, store));
            folder = folder.restart(random.number());
            let store = Store::open(Arc::new(folder.clone()), options()).unwrap();
            let database = store.database("test").unwrap();
            resolve(&database, &mut model, uncertain.take());
            let maintainer = TreeMaintainer {
                dirty_log: DirtyLog {
                    tables: tables(&database, "view", is_eager),
                    is_eager,
                },
                ..maintainer
            };
            let pinned = database.snapshot().unwrap();
            if let Some(reader) = maintainer.reader(&pinned).unwrap() {
                compare(&reader, &model, &view, &mut random, &context);
            }
            catch_up(&database, &maintainer).unwrap();
            verify(&database, &maintainer, &model, &view, &mut random, &context);
        }
    });
}

/// Determines whether an interrupted write was committed.
fn resolve(database: &Database, model: &mut Model, uncertain: Option<Model>) {
    let Some(after) = uncertain else {
        return;
    };
    let snapshot = database.snapshot().unwrap();
    let mut tables = snapshot.tables();
    let (_, table) = tables.find(|(name, _)| *name == "entries/view").unwrap();
    let all = (Bound::Unbounded, Bound::Unbounded);
    let entries = snapshot.range(table, all, Direction::Ascending).unwrap();
    let view = "private.notes.by-text".parse().unwrap();
    let mut stored = Model::new();
    for entry in entries {
        let (key, value) = entry.unwrap();
        let decoded = LAYOUT.decode(&view, (&key, &value), Sort::Ascending, |mapping| {
            stored.insert(
                (mapping.key.to_vec(), mapping.source.id.to_vec()),
                mapping.value.to_vec(),
            );
            Ok(ControlFlow::Continue(()))
        });
        assert!(decoded.unwrap().is_continue());
    }
    assert!(
        stored == *model || stored == after,
        "neither before nor after"
    );
    *model = stored;
}

#[test]
fn an_empty_reduce_tree_has_only_its_meta_row() {
    let database = memory();
    let view = Reducing::new(sum);
    let maintainer = maintainer(&view, tables(&database, "view", false), false);
    let mut random = Random::new(9);
    let mut model = Model::new();
    let fill = changes(&mut random, 100);
    write(&database, &maintainer, &mut model, &fill).unwrap();
    catch_up(&database, &maintainer).unwrap();
    let gone = model
        .keys()
        .map(|(key, id)| (key.clone(), id.clone(), None));
    let gone = gone.collect::<Vec<_>>();
    for part in gone.chunks(40) {
        write(&database, &maintainer, &mut model, part).unwrap();
        catch_up(&database, &maintainer).unwrap();
    }
    let rows = reduce_tree(&database, &maintainer);
    assert_eq!(rows.len(), 1);
    assert_eq!(rows[0].0, META);
    let snapshot = database.snapshot().unwrap();
    let meta = maintainer.reader(&snapshot).unwrap().unwrap().meta.unwrap();
    assert_eq!((meta.phase, meta.root), (Phase::Complete, None));
}
