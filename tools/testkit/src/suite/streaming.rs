//! Conformance tests of streamed lists and queries: snapshot isolation and continuation tokens.

use std::collections::BTreeSet;

use bonsaidb_core::Error;
use bonsaidb_core::connection::{AsyncStream, Stream};
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, DocumentAction, ViewAction,
};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_core::schema::view::map::ViewMappings;
use bonsaidb_macros::twin;

use super::schema::{Account, ByEmail, ByTag, Named, Note};

behaviours! { $ streaming:
    a_stream_of_a_list_yields_what_its_query_returns,
    a_stream_of_a_view_yields_what_its_query_returns,
    mappings_come_with_their_documents,
    a_stream_does_not_see_later_writes,
    a_list_resumes_after_a_token,
    a_view_resumes_after_a_token_within_a_key,
    a_unique_view_resumes_after_a_token,
    a_token_cannot_widen_its_query,
    a_token_fits_only_its_collection_order_and_keys,
    a_malformed_token_is_an_error,
    filters_look_at_contents,
    an_unreadable_document_is_one_error,
    a_stream_borrows_nothing,
    a_stream_needs_the_permissions_of_its_query,
}

/// So many notes take several pages.
const MANY: u32 = 300;

/// Returns the next `count` items, or fewer if there are no more.
async fn take_async<T>(stream: &mut AsyncStream<T>, count: usize) -> Vec<T> {
    let mut taken = Vec::new();
    while taken.len() < count
        && let Some(item) = stream.next().await
    {
        taken.push(item.unwrap());
    }
    taken
}

fn take<T>(stream: &mut Stream<T>, count: usize) -> Vec<T> {
    stream.by_ref().take(count).map(Result::unwrap).collect()
}

fn emails(found: &ViewMappings<ByEmail>) -> Vec<&str> {
    found.iter().map(|mapping| mapping.key.as_str()).collect()
}

fn allowing(actions: &[DatabaseAction]) -> Permissions {
    let actions = actions.iter().map(|action| BonsaiAction::Database(*action));
    let statements = actions.map(|action| Statement::for_any().allowing(&action));
    Permissions::from(statements.collect::<Vec<_>>())
}

#[twin]
mod behaviours_async {
    use bonsaidb_core::connection::{AsyncConnection, AsyncStorageConnection};

    use super::*;
    use crate::suite::schema::Basic;
    use crate::suite::{AsyncFixture, basic_async};

    /// Returns a database with many notes. All have the tag `all`, every third one `third` before it.
    async fn many_notes_async<F: AsyncFixture>(fixture: &F) -> F::Database {
        let db = basic_async(fixture).await;
        let notes = (0..MANY).map(|number| {
            let tags = if number % 3 == 0 {
                &["third", "all"][..]
            } else {
                &["all"]
            };
            Note::new("n".repeat(1_000))
                .tagged(tags)
                .rated(number.cast_signed())
        });
        Note::push_all_async(notes.collect::<Vec<_>>(), &db)
            .await
            .unwrap();
        db
    }

    pub async fn a_stream_of_a_list_yields_what_its_query_returns<F: AsyncFixture>(fixture: &F) {
        let db = many_notes_async(fixture).await;
        let mut all = Note::all_async(&db).stream().await.unwrap();
        let expected = Note::all_async(&db).query().await.unwrap();
        assert_eq!(take_async(&mut all, usize::MAX).await, expected);
        assert!(all.next().await.is_none());
        let list = || Note::list_async(10..=200, &db).descending().limit(150);
        let mut some = list().stream().await.unwrap();
        let expected = list().query().await.unwrap();
        assert_eq!(take_async(&mut some, usize::MAX).await, expected);
        let collection = db.collection::<Note>();
        let mut bytes = collection.all().stream().await.unwrap();
        let expected = collection.all().query().await.unwrap();
        let taken = take_async(&mut bytes, usize::MAX).await;
        let is_same = taken.iter().zip(&expected).all(|(taken, expected)| {
            taken.header == expected.header && taken.contents == expected.contents
        });
        assert!(is_same && taken.len() == expected.len());
        let mut none = Named::all_async(&db).stream().await.unwrap();
        assert!(none.next().await.is_none());
    }

