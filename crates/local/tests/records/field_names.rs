//! Tests of the field-name dictionary, which stores each field name once per collection instead of in every document.

use std::sync::Barrier;
use std::{fs, thread};

use bonsaidb_core::connection::Connection;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::config::{Builder, StorageConfiguration};

use super::{Status, Ticket, data_file, open, push, ticket, tickets};

fn name_offsets(file: &[u8]) -> Vec<usize> {
    (0..file.len())
        .filter(|offset| file[*offset..].starts_with(b"long_description"))
        // The description of the type has it as a JSON string.
        .filter(|offset| !file[..*offset].ends_with(b"\""))
        .collect()
}

#[test]
fn the_dictionary_has_two_redundant_copies() {
    for copy in 0..2 {
        let folder = tempfile::tempdir().unwrap();
        let db = open::<Ticket>(folder.path());
        push(&db, 0..500);
        db.storage().close().unwrap();
        let mut file = fs::read(data_file(folder.path())).unwrap();
        let offsets = name_offsets(&file);
        assert_eq!(offsets.len(), 2);
        file[offsets[copy]] ^= 1;
        fs::write(data_file(folder.path()), file).unwrap();
        bonsaidb_maintenance::recover_database(StorageConfiguration::new(folder.path()), "default")
            .unwrap();
        let db = open::<Ticket>(folder.path());
        assert_eq!(tickets(&db), (0..500).map(ticket).collect::<Vec<_>>());
    }
}

#[test]
fn a_failed_transaction_leaves_no_names() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Ticket>(folder.path());
    push(&db, 0..1);
    let blocked = Ticket {
        status: Status::Blocked { by: 1 },
        ..ticket(1)
    };
    let closed = Ticket {
        status: Status::Closed { at: 2 },
        ..ticket(2)
    };
    Ticket::push_all([blocked.clone(), ticket(0)], &db).unwrap_err();
    closed.clone().push_into(&db).unwrap();
    blocked.clone().push_into(&db).unwrap();
    let expected = [ticket(0), closed, blocked];
    assert_eq!(tickets(&db), expected);
    db.storage().close().unwrap();
    assert_eq!(tickets(&open::<Ticket>(folder.path())), expected);
}

#[test]
fn concurrent_writers_add_different_names() {
    let statuses = [
        Status::Open,
        Status::Blocked { by: 1 },
        Status::Closed { at: 2 },
    ];
    let expected: Vec<_> = (0..)
        .zip(statuses)
        .map(|(number, status)| Ticket {
            status,
            ..ticket(number)
        })
        .collect();
    for _ in 0..20 {
        let folder = tempfile::tempdir().unwrap();
        let (db, start) = (&open::<Ticket>(folder.path()), &Barrier::new(3));
        thread::scope(|scope| {
            for ticket in &expected {
                scope.spawn(move || {
                    start.wait();
                    let id = ticket.clone().push_into(db).unwrap().header.id;
                    assert!(id <= 3, "a retry has left a gap");
                });
            }
        });
        let stored = tickets(db);
        assert!(expected.iter().all(|ticket| stored.contains(ticket)));
        db.storage().close().unwrap();
        assert_eq!(tickets(&open::<Ticket>(folder.path())), stored);
    }
}

#[test]
fn recovery_without_a_root_takes_the_latest_dictionary() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Ticket>(folder.path());
    push(&db, 0..500);
    db.storage().close().unwrap();
    let db = open::<Ticket>(folder.path());
    Ticket {
        status: Status::Closed { at: 2 },
        ..ticket(500)
    }
    .push_into(&db)
    .unwrap();
    let expected = tickets(&db);
    db.storage().close().unwrap();
    let mut file = fs::read(data_file(folder.path())).unwrap();
    // The header, the branches and the free lists.
    for page in file
        .chunks_mut(4_096)
        .filter(|page| [b'B', 2, 4].contains(&page[0]))
    {
        page.fill(0);
    }
    fs::write(data_file(folder.path()), file).unwrap();
    let recovered =
        bonsaidb_maintenance::recover_database(StorageConfiguration::new(folder.path()), "default");
    assert!(recovered.unwrap().is_uncertain);
    assert_eq!(tickets(&open::<Ticket>(folder.path())), expected);
}
