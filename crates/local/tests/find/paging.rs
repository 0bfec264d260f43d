//! Order, pages and tokens: against a model, on shards, and under concurrent writes.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::thread;

use bonsaidb_core::Error;
use bonsaidb_core::find::Findable;
use bonsaidb_core::internal::expr::syntax::Order;
use bonsaidb_core::internal::request::page::Token;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

use super::fixture::{Bug, Query, bug, bugs, create, fails_with, ids, in_memory};

const COUNT: u32 = 240;

type Model = fn(u32, &Bug) -> bool;

const FILTERS: [(&str, Model); 10] = [
    ("sizeInLines < 300", |_, b| b.size < 300),
    ("team == 3", |_, b| b.team == 3),
    ("team in [1, 4] && created != -3", |_, b| {
        [1, 4].contains(&b.team) && b.created != -3
    }),
    ("status in [0, 2] && priority in [1, 5]", |_, b| {
        b.status != 1 && [1, 5].contains(&b.priority)
    }),
    ("status == 1 && owner > 5 && $id > 20", |id, b| {
        b.status == 1 && b.owner > Some(5) && id > 20
    }),
    ("created >= -2 && votes > 60", |_, b| {
        b.created >= -2 && b.votes > 60
    }),
    ("labels.any(@ != 'old')", |_, b| {
        b.labels.iter().any(|label| label != "old")
    }),
    ("team == 2 || created == -4", |_, b| {
        b.team == 2 || b.created == -4
    }),
    (
        "labels.contains('ui') || $id < 9 || alias == 'a35'",
        |id, _| id.is_multiple_of(20) || id < 9 || id == 35,
    ),
    ("lower(title).starts_with('bug 11')", |_, b| {
        b.title.starts_with("Bug 11")
    }),
];

const ORDERS: [&str; 15] = [
    "$id",
    "-$id",
    "created",
    "-created",
    "-created,$id",
    "-team,created",
    "created,team",
    "-priority",
    "-owner",
    "priority,owner,-$id",
    "-created,votes",
    "-lower(title)",
    "lower(title)",
    "lower(title),-$id",
    "-alias",
];

fn compare(order: &str, one: u32, other: u32) -> Ordering {
    let (a, b) = (bug(one), bug(other));
    let tie = if order.rsplit(',').next().unwrap().starts_with('-') {
        "-$id"
    } else {
        "$id"
    };
    let by_key = order.split(',').chain([tie]).map(|key| {
        let ordering = match key.trim_start_matches('-') {
            "created" => a.created.cmp(&b.created),
            "team" => a.team.cmp(&b.team),
            "priority" => a.priority.cmp(&b.priority),
            "owner" => a.owner.cmp(&b.owner),
            "votes" => a.votes.cmp(&b.votes),
            "alias" => a.alias.cmp(&b.alias),
            "lower(title)" => a.title.cmp(&b.title),
            _ => one.cmp(&other),
        };
        if key.starts_with('-') {
            ordering.reverse()
        } else {
            ordering
        }
    });
    by_key.fold(Ordering::Equal, Ordering::then)
}

fn all_pages(query: &Query<'_>, size: u32, mut between: impl FnMut()) -> Vec<u32> {
    let (mut all, mut token) = (Vec::new(), None);
    loop {
        let page = query.clone().page(size, &token).unwrap();
        assert!(!page.items.is_empty() && all.len() < 10_000);
        all.extend(ids(&page.items));
        if page.next.is_none() {
            return all;
        }
        token = page.next;
        between();
    }
}