    pub async fn a_stream_of_a_view_yields_what_its_query_returns<F: AsyncFixture>(fixture: &F) {
        let db = many_notes_async(fixture).await;
        let mut all = db.view::<ByTag>().stream().await.unwrap();
        let expected = db.view::<ByTag>().query().await.unwrap();
        assert_eq!(expected.len(), 400);
        assert_eq!(take_async(&mut all, usize::MAX).await, expected);
        let third = || db.view::<ByTag>().with_key("third").descending().limit(50);
        let mut some = third().stream().await.unwrap();
        let expected = third().query().await.unwrap();
        assert_eq!(take_async(&mut some, usize::MAX).await, expected);
    }

    pub async fn mappings_come_with_their_documents<F: AsyncFixture>(fixture: &F) {
        let db = many_notes_async(fixture).await;
        let mut found = db
            .view::<ByTag>()
            .stream_with_collection_docs()
            .await
            .unwrap();
        let found = take_async(&mut found, usize::MAX).await;
        let expected = db.view::<ByTag>().query().await.unwrap();
        assert_eq!(found.len(), expected.len());
        for ((mapping, note), expected) in found.iter().zip(&expected) {
            assert_eq!(mapping, expected);
            assert_eq!(note.header, mapping.source);
            assert!(note.contents.tags.contains(&mapping.key));
        }
        let third = db.view::<ByTag>().with_key("third");
        let mut found = third.stream_with_docs().await.unwrap();
        let (mapping, document) = found.next().await.unwrap().unwrap();
        // A list does not take the token of a query.
        let elsewhere = Note::all_async(&db).after(&found.token());
        assert!(elsewhere.query().await.is_err());
        assert_eq!(
            document.header.id.deserialize::<u64>().unwrap(),
            mapping.source.id
        );
    }

    pub async fn a_stream_does_not_see_later_writes<F: AsyncFixture>(fixture: &F) {
        let db = many_notes_async(fixture).await;
        let mut notes = Note::all_async(&db).stream().await.unwrap();
        let mut mappings = db.view::<ByTag>().stream().await.unwrap();
        let expected = Note::all_async(&db).query().await.unwrap();
        // It would delete what comes before as well.
        let behind = db.view::<ByTag>().after("m00.00");
        assert!(behind.delete_docs().await.is_err());
        let third = db.view::<ByTag>().with_key("third");
        assert_eq!(third.delete_docs().await.unwrap(), 100);
        let mut last = Note::get_async(&u64::from(MANY - 1), &db)
            .await
            .unwrap()
            .unwrap();
        last.contents.text.push_str(", changed");
        last.update_async(&db).await.unwrap();
        Note::push_async(Note::new("new"), &db).await.unwrap();
        assert_eq!(take_async(&mut notes, usize::MAX).await, expected);
        assert_eq!(take_async(&mut mappings, usize::MAX).await.len(), 400);
    }

    pub async fn a_list_resumes_after_a_token<F: AsyncFixture>(fixture: &F) {
        let db = many_notes_async(fixture).await;
        for is_descending in [false, true] {
            let list = |token: &str| {
                let list = Note::all_async(&db).after(token);
                if is_descending {
                    list.descending()
                } else {
                    list
                }
            };
            let expected = list("").query().await.unwrap();
            let (mut token, mut all) = (String::new(), Vec::new());
            loop {
                let mut notes = list(&token).limit(70).stream().await.unwrap();
                let page = take_async(&mut notes, usize::MAX).await;
                assert_eq!(list(&token).limit(70).query().await.unwrap(), page);
                assert_eq!(
                    list(&token).count().await.unwrap(),
                    u64::from(MANY) - all.len() as u64
                );
                if page.is_empty() {
                    assert_eq!(notes.token(), token);
                    break;
                }
                all.extend(page);
                token = notes.token();
            }
            assert_eq!(all, expected);
        }
        // The document of a token may be gone.
        let mut notes = Note::all_async(&db).stream().await.unwrap();
        let taken = take_async(&mut notes, 100).await;
        taken[99].delete_async(&db).await.unwrap();
        let list = Note::all_async(&db).after(&notes.token());
        assert_eq!(list.query().await.unwrap()[0].header.id, 101);
    }

