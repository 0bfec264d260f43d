//! Conformance tests of reading several documents: by ids, ranges and prefixes.

use bonsaidb_core::connection::Sort;
use bonsaidb_core::document::{Document, HasHeader};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_macros::twin;

use super::documents::{five_notes, five_notes_async, ids, raw_ids};
use super::schema::{Named, Note};

behaviours! { $ lists:
    get_multiple_skips_absent_documents,
    lists_follow_ranges,
    a_range_that_ends_before_it_starts_is_empty,
    lists_follow_order_and_limit,
    counts_obey_ranges_and_limits,
    headers_are_those_of_the_documents,
    prefixes_select_ids,
    collection_lists_return_raw_documents,
}

#[twin]
mod behaviours_async {
    use bonsaidb_core::connection::{AsyncConnection, AsyncLowLevelConnection};

    use super::*;
    use crate::suite::{AsyncFixture, basic_async};

    pub async fn get_multiple_skips_absent_documents<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        five_notes_async(&db).await;
        let mut found = Note::get_multiple_async(&[4, 9, 2, 0], &db).await.unwrap();
        found.sort_by_key(|note| note.header.id);
        assert_eq!(ids(&found), [2, 4]);
        assert_eq!(found[0].contents.text, "two");

        let mut found = Note::get_multiple_async(&[3, 1, 3], &db).await.unwrap();
        found.sort_by_key(|note| note.header.id);
        assert_eq!(
            ids(&found),
            [1, 3, 3],
            "once for each time it was asked for"
        );

