//! Each kind of change of a type, through a rolling update of two nodes in which the leadership goes back and forth.

use std::sync::atomic::{AtomicU64, Ordering};

use bonsaidb_cluster::Mode;
use bonsaidb_core::Error;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::find::{Findable, UpdateFields};
use bonsaidb_core::key::Key;
use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_local::config::Builder;
use bonsaidb_local::{Database, SchemaChangeKind};
use serde::{Deserialize, Serialize};

use crate::machines::{Machine, run, until, wait};

pub fn next_number() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

const LATE: Timestamp = Timestamp {
    seconds: 1 << 36,
    nanos: 0,
};

macro_rules! enums {
    ($($name:ident { $($variants:tt)* })*) => {$(
        #[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, Key)]
        pub enum $name { $($variants)* }
    )*};
}

enums! {
    Two { Open, Done }
    Three { Open, Waiting, Done }
    Merged { #[serde(alias = "Open")] Done }
    Catching { Open, #[serde(other)] Other }
}

/// Returns the letter of a result in the table.
fn letter<T>(result: Result<T, impl Into<Error>>) -> char {
    match result.map_err(Into::into) {
        Ok(_) => '.',
        Err(Error::NewerDocument(_)) => 'N',
        Err(error) if error.is_unavailable() => 'U',
        Err(Error::InvalidDocument { .. }) => 'E',
        Err(error) if error.is_serialization() => 'E',
        Err(error) => panic!("{error:?}"),
    }
}

struct Row {
    name: &'static str,
    seed: fn(&Database),
    probe: fn(&Database, &Database, u64) -> String,
    expected: [&'static str; 4],
}

/// Defines a collection for each row, and the two releases that have all of them.
macro_rules! rows {
    ($(
        $row:ident $name:literal:
        { $($old:ident: $old_type:ty = $old_value:expr)? } => $([$($option:tt)*])?
        { $($(#[$meta:meta])* $new:ident: $new_type:ty = $new_value:expr)? },
        |$fields:ident| $filter:expr, $expected:expr;
    )*) => {
        $(mod $row {
            use super::*;

            #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
            #[collection(name = $name)]
            pub struct Old { pub n: u8, $(pub $old: $old_type)? }

            #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
            #[collection(name = $name $(, $($option)*)?)]
            pub struct New { pub n: u8, $($(#[$meta])* pub $new: $new_type)? }

            const OLD: Old = Old { n: 0, $($old: $old_value)? };
            const NEW: New = New { n: 0, $($new: $new_value)? };

            pub fn seed(db: &Database) {
                OLD.insert_into(&0, db).unwrap();
            }

            pub fn probe(old: &Database, new: &Database, id: u64) -> String {
                let get = |id| New::get(&id, new).map(|one| one.map(|one| one.contents));
                let inserted = [OLD.insert_into(&id, old).map(drop).map_err(Error::from),
                    NEW.insert_into(&(id + 1), new).map(drop).map_err(Error::from)];
                let mut letters = String::from_iter(inserted.map(letter));
                letters.push(letter(get(0)));
                assert_eq!(get(id).ok(), get(id).ok(), "{}", $name);
                letters.push(' ');
                let before = get(id + 1);
                match Old::get(&(id + 1), old).transpose() {
                    Some(found) => letters.extend([
                        letter(found.and_then(|mut one| {
                            one.contents.n = 1;
                            one.update(old)
                        })),
                        letter(Old::update_fields(&(id + 1), old, |one| one.n.set(2))),
                    ]),
                    None => letters.push_str("--"),
                }
                if let Ok(Some(before)) = before {
                    let mut after = get(id + 1).unwrap().unwrap();
                    after.n = 0;
                    assert_eq!([before, after], [NEW; 2], "{}", $name);
                }
                letters.push(' ');
                match Old::find(old).filter(|$fields| $filter).count() {
                    Ok(count) => letters + &count.to_string(),
                    failed => letters + &letter(failed).to_string(),
                }
            }
        })*

        #[derive(Schema)]
        #[schema(name = "rows", collections = [$($row::Old),*])]
        struct Before;

        #[derive(Schema)]
        #[schema(name = "rows", collections = [$($row::New),*])]
        struct After;

        const ROWS: &[Row] = &[$(
            Row { name: $name, seed: $row::seed, probe: $row::probe, expected: $expected }
        ),*];
    };
}

// A row has the old and the new field, a filter of the old node, and four columns: what the opening of the new node reports, and
// the results while the old node leads, then the new one, and then the old one again.
//
// The results are of:
// - an insert by the old node, one by the new node, and the new node's read of an old document;
// - the old node's whole write and field update of the new document, which must keep the field;
// - the filter, as its count.
//
// `.` works, `N` is `NewerDocument`, `E` does not fit the type, `U` is unavailable, and `-` has no document.
rows! {
    optional "optional": {} => { x: Option<u8> = Some(1) },
        |one| one.n.eq(0), ["", "... .. 2", "... .. 3", "... .. 4"];
    computed "computed": {} => { #[serde(default = "next_number")] x: u64 = 0 },
        |one| one.n.eq(0), ["Rewrite", "..U .. 2", "... .. 3", "..U .. 4"];
    required "required": {} => { x: u8 = 1 },
        |one| one.n.eq(0), ["Unreadable", "..E .. 2", "E.E .. 2", "..E .. 3"];
    expiring "expiring": {} => { #[expires] x: Option<Timestamp> = Some(LATE) },
        |one| one.n.eq(0), ["Warning IndexBuilt", "... .. 2", "... .. 3", "... .. 4"];
    removed "removed": { x: Option<u8> = Some(1) } => {},
        |one| one.x.is_some(), ["Information", "... .. 2", "... .. 3", "... .. 4"];
    removed_required "removed-required": { x: u8 = 1 } => {},
        |one| one.x.eq(1), ["Information", ".E. -- 2", "... EN E", ".E. -- E"];
    renamed "renamed": { x: Option<u8> = Some(1) } =>
        { #[serde(alias = "x")] y: Option<u8> = Some(1) },
        |one| one.x.is_some(), ["", ".N. -- 2", "... NN N", ".N. -- N"];
    widened "widened": { x: u8 = 1 } => { x: u16 = 300 },
        |one| one.x.eq(1), ["", ".E. -- 2", "... EN E", ".E. -- E"];
    narrowed "narrowed": { x: u16 = 300 } => { x: u8 = 1 },
        |one| one.x.eq(300), ["Unreadable", "..E .. 2", "E.E .. 2", "..E .. 3"];
    variant "variant": { x: Two = Two::Done } => { x: Three = Three::Waiting },
        |one| one.x.eq(Two::Done), ["", ".E. -- 2", "... EN E", ".E. -- E"];
    ordered "ordered": { x: Two = Two::Open } => { x: Three = Three::Done },
        |one| one.x.lt(Two::Done), ["", "... .. 2", "... .. N", "... .. N"];
    caught "caught": { x: Catching = Catching::Open } => { x: Two = Two::Done },
        |one| one.x.eq(Catching::Open), ["Unreadable", "... N. 2", "... N. 3", "... N. 4"];
    merged "merged": { x: Two = Two::Open } => { x: Merged = Merged::Done },
        |one| one.x.eq(Two::Open), ["", "... .. 2", "... .. N", "... .. N"];
    version "version": { x: u8 = 1 } => [previous = [Old]] { x: u8 = 100 },
        |one| one.x.eq(1), ["Information", ".E. -- 2", "... EN E", ".E. -- E"];
}

impl From<version::Old> for version::New {
    fn from(version::Old { n, x }: version::Old) -> Self {
        Self { n, x: x * 100 }
    }
}

/// Returns the consequences of the changes that the opening has found in a collection.
fn reported(db: &Database, name: &str) -> String {
    let changes = db.schema_changes().unwrap().into_iter();
    changes
        .filter(|one| (one.collection.as_ref()).is_some_and(|one| one.name.as_ref() == name))
        .map(|one| format!("{:?}", one.consequence))
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn each_change_works_or_is_refused_whichever_node_leads() {
    let machine = || Machine::with(|program| program.with_schema::<Before>().unwrap());
    let mut first = machine().bootstrap();
    run(first.node().set_mode(Mode::Leader)).unwrap();
    let db = first.storage.create_database::<Before>("rows", false);
    let old = db.map(|_| first.database::<Before>("rows")).unwrap();
    for row in ROWS {
        (row.seed)(&old);
    }
    let mut second = machine().join(&first);
    first.wait_converged();
    wait(|| version::Old::get(&0, &second.database::<Before>("rows")));

    let new = second.deploy::<After>("rows");
    let mut table: Vec<_> = ROWS
        .iter()
        .map(|row| vec![reported(&new, row.name)])
        .collect();
    for (leader, id) in [(&first, 10), (&second, 20), (&first, 30)] {
        leader.lead();
        // This waits for the fill of a leader that has one.
        drop(computed::New::get(&0, &new));
        for (row, found) in ROWS.iter().zip(&mut table) {
            found.push((row.probe)(&old, &new, id));
        }
    }
    let wrong = ROWS.iter().zip(table);
    let wrong = wrong.filter(|(row, found)| *found != row.expected);
    let wrong: Vec<_> = wrong.map(|(row, found)| (row.name, found)).collect();
    assert!(wrong.is_empty(), "{wrong:?}");

    let x = Some(Timestamp::default());
    expiring::New { n: 0, x }.insert_into(&1, &new).unwrap();
    assert!(expiring::Old::get(&1, &old).unwrap().is_some());

    // The update of the last node starts the expiry, fills what that node has inserted, and ends the refusals.
    let last = first.deploy::<After>("rows");
    let filled = wait(|| computed::New::get(&30, &new)).unwrap().contents;
    assert_eq!(
        computed::New::get(&30, &last).unwrap().unwrap().contents,
        filled
    );
    until(|| matches!(expiring::New::get(&1, &last), Ok(None)));
    widened::New { n: 0, x: 300 }.push_into(&new).unwrap();
    let converted = version::New::find(&new).filter(|one| one.x.eq(100));
    assert_eq!(converted.count().unwrap(), 5);
    a_removed_name_returns(&mut second);
}

fn a_removed_name_returns(follower: &mut Machine) {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "removed")]
    struct Reused {
        x: Option<u16>,
        n: u8,
    }
    #[derive(Schema)]
    #[schema(name = "rows", collections = [Reused])]
    struct Third;

    let db = follower.deploy::<Third>("rows");
    let mut changes = db.schema_changes().unwrap().into_iter();
    assert!(changes.any(|one| one.kind == SchemaChangeKind::FieldReused));
    let stored = wait(|| Reused::get(&0, &db)).unwrap();
    assert_eq!(stored.contents.x, Some(1));
}
