//! Tests that legacy database files (formats 1 to 3, written by redb) are readable, and that their first commit
//! converts them.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use bonsaidb_store::{DiskFolder, LogIndex, Options};

use crate::support::{get, index, open_in, open_with, put};

/// Replaces the file of the database `test` by one with these rows: the number of a table, a key and a value.
pub fn write(folder: &Path, rows: impl IntoIterator<Item = (u32, Vec<u8>, Vec<u8>)>) {
    let path = folder.join("test/data.redb");
    fs::create_dir_all(folder.join("test")).unwrap();
    fs::write(&path, []).unwrap();
    let file = redb::Database::create(path).unwrap();
    let transaction = file.begin_write().unwrap();
    let mut table = transaction
        .open_table(redb::TableDefinition::<&[u8], &[u8]>::new("rows"))
        .unwrap();
    for (number, key, value) in rows {
        let key = [&number.to_be_bytes()[..], &key].concat();
        let checksum = crc32fast::hash(&[&key[..], &value].concat());
        table
            .insert(
                &key[..],
                &[&checksum.to_le_bytes()[..], &value].concat()[..],
            )
            .unwrap();
    }
    drop(table);
    transaction.commit().unwrap();
}

/// The first format had no WAL. The values make pages of all sizes, and three levels.
#[test]
fn a_format_1_file_opens_and_gets_a_wal() {
    let temporary = tempfile::tempdir().unwrap();
    let own = [
        (0, "format", &1_u32.to_be_bytes()[..]),
        (0, "applied", &7_u64.to_be_bytes()),
        (0, "next-table", &17_u32.to_be_bytes()),
        (1, "things", &16_u32.to_be_bytes()),
    ];
    let own = own.map(|(table, key, value)| (table, key.into(), value.to_vec()));
    let things = || {
        (0..600_u32).map(|number| {
            (
                16,
                number.to_be_bytes().to_vec(),
                number.to_le_bytes().repeat(1 << (number % 15)),
            )
        })
    };
    write(temporary.path(), own.into_iter().chain(things()));

    let disk = || Arc::new(DiskFolder::new(temporary.path()));
    for read_only in [true, false, false] {
        let (store, database) =
            open_with(&disk(), Options::default().read_only(read_only)).unwrap();
        let table = database.table("things").unwrap();
        assert!(
            things()
                .all(|(_, key, value)| get(&database, table, &key).as_deref() == Some(&value[..]))
        );
        assert!(database.verify().unwrap().is_sound());
        if !read_only {
            put(&database, table, b"b", &vec![2; 100_000]);
        }
        store.close().unwrap();
        assert_eq!(
            fs::read(temporary.path().join("test/data.redb"))
                .unwrap()
                .starts_with(b"redb"),
            read_only
        );
    }
    let (_store, database) = open_in(&disk()).unwrap();
    assert_eq!(index(&database), LogIndex::from(2));
}
