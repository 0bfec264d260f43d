//! Conformance tests of inserting and reading documents, typed and as bytes.

use bonsaidb_core::Error;
use bonsaidb_core::connection::{AsyncConnection, Connection};
use bonsaidb_core::document::{
    BorrowedDocument, CollectionDocument, Document, DocumentId, HasHeader, Header, OwnedDocument,
    OwnedDocuments, Revision,
};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_macros::twin;

use super::schema::{Account, Line, Named, Note, Number};

behaviours! { $ documents:
    pushed_documents_are_read_back,
    an_absent_document_is_none,
    inserted_documents_have_the_given_id,
    an_id_in_use_is_a_conflict_with_the_stored_header,
    failed_inserts_give_the_contents_back,
    contents_push_insert_and_overwrite_themselves,
    push_all_stores_everything_in_order_or_nothing,
    overwriting_creates_and_replaces,
    raw_builders_store_bytes,
    documents_may_be_empty_or_large,
    the_collection_builder_supports_all_operations,
    encoded_ids_are_accepted_as_keys,
    ids_have_a_length_limit,
    collections_are_isolated,
    an_unknown_collection_is_not_found,
}

pub(super) fn ids<C: SerializedCollection>(
    documents: &[CollectionDocument<C>],
) -> Vec<C::PrimaryKey> {
    let ids = documents.iter().map(|document| document.header.id.clone());
    ids.collect()
}

pub(super) fn raw_ids(documents: &[OwnedDocument]) -> Vec<u64> {
    let ids = documents
        .iter()
        .map(|document| document.header.id.deserialize());
    ids.collect::<Result<_, _>>().unwrap()
}

pub(super) fn stored_header(error: &Error) -> Header {
    match error {
        Error::DocumentConflict(_, header) => (**header).clone(),
        other => panic!("expected a conflict, got {other:?}"),
    }
}

#[twin]
pub(super) async fn five_notes_async<D: AsyncConnection>(db: &D) -> Vec<CollectionDocument<Note>> {
    let notes = ["one", "two", "three", "four", "five"].map(Note::new);
    Note::push_all_async(notes, db).await.unwrap()
}

#[twin]
mod behaviours_async {
    use bonsaidb_core::connection::AsyncLowLevelConnection;

    use super::*;
    use crate::suite::{AsyncFixture, basic_async};

    pub async fn pushed_documents_are_read_back<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let note = Note::new("first").tagged(&["a", "b"]).rated(-7);
        let pushed = Note::push_async(note.clone(), &db).await.unwrap();
        assert_eq!(pushed.contents, note);
        assert_eq!(pushed.header.id, 1);
        let bytes = Note::serialize(&note).unwrap();
        assert_eq!(pushed.header.revision, Revision::new(&bytes));

