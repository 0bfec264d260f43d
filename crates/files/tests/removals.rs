//! A test that the removal of blocks is split by their size, since `keep_history` writes each removed one again.

use bonsaidb_core::connection::Connection;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_files::{BonsaiFiles, FileConfig, FilesSchema, Truncate};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};

/// Two full blocks are the most for one transaction. Each append starts a block, so the test needs no full ones.
struct LargeBlocks;

impl FileConfig for LargeBlocks {
    type Metadata = ();

    const BLOCK_SIZE: usize = 256 << 20;

    fn files_name() -> CollectionName {
        BonsaiFiles::files_name()
    }

    fn blocks_name() -> CollectionName {
        BonsaiFiles::blocks_name()
    }
}

/// Regression: with history, a file of 1 GiB exceeded the limit of a transaction, and could not be deleted.
#[test]
fn a_transaction_removes_at_most_half_of_its_limit() {
    let configuration = StorageConfiguration::default().memory_only();
    let db = Database::open::<FilesSchema<LargeBlocks>>(configuration).unwrap();
    let commits = || db.last_transaction_id().unwrap().unwrap();
    let file = LargeBlocks::build("long").create(&db).unwrap();
    for byte in 0..10 {
        file.append(&[byte]).unwrap();
    }
    let before = commits();
    file.truncate(5, Truncate::RemovingStart).unwrap();
    assert_eq!(commits() - before, 3);
    assert_eq!(
        file.contents().unwrap().into_vec().unwrap(),
        [5, 6, 7, 8, 9]
    );
    file.delete().unwrap();
    assert_eq!(commits() - before, 6);
    assert!(LargeBlocks::load("long", &db).unwrap().is_none());
}
