//! A reader of the manifest of an unencrypted backup, which the tests of the cluster use too.

use std::fs;
use std::path::Path;

use bonsaidb_engine::compression::decompress;

/// Returns the manifest of the first backup in a folder.
pub fn read(folder: &Path) -> serde_json::Value {
    let series = folder.join("bonsaidb.backups/series");
    let name = fs::read_to_string(series.join("backups/000001")).unwrap();
    let object = fs::read(series.join("objects").join(name)).unwrap();
    let mut json = Vec::new();
    if object[8] == 0 {
        json.extend(&object[9..]);
    } else {
        let length = u64::from_le_bytes(object[9..17].try_into().unwrap());
        decompress(
            &object[17..],
            length.try_into().unwrap(),
            &mut json,
            String::new,
        )
        .unwrap();
    }
    serde_json::from_slice(&json).unwrap()
}
