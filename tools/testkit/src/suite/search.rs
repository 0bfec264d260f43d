//! Conformance tests of full-text search.

use bonsaidb_core::Error;
use bonsaidb_core::find::{count, max};
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, DocumentAction, collection_resource_name,
};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::search::{Hit, Searchable};
use bonsaidb_macros::twin;

use super::schema::Issue;

behaviours! { $ search:
    the_syntax_selects_and_the_score_orders,
    snippets_mark_the_matches,
    filters_orders_and_aggregates_apply_to_hits,
    other_partitions_do_not_change_scores,
    pages_come_from_one_snapshot,
    a_stream_has_the_same_hits_and_resumes,
    shards_rank_like_one_database,
    a_live_search_follows_writes,
    a_search_needs_the_permission_to_list,
}

fn samples() -> [Issue; 4] {
    [
        Issue::new(1, 1, "Slow start", "It crashes while saving a report"),
        Issue::new(2, 1, "Crash report", "The <b>café</b> is never saved"),
        Issue::new(3, 2, "Wrong totals", "A report"),
        Issue::new(4, 2, "Typo", "In the repository"),
    ]
}

fn numbers(hits: &[Hit<Issue>]) -> Vec<u32> {
    hits.iter().map(|hit| hit.document.header.id).collect()
}

#[twin]
mod behaviours_async {
    use bonsaidb_core::connection::{AsyncConnection, AsyncStorageConnection};
    use bonsaidb_core::search::AsyncSearch;

    use super::*;
    use crate::suite::{AsyncFixture, Schemas};

    async fn issues<F: AsyncFixture>(fixture: &F) -> F::Database {
        let storage = fixture.open(Schemas::Current).await;
        let db = storage
            .create_database::<Issue>("issues", false)
            .await
            .unwrap();
        Issue::push_all_async(samples(), &db).await.unwrap();
        db
    }

    pub async fn the_syntax_selects_and_the_score_orders<F: AsyncFixture>(fixture: &F) {
        let db = issues(fixture).await;
        for (text, expected) in [
            ("reports", &[2, 3, 1][..]),
            ("save REPORT", &[2, 1]),
            ("\"save a report", &[1]),
            ("report -crash", &[3]),
            ("typo OR cafe", &[4, 2]),
            ("body:crash", &[1]),
            ("repos*", &[4]),
            ("repos", &[]),
            ("-crash", &[]),
            ("\0)(\"*:", &[]),
        ] {
            let search = Issue::search_async(&db, text).with_exclusions();
            let hits = search.hits().await.unwrap();
            assert_eq!(numbers(&hits), expected, "{text}");
        }
        let literal = Issue::search_async(&db, "report -crash");
        assert_eq!(literal.count().await.unwrap(), 2);
        let typed = Issue::search_async(&db, "repos").as_you_type();
        assert_eq!(numbers(&typed.hits().await.unwrap()), [4]);
        let long = format!("typo{}absent", " ".repeat(5_000));
        let page = Issue::search_async(&db, &long).page(9, None).await.unwrap();
        assert_eq!((numbers(&page.items), page.is_truncated), (vec![4], true));
        for (text, expected) in [(&*long, true), ("typo", false)] {
            let search = || Issue::search_async(&db, text);
            let streamed = search()
                .stream()
                .await
                .unwrap()
                .next()
                .await
                .unwrap()
                .unwrap();
            let flags = [
                streamed.is_truncated,
                search().hits().await.unwrap()[0].is_truncated,
                search().is_truncated().await.unwrap(),
            ];
            assert_eq!(flags, [expected; 3]);
        }
    }

    pub async fn snippets_mark_the_matches<F: AsyncFixture>(fixture: &F) {
        let db = issues(fixture).await;
        let search = Issue::search_async(&db, "cafe saving");
        assert_eq!(search.clone().first().await.unwrap().unwrap().snippets, []);
        let hit = search.snippets(20).first().await.unwrap().unwrap();
        assert_eq!(hit.snippet("title").unwrap().to_html(), "Crash report");
        assert_eq!(
            hit.snippet("body").unwrap().to_html(),
            "The &lt;b&gt;<mark>café</mark>&lt;/b&gt; is never <mark>saved</mark>"
        );
    }

    pub async fn filters_orders_and_aggregates_apply_to_hits<F: AsyncFixture>(fixture: &F) {
        let db = issues(fixture).await;
        let all = || Issue::search_async(&db, "report");
        for (search, expected) in [
            (all().filter(|i| i.title.ne("Crash report")), &[3, 1][..]),
            (all().order_by(|i| i.title.desc()), &[3, 1, 2]),
            (all().skip(1).limit(1), &[3]),
        ] {
            assert_eq!(search.clone().count().await.unwrap(), expected.len() as u64);
            assert_eq!(numbers(&search.hits().await.unwrap()), expected);
        }
        assert_eq!(all().first().await.unwrap().unwrap().document.header.id, 2);
        let totals = all().aggregate(|i| (count(), max(i.number))).await;
        assert_eq!(totals.unwrap(), (3, Some(3)));
        let facet = all().group_by(|i| i.team).count().await;
        assert_eq!(facet.unwrap(), [(1, 2), (2, 1)]);
        assert_eq!(all().explain().await.unwrap().documents_read, 3);
        assert_error!(all().scan_budget(1).hits().await, Error::LimitExceeded(_));
    }

