//! A page token is refused after a release in which its position has another meaning.

use bonsaidb_core::find::Findable;
use bonsaidb_core::key::Key;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::uuid::Uuid;
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

/// Sorts two documents of one release, and counts those after the first in the next release.
macro_rules! resume {
    ($values:expr, $before:ty => $after:ty $(, $($attribute:tt)*)?) => {{
        #[derive(Debug, Serialize, Deserialize, Collection)]
        #[collection(name = "rows")]
        struct Before {
            value: $before,
        }

        #[derive(Debug, Serialize, Deserialize, Collection)]
        #[collection(name = "rows" $(, $($attribute)*)?)]
        struct After {
            value: $after,
            added: Option<u8>,
        }

        impl From<Before> for After {
            fn from(before: Before) -> Self {
                let json = serde_json::to_value(before).unwrap();
                serde_json::from_value(json).unwrap()
            }
        }

        let folder = tempfile::tempdir().unwrap();
        let configuration = || StorageConfiguration::new(folder.path());
        let db = Database::open::<Before>(configuration()).unwrap();
        Before::push_all($values.map(|value| Before { value }), &db).unwrap();
        let page = Before::find(&db).order_by(|row| row.value).page(1, None);
        drop(db);
        let db = Database::open::<After>(configuration()).unwrap();
        let query = After::find(&db).order_by(|row| row.value);
        query.after(&page.unwrap().next).count()
    }};
}

#[derive(Clone, Debug, Serialize, Deserialize, Key)]
enum Size {
    Small,
    Large,
}

#[derive(Clone, Debug, Serialize, Deserialize, Key)]
enum Inserted {
    Tiny,
    Small,
    Large,
}

#[derive(Clone, Debug, Serialize, Deserialize, Key)]
enum Reordered {
    Large,
    Small,
}

/// No key, whatever it holds.
#[derive(Debug, Serialize, Deserialize)]
struct Wrapped<T>(T);

#[test]
fn an_unrelated_field_keeps_a_token() {
    assert_eq!(
        resume!([Size::Small, Size::Large], Size => Size).unwrap(),
        1
    );
}

#[test]
fn other_sort_keys_or_another_version_refuse_it() {
    let uuids = [1, 2].map(|number| Wrapped(Uuid::from_u128(number).to_string()));
    for resumed in [
        resume!([Size::Small, Size::Large], Size => Inserted),
        resume!([Size::Small, Size::Large], Size => Reordered),
        resume!(["a", "b"].map(String::from), String => Option<String>),
        resume!(uuids, Wrapped<String> => Wrapped<Uuid>),
        resume!([1, 2], u8 => u8, previous = [Before]),
    ] {
        let message = resumed.unwrap_err().to_string();
        assert!(message.contains("not a token of this query"), "{message}");
    }
}
