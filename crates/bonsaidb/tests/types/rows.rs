//! Each kind of change, as an older program meets it: after a rollback, and as the client of a newer server.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::SystemTime;

use bonsaidb::client::BlockingRemoteDatabase;
use bonsaidb::local::Consequence;
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize, Serializer};
use tempfile::TempDir;

use super::programs::{Served, open, refused};

/// A database that programs use in turn.
trait Site {
    type Handle: Connection;
    const IS_SERVER: bool;
    fn run<S: Schema>(&self) -> Self::Handle;
}

impl Site for TempDir {
    type Handle = Database;
    const IS_SERVER: bool = false;
    fn run<S: Schema>(&self) -> Database {
        open::<S>(self)
    }
}

impl Site for Served {
    type Handle = BlockingRemoteDatabase;
    const IS_SERVER: bool = true;
    fn run<S: Schema>(&self) -> BlockingRemoteDatabase {
        self.client::<S>()
    }
}

/// Returns a folder that two releases have opened.
fn upgraded<First: Schema, Second: Schema>() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    drop(open::<First>(&folder));
    drop(open::<Second>(&folder));
    folder
}

macro_rules! releases {
    ($($name:ident $([$($option:tt)*])? { $($field:tt)* })*) => {$(
        #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Collection)]
        #[collection(name = "people" $(, $($option)*)?)]
        struct $name { calls: u8, $($field)* }
    )*};
}