    pub async fn a_view_resumes_after_a_token_within_a_key<F: AsyncFixture>(fixture: &F) {
        let db = many_notes_async(fixture).await;
        for is_descending in [false, true] {
            let view = |token: &str| {
                let view = db.view::<ByTag>().after(token);
                if is_descending {
                    view.descending()
                } else {
                    view
                }
            };
            let expected = view("").query().await.unwrap();
            let (mut token, mut all) = (String::new(), Vec::new());
            loop {
                let mut mappings = view(&token).limit(70).stream().await.unwrap();
                let page = take_async(&mut mappings, usize::MAX).await;
                let found = view(&token).limit(70).query().await.unwrap();
                assert_eq!(found, page);
                let found = view(&token).limit(70).query_with_docs().await.unwrap();
                assert_eq!(found.mappings, page);
                let ids = page.iter().map(|mapping| mapping.source.id);
                assert!(found.documents.into_keys().eq(ids.collect::<BTreeSet<_>>()));
                if page.is_empty() {
                    break;
                }
                all.extend(page);
                token = mappings.token();
            }
            assert_eq!(all, expected);
        }
        let mut all = db.view::<ByTag>().with_key("all").stream().await.unwrap();
        take_async(&mut all, 150).await;
        let rest = db.view::<ByTag>().with_key("all").after(&all.token());
        let rest = rest.query().await.unwrap();
        assert_eq!((rest.len(), rest[0].source.id), (150, 151));
    }

