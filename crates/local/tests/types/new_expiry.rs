//! A release that adds `#[expires]`. With `#[serde(default)]`, which is 1970, it used to delete all documents.

use std::time::{Duration, SystemTime};

use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_local::Consequence::{Refused, Warning};
use bonsaidb_local::{Consequence, SchemaChangeKind};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use super::opening::{changes, open, write, written_by};

const YEAR: Duration = Duration::from_secs(365 * 86_400);

const fn long_ago() -> SystemTime {
    SystemTime::UNIX_EPOCH
}

macro_rules! releases {
    ($($(#[$meta:meta])* $name:ident { $($fields:tt)* })*) => {$(
        #[derive(Debug, Serialize, Deserialize, Collection)]
        #[collection(name = "accounts")]
        $(#[$meta])*
        pub struct $name { $($fields)* }
    )*};
}

releases! {
    #[derive(Default)] Before {}
    ByDefault { #[serde(default)] #[expires(after = YEAR)] last_seen: Timestamp }
    ByFunction { #[serde(default = "long_ago")] #[expires(after = YEAR)] last_seen: SystemTime }
    #[derive(Default)] #[serde(default, rename_all = "camelCase")]
    ByContainer { #[expires(after = YEAR)] last_seen: Timestamp }
    AtOnce { #[serde(default = "SystemTime::now")] #[expires] last_seen: SystemTime }
    FromNow { #[serde(default = "SystemTime::now")] #[expires(after = YEAR)] last_seen: SystemTime }
    Optional { #[serde(default)] #[expires(after = YEAR)] last_seen: Option<SystemTime> }
    #[derive(Default)] Unmarked { #[serde(default)] last_seen: Timestamp }
}

fn expiry<S: Schema>(folder: &TempDir) -> Option<Consequence> {
    let mut changes = changes::<S>(folder).into_iter();
    let change = changes.find(|change| change.kind == SchemaChangeKind::Expiry);
    change.map(|change| change.consequence)
}

#[test]
fn a_default_that_has_expired_is_refused() {
    let folder = written_by::<Before>();
    assert_eq!(expiry::<ByDefault>(&folder), Some(Refused));
    assert_eq!(expiry::<ByFunction>(&folder), Some(Refused));
    assert_eq!(expiry::<AtOnce>(&folder), Some(Refused));
    let refused = changes::<ByContainer>(&folder);
    assert_eq!(refused[0].field.as_deref(), Some("lastSeen"));
    let db = open::<Before>(&folder).unwrap();
    assert_eq!(Before::all(&db).count().unwrap(), 1);
}

#[test]
fn it_is_refused_for_a_field_that_an_earlier_release_has_added() {
    let folder = written_by::<Before>();
    write::<Unmarked>(&folder);
    assert_eq!(expiry::<ByDefault>(&folder), Some(Refused));
}

#[test]
fn it_is_refused_after_a_rollback_has_written() {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(expiry::<ByFunction>(&folder), None);
    write::<Before>(&folder);
    assert_eq!(expiry::<ByFunction>(&folder), Some(Refused));
}

#[test]
fn any_other_is_reported_once() {
    fn check<S: Schema>(folder: &TempDir) {
        assert_eq!(expiry::<S>(folder), Some(Warning));
        assert_eq!(expiry::<S>(folder), None);
        let db = open::<Before>(folder).unwrap();
        assert_eq!(Before::all(&db).count().unwrap(), 1);
    }
    check::<FromNow>(&written_by::<Before>());
    check::<Optional>(&written_by::<Before>());
    check::<ByFunction>(&written_by::<Unmarked>());
}

/// Regression: these writes succeeded, and the document was gone.
#[test]
#[cfg(feature = "full")]
fn raw_bytes_and_json_that_omit_the_field_are_refused() {
    use bonsaidb_core::Error;
    use bonsaidb_core::transaction::Transaction;

    fn check<S: Schema>(is_accepted: bool) {
        let folder = tempfile::tempdir().unwrap();
        let (db, name) = (open::<S>(&folder).unwrap(), Before::collection_name());
        let live = FromNow {
            last_seen: SystemTime::now() + YEAR,
        };
        let live = live.push_into(&db).unwrap().to_document().unwrap().header;
        let json = S::schematic().unwrap().collection(&name).unwrap().json;
        let from_json = json.unwrap().read(b"{}").unwrap().contents;
        for contents in [
            <Before as SerializedCollection>::serialize(&Before {}).unwrap(),
            from_json,
        ] {
            let writes = [
                Transaction::insert(name.clone(), None, contents.clone()),
                Transaction::overwrite(name.clone(), live.id.clone(), contents),
            ];
            for write in writes {
                match write.apply(&db) {
                    Err(Error::InvalidDocument { reason, .. }) if !is_accepted => {
                        assert!(reason.contains("`last_seen`"), "{reason}");
                    }
                    other => assert!(is_accepted && other.is_ok(), "{other:?}"),
                }
            }
        }
        let last_seen = long_ago() + YEAR;
        FromNow { last_seen }.push_into(&db).unwrap();
    }
    check::<ByFunction>(false);
    check::<AtOnce>(false);
    check::<FromNow>(true);
}

#[test]
fn the_other_indexes_that_it_rebuilds_are_listed() {
    releases! {
        #[derive(Default)] #[index(number)] Lasting { number: u8 }
        #[index(number)] Expiring { number: u8, #[expires] until: Option<SystemTime> }
    }
    let changes = changes::<Expiring>(&written_by::<Lasting>());
    let texts: Vec<_> = changes.iter().map(ToString::to_string).collect();
    assert!(
        texts.concat().contains("`by-number` has changed"),
        "{texts:?}"
    );
}
