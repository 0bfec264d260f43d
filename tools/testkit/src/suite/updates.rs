//! Conformance tests of updating and deleting documents, with their revision checks.

use bonsaidb_core::Error;
use bonsaidb_core::document::{DocumentId, HasHeader, Revision};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_macros::twin;

use super::documents::stored_header;
use super::schema::Note;

behaviours! { $ updates:
    updating_needs_the_stored_revision,
    updating_an_absent_document_fails,
    identical_contents_keep_the_header,
    modify_retries_from_the_stored_document,
    modify_and_refresh_fail_once_the_document_is_gone,
    concurrent_modifications_lose_no_update,
    deleting_needs_the_stored_revision,
    a_deleted_document_can_be_inserted_as_new,
}

#[twin]
mod behaviours_async {
    use bonsaidb_core::connection::AsyncConnection;

    use super::*;
    use crate::suite::{AsyncFixture, basic_async, concurrently_async};

    pub async fn updating_needs_the_stored_revision<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let mut ours = Note::push_async(Note::new("a"), &db).await.unwrap();
        let mut theirs = ours.clone();
        let first = ours.header;

        ours.contents.text = String::from("ours");
        ours.update_async(&db).await.unwrap();
        let bytes = Note::serialize(&ours.contents).unwrap();
        assert_eq!(ours.header.id, first.id);
        assert_eq!(ours.header.revision, Revision::with_id(1, &bytes));

        theirs.contents.text = String::from("theirs");
        let refused = theirs.update_async(&db).await.unwrap_err();
        assert_eq!(stored_header(&refused), ours.header().unwrap());
        assert_eq!(
            theirs.header, first,
            "a failed update leaves the header alone"
        );

        // The revision is checked even if the contents are equal.
        theirs.contents.text = String::from("ours");
        assert_error!(theirs.update_async(&db).await, Error::DocumentConflict(..));
        let read = Note::get_async(&1, &db).await.unwrap();
        assert_eq!(read, Some(ours.clone()));

        theirs.refresh_async(&db).await.unwrap();
        assert_eq!(theirs, ours);
        theirs.contents.text = String::from("theirs");
        theirs.update_async(&db).await.unwrap();
        assert_eq!(theirs.header.revision.id, 2);
    }

    pub async fn updating_an_absent_document_fails<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let mut note = Note::push_async(Note::new("a"), &db).await.unwrap();
        note.delete_async(&db).await.unwrap();
        note.contents.text = String::from("b");
        assert_error!(
            note.update_async(&db).await,
            Error::DocumentNotFound(collection, id)
                if collection == Note::collection_name() && *id == DocumentId::from_u64(1)
        );
        assert!(Note::get_async(&1, &db).await.unwrap().is_none());
    }

    pub async fn identical_contents_keep_the_header<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let mut note = Note::push_async(Note::new("a"), &db).await.unwrap();
        let header = note.header;
        note.update_async(&db).await.unwrap();
        assert_eq!(note.header, header);
        let over = Note::overwrite_async(&1, Note::new("a"), &db)
            .await
            .unwrap();
        assert_eq!(over.header, header);
        let read = Note::get_async(&1, &db).await.unwrap().unwrap();
        assert_eq!(read.header, header);
    }

    pub async fn modify_retries_from_the_stored_document<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let mut note = Note::push_async(Note::new("a"), &db).await.unwrap();
        let mut stale = note.clone();
        note.contents.rating = 10;
        note.update_async(&db).await.unwrap();

        stale.contents.text = String::from("lost");
        let mut calls = 0;
        let answer = stale
            .modify_async(&db, |note| {
                calls += 1;
                note.contents.rating += 1;
                note.contents.rating
            })
            .await
            .unwrap();
        assert_eq!((calls, answer), (2, 11));
        assert_eq!(stale.contents, Note::new("a").rated(11));
        assert_eq!(stale.header.revision.id, 2);
        let read = Note::get_async(&1, &db).await.unwrap();
        assert_eq!(read, Some(stale));
    }

    pub async fn modify_and_refresh_fail_once_the_document_is_gone<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let mut note = Note::push_async(Note::new("a"), &db).await.unwrap();
        note.clone().delete_async(&db).await.unwrap();
        let modified = note
            .modify_async(&db, |note| note.contents.rating += 1)
            .await;
        assert_error!(modified, Error::DocumentNotFound(..));
        assert_error!(note.refresh_async(&db).await, Error::DocumentNotFound(..));
    }

    async fn add_ten<D: AsyncConnection>(db: D, _: u32) {
        let mut note = Note::get_async(&1, &db).await.unwrap().unwrap();
        for _ in 0..10 {
            note.modify_async(&db, |note| note.contents.rating += 1)
                .await
                .unwrap();
        }
    }

    pub async fn concurrent_modifications_lose_no_update<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        Note::push_async(Note::new("counter"), &db).await.unwrap();
        concurrently_async(4, &db, add_ten::<F::Database>).await;
        let note = Note::get_async(&1, &db).await.unwrap().unwrap();
        assert_eq!(note.contents.rating, 40);
        assert_eq!(note.header.revision.id, 40);
    }

    pub async fn deleting_needs_the_stored_revision<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let mut note = Note::push_async(Note::new("a"), &db).await.unwrap();
        let stale = note.clone();
        note.contents.text = String::from("b");
        note.update_async(&db).await.unwrap();

        let refused = stale.delete_async(&db).await.unwrap_err();
        assert_eq!(stored_header(&refused), note.header().unwrap());
        assert!(Note::get_async(&1, &db).await.unwrap().is_some());

        note.delete_async(&db).await.unwrap();
        assert!(Note::get_async(&1, &db).await.unwrap().is_none());
        assert_eq!(Note::all_async(&db).count().await.unwrap(), 0);
        assert_error!(note.delete_async(&db).await, Error::DocumentNotFound(..));
    }

    pub async fn a_deleted_document_can_be_inserted_as_new<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let mut note = Note::insert_async(&4, Note::new("a"), &db).await.unwrap();
        note.contents.text = String::from("b");
        note.update_async(&db).await.unwrap();
        note.delete_async(&db).await.unwrap();
        let again = Note::insert_async(&4, Note::new("b"), &db).await.unwrap();
        assert_eq!(again.header.revision.id, 0);
        assert_eq!(Note::get_async(&4, &db).await.unwrap(), Some(again));
    }
}
