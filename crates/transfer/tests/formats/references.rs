//! Imports of documents that precede the targets of their references.

use std::ops::ControlFlow;

use bonsaidb_core::connection::LowLevelConnection;
use bonsaidb_core::permissions::bonsai::{BonsaiAction, DatabaseAction, DocumentAction};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::schema::{Collection, Schema};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::Database;
use bonsaidb_transfer::import::{Csv, Import, SqliteFile};
use bonsaidb_transfer::internal::remote;
use serde::{Deserialize, Serialize};

use super::support::{File, all, database, import};

/// More than two batches.
const PEOPLE: u64 = 2_500;

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "people")]
struct Person {
    #[references(Person)]
    mentor: Option<u64>,
    #[references(Team)]
    team: Option<u64>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "teams")]
struct Team {
    #[references(Person)]
    leaders: Vec<u64>,
}

#[derive(Debug, Schema)]
#[schema(name = "company", collections = [Person, Team])]
struct Company;

fn company() -> Database {
    let person = |id| Person {
        mentor: Some(id % PEOPLE + 1),
        team: Some(1),
    };
    let people =
        (1..=PEOPLE).map(|id| Operation::insert_serialized::<Person>(Some(&id), &person(id)));
    let team = Operation::insert_serialized::<Team>(
        Some(&1),
        &Team {
            leaders: vec![1, PEOPLE],
        },
    );
    let (company, operations) = (
        database::<Company>(),
        people.chain([team]).map(Result::unwrap).collect(),
    );
    company
        .apply_transaction(Transaction { operations })
        .unwrap();
    company
}

/// Returns people of whom only the first has references: these cells.
fn people(first: &str) -> Csv<impl std::io::Read> {
    let rows = (2..=PEOPLE)
        .map(|id| format!("{id},,"))
        .collect::<Vec<_>>()
        .join("\n");
    Csv::new(
        "people.csv",
        std::io::Cursor::new(format!("id,mentor,team\n1,{first}\n{rows}")),
    )
    .unwrap()
}

#[test]
fn cycles_come_back() {
    let original = company();
    for file in File::both_exports(&original) {
        let copy = file.import::<Company>();
        assert!(all::<Person>(&copy) == all::<Person>(&original));
        assert_eq!(all::<Team>(&copy), all::<Team>(&original));
    }
}

#[test]
fn a_cycle_is_checked_after_the_last_table() {
    let (file, copy) = (File::export(&company()), database::<Company>());
    file.execute("PRAGMA foreign_keys = OFF; UPDATE people SET team = 7 WHERE id = 2400");
    let run = || {
        SqliteFile::open(&file.path)
            .unwrap()
            .import(&Import::new().resume(), &copy)
    };
    for _ in 0..2 {
        let error = run().unwrap_err().to_string();
        assert!(
            error.contains("all rows are stored") && error.contains("2400"),
            "{error}"
        );
    }
    file.execute("INSERT INTO teams VALUES (7, '[]')");
    drop(run().unwrap());

    // No table can bring the target, so the row is refused.
    file.execute("UPDATE teams SET leaders = '[9999]' WHERE id = 7");
    let error = import::<Company>(&file.path).unwrap_err();
    assert!(error.starts_with("table `teams`: rowid 7"), "{error}");
}

#[test]
fn a_resumed_import_checks_what_an_earlier_run_has_deferred() {
    for (first, is_valid) in [("2500,", true), ("2501,", false)] {
        let company = database::<Company>();
        let run = |flow| {
            let server = |call: Vec<u8>| remote::serve(&company, "people", &call);
            Import::new()
                .resume()
                .run_remote(&mut people(first), &server, &mut |_| flow)
        };
        run(ControlFlow::Break(())).unwrap_err();
        assert_eq!(all::<Person>(&company).len(), 1_000);
        assert_eq!(run(ControlFlow::Continue(())).is_ok(), is_valid);
    }
}

#[test]
fn a_check_is_deferred_only_if_that_can_help_and_is_allowed() {
    let company = database::<Company>();
    let insert = BonsaiAction::Database(DatabaseAction::Document(DocumentAction::Insert));
    let clerk = company
        .with_effective_permissions(Permissions::from(Statement::for_any().allowing(&insert)))
        .unwrap();
    for (handle, first) in [(&company, ",1"), (&clerk, "2500,")] {
        let error = Import::new()
            .run(&mut people(first), handle, "people")
            .unwrap_err()
            .to_string();
        assert!(error.contains("refers to"), "{error}");
        assert_eq!(all::<Person>(&company), []);
    }
}