    pub async fn other_partitions_do_not_change_scores<F: AsyncFixture>(fixture: &F) {
        let db = issues(fixture).await;
        let ours = Issue::search_async(&db, "report").filter(|i| i.team.eq(1));
        let before = ours.clone().hits().await.unwrap();
        assert_eq!(numbers(&before), [2, 1]);
        for (number, team) in [(5, 2), (6, 1)] {
            Issue::push_async(Issue::new(number, team, "Other", ""), &db)
                .await
                .unwrap();
            assert_eq!(ours.clone().hits().await.unwrap() == before, team == 2);
        }
    }

    pub async fn pages_come_from_one_snapshot<F: AsyncFixture>(fixture: &F) {
        let db = issues(fixture).await;
        let search = || Issue::search_async(&db, "report").snippets(3);
        let all = search().hits().await.unwrap();
        let first = search().page(1, None).await.unwrap();
        assert_eq!(first.items, all[..1]);
        assert!(!first.is_snapshot_lost && !first.is_truncated);
        all[2].document.delete_async(&db).await.unwrap();
        let second = search().page(2, &first.next).await.unwrap();
        // A checkpoint may end the snapshot at any time.
        let end = if second.is_snapshot_lost { 2 } else { 3 };
        assert_eq!((&*second.items, second.next), (&all[1..end], None));
        let mut live = search().watch_with(|search| search.page(2, &first.next));
        assert_eq!(live.next().await.unwrap().unwrap().items, all[1..2]);
        let other = Issue::search_async(&db, "crash").page(1, &first.next);
        assert_error!(other.await, Error::InvalidRequest(_));
    }

    pub async fn a_stream_has_the_same_hits_and_resumes<F: AsyncFixture>(fixture: &F) {
        let db = issues(fixture).await;
        // Enough for several batches.
        let more =
            (5..1_200).map(|n| Issue::new(n, 1, "Report", &format!("{n} ").repeat(n as usize % 7)));
        Issue::push_all_async(more.collect::<Vec<_>>(), &db)
            .await
            .unwrap();
        let search = || Issue::search_async(&db, "report").snippets(2);
        let all = search().hits().await.unwrap();
        assert_eq!(all.len(), 1_198);
        let mut stream = search().stream().await.unwrap();
        for hit in &all[..1_190] {
            assert_eq!(stream.next().await.unwrap().unwrap(), *hit);
        }
        let rest = search().after(stream.token()).hits().await.unwrap();
        assert_eq!(rest, all[1_190..]);
    }

    pub async fn shards_rank_like_one_database<F: AsyncFixture>(fixture: &F) {
        let db = issues(fixture).await;
        let storage = db.storage();
        let sharded = storage
            .create_sharded_database::<Issue>("sharded", 3, false)
            .await
            .unwrap();
        for issue in samples() {
            issue.push_into_async(&sharded).await.unwrap();
        }
        let expected = Issue::search_async(&db, "rep*")
            .snippets(3)
            .hits()
            .await
            .unwrap();
        let search = || Issue::search_async(&sharded, "rep*").snippets(3);
        let first = search().page(2, None).await.unwrap();
        let second = search().page(2, &first.next).await.unwrap();
        assert_eq!([first.items, second.items].concat(), expected);
        assert_eq!(search().count().await.unwrap(), 4);
    }

    pub async fn a_live_search_follows_writes<F: AsyncFixture>(fixture: &F) {
        let db = issues(fixture).await;
        let search = Issue::search_async(&db, "freeze");
        let mut hits = search.clone().watch();
        let mut counts = search.watch_with(AsyncSearch::count);
        assert_eq!(hits.next().await.unwrap().unwrap(), []);
        let mut issue = Issue::get_async(&4, &db).await.unwrap().unwrap();
        for (title, expected) in [("Freezes", &[4][..]), ("Thaws", &[]), ("Freezing", &[4])] {
            title.clone_into(&mut issue.contents.title);
            issue.update_async(&db).await.unwrap();
            assert_eq!(numbers(&hits.next().await.unwrap().unwrap()), expected);
            assert_eq!(counts.next().await.unwrap().unwrap(), expected.len() as u64);
        }
        issue.delete_async(&db).await.unwrap();
        assert_eq!(hits.next().await.unwrap().unwrap(), []);
    }

    pub async fn a_search_needs_the_permission_to_list<F: AsyncFixture>(fixture: &F) {
        use DocumentAction::{Count, Get, List, ListHeaders};

        let storage = issues(fixture).await.storage();
        for (actions, is_allowed) in [(&[Count, Get, ListHeaders][..], false), (&[List], true)] {
            let resource = collection_resource_name("issues", &Issue::collection_name()).to_owned();
            let statement =
                actions
                    .iter()
                    .fold(Statement::for_resource(resource), |statement, action| {
                        statement
                            .allowing(&BonsaiAction::Database(DatabaseAction::Document(*action)))
                    });
            let restricted = fixture.restricted(&storage, vec![statement].into()).await;
            let db = restricted.database::<Issue>("issues").await.unwrap();
            let search = || Issue::search_async(&db, "report");
            let errors = [
                search().hits().await.err(),
                search().count().await.err(),
                search().explain().await.err(),
                search().stream().await.err(),
                search().watch().next().await.unwrap().err(),
            ];
            for error in errors {
                match (error, is_allowed) {
                    (None, true) | (Some(Error::PermissionDenied(_)), false) => {}
                    (error, _) => panic!("{actions:?}: {error:?}"),
                }
            }
        }
    }
}