macro_rules! enums {
    ($($name:ident { $($variant:tt)* })*) => {$(
        #[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
        enum $name { #[default] $($variant)* }
    )*};
}

fn first<C: SerializedCollection<PrimaryKey = u64>>(db: &impl Connection) -> C::Contents {
    C::get(&1, db).unwrap().unwrap().contents
}

fn next_number() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

releases! {
    Plain { until: Option<SystemTime> }
    Added {
        #[expires] until: Option<SystemTime>,
        color: Option<u8>,
        #[serde(default)] score: u8,
        #[serde(default = "next_number")] ticket: u64,
    }
    Required { until: Option<SystemTime>, rank: u8 }
    Converted [previous = [Plain]] {}
}

impl From<Plain> for Converted {
    fn from(Plain { calls, .. }: Plain) -> Self {
        Self { calls: calls * 10 }
    }
}

/// Adds 3 to the calls of document 1: by a whole write, a field update, and a filter.
fn write_as_plain(db: &impl Connection) {
    let mut whole = Plain::get(&1, db).unwrap().unwrap();
    whole.contents.calls += 1;
    whole.update(db).unwrap();
    Plain::update_fields(&1, db, |p| p.calls.increment(1)).unwrap();
    let found = Plain::find(db).filter(|p| p.calls.eq(2));
    assert_eq!(found.update(|p| p.calls.increment(1)).unwrap(), 1);
}

#[test]
fn optional_and_defaulted_fields_are_kept_and_only_the_newer_program_expires() {
    fn check<S: Site>(site: &S) {
        let new = Added {
            color: Some(4),
            score: 5,
            ..Added::default()
        };
        new.clone().insert_into(&1, &site.run::<Added>()).unwrap();
        let old = site.run::<Plain>();
        write_as_plain(&old);
        for until in [None, Some(SystemTime::UNIX_EPOCH)] {
            Plain { calls: 0, until }.push_into(&old).unwrap();
        }
        assert_eq!(Plain::get(&3, &old).unwrap().is_none(), S::IS_SERVER);
        drop(old);
        let read = || Added::all(&site.run::<Added>()).query().unwrap();
        let all = read();
        assert_eq!((all.len(), &all), (2, &read()));
        assert_eq!(all[0].contents, Added { calls: 3, ..new });
    }
    check(&upgraded::<Plain, Added>());
    check(&Served::with::<Added>());
}

/// Regression: the client read another value each time.
#[test]
fn a_newer_client_reads_no_generated_default_that_its_server_has_not_stored() {
    let server = Served::with::<Plain>();
    let (old, new) = (server.client::<Plain>(), server.client::<Added>());
    Added::default().push_into(&new).unwrap();
    Plain::default().push_into(&old).unwrap();
    assert_eq!(first::<Added>(&new), Added::default());
    refused("`ticket`", Added::get(&2, &new));
    refused("`ticket`", Added::find(&new).documents());
}

#[test]
fn a_required_field_is_kept_and_a_document_without_it_is_an_error() {
    fn check<S: Site>(site: &S) {
        let new = Required {
            rank: 4,
            ..Required::default()
        };
        new.insert_into(&1, &site.run::<Required>()).unwrap();
        write_as_plain(&site.run::<Plain>());
        let inserted = Plain::default().insert_into(&2, &site.run::<Plain>());
        assert_eq!(inserted.is_err(), S::IS_SERVER);
        let db = site.run::<Required>();
        assert_eq!(first::<Required>(&db).rank, 4);
        assert_eq!(Required::get(&2, &db).is_ok(), S::IS_SERVER);
    }
    check(&upgraded::<Plain, Required>());
    check(&Served::with::<Required>());
}

#[test]
fn a_removed_field_stays_stored_and_only_a_server_refuses_its_name() {
    fn check<S: Site>(site: &S) {
        let old = Required {
            rank: 4,
            ..Required::default()
        };
        old.insert_into(&1, &site.run::<Required>()).unwrap();
        write_as_plain(&site.run::<Plain>());
        let db = site.run::<Required>();
        assert_eq!(first::<Required>(&db).rank, 4);
        let found = Required::find(&db).filter(|p| p.rank.eq(4)).count();
        let updated = Required::update_fields(&1, &db, |p| p.rank.set(5));
        if S::IS_SERVER {
            refused("`rank`", found);
            refused("`rank`", updated);
        } else {
            assert_eq!((found.unwrap(), updated.unwrap().contents.rank), (1, 5));
        }
        drop(db);
        Plain::default().push_into(&site.run::<Plain>()).unwrap();
        Required::get(&2, &site.run::<Required>()).unwrap_err();
    }
    check(&upgraded::<Required, Plain>());
    check(&Served::with::<Plain>());
}

#[test]
fn a_document_of_a_new_version_is_neither_read_nor_changed() {
    fn check(site: &impl Site) {
        let new = Converted { calls: 50 };
        new.insert_into(&1, &site.run::<Converted>()).unwrap();
        let db = site.run::<Plain>();
        let find = || Plain::find(&db);
        Plain::get(&1, &db).unwrap_err();
        refused("version 2", Plain::default().overwrite_into(&1, &db));
        refused("version 2", find().update(|p| p.calls.set(1)));
        find().sum(|p| p.calls).unwrap_err();
        find().filter(|p| p.calls.gt(9)).count().unwrap_err();
        find().filter(|p| p.calls.gt(9)).delete().unwrap_err();
        Plain::default().insert_into(&2, &db).unwrap();
        drop(db);
        assert_eq!(first::<Converted>(&site.run::<Converted>()).calls, 50);
    }
    check(&Served::with::<Converted>());
    let folder = upgraded::<Plain, Converted>();
    check(&folder);
    // Nor does it stop a fill.
    Added::get(&2, &open::<Added>(&folder)).unwrap().unwrap();
}

enums! {
    Few { Open, Spam }
    Many { Open, #[serde(alias = "Spam")] Junk, Waiting }
    Caught { Friend, #[serde(other)] Other }
    Kind { Friend, Family, #[serde(other)] Other }
}

releases! {
    Narrow { age: u8, state: Few, kind: Caught }
    Wide { age: Option<u64>, state: Many, kind: Kind }
    Textual { age: String }
}

fn wide(age: Option<u64>, state: Many, kind: Kind) -> Wide {
    Wide {
        calls: 0,
        age,
        state,
        kind,
    }
}

#[test]
fn a_wider_value_is_an_error_and_is_compared_by_value() {
    fn check<S: Site>(site: &S) {
        let all = [Some(7), Some(300), None].map(|age| wide(age, Many::Open, Kind::Friend));
        Wide::push_all(all, &site.run::<Wide>()).unwrap();
        let db = site.run::<Narrow>();
        assert_eq!(first::<Narrow>(&db).age, 7);
        for id in [2, 3] {
            Narrow::get(&id, &db).unwrap_err();
            Narrow::update_fields(&id, &db, |p| p.calls.set(1)).unwrap_err();
        }
        let find = || Narrow::find(&db);
        let counts = [
            find().filter(|p| p.age.gt(100)).count(),
            find().filter(|p| p.age.lt(100)).count(),
        ];
        for count in counts {
            // The program itself may have to decode the value.
            assert!(count.map_or(!S::IS_SERVER, |count| count == 1));
        }
    }
    check(&upgraded::<Narrow, Wide>());
    check(&Served::with::<Wide>());
}

#[test]
fn a_new_or_renamed_variant_is_an_error_or_is_caught_and_not_overwritten() {
    fn check(site: &impl Site) {
        let all = [
            wide(Some(1), Many::Open, Kind::Family),
            wide(Some(1), Many::Junk, Kind::Friend),
            wide(Some(1), Many::Waiting, Kind::Friend),
        ];
        Wide::push_all(all, &site.run::<Wide>()).unwrap();
        let db = site.run::<Narrow>();
        Narrow::get(&2, &db).unwrap_err();
        Narrow::get(&3, &db).unwrap_err();
        let mut caught = Narrow::get(&1, &db).unwrap().unwrap();
        assert_eq!(caught.contents.kind, Caught::Other);
        refused("kind.Family", caught.update(&db));
        let spam = Narrow::update_fields(&1, &db, |p| p.state.set(Few::Spam));
        refused("state.Spam", spam);
        Narrow::update_fields(&1, &db, |p| p.calls.set(1)).unwrap();
        drop(db);
        assert_eq!(first::<Wide>(&site.run::<Wide>()).kind, Kind::Family);
    }
    check(&upgraded::<Narrow, Wide>());
    check(&Served::with::<Wide>());
}

#[test]
fn a_server_refuses_what_its_narrower_type_cannot_hold() {
    let server = Served::with::<Narrow>();
    let (db, fitting) = (
        server.client::<Wide>(),
        wide(Some(7), Many::Open, Kind::Friend),
    );
    fitting.clone().insert_into(&1, &db).unwrap();
    for (age, state) in [(300, Many::Open), (7, Many::Waiting)] {
        let other = wide(Some(age), state, Kind::Friend);
        other.clone().push_into(&db).unwrap_err();
        other.overwrite_into(&1, &db).unwrap_err();
    }
    let find = || Wide::find(&db);
    find().update(|p| p.age.set(Some(300))).unwrap_err();
    find().update(|p| p.age.set(None)).unwrap_err();
    refused("Waiting", find().update(|p| p.state.set(Many::Waiting)));
    assert_eq!(first::<Wide>(&db), fitting);

    let db = server.client::<Textual>();
    Textual::default().overwrite_into(&1, &db).unwrap_err();
    refused("`age`", Textual::find(&db).update(|p| p.age.set("7")));
    refused(
        "`age`",
        Textual::find(&db).filter(|p| p.age.ne("7")).count(),
    );
}

#[test]
fn a_narrower_type_reports_its_errors_and_a_rollback_reads_them() {
    let folder = tempfile::tempdir().unwrap();
    let large = wide(Some(300), Many::Open, Kind::Friend);
    large.clone().push_into(&open::<Wide>(&folder)).unwrap();
    let is_reported = |db: &Database| {
        let changes = db.schema_changes().unwrap();
        changes.iter().any(|one| {
            one.field.as_deref() == Some("age") && one.consequence == Consequence::Unreadable
        })
    };
    let db = open::<Narrow>(&folder);
    assert!(is_reported(&db) && Narrow::get(&1, &db).is_err());
    let caught = db.schema_changes().unwrap().pop().unwrap();
    assert_eq!(caught.field.as_deref(), Some("kind.Family"));
    assert_eq!(caught.consequence, Consequence::Warning);
    drop(db);
    let db = open::<Textual>(&folder);
    assert!(is_reported(&db) && Textual::get(&1, &db).is_err());
    drop(db);
    assert_eq!(first::<Wide>(&open::<Wide>(&folder)), large);
}

/// Regression: a client, or a rollback, took seconds for milliseconds.
#[test]
fn a_value_of_another_with_is_not_read() {
    #[allow(clippy::trivially_copy_pass_by_ref)] // serde's signature
    fn times<const FACTOR: u64, S: Serializer>(value: &u64, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_u64(value * FACTOR)
    }
    releases! {
        Millis { #[serde(serialize_with = "times::<1000, _>")] time: u64 }
        Seconds { #[serde(serialize_with = "times::<1, _>")] time: u64 }
    }
    fn check<S: Site>(site: &S) {
        let new = Seconds::default();
        new.insert_into(&1, &site.run::<Seconds>()).unwrap();
        let db = site.run::<Millis>();
        refused("`time`", Millis::get(&1, &db));
        refused("`time`", Millis::find(&db).update(|p| p.time.set(1)));
        if S::IS_SERVER {
            refused("`time`", Millis::default().push_into(&db));
        }
        assert_eq!(Millis::find(&db).update(|p| p.calls.set(1)).unwrap(), 1);
        drop(db);
        // After a rollback has written, any document may have its `with`.
        let read = Seconds::get(&1, &site.run::<Seconds>());
        assert_eq!(read.is_ok(), S::IS_SERVER);
    }
    check(&upgraded::<Millis, Seconds>());
    check(&Served::with::<Seconds>());
}

#[test]
fn a_whole_write_does_not_replace_a_renamed_field() {
    releases! {
        Renamed { #[serde(alias = "until")] end: Option<SystemTime> }
    }
    fn check(site: &impl Site) {
        let end = Some(SystemTime::UNIX_EPOCH);
        let new = Renamed { calls: 0, end };
        new.insert_into(&1, &site.run::<Renamed>()).unwrap();
        let overwritten = Plain::default().overwrite_into(&1, &site.run::<Plain>());
        refused("end", overwritten);
    }
    check(&upgraded::<Plain, Renamed>());
    check(&Served::with::<Renamed>());
}

#[test]
fn a_field_update_keeps_what_no_description_shows() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    #[serde(tag = "by")]
    enum Before {
        Call { tel: Option<u8> },
    }
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    #[serde(tag = "by")]
    enum After {
        Call { phone: Option<u8> },
    }
    releases! {
        Old { contact: Option<Before> }
        New { contact: Option<After> }
    }
    fn check(site: &impl Site) {
        let contact = Some(After::Call { phone: Some(5) });
        let new = New { calls: 0, contact };
        new.clone().insert_into(&1, &site.run::<New>()).unwrap();
        let updated = Old::find(&site.run::<Old>()).update(|p| p.calls.set(1));
        assert_eq!(updated.unwrap(), 1);
        assert_eq!(first::<New>(&site.run::<New>()), New { calls: 1, ..new });
    }
    check(&Served::with::<New>());
    let folder = upgraded::<Old, New>();
    check(&folder);
    assert_eq!(open::<Old>(&folder).schema_changes().unwrap(), []);
}
