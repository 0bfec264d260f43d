//! Damage to any file of a closed or crashed storage: every answer is right or an error, and salvage reports its losses.

use bonsaidb_core::Result;
use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_maintenance::{RecoveredDatabase, recover_database};
use bonsaidb_testkit::disk::{BLOCK_BYTES, Faults, FaultyFolder, Random, SECTOR_BYTES};
use bonsaidb_testkit::seeds::{fault_points, with_seeds};

use super::workload::{DATABASES, Plant, Plants, Workload, check_indexes, read};

/// A storage after some runs, with its past.
struct History {
    workload: Workload,
    disk: FaultyFolder,
    /// Earlier copies of the folder.
    copies: Vec<FaultyFolder>,
    /// After a crash, the states of the last run.
    states: Vec<[Plants; 2]>,
}

impl History {
    fn new(seed: u64) -> Self {
        let (mut workload, mut disk) = (Workload::new(seed), FaultyFolder::new(seed));
        let (mut copies, mut states) = (Vec::new(), Vec::new());
        for run in 0..3 {
            let databases = workload.open(&disk).unwrap();
            if run == 0 && workload.random.chance(20) {
                // Enough for bulk loads, and indexes of several pages.
                workload.fill(&databases, 0, 0..1_100, 0).unwrap();
            }
            for step in 0..12 {
                states.push(workload.model.clone());
                copies.extend((step % 6 == 0).then(|| disk.fork()));
                workload.step(&databases).unwrap();
            }
            if workload.random.chance(60) {
                databases[0].storage().close().unwrap();
                states.clear();
            }
            disk = disk.kill();
        }
        Self {
            workload,
            disk,
            copies,
            states,
        }
    }

    /// Returns a copy of the folder with one damaged file, and its name.
    fn damage(&mut self) -> (FaultyFolder, String) {
        let (disk, random) = (self.disk.fork(), &mut self.workload.random);
        let mut files = disk.files();
        files.retain(|name| !name.contains("-keys")); // Nothing helps against a destroyed key.
        let name = if random.chance(50) {
            "busy/data.btree"
        } else {
            &files[random.below(files.len())]
        };
        let mut bytes = disk.content(name).unwrap();
        let older = self.copies[random.below(self.copies.len())].content(name);
        let how = damage(&mut bytes, older, random);
        println!("{name}: {how}");
        disk.set_content(name, bytes);
        (disk, name.to_owned())
    }
}

fn damage(bytes: &mut Vec<u8>, older: Option<Vec<u8>>, random: &mut Random) -> String {
    let sectors = (0..bytes.len()).step_by(SECTOR_BYTES);
    let used = sectors
        .filter(|at| !bytes[*at..].starts_with(&[0; 32]))
        .collect::<Vec<_>>();
    let Some(sector) = used.get(random.below(used.len().max(1))) else {
        return "nothing".to_owned();
    };
    let at = sector + random.below(SECTOR_BYTES.min(bytes.len() - sector));
    let size = [SECTOR_BYTES, BLOCK_BYTES][random.below(2)];
    let span = at / size * size..bytes.len().min(at / size * size + size);
    match (random.below(7), older) {
        (0, Some(older)) => {
            *bytes = older;
            "an older file".to_owned()
        }
        (1 | 2, Some(older)) if span.end <= older.len() => {
            bytes[span.clone()].copy_from_slice(&older[span.clone()]);
            format!("stale {span:?}")
        }
        (4 | 5, _) => {
            // The offsets and keys of a page come first, and are few of its bytes.
            let at = at.min(at / BLOCK_BYTES * BLOCK_BYTES + random.below(48));
            bytes[at] ^= 1 << random.below(8);
            format!("a bit at {at}")
        }
        (3, _) => {
            bytes[span.clone()].fill(0);
            format!("zeros {span:?}")
        }
        _ => {
            bytes[at] ^= 1 << random.below(8);
            format!("a bit at {at}")
        }
    }
}

/// Reads in every way, and writes. Returns whether the storage is sound, or has repaired itself.
fn exercise(workload: &Workload, disk: &FaultyFolder) -> Result<bool> {
    let databases = workload.open(disk)?;
    let problems = databases[0].storage().verify();
    for (db, plants) in databases.iter().zip(&workload.model) {
        for id in 0..workload.ids as u64 {
            if let Ok(found) = Plant::get(&id, db) {
                assert!(
                    found.map(|plant| plant.contents).as_ref() == plants.get(&id),
                    "`get` gives a wrong answer"
                );
            }
        }
        let _ = check_indexes(db, plants);
    }
    workload.check(&databases)?;
    if !problems?
        .iter()
        .all(|problem| problem.view.is_some() && problem.database == "busy")
    {
        return Ok(false);
    }
    Plant::new(&mut Random::new(u64::MAX), 0)
        .push_into(&databases[0])
        .expect("a damaged index stops no write");
    databases[0].compact().expect("a damaged index is rebuilt");
    assert_eq!(databases[0].verify().unwrap(), []);
    Ok(true)
}

/// Salvages all databases. Each difference from the model must be in a report.
fn salvage(workload: &Workload, disk: &FaultyFolder) {
    let recover = |name| {
        recover_database(workload.configuration(disk), name).expect("the folder can be salvaged")
    };
    let reports = DATABASES.map(recover);
    let admin = recover("_admin");
    let databases = workload.open(disk).expect("the salvaged folder opens");
    if admin.lacks_wal {
        // The lost writes may include its removal from the list of databases.
        let _ = databases[0].storage().delete_database("scratch");
    }
    for ((db, plants), report) in databases.iter().zip(&workload.model).zip(reports) {
        let found = read(db).unwrap();
        let is_current = found
            .iter()
            .all(|(id, plant)| plants.get(id) == Some(plant));
        assert!(
            is_current || report.is_uncertain || report.lacks_wal,
            "salvage keeps an old document: {report}"
        );
        let mut lost = plants.keys().filter(|id| !found.contains_key(id));
        assert!(
            lost.all(|id| is_reported(&report, *id)),
            "salvage hides a loss: {report}"
        );
        check_indexes(db, &found).unwrap();
        Plant::new(&mut Random::new(u64::MAX), 0)
            .push_into(db)
            .unwrap();
    }
    assert_eq!(databases[0].storage().verify().unwrap(), []);
}

