//! A field with `#[expires]` whose default has expired. The inserts of an older client, and the documents of an earlier version,
//! would be deleted at once.

use bonsaidb::core::keyvalue::Timestamp;
use bonsaidb::core::schema::{Collection, SerializedCollection};
use serde::{Deserialize, Serialize};

use super::programs::{Served, open, refused};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "accounts")]
struct Old {
    number: u32,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "accounts")]
struct New {
    number: u32,
    #[serde(default)]
    #[expires]
    until: Timestamp,
}

#[test]
fn the_inserts_of_an_older_client_are_refused() {
    let served = Served::with::<New>();
    let inserted = Old { number: 1 }.push_into(&served.client::<Old>());
    refused("`until`", inserted.map_err(|failure| failure.error));
}

#[test]
fn a_conversion_to_the_default_fails_and_a_mended_one_reads_the_documents() {
    macro_rules! converted {
        ($name:ident, $time:expr) => {
            #[derive(Debug, Serialize, Deserialize, Collection)]
            #[collection(name = "accounts", previous = [Old])]
            struct $name {
                number: u32,
                #[expires]
                until: Timestamp,
            }

            impl From<Old> for $name {
                fn from(Old { number }: Old) -> Self {
                    let until = $time(number);
                    Self { number, until }
                }
            }
        };
    }
    converted!(Mistake, |_| Timestamp::default());
    converted!(Mended, |number| Timestamp {
        seconds: u64::from(number) * 1_000_000_000,
        nanos: 0
    });

    let folder = tempfile::tempdir().unwrap();
    Old::push_all([1, 9].map(|number| Old { number }), &open::<Old>(&folder)).unwrap();
    let db = open::<Mistake>(&folder);
    let error = Mistake::get(&2, &db).unwrap_err().to_string();
    assert!(error.contains("`until`"), "{error}");
    assert_eq!(Mistake::migrate(&db).run().unwrap().errors.len(), 2);
    drop(db);

    // A real time that has passed expires its document.
    let all = Mended::all(&open::<Mended>(&folder)).query().unwrap();
    assert!(all.iter().map(|one| one.contents.number).eq([9]));
}
