//! Regression: a path in `removed` that matched nothing erased nothing, and nobody was told.

use bonsaidb_core::Error;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_core::serialization::DefaultFormat;
use bonsaidb_local::Consequence::Warning;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use super::opening::{changes, open, write, written_by};

macro_rules! release {
    ($name:ident [$($path:literal),*] { $($field:tt)* }) => {
        #[derive(Debug, Default, Serialize, Deserialize, Collection)]
        #[collection(name = "people", removed = [$($path),*])]
        struct $name { $($field)* }
    };
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Flat {
    floor: u8,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct House {}

release!(First [] { tel: String, fax: u32, home: Flat });
release!(Right ["tel"] { fax: u32, home: Flat });
release!(WithoutFax ["tel"] { home: Flat });

fn warnings<S: Schema>(folder: &TempDir) -> Vec<String> {
    let changes = changes::<S>(folder).into_iter();
    let warnings = changes.filter(|change| change.consequence == Warning);
    warnings.map(|change| change.to_string()).collect()
}

#[test]
fn a_path_that_matches_nothing_is_reported_with_the_nearest() {
    #[track_caller]
    fn check<S: Schema>(path: &str) {
        let folder = written_by::<First>();
        for _ in 0..2 {
            let (found, remedy) = (warnings::<S>(&folder), format!("removed = [\"{path}\"]"));
            assert!(
                matches!(&*found, [only] if only.contains(&remedy)),
                "{found:?}"
            );
        }
    }
    release!(Misspelt ["tell"] { home: Flat });
    release!(Short ["floor"] { tel: String, home: House });
    release!(FormerName ["home.floor"] { #[serde(alias = "home")] address: House });
    release!(BelowUnknown ["home.floor"] { tel: String, fax: u32 });
    check::<Misspelt>("tel");
    check::<Short>("home.floor");
    check::<FormerName>("address.floor");
    check::<BelowUnknown>("home");
}

#[test]
fn a_right_path_is_not_reported_in_a_new_database_or_after_the_erasure() {
    let old = written_by::<First>();
    assert_eq!(warnings::<Right>(&old), [""; 0]);
    Right::migrate(&open::<Right>(&old).unwrap()).run().unwrap();
    for folder in [old, written_by::<Right>()] {
        assert_eq!(changes::<Right>(&folder), []);
        write::<WithoutFax>(&folder);
        assert_eq!(warnings::<WithoutFax>(&folder), [""; 0]);
    }
}

#[test]
fn another_format_cannot_erase_fields() {
    type Other = DefaultFormat;

    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "people", serialization = Other, removed = ["tel"])]
    struct Custom;

    assert!(matches!(Custom::schematic(), Err(Error::Unsupported(_))));
}
