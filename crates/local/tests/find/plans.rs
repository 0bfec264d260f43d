//! The plans that queries get, the rows that these read, and the indexes that they suggest.

use bonsaidb_core::connection::AccessPolicy;
use bonsaidb_core::find::{Findable, SortMethod, sum};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

use super::fixture::{Bug, Query, bug, bugs, create, fails_with, ids, in_memory, work};

#[track_caller]
fn reads(query: Query<'_>, indexes: &str, entries: u64, documents: u64) {
    let explanation = query.explain().unwrap();
    assert_eq!(
        work(&explanation),
        (indexes.to_owned(), entries, documents),
        "{explanation}"
    );
}

fn find(db: &Database) -> Query<'_> {
    Bug::find(db)
}

#[test]
fn conditions_read_only_their_ranges() {
    let db = &bugs(2_100);
    reads(find(db).filter(|b| b.id().is_in([3, 9, 9_999])), "", 0, 2);
    reads(
        find(db).filter(|b| b.id().ge(2_090) & b.size.gt(5)),
        "",
        0,
        10,
    );
    reads(
        find(db).filter(|b| b.team.is_in([1, 2]) & b.created.lt(0)),
        "by-team",
        40,
        40,
    );
    reads(
        find(db).filter(|b| b.labels.contains("ui")),
        "by-label",
        105,
        105,
    );
    reads(
        find(db).filter(|b| b.title.lower().eq("bug 7")),
        "by-title",
        14,
        14,
    );
    reads(find(db).filter(|b| b.alias.eq("a15")), "by-alias", 1, 1);
    reads(find(db).filter(|b| b.team.eq(1) & b.team.eq(2)), "", 0, 0);
}

#[test]
fn later_columns_are_tested_before_the_document_is_read() {
    let db = &bugs(2_310);
    reads(
        find(db).filter(|b| b.status.eq(1) & b.priority.gt(5) & b.owner.eq(4)),
        "by-status",
        110,
        10,
    );
}

#[test]
fn an_index_that_lacks_matches_is_not_used() {
    let db = &bugs(707);
    reads(
        find(db).filter(|b| b.votes.eq(5) & b.priority.eq(0)),
        "urgent",
        2,
        2,
    );
    reads(
        find(db).filter(|b| b.votes.eq(5) & b.priority.le(2)),
        "",
        0,
        707,
    );
    reads(find(db).filter(|b| b.alias.ne("a5")), "", 0, 707);
    reads(find(db).filter(|b| !b.labels.contains("ui")), "", 0, 707);
    reads(find(db).filter(|b| b.title.ge("Bug 7")), "", 0, 707);
}

#[test]
fn a_union_reads_each_document_once() {
    let db = &bugs(2_100);
    reads(
        find(db).filter(|b| b.labels.contains("ui") | b.labels.contains("crash")),
        "by-label",
        175,
        140,
    );
    reads(
        find(db).filter(|b| b.labels.contains("ui") | b.created.eq(0) | b.id().eq(1)),
        "by-label by-created",
        146,
        144,
    );
    reads(
        find(db).filter(|b| b.labels.contains("ui") | b.size.eq(1)),
        "",
        0,
        2_100,
    );
}

#[test]
fn an_ordered_read_seeks_to_its_token_and_stops_at_its_limit() {
    let db = &bugs(2_100);
    let team = find(db).filter(|b| b.team.eq(3));
    for query in [
        team.clone().order_by(|b| b.created),
        team.order_by(|b| b.created.desc()),
    ] {
        let token = query.clone().page(101, None).unwrap().next;
        let explanation = query.after(&token).limit(10).explain().unwrap();
        assert_eq!(
            (explanation.sort, explanation.documents_read),
            (SortMethod::None, 10)
        );
        assert!(explanation.entries_read < 20, "{explanation}");
    }
    reads(
        find(db).order_by(|b| b.created.desc()).limit(5),
        "by-created",
        5,
        5,
    );
    reads(
        find(db).order_by(|b| b.created).skip(8).limit(5),
        "by-created",
        13,
        5,
    );
    reads(find(db).order_by(|b| b.id().desc()).limit(5), "", 0, 5);
    let incremental = find(db)
        .order_by(|b| (b.created, b.size))
        .limit(5)
        .explain()
        .unwrap();
    assert_eq!(
        (incremental.sort, incremental.documents_read),
        (SortMethod::TopK, 41)
    );
}

#[test]
fn counts_choose_the_smallest_range_or_a_scan() {
    let db = &bugs(4_200);
    Bug::by_created(db).query().unwrap();
    Bug::by_status(db).query().unwrap();
    let both = find(db).filter(|b| b.status.eq(1) & b.priority.eq(1));
    reads(
        both.clone().filter(|b| b.created.lt(-2)),
        "by-created",
        120,
        120,
    );
    reads(both.filter(|b| b.created.lt(20)), "by-status", 200, 200);
    let most = find(db).filter(|b| b.created.ge(0));
    reads(most.clone(), "", 0, 4_200);
    reads(most.clone().require_index(), "by-created", 4_000, 4_000);
    reads(most.scan_budget(4_100), "by-created", 4_000, 4_000);
}

