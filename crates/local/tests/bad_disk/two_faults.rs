//! A fault that meets the traces of another one: each loss is reported, and the folder can be salvaged.

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_local::{Database, Storage};
use bonsaidb_maintenance::recover_database;
use bonsaidb_store::Folder;
use bonsaidb_testkit::disk::{Faults, FaultyFolder};

use super::workload::{Plant, Workload};

const BUSY: &str = "busy/data.btree";

fn is_segment(name: &str) -> bool {
    name.starts_with("_log/0")
}

/// Returns a killed storage whose last segment has the only copy of some writes, and the name of that segment.
fn crashed(workload: &mut Workload, write: impl FnOnce(&Database)) -> (FaultyFolder, String) {
    let disk = FaultyFolder::new(0);
    workload.open(&disk).unwrap()[0].storage().close().unwrap();
    let disk = disk.kill();
    let databases = workload.open(&disk).unwrap();
    workload.fill(&databases, 0, 0..3, 0).unwrap();
    write(&databases[0]);
    let disk = disk.kill();
    let segment = disk.files().into_iter().rfind(|name| is_segment(name));
    (disk, segment.unwrap())
}

fn assert_loss_is_reported(workload: &Workload, disk: &FaultyFolder, segment: &str) {
    workload.assert_intact(&disk.fork());
    disk.remove(segment).unwrap();
    let error = workload.open(disk).map(drop).unwrap_err().to_string();
    assert!(error.contains("WAL"), "{error}");
}

fn with_bad_sector(disk: &FaultyFolder, file: &'static str) {
    disk.set_faults(Faults {
        bad_sector: Some((file, 0)),
        ..Faults::default()
    });
}

#[test]
fn a_segment_is_missed_after_a_recovery_without_a_checkpoint() {
    let mut workload = Workload::new(0);
    let (disk, segment) = crashed(&mut workload, |_| ());
    disk.set_faults(Faults {
        full_files: Some(BUSY),
        ..Faults::default()
    });
    let _storage = Storage::open(workload.configuration(&disk)).unwrap();
    assert_loss_is_reported(&workload, &disk.kill(), &segment);
}

#[test]
fn a_segment_is_missed_by_a_file_that_was_away() {
    let mut workload = Workload::new(0);
    let (mut disk, segment) = crashed(&mut workload, |_| ());
    disk.rename(BUSY, "away").unwrap();
    for _ in 0..3 {
        let storage = Storage::open(workload.configuration(&disk)).unwrap();
        let quiet = storage.database::<Plant>("quiet").unwrap();
        quiet.set_key("key", &1).execute().unwrap();
        storage.close().unwrap();
        disk = disk.kill();
    }
    let error = recover_database(workload.configuration(&disk.fork()), "busy").unwrap_err();
    assert!(error.to_string().contains("put its file back"), "{error}");
    disk.rename("away", BUSY).unwrap();
    assert_loss_is_reported(&workload, &disk, &segment);
}

#[test]
fn an_unreadable_journal_is_given_up_and_reported() {
    let mut workload = Workload::new(0);
    let (disk, _) = crashed(&mut workload, |db| {
        db.set_key("key", &1).execute().unwrap();
    });
    let (salvaged, accepted) = (disk.fork(), disk);
    for disk in [&salvaged, &accepted] {
        with_bad_sector(disk, ".journal");
        assert!(workload.open(disk).is_err());
    }
    let report = recover_database(workload.configuration(&salvaged), "quiet").unwrap();
    assert_eq!(report.others_lacking_wal, ["busy"]);
    workload.assert_intact(&salvaged);
    let configuration = workload.configuration(&accepted).accept_missing_log(true);
    Storage::open(configuration).unwrap().close().unwrap();
    workload.assert_intact(&accepted);
}

#[test]
fn an_unreadable_header_is_salvaged_beside_a_lost_wal() {
    let mut workload = Workload::new(0);
    let (disk, _) = crashed(&mut workload, |_| ());
    for segment in disk.files().iter().filter(|name| is_segment(name)) {
        disk.remove(segment).unwrap();
    }
    with_bad_sector(&disk, BUSY);
    let report = recover_database(workload.configuration(&disk), "busy").unwrap();
    assert!(report.lacks_wal);
    assert_eq!(workload.open(&disk).unwrap()[0].verify().unwrap(), []);
}

#[test]
fn a_damaged_former_vault_key_is_not_needed_after_an_interrupted_rotation() {
    let workload = Workload::new(1);
    for nth in 1..6 {
        let disk = FaultyFolder::new(0);
        let [db, _] = workload.open(&disk).unwrap();
        let current = disk.files();
        db.storage().change_vault_key().unwrap();
        disk.set_faults(Faults {
            power_off_at_sync: Some(nth),
            ..Faults::default()
        });
        db.storage().change_master_key().unwrap_err();
        let disk = disk.restart(0);
        let is_former = |name: &String| name.starts_with("vault-keys/") && !current.contains(name);
        disk.set_content(
            &disk.files().into_iter().find(is_former).unwrap(),
            vec![0; 9],
        );
        workload.assert_intact(&disk);
    }
}
