//! A second instance of a program, and one that ends without closing its storage.

use std::time::{Duration, Instant};

use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_testkit::process;

use super::Note;

const FOLDER: &str = "notes.bonsaidb";

#[test]
fn a_second_instance_is_refused_at_once() {
    if process::is_child() {
        let (configuration, began) = (
            StorageConfiguration::new(FOLDER).lock_wait(Duration::ZERO),
            Instant::now(),
        );
        for configuration in [configuration.clone(), configuration.read_only()] {
            let error = Database::open::<Note>(configuration).unwrap_err();
            assert!(error.folder_in_use().unwrap().ends_with(FOLDER));
        }
        return assert!(began.elapsed() < StorageConfiguration::default().lock_wait);
    }
    let home = tempfile::tempdir().unwrap();
    let db = Database::open::<Note>(StorageConfiguration::new(home.path().join(FOLDER))).unwrap();
    process::run(process::this_test().current_dir(&home)).unwrap();
    Note::expiring(1).push_into(&db).unwrap();
}

#[test]
fn an_exit_without_closing_leaves_the_data_and_no_lock() {
    if process::is_child() {
        let db = Database::open::<Note>(StorageConfiguration::new(FOLDER)).unwrap();
        Note::expiring(1).push_into(&db).unwrap();
        db.set_key("zoom", &2).execute().unwrap();
        std::process::exit(0);
    }
    let home = tempfile::tempdir().unwrap();
    process::run(process::this_test().current_dir(&home)).unwrap();
    let db = Database::open::<Note>(StorageConfiguration::new(home.path().join(FOLDER))).unwrap();
    assert_eq!(Note::by_title(&db).query().unwrap().len(), 1);
    assert_eq!(db.get_key("zoom").into().unwrap(), Some(2));
}