fn is_reported(report: &RecoveredDatabase, id: u64) -> bool {
    let id = DocumentId::from_u64(id);
    report.lacks_wal
        || report.collections.iter().any(|plants| {
            plants.lost.contains(&id)
                || plants.gaps.iter().any(|(after, last)| {
                    after.as_ref().is_none_or(|after| *after < id)
                        && last.as_ref().is_none_or(|last| id <= *last)
                })
        })
}

fn check(workload: &Workload, disk: &FaultyFolder) {
    let outcome = exercise(workload, &disk.fork());
    // An older file may need a master key that a rotation has destroyed.
    if !outcome.unwrap_or_else(|error| error.to_string().contains("is not in the vault")) {
        // A user would have tried to open it.
        drop(workload.open(disk));
        salvage(workload, &disk.kill());
    }
}

#[test]
fn any_file_may_be_damaged() {
    with_seeds(2, |seed| {
        let mut history = History::new(seed);
        for _ in 0..10 {
            let (disk, name) = history.damage();
            let last_segment = disk
                .files()
                .into_iter()
                .rfind(|name| name.starts_with("_log/0"));
            // No other file knows of the commits since the last checkpoint, so they look like a torn write.
            let has_lost_its_tail = last_segment == Some(name)
                && history.workload.open(&disk.fork()).is_ok_and(|databases| {
                    history
                        .states
                        .contains(&databases.map(|db| read(&db).unwrap()))
                });
            if !has_lost_its_tail {
                check(&history.workload, &disk);
            }
        }
    });
}

#[test]
fn any_write_may_be_lost() {
    with_seeds(2, |seed| {
        let History {
            mut workload, disk, ..
        } = History::new(seed);
        let model = workload.model.clone();
        for _ in 0..5 {
            let disk = disk.fork();
            workload.model.clone_from(&model);
            let databases = workload.open(&disk).unwrap();
            let steps = workload.random.below(4);
            workload.write(&databases, 0).unwrap();
            let lost_write = Some(1 + workload.random.below(8 + 4 * steps) as u64);
            disk.set_faults(Faults {
                lost_write,
                ..Faults::default()
            });
            let _ = (0..steps).try_for_each(|_| workload.step(&databases));
            let _ = databases[0].storage().close();
            let lost = disk
                .failed_call()
                .and_then(|call| call.path)
                .unwrap_or_default();
            println!("{lost}: write {lost_write:?}");
            if !lost.contains("-keys") {
                check(&workload, &disk.kill());
            }
        }
    });
}

/// Returns a closed storage whose indexes have several pages.
fn indexed(seed: u64, plants: u64) -> (Workload, FaultyFolder) {
    let (mut workload, disk) = (Workload::new(seed), FaultyFolder::new(seed));
    let databases = workload.open(&disk).unwrap();
    workload.fill(&databases, 0, 0..plants, 0).unwrap();
    check_indexes(&databases[0], &workload.model[0]).unwrap();
    databases[0].compact().unwrap();
    databases[0].storage().close().unwrap();
    (workload, disk.kill())
}

#[test]
fn each_page_may_be_damaged_and_indexes_are_rebuilt() {
    let (workload, disk) = indexed(0, 1_100);
    let (bytes, mut repaired) = (disk.content("busy/data.btree").unwrap(), 0);
    for at in fault_points((8..bytes.len()).step_by(BLOCK_BYTES), 4) {
        println!("at {at}");
        let (disk, mut bytes) = (disk.fork(), bytes.clone());
        bytes[at] ^= 1;
        disk.set_content("busy/data.btree", bytes);
        let problems = workload
            .open(&disk.fork())
            .and_then(|[db, _]| Ok(db.verify()?))
            .unwrap_or_default();
        if !problems.is_empty() && problems.iter().all(|problem| problem.view.is_some()) {
            assert!(exercise(&workload, &disk).unwrap());
            repaired += 1;
        } else {
            check(&workload, &disk);
        }
    }
    assert!(repaired > 0);
}

#[test]
fn each_write_of_a_close_may_be_lost() {
    for nth in 1.. {
        let (mut workload, disk) = indexed(0, 20);
        let databases = workload.open(&disk).unwrap();
        workload.fill(&databases, 0, 10..30, 0).unwrap();
        disk.set_faults(Faults {
            lost_write: Some(nth),
            ..Faults::default()
        });
        let _ = databases[0].storage().close();
        if disk.failed_call().is_none() {
            return assert!(nth > 3);
        }
        check(&workload, &disk.kill());
    }
}

#[test]
fn a_folder_with_an_unreadable_sector_is_salvaged() {
    for sector in [
        (".log", 0),
        (".log", 9_000),
        ("manifest", 0),
        ("busy/data.btree", 0),
        ("busy/data.btree", BLOCK_BYTES),
    ] {
        println!("{sector:?}");
        let (mut workload, disk) = indexed(0, 20);
        let databases = workload.open(&disk).unwrap();
        (0..6).for_each(|_| workload.write(&databases, 0).unwrap());
        let disk = disk.kill();
        disk.set_faults(Faults {
            bad_sector: Some(sector),
            ..Faults::default()
        });
        salvage(&workload, &disk);
    }
}