        let none: [u64; 0] = [];
        assert!(
            Note::get_multiple_async(&none, &db)
                .await
                .unwrap()
                .is_empty()
        );
        let raw = db.get_multiple::<Note, _, _, _>(&[5, 6]).await.unwrap();
        assert_eq!(raw_ids(&raw), [5]);
    }

    pub async fn lists_follow_ranges<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        five_notes_async(&db).await;
        let all = Note::list_async(.., &db).query().await.unwrap();
        assert_eq!(ids(&all), [1, 2, 3, 4, 5]);
        assert_eq!(all[1].contents.text, "two");
        let found = Note::list_async(2..4, &db).query().await.unwrap();
        assert_eq!(ids(&found), [2, 3]);
        let found = Note::list_async(2..=4, &db).query().await.unwrap();
        assert_eq!(ids(&found), [2, 3, 4]);
        let found = Note::list_async(4.., &db).query().await.unwrap();
        assert_eq!(ids(&found), [4, 5]);
        let found = Note::list_async(..3, &db).query().await.unwrap();
        assert_eq!(ids(&found), [1, 2]);
        let found = Note::list_async(..=&3, &db).query().await.unwrap();
        assert_eq!(ids(&found), [1, 2, 3]);
        let after = bonsaidb_core::connection::Range::default()
            .after(2)
            .end_at(4);
        let found = Note::list_async(after, &db).query().await.unwrap();
        assert_eq!(ids(&found), [3, 4]);
        let found = Note::list_async(3..3, &db).query().await.unwrap();
        assert!(found.is_empty());
        let found = Note::list_async(6.., &db).query().await.unwrap();
        assert!(found.is_empty());
    }

    pub async fn a_range_that_ends_before_it_starts_is_empty<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        five_notes_async(&db).await;
        #[allow(clippy::reversed_empty_ranges)] // that is the point
        let backwards = 4..=2;
        let found = Note::list_async(backwards.clone(), &db)
            .query()
            .await
            .unwrap();
        assert!(found.is_empty());
        let headers = Note::list_async(backwards.clone(), &db).headers().await;
        assert!(headers.unwrap().is_empty());
        let count = Note::list_async(backwards.clone(), &db)
            .count()
            .await
            .unwrap();
        assert_eq!(count, 0);
        let found = Note::list_async(backwards, &db).descending().query().await;
        assert!(found.unwrap().is_empty());
    }

    pub async fn lists_follow_order_and_limit<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        five_notes_async(&db).await;
        let found = Note::all_async(&db).descending().query().await.unwrap();
        assert_eq!(ids(&found), [5, 4, 3, 2, 1]);
        let found = Note::all_async(&db).limit(2).query().await.unwrap();
        assert_eq!(ids(&found), [1, 2]);
        let found = Note::list_async(..5, &db)
            .descending()
            .limit(2)
            .query()
            .await;
        assert_eq!(ids(&found.unwrap()), [4, 3]);
        let found = Note::all_async(&db).descending().ascending().query().await;
        assert_eq!(ids(&found.unwrap()), [1, 2, 3, 4, 5]);
        let found = Note::all_async(&db).limit(0).query().await.unwrap();
        assert!(found.is_empty());
        let found = Note::all_async(&db).limit(9).query().await.unwrap();
        assert_eq!(found.len(), 5);

        let raw = db.list::<Note, _, _>(2.., Sort::Descending, Some(3)).await;
        assert_eq!(raw_ids(&raw.unwrap()), [5, 4, 3]);
    }

    pub async fn counts_obey_ranges_and_limits<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        assert_eq!(Note::all_async(&db).count().await.unwrap(), 0);
        let notes = five_notes_async(&db).await;
        let count = Note::all_async(&db).limit(1).descending().count().await;
        assert_eq!(count.unwrap(), 1);
        assert_eq!(Note::list_async(2..4, &db).count().await.unwrap(), 2);
        assert_eq!(db.count::<Note, _, _>(4..).await.unwrap(), 2);
        notes[2].delete_async(&db).await.unwrap();
        assert_eq!(Note::all_async(&db).count().await.unwrap(), 4);
        assert_eq!(Note::list_async(2..4, &db).count().await.unwrap(), 1);
    }

    pub async fn headers_are_those_of_the_documents<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let mut notes = five_notes_async(&db).await;
        notes[1].contents.text = String::from("zwei");
        notes[1].update_async(&db).await.unwrap();

        let listed = Note::list_async(1..4, &db)
            .descending()
            .limit(2)
            .query()
            .await
            .unwrap();
        let headers = Note::list_async(1..4, &db)
            .descending()
            .limit(2)
            .headers()
            .await
            .unwrap();
        let expected = listed.iter().map(|note| note.header().unwrap());
        assert_eq!(headers, expected.collect::<Vec<_>>());
        assert_eq!(headers[1].revision.id, 1);

        let raw = db
            .list_headers::<Note, _, _>(.., Sort::Ascending, None)
            .await;
        let expected = notes.iter().map(|note| note.header().unwrap());
        assert_eq!(raw.unwrap(), expected.collect::<Vec<_>>());
    }

    pub async fn prefixes_select_ids<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let names = [
            "a",
            "ab",
            "abc",
            "ac",
            "b",
            "\u{d7ff}x",
            "\u{e000}",
            "\u{10ffff}y",
        ];
        for name in names {
            Named::push_async(Named::new(name), &db).await.unwrap();
        }
        let under = Named::list_with_prefix_async("ab", &db)
            .query()
            .await
            .unwrap();
        assert_eq!(ids(&under), ["ab", "abc"]);
        let under = Named::list_with_prefix_async("a", &db)
            .descending()
            .limit(2)
            .query()
            .await;
        assert_eq!(ids(&under.unwrap()), ["ac", "abc"]);
        let under = Named::list_with_prefix_async("\u{d7ff}", &db)
            .query()
            .await
            .unwrap();
        assert_eq!(ids(&under), ["\u{d7ff}x"]);
        let under = Named::list_with_prefix_async("\u{10ffff}", &db)
            .query()
            .await
            .unwrap();
        assert_eq!(ids(&under), ["\u{10ffff}y"]);
        assert_eq!(
            Named::list_with_prefix_async("", &db)
                .count()
                .await
                .unwrap(),
            8
        );
        assert_eq!(
            Named::list_with_prefix_async("c", &db)
                .count()
                .await
                .unwrap(),
            0
        );
        let raw = db.collection::<Named>();
        assert_eq!(raw.list_with_prefix("ab").query().await.unwrap().len(), 2);
    }

    pub async fn collection_lists_return_raw_documents<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        five_notes_async(&db).await;
        let notes = db.collection::<Note>();
        #[only(async)]
        let found = notes.list(2..4).descending().await.unwrap();
        #[only(blocking)]
        let found = notes.list(&2..&4).descending().query().unwrap();
        assert_eq!(raw_ids(&found), [3, 2]);
        #[only(async)]
        let found = ids(&Note::all_async(&db).limit(2).await.unwrap());
        #[only(blocking)]
        let found = ids(&Note::all(&db).limit(2).query().unwrap());
        assert_eq!(found, [1, 2]);
        let found = notes.all().limit(1).query().await.unwrap();
        assert_eq!(Document::<Note>::contents(&found[0]).unwrap().text, "one");
    }
}
