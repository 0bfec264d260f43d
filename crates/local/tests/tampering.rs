//! Tests that tampering with an encrypted file is detected.
#![cfg(feature = "encryption")]

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::document::KeyId;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::Storage;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_testkit::seeds::fault_points;
use serde::{Deserialize, Serialize};

/// The pages of a file are encrypted in blocks of this length.
const BLOCK_BYTES: usize = 4096;

/// The blocks with the key and the commit header. Replaying one of them is a rollback of the file, which encryption
/// cannot detect.
const HEADER_BLOCKS: usize = 17;

const FILE: &str = "letters/data.btree";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "letters", encryption_key = Some(KeyId::Master))]
struct Letter {
    text: String,
}

type Letters = BTreeMap<u64, Letter>;

fn configuration(path: &Path) -> StorageConfiguration {
    StorageConfiguration::new(path)
        .with_schema::<Letter>()
        .unwrap()
}

/// Gives all letters another text, and returns them with the bytes of the file.
fn write(path: &Path, version: &str) -> (Letters, Vec<u8>) {
    let storage = Storage::open(configuration(path)).unwrap();
    let db = storage.create_database::<Letter>("letters", true).unwrap();
    let letters = (0..120).map(|id| {
        let text = format!("{version} of letter {id}. ").repeat(20);
        (id, Letter { text })
    });
    let letters = letters.collect::<Letters>();
    for (id, letter) in &letters {
        letter.clone().overwrite_into(id, &db).unwrap();
    }
    drop(db);
    storage.close().unwrap();
    (letters, fs::read(path.join(FILE)).unwrap())
}

/// Reads the letters singly and as a list. Returns whether an error occurred, and asserts that all returned data is
/// correct.
fn detects_error(path: &Path, letters: &Letters) -> bool {
    let Ok(storage) = Storage::open(configuration(path).read_only()) else {
        return true;
    };
    let Ok(db) = storage.database::<Letter>("letters") else {
        return true;
    };
    let listed = Letter::all(&db).query();
    if let Ok(listed) = &listed {
        let listed = listed.iter();
        let listed = listed.map(|found| (found.header.id, found.contents.clone()));
        assert_eq!(listed.collect::<Letters>(), *letters);
    }
    let is_detected = |(id, letter)| match Letter::get(id, &db) {
        Ok(found) => {
            assert_eq!(found.map(|found| found.contents).as_ref(), Some(letter));
            false
        }
        Err(_) => true,
    };
    letters.iter().filter(|one| is_detected(*one)).count() > 0 || listed.is_err()
}

#[test]
fn modified_moved_and_replayed_blocks_are_detected() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path();
    let (_, before) = write(path, "The first version");
    let (letters, now) = write(path, "The second version");
    assert!(!detects_error(path, &letters));

    let blocks = |bytes: &[u8]| bytes.len() / BLOCK_BYTES;
    let block = |number: usize| number * BLOCK_BYTES..(number + 1) * BLOCK_BYTES;
    let is_used = |number: &usize| now[block(*number)].iter().any(|byte| *byte != 0);
    let used = (HEADER_BLOCKS..blocks(&now)).filter(is_used);
    let used = fault_points(used, 3).collect::<Vec<_>>();
    let mut detected = [0; 3];
    for (at, &number) in used.iter().enumerate() {
        let mut changed = now.clone();
        changed[number * BLOCK_BYTES + at * 97 % BLOCK_BYTES] ^= 1;

        let mut moved = now.clone();
        let other = used[(at + 1) % used.len()];
        moved[block(number)].copy_from_slice(&now[block(other)]);
        moved[block(other)].copy_from_slice(&now[block(number)]);

        let mut put_back = now.clone();
        let earlier = if number < blocks(&before) {
            &before[block(number)]
        } else {
            &[0; BLOCK_BYTES]
        };
        put_back[block(number)].copy_from_slice(earlier);
        for (kind, bytes) in [changed, moved, put_back].iter().enumerate() {
            fs::write(path.join(FILE), bytes).unwrap();
            detected[kind] += usize::from(detects_error(path, &letters));
        }
    }
    // The others are in pages that are free.
    assert!(
        detected.iter().all(|count| *count > used.len() / 4),
        "{detected:?}"
    );
}