fn check_against_the_model(db: &Database) {
    for ((filter, model), order) in FILTERS
        .into_iter()
        .flat_map(|filter| ORDERS.map(|order| (filter, order)))
    {
        let mut expected = (0..COUNT)
            .filter(|id| model(*id, &bug(*id)))
            .collect::<Vec<_>>();
        expected.sort_by(|one, other| compare(order, *one, *other));
        let query = Bug::find(db)
            .matching(filter.parse().unwrap())
            .ordered(Order::parse_list(order).unwrap());
        let case = format!(
            "{filter} by {order}:\n{}",
            query.clone().limit(6).explain().unwrap()
        );
        assert_eq!(ids(&query.clone().documents().unwrap()), expected, "{case}");
        assert_eq!(all_pages(&query, 5, || {}), expected, "{case}");
        assert_eq!(
            query.clone().skip(2).count().unwrap(),
            expected.len() as u64 - 2,
            "{case}"
        );
        assert_eq!(
            all_pages(&query.clone().skip(2), 40, || {}),
            expected[2..],
            "{case}"
        );
        let part = query.skip(3).limit(7);
        assert_eq!(
            ids(&part.clone().documents().unwrap()),
            expected[3..10],
            "{case}"
        );
        assert_eq!(
            part.sum(|b| b.size).unwrap(),
            expected[3..10]
                .iter()
                .map(|id| u64::from(bug(*id).size))
                .sum::<u64>(),
            "{case}"
        );
    }
}

#[test]
fn each_filter_has_each_order() {
    check_against_the_model(&bugs(COUNT));
}

#[test]
fn shards_merge_each_filter_in_each_order() {
    let db = create(in_memory(), 3, COUNT);
    check_against_the_model(&db);
    let explanation = Bug::find(&db).filter(|b| b.team.eq(1)).explain().unwrap();
    assert_eq!(
        (
            explanation.indexes.len(),
            explanation.documents_read,
            explanation.rows
        ),
        (1, 24, 24)
    );
}

#[test]
fn pages_have_each_unchanged_document_once() {
    for order in ORDERS {
        let (db, mut changed) = (bugs(COUNT), BTreeSet::new());
        let query = Bug::find(&db)
            .filter(|b| b.team.is_in([1, 2, 3]))
            .ordered(Order::parse_list(order).unwrap());
        let (mut expected, mut step) = (ids(&query.clone().documents().unwrap()), 0);
        let mut seen = all_pages(&query, 6, || {
            step += 1;
            let (moved, deleted, new) = (step * 70 % COUNT + 1, step * 10 + 2, COUNT + step);
            for id in [moved, new] {
                bug(step * 50 % COUNT + 3)
                    .overwrite_into(&u64::from(id), &db)
                    .unwrap();
            }
            Bug::get(&u64::from(deleted), &db)
                .unwrap()
                .unwrap()
                .delete(&db)
                .unwrap();
            changed.extend([moved, deleted, new]);
        });
        for list in [&mut seen, &mut expected] {
            list.retain(|id| !changed.contains(id));
        }
        assert_eq!(seen, expected, "{order}");
    }
}

#[test]
fn a_stream_has_one_snapshot_and_resumes_at_its_token() {
    let db = bugs(1_500);
    for order in ["-$id", "created", "votes"] {
        let query = Bug::find(&db).ordered(Order::parse_list(order).unwrap());
        let (expected, mut stream) = (
            query.clone().documents().unwrap(),
            query.clone().stream().unwrap(),
        );
        let mut seen = stream
            .by_ref()
            .take(700)
            .map(Result::unwrap)
            .collect::<Vec<_>>();
        assert_eq!(
            query.clone().after(stream.token()).documents().unwrap(),
            expected[700..]
        );
        expected.last().unwrap().delete(&db).unwrap();
        seen.extend(stream.by_ref().map(Result::unwrap));
        assert_eq!(seen, expected);
        assert!(!query.after(stream.token()).exists().unwrap());
    }
}

/// Each document moves between the ranges of two lazy indexes, and always matches one of them.
#[test]
fn a_union_of_lazy_indexes_sees_one_snapshot() {
    let db = bugs(0);
    let write = |id: u64, is_first: bool| {
        Bug {
            team: is_first.into(),
            status: (!is_first).into(),
            ..bug(1)
        }
        .overwrite_into(&id, &db)
        .unwrap();
    };
    (0..7).for_each(|id| write(id, true));
    thread::scope(|scope| {
        let reader = scope.spawn(|| {
            for _ in 0..300 {
                let query = Bug::find(&db)
                    .filter(|b| b.team.eq(1) | b.status.eq(1))
                    .require_index();
                assert_eq!(ids(&query.documents().unwrap()), [0, 1, 2, 3, 4, 5, 6]);
            }
        });
        (0..u64::MAX)
            .take_while(|_| !reader.is_finished())
            .for_each(|step| write(step % 7, step % 2 == 0));
    });
}

