//! An import into a collection whose full-text index is in use.

use bonsaidb_core::schema::Collection;
use bonsaidb_core::search::Searchable;
use bonsaidb_transfer::import::{ExtendedJson, Import};
use serde::{Deserialize, Serialize};

use super::support::database;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "posts")]
#[search(text)]
struct Post {
    text: String,
}

#[test]
fn imported_documents_are_found() {
    let db = database::<Post>();
    assert_eq!(Post::search(&db, "odd").count().unwrap(), 0);
    let lines = "{\"text\": \"odd\"}\n{\"text\": \"even\"}\n".repeat(600);
    Import::new()
        .run(
            &mut ExtendedJson::new("input", lines.as_bytes()),
            &db,
            "posts",
        )
        .unwrap();
    assert_eq!(Post::search(&db, "odd").count().unwrap(), 600);
    assert_eq!(db.verify().unwrap(), []);
}