    pub async fn a_unique_view_resumes_after_a_token<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        for emails in [["b", "c"], ["a", "d"]] {
            let account = Account {
                emails: emails.map(ToOwned::to_owned).to_vec(),
                ..Account::of(emails[0])
            };
            Account::push_async(account, &db).await.unwrap();
        }
        let all = || db.view::<ByEmail>().with_keys(["a", "b", "c", "d"]);
        let mut found = all().stream().await.unwrap();
        take_async(&mut found, 2).await;
        let token = found.token();
        let mut rest = all().after(&token).stream().await.unwrap();
        let rest = take_async(&mut rest, usize::MAX).await;
        assert_eq!(emails(&rest), ["c", "d"]);
        let mut found = all().descending().stream().await.unwrap();
        take_async(&mut found, 3).await;
        let before = all().descending().after(&found.token());
        assert_eq!(emails(&before.query().await.unwrap()), ["a"]);
    }

    pub async fn a_token_cannot_widen_its_query<F: AsyncFixture>(fixture: &F) {
        let db = many_notes_async(fixture).await;
        let mut notes = Note::all_async(&db).stream().await.unwrap();
        take_async(&mut notes, 5).await;
        let token = notes.token();
        let list = || Note::list_async(100..110, &db).after(&token);
        assert_eq!(list().query().await.unwrap().len(), 10);
        let mut mappings = db.view::<ByTag>().stream().await.unwrap();
        take_async(&mut mappings, 5).await;
        let range = "third".to_owned().."thirds".to_owned();
        let third = db.view::<ByTag>().with_key_range(range).limit(200);
        let third = third.after(&mappings.token()).query().await.unwrap();
        assert_eq!(third.len(), 100);
    }

    pub async fn a_token_fits_only_its_collection_order_and_keys<F: AsyncFixture>(fixture: &F) {
        let db = many_notes_async(fixture).await;
        let mut notes = Note::all_async(&db).stream().await.unwrap();
        take_async(&mut notes, 5).await;
        let token = notes.token();
        let others = Named::all_async(&db).after(&token);
        assert_error!(others.query().await, Error::InvalidRequest(_));
        let reversed = Note::all_async(&db).descending().after(&token);
        assert_error!(reversed.count().await, Error::InvalidRequest(_));

        let mut all = db.view::<ByTag>().with_key("all").stream().await.unwrap();
        take_async(&mut all, 5).await;
        let token = all.token();
        let view = |key| db.view::<ByTag>().with_key::<str>(key).after(&token);
        assert_error!(view("third").query().await, Error::InvalidRequest(_));
        assert_error!(view("third").reduce().await, Error::InvalidRequest(_));
        let reversed = view("all").descending();
        assert_error!(reversed.query().await, Error::InvalidRequest(_));
    }

    pub async fn a_malformed_token_is_an_error<F: AsyncFixture>(fixture: &F) {
        let db = many_notes_async(fixture).await;
        let mut notes = Note::all_async(&db).stream().await.unwrap();
        take_async(&mut notes, 1).await;
        let (list, view) = (Note::all_async(&db), db.view::<ByTag>());
        assert_error!(
            list.after("no such thing").stream().await,
            Error::InvalidRequest(_)
        );
        assert_error!(
            view.after(&notes.token()).query().await,
            Error::InvalidRequest(_)
        );
    }

    pub async fn filters_look_at_contents<F: AsyncFixture>(fixture: &F) {
        let db = many_notes_async(fixture).await;
        let wanted = [7, 250];
        let notes = Note::all_async(&db).stream().await.unwrap();
        let mut notes = notes.filter(|note| wanted.contains(&note.contents.rating));
        for rating in wanted {
            let note = notes.next().await.unwrap().unwrap();
            assert_eq!(note.contents.rating, rating);
        }
        let token = notes.token();
        assert!(notes.next().await.is_none());
        let rest = Note::all_async(&db).after(&token).query().await.unwrap();
        assert_eq!(rest[0].contents.rating, 251);
        let after = Note::all_async(&db).after(&notes.token());
        assert!(after.query().await.unwrap().is_empty());
    }

    pub async fn an_unreadable_document_is_one_error<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        for name in ["a", "c"] {
            Named::push_async(Named::new(name), &db).await.unwrap();
        }
        let named = db.collection::<Named>();
        let stored = named.insert_bytes("broken", vec![0xff; 9]).await;
        if fixture.is_remote() {
            return assert_error!(stored, Error::InvalidDocument { .. });
        }
        stored.unwrap();
        let documents = Named::all_async(&db).stream().await.unwrap();
        let mut documents = documents.filter(|document| document.contents.name != "a");
        let error = documents.next().await.unwrap().unwrap_err().to_string();
        assert!(
            error.contains("broken") && error.contains("named"),
            "{error}"
        );
        // Resuming does not repeat the error.
        let rest = Named::all_async(&db).after(&documents.token());
        assert_eq!(rest.query().await.unwrap().len(), 1);
        let next = documents.next().await.unwrap().unwrap();
        assert_eq!(next.contents.name, "c");
        assert!(documents.next().await.is_none());
    }

    pub async fn a_stream_borrows_nothing<F: AsyncFixture>(fixture: &F) {
        fn movable<T: Send + 'static>(value: T) -> T {
            value
        }
        let db = many_notes_async(fixture).await;
        let mut notes = movable(Note::all_async(&db).stream().await.unwrap());
        drop(db);
        let taken = take_async(&mut notes, usize::MAX).await;
        assert_eq!(taken.len(), MANY as usize);
    }

    pub async fn a_stream_needs_the_permissions_of_its_query<F: AsyncFixture>(fixture: &F) {
        let db = many_notes_async(fixture).await;
        let storage = db.storage();
        let nothing = fixture.restricted(&storage, Permissions::default()).await;
        let nothing = nothing.database::<Basic>("basic").await.unwrap();
        let list = Note::all_async(&nothing);
        assert_error!(list.stream().await, Error::PermissionDenied(_));
        let view = nothing.view::<ByTag>();
        assert_error!(view.stream().await, Error::PermissionDenied(_));

        let query = DatabaseAction::View(ViewAction::Query);
        let list = DatabaseAction::Document(DocumentAction::List);
        let some = fixture.restricted(&storage, allowing(&[query, list])).await;
        let some = some.database::<Basic>("basic").await.unwrap();
        assert!(Note::all_async(&some).stream().await.is_ok());
        assert!(some.view::<ByTag>().stream().await.is_ok());
        // The session lacks the permission to get documents.
        let view = some.view::<ByTag>();
        assert_error!(view.stream_with_docs().await, Error::PermissionDenied(_));
    }
}