        let read = Note::get_async(&1, &db).await.unwrap().unwrap();
        assert_eq!(read, pushed);
        let raw = db.get::<Note, _>(&1).await.unwrap().unwrap();
        assert_eq!(raw.contents.as_slice(), bytes);
        assert_eq!(raw.header, pushed.header().unwrap());
    }

    pub async fn an_absent_document_is_none<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        assert!(Note::get_async(&1, &db).await.unwrap().is_none());
        Note::push_async(Note::new("a"), &db).await.unwrap();
        assert!(Note::get_async(&0, &db).await.unwrap().is_none());
        assert!(Note::get_async(&2, &db).await.unwrap().is_none());
        assert!(Note::get_async(&1, &db).await.unwrap().is_some());
    }

    pub async fn inserted_documents_have_the_given_id<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        for id in [0, 7, u64::MAX] {
            let inserted = Note::insert_async(&id, Note::new("a"), &db).await.unwrap();
            assert_eq!(inserted.header.id, id);
            assert_eq!(inserted.header.revision.id, 0);
            let read = Note::get_async(&id, &db).await.unwrap();
            assert_eq!(read, Some(inserted));
        }
    }

    pub async fn an_id_in_use_is_a_conflict_with_the_stored_header<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let mut stored = Note::insert_async(&3, Note::new("a"), &db).await.unwrap();
        stored.contents.text = String::from("b");
        stored.update_async(&db).await.unwrap();

        let refused = Note::insert_async(&3, Note::new("c"), &db)
            .await
            .unwrap_err();
        assert_eq!(stored_header(&refused.error), stored.header().unwrap());
        let conflict = refused.error.conflicting_document::<Note>().unwrap();
        assert_eq!(conflict, stored.header().unwrap());
        assert!(refused.error.conflicting_document::<Number>().is_none());
        let read = Note::get_async(&3, &db).await.unwrap();
        assert_eq!(read, Some(stored));
    }

    pub async fn failed_inserts_give_the_contents_back<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let ada = Account::of("Ada").with(1);
        Account::push_async(ada.clone(), &db).await.unwrap();
        let another = Account::of("Ada").with(2);

        let pushed = Account::push_async(another.clone(), &db).await;
        let inserted = Account::insert_async(&9, another.clone(), &db).await;
        let overwritten = Account::overwrite_async(&9, another.clone(), &db).await;
        let itself = another.clone().push_into_async(&db).await;
        for refused in [pushed, inserted, overwritten, itself] {
            let refused = refused.unwrap_err();
            assert_eq!(refused.contents, another);
            assert_error!(
                Err::<(), _>(refused.error),
                Error::UniqueKeyViolation { .. }
            );
        }
        let accounts = Account::all_async(&db).query().await.unwrap();
        assert_eq!(accounts.len(), 1);
        assert_eq!(accounts[0].contents, ada);
    }

    pub async fn contents_push_insert_and_overwrite_themselves<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let pushed = Note::new("pushed").push_into_async(&db).await.unwrap();
        assert_eq!(pushed.header.id, 1);
        let inserted = Note::new("inserted")
            .insert_into_async(&5, &db)
            .await
            .unwrap();
        let over = Note::new("over")
            .overwrite_into_async(&5, &db)
            .await
            .unwrap();
        assert_eq!(over.header.revision.id, inserted.header.revision.id + 1);

        let stored = Note::all_async(&db).query().await.unwrap();
        assert_eq!(stored, [pushed, over]);
    }

    pub async fn push_all_stores_everything_in_order_or_nothing<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let notes = five_notes_async(&db).await;
        assert_eq!(ids(&notes), [1, 2, 3, 4, 5]);
        assert_eq!(notes[3].contents.text, "four");
        assert_eq!(Note::all_async(&db).query().await.unwrap(), notes);

        let accounts = ["Ada", "Bo", "Ada"].map(Account::of);
        let refused = Account::push_all_async(accounts, &db).await;
        assert_error!(refused, Error::UniqueKeyViolation { .. });
        assert_eq!(Account::all_async(&db).count().await.unwrap(), 0);
    }

    pub async fn overwriting_creates_and_replaces<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let first = Note::overwrite_async(&2, Note::new("a"), &db)
            .await
            .unwrap();
        assert_eq!((first.header.id, first.header.revision.id), (2, 0));
        let second = Note::overwrite_async(&2, Note::new("b"), &db)
            .await
            .unwrap();
        assert_eq!((second.header.id, second.header.revision.id), (2, 1));
        let read = Note::get_async(&2, &db).await.unwrap();
        assert_eq!(read, Some(second));

        let mut stale = first;
        stale.contents.text = String::from("c");
        assert_error!(stale.update_async(&db).await, Error::DocumentConflict(..));
    }

    pub async fn raw_builders_store_bytes<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let lines = db.collection::<Line>();
        let pushed = lines.push_bytes(b"any \xff bytes".to_vec()).await.unwrap();
        assert_eq!(pushed.id, 1);
        assert_eq!(pushed.revision, Revision::new(b"any \xff bytes"));
        let inserted = lines.insert_bytes(&9, b"more".to_vec()).await.unwrap();
        assert_eq!(inserted.id, 9);
        let taken = lines.insert_bytes(&9, b"again".to_vec()).await;
        assert_error!(taken, Error::DocumentConflict(..));
        let next = db
            .insert::<Line, u64, _>(None, b"next".to_vec())
            .await
            .unwrap();
        assert_eq!(next.id, 10);
        let given = db
            .insert::<Line, _, _>(Some(&3), b"given".to_vec())
            .await
            .unwrap();
        assert_eq!(given.id, 3);

        let stored = lines.all().query().await.unwrap();
        assert_eq!(raw_ids(&stored), [1, 3, 9, 10]);
        assert_eq!(stored[0].contents.as_slice(), b"any \xff bytes");
        assert_eq!(stored[1].contents.as_slice(), b"given");
    }

    pub async fn documents_may_be_empty_or_large<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let lines = db.collection::<Line>();
        let large: Vec<u8> = (0..3_000_000_u32)
            .flat_map(u32::to_le_bytes)
            .take(3_000_001)
            .collect();
        lines.push_bytes(Vec::new()).await.unwrap();
        // A cluster skips an id if a slow write is retried.
        let id = lines.push_bytes(large.clone()).await.unwrap().id;

        let empty = lines.get(&1).await.unwrap().unwrap();
        assert!(empty.contents.is_empty());
        assert_eq!(empty.header.revision, Revision::new(b""));
        let mut read = lines.get(&id).await.unwrap().unwrap();
        assert!(read.contents.as_slice() == large);
        read.contents = b"small".to_vec().into();
        lines.update(&mut read).await.unwrap();
        let read = lines.get(&id).await.unwrap().unwrap();
        assert_eq!(read.contents.as_slice(), b"small");
    }

    pub async fn the_collection_builder_supports_all_operations<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let notes = db.collection::<Note>();
        let pushed = notes.push(&Note::new("a")).await.unwrap();
        let inserted = notes.insert(&8, &Note::new("b")).await.unwrap();
        assert_eq!((pushed.id, inserted.id), (1, 8));
        let natural = db
            .collection::<Named>()
            .push(&Named::new("n"))
            .await
            .unwrap();
        assert_eq!(natural.id, "n");

        let mut document = notes.get(&8).await.unwrap().unwrap();
        Document::<Note>::set_contents(&mut document, Note::new("c")).unwrap();
        notes.update(&mut document).await.unwrap();
        assert_eq!(document.header.revision.id, 1);
        let read = notes.get(&8).await.unwrap().unwrap();
        assert_eq!(Document::<Note>::contents(&read).unwrap(), Note::new("c"));

        let mut new = BorrowedDocument::with_contents::<Note, _>(&9, &Note::new("d")).unwrap();
        notes.overwrite(&mut new).await.unwrap();
        assert_eq!(new.header.revision.id, 0);
        let mut over = BorrowedDocument::with_contents::<Note, _>(&9, &Note::new("e")).unwrap();
        notes.overwrite(&mut over).await.unwrap();
        assert_eq!(over.header.revision.id, 1);

        let found = notes.get_multiple(&[9, 1]).await.unwrap();
        assert_eq!(found.len(), 2);
        assert_eq!(notes.all().count().await.unwrap(), 3);
        assert_eq!(notes.all().headers().await.unwrap().len(), 3);
        notes.delete(&pushed).await.unwrap();
        notes.delete(&read).await.unwrap();
        let left = notes.all().query().await.unwrap();
        let left = left.collection_documents::<Note>().unwrap();
        assert_eq!(ids(&left), [9]);
        assert_eq!(left[0].contents, Note::new("e"));
    }

    pub async fn encoded_ids_are_accepted_as_keys<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let id = DocumentId::from_u64(6);
        let inserted = Note::insert_async(&id, Note::new("a"), &db).await.unwrap();
        assert_eq!(inserted.header.id, 6);
        let read = Note::get_async(&id, &db).await.unwrap();
        assert_eq!(read, Some(inserted));
        let raw = db
            .get_from_collection(id.clone(), &Note::collection_name())
            .await;
        assert_eq!(raw.unwrap().unwrap().header.id, id);
    }

    pub async fn ids_have_a_length_limit<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let long = "x".repeat(DocumentId::MAX_LENGTH);
        Named::push_async(Named::new(&long), &db).await.unwrap();
        Named::push_async(Named::new("y"), &db).await.unwrap();
        let read = Named::get_async(&long, &db).await.unwrap().unwrap();
        assert_eq!(read.contents.name, long);
        let all = Named::all_async(&db).query().await.unwrap();
        assert_eq!(ids(&all), [long.as_str(), "y"]);
        read.delete_async(&db).await.unwrap();
        assert_eq!(Named::all_async(&db).count().await.unwrap(), 1);

        let too_long = Named::new("x".repeat(DocumentId::MAX_LENGTH + 1));
        let refused = Named::push_async(too_long.clone(), &db).await.unwrap_err();
        assert_eq!(refused.contents, too_long);
        assert_error!(Err::<(), _>(refused.error), Error::DocumentIdTooLong);
    }

    pub async fn collections_are_isolated<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let note = Note::push_async(Note::new("a"), &db).await.unwrap();
        let account = Account::push_async(Account::of("Ada"), &db).await.unwrap();
        assert_eq!((note.header.id, account.header.id), (1, 1));
        note.delete_async(&db).await.unwrap();
        let read = Account::get_async(&1, &db).await.unwrap();
        assert_eq!(read, Some(account));
        assert_eq!(Note::all_async(&db).count().await.unwrap(), 0);
    }

    pub async fn an_unknown_collection_is_not_found<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let pushed = Number::push_async(Number(1), &db).await;
        assert_error!(pushed.map_err(Error::from), Error::CollectionNotFound);
        let read = Number::get_async(&1, &db).await;
        assert_error!(read, Error::CollectionNotFound);
        let read = Number::get_multiple_async(&[1], &db).await;
        assert_error!(read, Error::CollectionNotFound);
        let listed = Number::all_async(&db).query().await;
        assert_error!(listed, Error::CollectionNotFound);
        let headers = Number::all_async(&db).headers().await;
        assert_error!(headers, Error::CollectionNotFound);
        let count = Number::all_async(&db).count().await;
        assert_error!(count, Error::CollectionNotFound);
        let compacted = db.compact_collection::<Number>().await;
        assert_error!(compacted, Error::CollectionNotFound);
    }
}
