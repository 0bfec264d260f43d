//! Tests of conversions from a previous version that fail or panic: only that document is unreadable.

use std::num::ParseIntError;

use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::{Collection, CollectionName, Schematic, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "parts")]
struct PartV1 {
    count: String,
}

#[derive(Serialize, Deserialize)]
struct PartV2 {
    count: u32,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "parts", previous = [PartV1, PartV2])]
#[index(share)]
struct Part {
    share: u32,
}

impl TryFrom<PartV1> for PartV2 {
    type Error = ParseIntError;

    fn try_from(part: PartV1) -> Result<Self, ParseIntError> {
        part.count.parse().map(|count| Self { count })
    }
}

impl From<PartV2> for Part {
    fn from(part: PartV2) -> Self {
        let share = 100 / part.count;
        Self { share }
    }
}

#[test]
fn a_failed_conversion_names_its_document_and_the_cause() {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<PartV1>(StorageConfiguration::new(&folder)).unwrap();
    let parts = ["4", "many", "0"].map(|count| PartV1 {
        count: count.to_owned(),
    });
    PartV1::push_all(parts, &db).unwrap();
    drop(db);

    let db = Database::open::<Part>(StorageConfiguration::new(&folder)).unwrap();
    assert_eq!(Part::get(&1, &db).unwrap().unwrap().contents.share, 25);
    let index = Part::by_share(&db).query().unwrap_err().to_string();
    let migrated = Part::migrate(&db).run().unwrap();
    assert_eq!((migrated.converted, migrated.unreadable), (1, 2));
    let causes = [
        "1 to 2 failed: invalid digit",
        "2 to 3 failed: it panicked: attempt to divide",
    ];
    for ((id, listed), cause) in migrated.errors.into_iter().zip(causes) {
        let found = Part::find(&db).filter(|one| one.id().eq(id)).documents();
        for error in [listed, Part::get(&id, &db).unwrap_err(), found.unwrap_err()] {
            let text = error.to_string();
            assert!(
                text.contains(cause) && text.contains(&format!("document {id}")),
                "{text}"
            );
        }
    }
    assert!(index.contains(causes[0]), "{index}");
    let readable = Part::find(&db).skip_unreadable().documents().unwrap();
    assert_eq!(readable.len(), 1);
}

/// Regression: the database has no functions of such a type, and listed each document as unreadable.
#[test]
fn migrate_converts_a_collection_without_the_derive() {
    struct Parts;
    impl Collection for Parts {
        type PrimaryKey = u64;

        fn collection_name() -> CollectionName {
            Part::collection_name()
        }

        fn define_views(_: &mut Schematic) -> Result<(), bonsaidb_core::Error> {
            Ok(())
        }

        fn version() -> u16 {
            Part::version()
        }
    }
    impl SerializedCollection for Parts {
        type Contents = Part;
        type Format = <Part as SerializedCollection>::Format;

        fn format() -> Self::Format {
            Part::format()
        }
    }

    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<PartV1>(StorageConfiguration::new(&folder)).unwrap();
    let parts = ["4", "many", "5"].map(|count| PartV1 {
        count: count.to_owned(),
    });
    PartV1::push_all(parts, &db).unwrap();
    drop(db);
    let db = Database::open::<Parts>(StorageConfiguration::new(&folder)).unwrap();
    for counts in [(2, 0, 1), (0, 2, 1)] {
        let found = Parts::migrate(&db).run().unwrap();
        assert_eq!((found.converted, found.current, found.unreadable), counts);
        assert!(found.errors[0].1.to_string().contains("invalid digit"));
    }
    assert_eq!(Parts::get(&3, &db).unwrap().unwrap().contents.share, 20);
}