#[test]
fn foreign_tokens_are_refused() {
    for shards in [1, 2] {
        let [db, other] = &[(); 2].map(|()| create(in_memory(), shards, 50));
        let team = |db, team: u32| {
            Bug::find(db)
                .filter(|b| b.team.eq(team))
                .order_by(|b| b.title)
        };
        let token = &team(db, 1).page(2, None).unwrap().next.unwrap();
        fails_with(team(db, 2).page(2, token), "not a token of this query");
        fails_with(
            team(db, 1).order_by(|b| b.votes).after(token).count(),
            "not a token of this query",
        );
        let mut forged = Token::parse(token).unwrap().unwrap();
        forged.position = vec![0x41];
        fails_with(team(db, 1).page(2, forged.to_string()), "malformed");
        fails_with(team(db, 1).page(2, "é"), "malformed");
        assert!(matches!(
            team(other, 1).page(2, token),
            Err(Error::Expired(_))
        ));
        fails_with(team(db, 1).page(0, None), "at least 1");
        fails_with(team(db, 1).limit(3).page(2, None), "without `limit`");
    }
}

#[test]
fn the_bounds_of_ranges_may_change_between_pages() {
    for db in [1, 2].map(|shards| create(in_memory(), shards, 200)) {
        let until = |now: i64| Bug::find(&db).filter(|b| b.team.eq(1) & b.created.le(now));
        let token = until(-5).page(2, None).unwrap().next;
        let rest = until(-4).page(99, &token).unwrap();
        assert_eq!(ids(&rest.items), [21, 31, 41, 51, 61, 71]);
        let other_shape = Bug::find(&db).filter(|b| b.team.eq(1) & b.created.ge(-5));
        fails_with(other_shape.page(2, &token), "not a token of this query");
    }
}

#[test]
fn a_list_and_a_query_of_all_documents_share_their_tokens() {
    for db in [1, 2].map(|shards| create(in_memory(), shards, 5)) {
        let mut list = Bug::all(&db).descending().stream().unwrap();
        list.next().unwrap().unwrap();
        let query = Bug::find(&db).ordered(Order::parse_list("-$id").unwrap());
        let page = query.page(2, list.token()).unwrap();
        assert_eq!(ids(&page.items), [3, 2]);
        let rest = Bug::all(&db).descending().after(&page.next.unwrap());
        assert_eq!(ids(&rest.query().unwrap()), [1, 0]);
    }
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "scores")]
struct Score {
    points: u32,
}

/// A later release of [`Score`], whose sort keys have the same length and other bytes.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "scores")]
struct SignedScore {
    points: i32,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "records")]
struct Record {
    points: u32,
}

#[derive(Debug, Schema)]
#[schema(name = "games", collections = [Score, Record])]
struct Games;

#[test]
fn the_token_of_one_collection_is_refused_by_another() {
    let db = Database::open::<Games>(in_memory()).unwrap();
    Score::push_all((1..4).map(|points| Score { points }), &db).unwrap();
    let plain = Score::find(&db).page(1, None).unwrap().next.unwrap();
    let filtered = Score::find(&db).filter(|s| s.points.gt(0));
    let filtered = filtered.page(1, None).unwrap().next.unwrap();
    let records = Record::find(&db);
    for refused in [
        Record::all(&db).after(&plain).count(),
        records.clone().after(&plain).count(),
        records.filter(|r| r.points.gt(0)).after(&filtered).count(),
    ] {
        fails_with(refused, "not a token of this query");
    }
}

#[test]
fn a_token_is_refused_once_the_type_of_a_sort_field_has_changed() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = || StorageConfiguration::new(folder.path());
    let db = Database::open::<Score>(configuration()).unwrap();
    Score::push_all((1..4).map(|points| Score { points }), &db).unwrap();
    let page = Score::find(&db).order_by(|s| s.points).page(1, None);
    drop(db);
    let db = Database::open::<SignedScore>(configuration()).unwrap();
    let query = SignedScore::find(&db).order_by(|s| s.points);
    let rest = query.after(&page.unwrap().next).count();
    fails_with(rest, "not a token of this query");
}
