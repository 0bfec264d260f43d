//! A newer program has renamed the field of a unique index. No older one stores a duplicate.

use bonsaidb::core::Error;
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

use super::programs::{Nodes, Served, open, refused};

#[derive(Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "people")]
#[index(each(tel), unique)]
struct Before {
    tel: Option<u8>,
    #[references(on_delete = clear)]
    host: Option<Ref<Before>>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "people")]
#[index(each(phone), unique)]
struct After {
    #[serde(alias = "tel")]
    phone: Option<u8>,
    #[references(on_delete = clear)]
    host: Option<Ref<After>>,
}

const BEFORE: Before = Before {
    tel: Some(2),
    host: None,
};
const AFTER: After = After {
    phone: Some(2),
    host: None,
};

/// Regression: the older program indexed the default of the field, and accepted a duplicate.
#[test]
fn after_a_rollback_the_index_takes_no_key_and_references_are_cleared() {
    let folder = tempfile::tempdir().unwrap();
    let host = Before {
        tel: Some(1),
        ..BEFORE
    };
    let host = host.insert_into(&1, &open::<Before>(&folder)).unwrap();
    let guest = After {
        host: Some(Ref::new(1)),
        ..AFTER
    };
    guest.insert_into(&2, &open::<After>(&folder)).unwrap();

    let db = open::<Before>(&folder);
    refused("`tel`", BEFORE.push_into(&db));
    refused("`tel`", BEFORE.overwrite_into(&1, &db));
    Before::default().push_into(&db).unwrap();
    host.delete(&db).unwrap();
    drop(db);

    let db = open::<After>(&folder);
    assert_eq!(After::get(&2, &db).unwrap().unwrap().contents, AFTER);
    check_is_duplicate(AFTER.push_into(&db));
}

#[test]
fn a_newer_server_or_leader_finds_the_duplicate() {
    let server = Served::with::<After>();
    AFTER.push_into(&server.client::<After>()).unwrap();
    check_is_duplicate(BEFORE.push_into(&server.client::<Before>()));

    let nodes = Nodes::with::<After, Before>();
    AFTER.push_into(&nodes.leader).unwrap();
    check_is_duplicate(BEFORE.push_into(&nodes.follower));
}

#[test]
fn after_a_restore_by_the_older_program_the_index_takes_no_key() {
    fn storage<S: Schema>(folder: &tempfile::TempDir) -> Storage {
        let configuration = StorageConfiguration::new(folder).with_schema::<S>();
        Storage::open(configuration.unwrap()).unwrap()
    }

    let [first, backup, second] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let new = storage::<After>(&first);
    let db = new.create_database::<After>("work", false).unwrap();
    AFTER.push_into(&db).unwrap();
    new.backup(backup.path()).unwrap();

    let old = storage::<Before>(&second);
    old.restore(backup.path()).unwrap();
    let db = old.database::<Before>("work").unwrap();
    refused("`tel`", BEFORE.push_into(&db));
}

#[track_caller]
fn check_is_duplicate<T, E: Into<Error>>(result: Result<T, E>) {
    let result = result.map(drop).map_err(Into::into);
    assert!(
        matches!(result, Err(Error::UniqueKeyViolation { .. })),
        "{result:?}"
    );
}
