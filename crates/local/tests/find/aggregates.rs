//! Aggregates and groups: from reduce trees, from documents, and over shards.

use std::collections::BTreeMap;

use bonsaidb_core::find::{Findable, average, count, max, min, sum};
use bonsaidb_core::schema::SerializedCollection;

use super::fixture::{Bug, bug, bugs, create, in_memory, work};

#[test]
fn reduce_trees_give_the_values_of_a_scan() {
    for shards in [1, 3] {
        let db = create(in_memory(), shards, 3_000);
        for (from, to) in [(-9, 99), (0, 1), (3, 57), (500, 600)] {
            let model = (0..3_000)
                .map(bug)
                .filter(|b| (from..to).contains(&b.created))
                .collect::<Vec<_>>();
            let (votes, length) = (
                model.iter().map(|b| b.votes).sum::<u32>(),
                u32::try_from(model.len()).unwrap(),
            );
            let expected = (
                u64::from(length),
                u64::from(votes),
                model.iter().map(|b| b.hours).sum::<f64>(),
                model.iter().filter_map(|b| b.owner).min().map(Some),
                model.iter().map(|b| b.hours).reduce(f64::max),
                (length > 0).then(|| f64::from(votes) / f64::from(length)),
                model.last().map(|b| b.created),
            );
            let range = Bug::find(&db).filter(|b| b.created.ge(from) & b.created.lt(to));
            let all = |b: &'static bonsaidb_core::field::Root<Bug>| {
                (
                    count(),
                    sum(b.votes),
                    sum(b.hours),
                    min(b.owner),
                    max(b.hours),
                    average(b.votes),
                    max(b.created),
                )
            };
            assert_eq!(
                work(&range.clone().explain_aggregate(all).unwrap()),
                ("by-created".to_owned(), shards.into(), 0)
            );
            assert_eq!(range.clone().aggregate(all).unwrap(), expected);
            assert_eq!(
                range.filter(|b| b.size.lt(9_999)).aggregate(all).unwrap(),
                expected
            );
        }
    }
}

#[test]
fn range_counts_are_exact_at_every_bound() {
    let db = bugs(0);
    // Many light keys give the tree several levels, and every hundredth key is heavy.
    let keys = (0..4_000)
        .flat_map(|key| vec![key; if key % 100 == 50 { 90 } else { 1 }])
        .collect::<Vec<i64>>();
    Bug::push_all(
        keys.iter().map(|created| Bug {
            created: *created,
            ..bug(1)
        }),
        &db,
    )
    .unwrap();
    for from in (-7..4_010).step_by(7) {
        let range = from..from + 20 + from % 1_300;
        let counted = Bug::find(&db)
            .filter(|b| b.created.ge(range.start) & b.created.lt(range.end))
            .scan_budget(1)
            .count();
        assert_eq!(
            counted.unwrap(),
            keys.iter().filter(|key| range.contains(key)).count() as u64,
            "{range:?}"
        );
    }
}

#[test]
fn groups_on_leading_columns_read_no_documents() {
    for shards in [1, 3] {
        let (db, mut expected) = (create(in_memory(), shards, 900), BTreeMap::<_, u64>::new());
        for b in (0..900).map(bug).filter(|b| b.status != 1) {
            *expected.entry((b.owner, b.priority)).or_default() += 1;
        }
        let (expected, query) = (
            Vec::from_iter(expected),
            Bug::find(&db).filter(|b| b.status.is_in([0, 2])),
        );
        let indexed = || query.clone().group_by(|b| (b.owner, b.priority));
        let explanation = indexed().explain_count().unwrap();
        assert_eq!((explanation.documents_read, explanation.rows), (0, 70));
        assert_eq!(indexed().count().unwrap(), expected);
        assert_eq!(
            query
                .filter(|b| b.size.lt(9_999))
                .group_by(|b| (b.owner, b.priority))
                .count()
                .unwrap(),
            expected
        );
        let newest = Bug::find(&db)
            .filter(|b| b.team.lt(2))
            .scan_budget(2)
            .group_by(|b| b.team)
            .max(|b| b.created);
        assert_eq!(newest.unwrap(), [(0, Some(17)), (1, Some(17))]);
        assert_eq!(
            Bug::find(&db).group_by(|b| b.labels).keys().unwrap().len(),
            5
        );
    }
}

#[test]
fn sums_widen_and_extremes_skip_none_and_nan() {
    let db = bugs(0);
    for (hours, owner) in [(f64::NAN, None), (2., Some(9)), (-1., Some(4))] {
        Bug {
            hours,
            owner,
            votes: u32::MAX,
            created: i64::MIN,
            ..bug(1)
        }
        .push_into(&db)
        .unwrap();
    }
    for query in [
        Bug::find(&db),
        Bug::find(&db).filter(|b| b.status.eq(1) & b.priority.eq(1)),
    ] {
        assert_eq!(
            query.clone().sum(|b| b.votes).unwrap(),
            3 * u64::from(u32::MAX)
        );
        assert_eq!(
            query.clone().sum(|b| b.created).unwrap(),
            3 * i128::from(i64::MIN)
        );
        assert_eq!(query.clone().max(|b| b.hours).unwrap(), Some(2.));
        assert_eq!(query.clone().min(|b| b.owner).unwrap(), Some(Some(4)));
        assert_eq!(query.clone().average(|b| b.owner).unwrap(), Some(6.5));
        assert!(query.sum(|b| b.hours).unwrap().is_nan());
    }
}

#[test]
fn groups_follow_an_order_by_their_fields() {
    for shards in [1, 3] {
        let db = create(in_memory(), shards, 300);
        let find = Bug::find(&db).filter(|b| b.status.lt(2) & b.priority.lt(2));
        for (find, skipped) in [(find.clone(), 0), (find.skip(1), 1)] {
            let groups = find
                .order_by(|b| b.priority.desc())
                .group_by(|b| (b.status, b.priority));
            assert_eq!(
                groups.keys().unwrap(),
                [(0, 1), (1, 1), (0, 0), (1, 0)][skipped..]
            );
        }
        let from_tree = Bug::find(&db)
            .order_by(|b| b.status.desc())
            .group_by(|b| b.status);
        assert_eq!(from_tree.count().unwrap(), [(2, 100), (1, 100), (0, 100)]);

        let by_votes = Bug::find(&db).order_by(|b| b.votes.desc());
        assert_eq!(by_votes.group_by(|b| b.status).keys().unwrap(), [0, 1, 2]);
    }
}
