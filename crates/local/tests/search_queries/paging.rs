//! The pages of a search under writes, with and without their pinned snapshot, and its tokens.

use bonsaidb_core::connection::Connection;
use bonsaidb_core::internal::request::page::Token;
use bonsaidb_core::internal::request::query::Projection;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_core::search::Searchable;
use bonsaidb_local::Database;

use super::fixture::{Post, fails_with, post, posts, ranking, select, untyped};

/// Changes all statistics, and the posts from 50 on.
fn write(db: &Database, round: u64) {
    Post::get(&(50 + round), db)
        .unwrap()
        .unwrap()
        .delete(db)
        .unwrap();
    post(round).overwrite_into(&(99 - round), db).unwrap();
    for id in (1..=5).map(|part| 100 * part + round) {
        post(id).insert_into(&id, db).unwrap();
    }
}

/// Reads all pages with writes between them. A compaction releases the pin after the page `last_pinned`.
fn read_pages(db: &Database, last_pinned: u64) -> Vec<(u64, f32)> {
    let (mut seen, mut token) = (Vec::new(), None);
    for round in 0..25 {
        let page = Post::search(db, "red").page(9, &token).unwrap();
        assert_eq!(page.is_snapshot_lost, round > last_pinned, "{round}");
        seen.extend(ranking(&page.items));
        token = page.next;
        if token.is_none() {
            break;
        }
        write(db, round);
        if round == last_pinned {
            db.compact().unwrap();
        }
    }
    seen
}

#[test]
fn all_pages_come_from_the_snapshot_of_the_first() {
    for db in [1, 3].map(|shards| posts(shards, 100)) {
        let before = ranking(&Post::search(&db, "red").hits().unwrap());
        assert_eq!(read_pages(&db, u64::MAX), before);
    }
}

#[test]
fn without_the_snapshot_an_unchanged_document_appears_once_with_its_score() {
    for db in [1, 3].map(|shards| posts(shards, 100)) {
        let mut before = ranking(&Post::search(&db, "red").hits().unwrap());
        let mut seen = read_pages(&db, 1);
        assert!(seen.iter().any(|(id, _)| *id >= 100));
        seen.retain(|(id, _)| *id < 50);
        before.retain(|(id, _)| *id < 50);
        assert_eq!(seen, before);
    }
}

#[test]
fn a_stream_resumes_in_the_newest_state_with_its_statistics() {
    for db in [1, 3].map(|shards| posts(shards, 100)) {
        let search = || Post::search(&db, "red");
        let (mut before, mut stream) = (search().hits().unwrap(), search().stream().unwrap());
        stream.nth(19).unwrap().unwrap();
        let tokens = [
            stream.token(),
            search().page(20, None).unwrap().next.unwrap(),
        ];
        before.remove(30).document.delete(&db).unwrap();
        for token in tokens {
            let rest = search().after(&token).stream().unwrap().map(Result::unwrap);
            assert_eq!(ranking(&rest.collect::<Vec<_>>()), ranking(&before[20..]));
        }
    }
}

#[test]
fn only_a_page_that_may_have_a_successor_pins() {
    let pins = |shards, is_paged, limit| {
        let mut query = untyped("post", |search| search.is_paged = is_paged);
        query.limit = Some(limit);
        let page = select(&posts(shards, 5), query, Projection::Headers).unwrap();
        page.search.unwrap().context.pin != 0
    };
    assert!(pins(1, true, 5) && pins(2, true, 5));
    assert!(!pins(1, true, 6) && !pins(1, false, 5));
    assert!(!pins(2, false, 5) && !pins(2, false, 0));
}

#[test]
fn a_token_fits_only_its_search_and_a_forged_one_is_harmless() {
    let db = posts(1, 700);
    let search = |text| Post::search(&db, text).filter(|p| p.team.eq(1));
    let token = search("red").page(1, None).unwrap().next.unwrap();
    for other in [
        search("blue"),
        search("red").as_you_type(),
        Post::search(&db, "red"),
    ] {
        fails_with(other.page(1, &token), "not a token of this query");
    }
    let end = &token[token.find('.').unwrap()..];
    let binding = Token::parse(&token).unwrap().unwrap().binding;
    let forged = |numbers: &str| {
        let mut text = format!("{numbers}{end}");
        // A forger mends the checksum.
        if let Ok(Some(mut parsed)) = Token::parse(&text) {
            parsed.binding = binding;
            text = parsed.to_string();
        }
        search("red").page(200, text)
    };
    for numbers in [
        "",
        "s0s1",
        "s0s1s1",
        "s0s1s1sx",
        "s0s1s1s1s1",
        &"s1".repeat(9_999),
    ] {
        fails_with(forged(numbers), "the page token is malformed");
    }
    for choice in 0..27 {
        let [documents, words, frequency] =
            [1, 3, 9].map(|digit| [0, 1, u64::MAX][choice / digit % 3]);
        let page = forged(&format!("s7s{documents:x}s{words:x}s{frequency:x}")).unwrap();
        assert!(page.is_snapshot_lost && page.items.len() == 140, "{choice}");
        assert!(
            ranking(&page.items)
                .iter()
                .all(|(id, score)| id % 4 == 1 && score.is_finite())
        );
    }
}
