//! Sorts beyond the memory budget: their result, and their temporary files.

use bonsaidb_core::find::{Findable, SortMethod};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_store::DiskFolder;
use bonsaidb_testkit::files::contents;
use serde::{Deserialize, Serialize};

use super::fixture::in_memory;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "lines")]
struct Line {
    text: String,
    rank: u32,
}

/// Opens a database whose sorts spill at 1 MiB, and adds lines with 4 kB each.
fn open(configuration: StorageConfiguration, count: u32) -> Database {
    let db = Database::open::<Line>(configuration.memory_bytes(8 << 20)).unwrap();
    let ranks = (0..count).map(|number| number * 7_919 % count);
    Line::push_all(
        ranks.map(|rank| Line {
            text: format!("{rank:05}{:4000}", "a secret line"),
            rank,
        }),
        &db,
    )
    .unwrap();
    db
}

fn check(db: &Database, count: u32) {
    let query = Line::find(db).order_by(|line| line.text);
    assert_eq!(query.clone().explain().unwrap().sort, SortMethod::External);
    assert!(
        query
            .select(|line| line.rank)
            .stream()
            .unwrap()
            .map(Result::unwrap)
            .eq(0..count)
    );
}

#[test]
fn many_runs_are_merged_in_several_passes() {
    check(&open(in_memory(), 5_000), 5_000);
}

#[test]
fn only_a_small_limit_stays_in_memory() {
    let db = open(in_memory(), 900);
    let query = Line::find(&db).order_by(|line| line.text.desc()).limit(2);
    assert_eq!(query.clone().explain().unwrap().sort, SortMethod::TopK);
    assert_eq!(
        query.clone().skip(600).explain().unwrap().sort,
        SortMethod::External
    );
    assert_eq!(
        query.skip(600).select(|line| line.rank).rows().unwrap(),
        [299, 298]
    );
}

#[test]
fn a_read_only_storage_spills_outside_of_its_folder() {
    let folder = tempfile::tempdir().unwrap();
    drop(open(StorageConfiguration::new(folder.path()), 900));
    let modified = || {
        folder
            .path()
            .join("default")
            .metadata()
            .unwrap()
            .modified()
            .unwrap()
    };
    let before = (contents(&DiskFolder::new(folder.path())), modified());
    check(
        &open(StorageConfiguration::new(folder.path()).read_only(), 0),
        900,
    );
    assert!(before == (contents(&DiskFolder::new(folder.path())), modified()));
}

/// Linux shows unlinked files in `/proc`.
#[cfg(target_os = "linux")]
#[test]
fn a_spill_file_has_no_name_and_is_encrypted_with_its_database() {
    for key in [None, Some(bonsaidb_core::document::KeyId::Master)] {
        let folder = tempfile::tempdir().unwrap();
        let mut configuration = StorageConfiguration::new(folder.path());
        configuration.default_encryption_key.clone_from(&key);
        let (db, parent) = (open(configuration, 900), folder.path().join("default"));
        let spill_file = || {
            let mut descriptors = std::fs::read_dir("/proc/self/fd")
                .unwrap()
                .map(|entry| entry.unwrap().path());
            descriptors.find(|path| {
                path.read_link().is_ok_and(|target| {
                    target.starts_with(&parent)
                        && target.to_string_lossy().ends_with(".tmp (deleted)")
                })
            })
        };
        let stream = Line::find(&db).order_by(|line| line.text).stream().unwrap();
        let bytes = std::fs::read(spill_file().unwrap()).unwrap();
        assert!(bytes.len() > 3_600_000);
        assert_eq!(
            String::from_utf8_lossy(&bytes).contains("a secret line"),
            key.is_none()
        );
        assert!(stream.map(|line| line.unwrap().contents.rank).eq(0..900));
        assert_eq!(spill_file(), None);
    }
}
