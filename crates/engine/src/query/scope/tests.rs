//! The results, plans and costs of queries with scopes.

use bonsaidb_core::document::{DocumentId, Header, OwnedDocument, Revision};
use bonsaidb_core::field::root;
use bonsaidb_core::find::Explanation;
use bonsaidb_core::internal::expr::syntax::{Comparison, Filter, Literal, Order, Segment, Test};
use bonsaidb_core::internal::request::query::{Aggregate, Aggregation, Projection, Query, Scopes};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use serde::{Deserialize, Serialize};

use crate::limits::Budget;
use crate::query::Overlay;
use crate::testing::TestDatabase;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bugs")]
#[allow(clippy::duplicated_attributes)] // Indexes share fields.
#[index(team)]
#[index(votes)]
#[index(team, votes)]
struct Bug {
    team: u64,
    votes: u64,
}

/// The same collection, without indexes and with another type of `votes`.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bugs")]
struct Former {
    team: u64,
    votes: String,
}

/// Gives team t the ids from 1,000 t on.
fn fill(db: &TestDatabase, teams: std::ops::Range<u64>, bugs: u64) {
    db.overwrite(teams.flat_map(|team| {
        (0..bugs).map(move |n| {
            (
                1_000 * team + n,
                Bug {
                    team,
                    votes: n % 50,
                },
            )
        })
    }));
}

use bonsaidb_core::internal::request::query::FieldKeys;

fn scoped(teams: impl IntoIterator<Item = u64>, filter: Filter) -> Query {
    let mut query = Query::new(Bug::collection_name()).and(filter);
    let keys = teams.into_iter().map(|team| team.to_be_bytes().to_vec());
    query.scopes = Some(Box::new(Scopes::any(vec![vec![FieldKeys::new(
        ["team".into()],
        keys.collect(),
    )]])));
    query
}

fn id(comparison: Comparison, id: u64) -> Filter {
    Filter::Field(
        vec![Segment::Id],
        Test::Compare(comparison, Literal::of(&id)),
    )
}

fn ids(db: &TestDatabase, query: Query, overlay: &Overlay) -> crate::Result<Vec<u64>> {
    let page = db.prepare(query, None.into())?.rows(
        db,
        &Projection::Headers,
        overlay,
        Budget::UNLIMITED,
    )?;
    Ok(page
        .documents
        .iter()
        .map(|one| one.header.id.deserialize().unwrap())
        .collect())
}

fn explain(db: &TestDatabase, query: Query, aggregation: Option<Aggregation>) -> Explanation {
    let prepared = match aggregation {
        Some(all) => db.prepare(query, Some(&all).into()),
        None => db.prepare(query, None.into()),
    };
    prepared.unwrap().explain(db).unwrap()
}

#[test]
fn a_query_reads_what_it_returns_however_many_teams_there_are() {
    use Comparison::{Equal, Greater, LessOrEqual};
    let (db, b) = (TestDatabase::open::<Bug>(), root::<Bug>());
    fill(&db, 0..2, 100);
    fill(&db, 2..1_002, 8);
    let seven = || b.votes.eq(7).into_filter();
    for (filter, expected) in [
        (seven(), &[7, 57, 1_007, 1_057][..]),
        (seven() & b.team.gt(0).into_filter(), &[1_007, 1_057]),
        (b.team.eq(2).into_filter(), &[]),
        (id(Equal, 5) | id(Equal, 2_000), &[5]),
        (id(Greater, 98) & id(LessOrEqual, 1_000), &[99, 1_000]),
        (seven() | id(Equal, 2_000), &[7, 57, 1_007, 1_057]),
    ] {
        let query = scoped([0, 1], filter);
        assert_eq!(ids(&db, query.clone(), &Overlay::new()).unwrap(), expected);
        assert_eq!(
            explain(&db, query, None).entries_read,
            expected.len() as u64
        );
    }
    let count = explain(
        &db,
        scoped([0, 1], Filter::TRUE),
        Some(Aggregate::Count.into()),
    );
    assert_eq!((count.entries_read, count.documents_read), (2, 0));

    let mut best = scoped(2..1_002, Filter::TRUE);
    best.order.push(Order {
        path: vec!["votes".into()],
        descending: true,
    });
    (best.limit, best.scan_budget) = (Some(2), Some(1_100));
    assert_eq!(
        ids(&db, best, &Overlay::new()).unwrap(),
        [1_001_007, 1_000_007]
    );
}

#[test]
fn no_condition_replaces_the_scopes() {
    let (db, b) = (TestDatabase::open::<Bug>(), root::<Bug>());
    fill(&db, 0..3, 8);
    // Binding merges only conditions that are close to each other.
    let always = Filter::Field(
        vec!["votes".into()],
        Test::CompareField(Comparison::Equal, vec!["votes".into()]),
    );
    let distant = Filter::And(vec![always; 40]) & b.team.eq(2).into_filter();
    let branches = (b.team.eq(2) & b.votes.eq(1)).into_filter() | id(Comparison::Equal, 2_000);
    let queries = [
        scoped([8, 9], distant),
        scoped([8, 9], branches),
        scoped([], Filter::TRUE),
    ];
    for query in queries {
        assert_eq!(explain(&db, query, None).entries_read, 0);
    }
    let unindexed = TestDatabase::open::<Former>();
    assert!(
        unindexed
            .prepare(scoped([0], Filter::TRUE), None.into())
            .is_err()
    );
}

#[test]
fn unindexed_documents_of_other_teams_cost_nothing() {
    let db = TestDatabase::open::<Former>();
    db.overwrite([(
        9_000,
        Former {
            team: 9,
            votes: "many".to_owned(),
        },
    )]);
    let db = db.reopen::<Bug>();
    fill(&db, 0..1, 3);
    let filter = || root::<Bug>().votes.lt(9).into_filter();
    let unscoped = Query::new(Bug::collection_name()).and(filter());
    assert!(ids(&db, unscoped, &Overlay::new()).is_err());
    assert_eq!(
        explain(&db, scoped([0], filter()), Some(Aggregate::Count.into())).entries_read,
        1
    );

    let moved = (2..9).map(DocumentId::from_u64).map(|id| {
        let contents =
            <Bug as SerializedCollection>::serialize(&Bug { team: 9, votes: 0 }).unwrap();
        let header = Header {
            id: id.clone(),
            revision: Revision::new(&contents),
        };
        (
            id,
            Some(OwnedDocument {
                header,
                contents: contents.into(),
            }),
        )
    });
    let mut query = scoped([0], filter());
    query.scan_budget = Some(3);
    assert_eq!(ids(&db, query, &moved.collect()).unwrap(), [0, 1]);
}
