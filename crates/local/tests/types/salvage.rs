//! The recorded types of a database survive the salvage of its file.

use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::Error;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

use super::opening::{Phone, open};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "people")]
struct Tel {
    tel: Option<String>,
}

#[test]
fn a_salvaged_database_still_refuses_an_unmarked_rename() {
    let folder = tempfile::tempdir().unwrap();
    let people = (0..1_000).map(|number| Tel {
        tel: Some(format!("number {number:04}")),
    });
    Tel::push_all(people, &open::<Tel>(&folder).unwrap()).unwrap();
    let file = folder.path().join("default/data.btree");
    let mut bytes = std::fs::read(&file).unwrap();
    while let Some(at) = bytes.windows(11).position(|text| text == b"number 0500") {
        bytes[at] = b'N';
    }
    std::fs::write(file, bytes).unwrap();

    let configuration = StorageConfiguration::new(&folder).with_schema::<Tel>();
    let recovered = bonsaidb_maintenance::recover_database(configuration.unwrap(), "default");
    assert!((1..1_000).contains(&recovered.unwrap().collections[0].documents));
    let refused = open::<Phone>(&folder);
    assert!(matches!(refused, Err(Error::IncompatibleType { .. })));
}