#[test]
fn only_the_chosen_index_is_built() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "bugs")]
    #[serde(transparent)]
    struct Unindexed(Bug);

    // With more documents, all new indexes would be built in the background.
    let folder = tempfile::tempdir().unwrap();
    let configuration = || StorageConfiguration::new(folder.path());
    let db = Database::open::<Unindexed>(configuration()).unwrap();
    Unindexed::push_all((0..987).map(|id| Unindexed(bug(id))), &db).unwrap();
    drop(db);
    let db = &Database::open::<Bug>(configuration()).unwrap();
    assert_eq!(find(db).count().unwrap(), 987);
    reads(
        find(db).filter(|b| b.status.eq(1) & b.priority.eq(3) & b.created.lt(20)),
        "by-status",
        47,
        47,
    );
    assert!(
        Bug::by_created(db)
            .with_access_policy(AccessPolicy::NoUpdate)
            .query()
            .unwrap()
            .is_empty()
    );
    assert!(
        Bug::by_team(db)
            .with_access_policy(AccessPolicy::NoUpdate)
            .query()
            .unwrap()
            .is_empty()
    );
}

#[test]
fn a_read_only_storage_overlays_an_index_that_is_behind() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = || StorageConfiguration::new(folder.path());
    let db = create(configuration(), 1, 100);
    Bug::by_label(&db).query().unwrap();
    bug(100).insert_into(&100, &db).unwrap();
    Bug::by_team(&db).query().unwrap();
    drop(db);
    let db = &create(configuration().read_only(), 1, 0);
    let query = find(db).filter(|b| b.labels.contains("ui"));
    assert_eq!(
        ids(&query.clone().documents().unwrap()),
        [0, 20, 40, 60, 80, 100]
    );
    assert_eq!(query.clone().count().unwrap(), 6);
    assert_eq!(query.clone().require_index().count().unwrap(), 6);
    reads(query, "by-label", 5, 7);
    reads(find(db).filter(|b| b.team.eq(0)), "by-team", 11, 11);
}

#[test]
fn suggestions_follow_equality_sort_range_with_rust_names() {
    let db = &bugs(10);
    let suggests = |query: Query<'_>| query.explain().unwrap().suggestion.unwrap_or_default();
    let query = find(db)
        .filter(|b| b.hours.gt(1.) & b.size.eq(3))
        .order_by(|b| (b.priority.desc(), b.created));
    let line = "#[index(size, desc(priority), created, hours)]";
    assert_eq!(suggests(query.clone()), line);
    fails_with(query.require_index().documents(), line);
    assert_eq!(
        suggests(
            find(db)
                .filter(|b| b.labels.contains("ui"))
                .order_by(|b| b.size.desc())
        ),
        "#[index(each(labels), size)]"
    );
    assert_eq!(
        suggests(find(db).filter(|b| b.team.eq(1) | b.size.eq(2))),
        "#[index(size)]"
    );
    assert_eq!(
        suggests(find(db).filter(|b| b.team.eq(1)).order_by(|b| b.created)),
        ""
    );
    assert_eq!(suggests(find(db).filter(|b| b.title.contains("g"))), "");
    let sums = find(db)
        .group_by(|b| b.owner)
        .explain_aggregate(|b| sum(b.size))
        .unwrap();
    assert_eq!(
        sums.suggestion.unwrap(),
        "#[index(owner, reduce = sum(size))]"
    );
}

#[test]
fn an_explanation_reads_as_numbered_steps() {
    let db = &bugs(100);
    let query = find(db)
        .filter(|b| b.team.eq(1) & b.hours.ge(0.))
        .order_by(|b| b.votes)
        .limit(3);
    let lines = [
        "1. read the index `by-team`, 1 value of team",
        "2. test hours on each document",
        "3. keep the top 3 documents by votes",
        "index entries read: 10, documents read: 10, rows: 3",
        "this index would help: #[index(team, votes, hours)]",
    ];
    assert_eq!(query.explain().unwrap().to_string(), lines.join("\n"));
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "seats")]
#[index(row, desc(label), unique, name = by_place)]
struct Seat {
    row: u8,
    label: String,
}

#[test]
fn a_unique_index_answers_lookups_and_pages() {
    let db = &Database::open::<Seat>(in_memory()).unwrap();
    let labels = ["", "a", "a\0", "ab", "b"];
    Seat::push_all(
        (0..3).flat_map(|row| {
            labels.map(|label| Seat {
                row,
                label: label.into(),
            })
        }),
        db,
    )
    .unwrap();
    let row = Seat::find(db).filter(|s| s.row.eq(1));
    assert_eq!(
        work(
            &row.clone()
                .filter(|s| s.label.eq("a"))
                .explain_count()
                .unwrap()
        ),
        ("by-place".into(), 1, 0)
    );
    let mut token = None;
    for label in labels {
        let page = row
            .clone()
            .order_by(|s| s.label)
            .scan_budget(3)
            .select(|s| s.label)
            .page(1, &token)
            .unwrap();
        assert_eq!(page.items, [label]);
        token = page.next;
    }
    assert_eq!(token, None);
}
