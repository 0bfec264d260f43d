//! The ids of deleted rows, which an import must not make available again.

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_transfer::import::{Import, SqliteFile};
use serde::{Deserialize, Serialize};

use super::support::{File, database};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "invoices")]
struct Invoice {
    total: u8,
}

/// Adds and deletes an invoice, and returns its id.
fn spend_id(database: &Database) -> u64 {
    let invoice = Invoice { total: 1 }.push_into(database).unwrap();
    invoice.delete(database).unwrap();
    invoice.header.id
}

fn import(file: &File, options: &Import, database: Database) -> Database {
    drop(
        SqliteFile::open(&file.path)
            .unwrap()
            .import(options, &database)
            .unwrap(),
    );
    database
}

#[test]
fn the_counter_of_autoincrement_is_kept() {
    let file = File::new();
    file.execute(
        "CREATE TABLE Invoices (id INTEGER PRIMARY KEY AUTOINCREMENT, total);
        INSERT INTO Invoices VALUES (5, 1), (600, 1); DELETE FROM Invoices WHERE id = 600",
    );
    assert_eq!(spend_id(&file.import::<Invoice>()), 601);
    assert_eq!(
        spend_id(&import(
            &file,
            &Import::new().renumber(),
            database::<Invoice>()
        )),
        2
    );

    let ahead = database::<Invoice>();
    Invoice { total: 1 }.insert_into(&900, &ahead).unwrap();
    assert_eq!(spend_id(&import(&file, &Import::new(), ahead)), 901);
}

#[test]
fn a_round_trip_keeps_the_counter() {
    let original = database::<Invoice>();
    assert_eq!([spend_id(&original), spend_id(&original)], [1, 2]);
    for file in File::both_exports(&original) {
        let again = File::export(&file.import::<Invoice>());
        assert_eq!(spend_id(&again.import::<Invoice>()), 3);
    }
}

#[test]
fn all_shards_continue_after_the_counter() {
    let sharded = || {
        database::<Invoice>()
            .storage()
            .create_sharded_database::<Invoice>("sharded", 3, false)
            .unwrap()
    };
    let original = sharded();
    let greatest = (0..60).map(|_| spend_id(&original)).max().unwrap();
    let copy = import(&File::export(&original), &Import::new(), sharded());
    assert!((0..60).all(|_| spend_id(&copy) > greatest));
}
