//! Filters, orders, windows, aggregates and projections of a search, with and without shards.

use std::cmp::Reverse;
use std::time::{Duration, SystemTime};

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::find::{SortMethod, count, sum};
use bonsaidb_core::internal::request::Service;
use bonsaidb_core::internal::request::page::Page;
use bonsaidb_core::internal::request::query::include::Include;
use bonsaidb_core::internal::request::query::{Projection, values};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::search::Searchable;
use bonsaidb_local::Storage;
use bonsaidb_local::config::{Builder, StorageConfiguration};

use super::fixture::{Post, create, post, posts, ranking, select, untyped};

#[test]
fn every_window_is_a_part_of_the_ranking_of_one_database() {
    let (text, databases) = ("red OR n1*", [1, 3].map(|shards| posts(shards, 700)));
    let mut all = ranking(&Post::search(&databases[0], text).hits().unwrap());
    assert_eq!(all.len(), 582);
    all.sort_by_key(|(id, score)| (Reverse(score.to_bits()), *id));
    for (db, variant) in databases
        .iter()
        .flat_map(|db| (0..6).map(move |variant| (db, variant)))
    {
        let (mut search, mut expected) = (Post::search(db, text), all.clone());
        if variant >= 3 {
            search = search.filter(|p| p.votes.lt(4));
            expected.retain(|(id, _)| post(*id).votes < 4);
        }
        if variant % 3 == 1 {
            search = search.order_by(|p| p.votes.desc());
            expected.sort_by_key(|(id, _)| Reverse((post(*id).votes, *id)));
        } else if variant % 3 == 2 {
            search = search
                .ordered(bonsaidb_core::internal::expr::syntax::Order::parse_list("-$id").unwrap());
            expected.sort_by_key(|(id, _)| Reverse(*id));
        }
        assert_eq!(
            ranking(&search.clone().hits().unwrap()),
            expected,
            "{variant}"
        );
        for (skip, limit) in [(0_u16, 1_u16), (0, 10), (25, 30), (3, 0), (150, 999)] {
            let window = search.clone().skip(skip.into()).limit(limit.into());
            let rows = expected
                .iter()
                .copied()
                .skip(skip.into())
                .take(limit.into());
            let votes = rows.clone().map(|(id, _)| post(id).votes).sum::<u64>();
            assert_eq!(window.clone().count().unwrap(), rows.len() as u64);
            assert_eq!(
                window.clone().aggregate(|p| sum(p.votes)).unwrap(),
                u128::from(votes)
            );
            assert_eq!(
                ranking(&window.hits().unwrap()),
                rows.collect::<Vec<_>>(),
                "{variant}"
            );
        }
        let token = search.clone().page(7, None).unwrap().next.unwrap();
        assert_eq!(
            search.clone().after(&token).count().unwrap(),
            expected.len() as u64 - 7
        );
        assert_eq!(
            ranking(&search.clone().page(9, token).unwrap().items),
            expected[7..16]
        );
        let facets = search.group_by(|p| p.team).aggregate(|_| count()).unwrap();
        let of_team = |team| expected.iter().filter(|(id, _)| id % 4 == team).count() as u64;
        assert_eq!(
            facets,
            (0..4).map(|team| (team, of_team(team))).collect::<Vec<_>>()
        );
    }
}

#[test]
fn conditions_on_within_select_partitions_and_read_no_documents() {
    let db = posts(1, 40);
    let search = || Post::search(&db, "post");
    for (search, teams) in [
        (search().filter(|p| p.team.eq(1)), &[1][..]),
        (search().filter(|p| p.team.ne(1)), &[0, 2, 3]),
        (search().filter(|p| p.team.is_in([3, 0])), &[0, 3]),
        (search().filter(|p| p.team.gt(0) & p.team.le(2)), &[1, 2]),
        (search().filter(|p| p.team.eq(1) & p.team.eq(2)), &[]),
    ] {
        let alone = posts(1, 0);
        for id in (0..40).filter(|id| teams.contains(&(id % 4))) {
            post(id).insert_into(&id, &alone).unwrap();
        }
        let expected = ranking(&Post::search(&alone, "post").hits().unwrap());
        assert_eq!(ranking(&search.clone().hits().unwrap()), expected);
        let plan = search.limit(1).explain().unwrap();
        assert_eq!(plan.documents_read, u64::from(!teams.is_empty()), "{plan}");
    }
    let either = search().filter(|p| p.team.eq(1) | p.title.eq("post n2"));
    assert_eq!(either.count().unwrap(), 11);
}

#[test]
fn a_top_ten_tests_few_of_the_matches() {
    let db = posts(1, 1_500);
    let search = Post::search(&db, "red").filter(|p| p.team.lt(3) & p.votes.gt(1));
    let plan = search.limit(10).explain().unwrap();
    let steps = [
        "read the search index, 1 range of team",
        "test votes on each document",
        "keep the top 10 hits by score",
    ];
    assert_eq!(plan.steps, steps);
    assert_eq!(
        (plan.sort, plan.rows, plan.is_scan),
        (SortMethod::TopK, 10, false)
    );
    assert!(
        plan.documents_read < 150 && plan.suggestion.is_none(),
        "{plan}"
    );
}

#[test]
fn an_expired_document_is_no_hit() {
    let (folder, lifetime) = (tempfile::tempdir().unwrap(), Duration::from_millis(300));
    let db = create(StorageConfiguration::new(&folder), 1, 10);
    let until = Some(SystemTime::now() + lifetime);
    Post { until, ..post(0) }.overwrite_into(&0, &db).unwrap();
    drop(db);
    std::thread::sleep(lifetime);
    // A read-only storage does not delete it.
    let configuration = StorageConfiguration::new(&folder).read_only();
    let storage = Storage::open(configuration.with_schema::<Post>().unwrap()).unwrap();
    let db = storage.database::<Post>("posts").unwrap();
    let search = Post::search(&db, "post");
    assert_eq!(search.clone().count().unwrap(), 9);
    assert_eq!(search.clone().hits().unwrap().len(), 9);
    assert_eq!(search.first().unwrap().unwrap().document.header.id, 1);
}

#[test]
fn snippets_stay_with_their_rows_and_count_in_the_size_of_pages() {
    for db in [1, 3].map(|shards| posts(shards, 400)) {
        let query = untyped("post", |search| search.snippet_words = 5);
        let mut stream = db
            .scan(query.clone().select(Projection::Headers), 2_000)
            .unwrap();
        let pages = std::iter::from_fn(|| stream.next_page().unwrap()).collect::<Vec<_>>();
        assert!(pages[0].documents.len() < 20);
        let votes = vec!["votes".into()];
        let fields = select(&db, query.clone(), Projection::Fields(vec![votes.clone()])).unwrap();
        assert_eq!(values(&fields.documents[0].contents).unwrap().len(), 1);
        let include = Include::Targets(votes, Post::collection_name());
        let included =
            select(&db, query, Projection::Including(Vec::new(), vec![include])).unwrap();
        assert_eq!(included.included[0].documents.len(), 11);
        for page in [Page::concat(pages), fields, included] {
            assert_eq!(page.hits().len(), 400);
            for (document, hit) in page.documents.iter().zip(page.hits()) {
                let id = document.header.id.deserialize::<u64>().unwrap();
                assert_eq!(
                    hit.snippets[0].to_html(),
                    format!("<mark>post</mark> n{id}")
                );
            }
        }
    }
}
