//! Tests of a renamed collection with attachments, and with a client that has its former name.

use bonsaidb::core::Error;
use bonsaidb::files::{Attached, Attachments};
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

use super::programs::{Served, open};

#[derive(Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "memos")]
struct Memo {
    text: String,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note {
    text: String,
}

#[derive(Debug, Schema)]
#[schema(name = "office", collections = [Memo], include = [Attachments<Memo>])]
struct Before;

#[derive(Debug, Schema)]
#[schema(name = "office", collections = [Note], include = [Attachments<Note>], steps = steps)]
struct After;

fn steps(steps: &mut Steps) {
    steps.rename_collection("notes", "memos", Note::collection_name());
}

#[test]
fn attachments_follow_their_documents() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Before>(&folder);
    Memo::default().push_into(&db).unwrap();
    let files = Attached::to::<Memo>(&1, &db).unwrap();
    let upload = files.upload("plan.txt", "text/plain", &db).unwrap();
    upload.write(b"water", &db).unwrap().finish(&db).unwrap();
    drop(db);

    let db = open::<After>(&folder);
    let files = Attached::to::<Note>(&1, &db).unwrap();
    let listed = files.list(&db).unwrap();
    assert_eq!(files.read(&listed[0], 0, &db).unwrap(), b"water");
    Note::get(&1, &db).unwrap().unwrap().delete(&db).unwrap();
    assert!(files.list(&db).unwrap().is_empty());
}

#[test]
fn an_older_client_learns_the_new_name() {
    let server = Served::with::<After>();
    let db = server.client::<Before>();
    for refused in [
        Memo::get(&1, &db).map(drop),
        Memo::find(&db).count().map(drop),
        Memo::default()
            .push_into(&db)
            .map(drop)
            .map_err(Error::from),
    ] {
        let notes = Note::collection_name();
        assert!(
            matches!(&refused, Err(Error::CollectionRenamed(_, new)) if **new == notes),
            "{refused:?}"
        );
    }
}
