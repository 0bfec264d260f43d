//! A database file above 4 GiB, whose offsets fit no 32-bit integer. It needs 12 GB of disk, so only `.ci/platforms` runs it.

use std::fs;
use std::ops::Range;

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::Connection;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_testkit::disk::Random;
use serde::{Deserialize, Serialize};

const PHOTOS: u64 = 4_400;
const PHOTO_BYTES: usize = 1 << 20;

#[derive(PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "photos")]
#[index(number, unique)]
struct Photo {
    number: u64,
    pixels: Bytes,
}

/// Incompressible bytes. Each photo is another window of them, so a read at a wrong offset cannot pass.
struct Noise(Vec<u8>);

impl Noise {
    fn new() -> Self {
        let mut random = Random::new(1);
        let bytes = (0..2 * PHOTO_BYTES).map(|_| u8::try_from(random.below(256)).unwrap());
        Self(bytes.collect())
    }

    fn photo(&self, number: u64) -> Photo {
        let pixels = self.0[usize::try_from(number).unwrap()..][..PHOTO_BYTES]
            .to_vec()
            .into();
        Photo { number, pixels }
    }

    fn insert(&self, db: &Database, numbers: Range<u64>) {
        for number in numbers {
            self.photo(number)
                .insert_into(&number, db)
                .map_err(|failed| failed.error)
                .unwrap();
        }
    }

    fn assert_stored(&self, db: &Database, numbers: Range<u64>) {
        assert_eq!(Photo::all(db).count().unwrap(), numbers.end - numbers.start);
        for number in numbers {
            let stored = Photo::get(&number, db).unwrap().unwrap();
            assert!(stored.contents == self.photo(number), "photo {number}");
        }
    }
}

#[test]
fn a_file_above_4_gib_is_written_reopened_compacted_and_verified() {
    let folder = tempfile::tempdir().unwrap();
    let open = || Database::open::<Photo>(StorageConfiguration::new(folder.path())).unwrap();
    let length = || {
        fs::metadata(folder.path().join("default/data.btree"))
            .unwrap()
            .len()
    };
    let noise = Noise::new();
    noise.insert(&open(), 0..PHOTOS);
    let written = length();
    assert!(written > 4 << 30, "{written}");

    let db = open();
    noise.assert_stored(&db, 0..PHOTOS);
    for number in 0..200 {
        Photo::get(&number, &db)
            .unwrap()
            .unwrap()
            .delete(&db)
            .unwrap();
    }
    db.compact().unwrap();
    assert!((4 << 30..written).contains(&length()), "{}", length());
    noise.insert(&db, PHOTOS..PHOTOS + 10);
    drop(db);

    let db = open();
    noise.assert_stored(&db, 200..PHOTOS + 10);
    assert_eq!(db.verify().unwrap(), []);
}
