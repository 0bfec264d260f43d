//! Scan budgets and permissions.

use bonsaidb_core::Error;
use bonsaidb_core::document::CollectionHeader;
use bonsaidb_core::field::Condition;
use bonsaidb_core::find::Findable;
use bonsaidb_core::internal::expr::syntax::Order;
use bonsaidb_core::internal::request::page::Page;
use bonsaidb_core::internal::request::query::{Aggregation, Projection};
use bonsaidb_core::internal::request::{Request, Service};
use bonsaidb_core::permissions::bonsai::{BonsaiAction, DatabaseAction, DocumentAction};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::serialization::{from_slice, to_vec};
use bonsaidb_local::Database;
use bonsaidb_local::config::Builder;
use serde::{Deserialize, Serialize};

use super::fixture::{Bug, bugs, create, fails_with, in_memory};

#[test]
fn a_budget_counts_rejected_documents_and_entries() {
    let db = bugs(900);
    let scan = Bug::find(&db).filter(|b| b.size.eq(0));
    assert_eq!(scan.clone().scan_budget(900).count().unwrap(), 1);
    fails_with(
        scan.clone().scan_budget(899).count(),
        "more documents than its scan budget of 899 allows: add `#[index(size)]`",
    );
    assert!(scan.scan_budget(1).exists().unwrap());
    fails_with(
        Bug::find(&db)
            .filter(|b| b.status.eq(1) & b.owner.eq(99))
            .scan_budget(100)
            .documents(),
        "more index entries",
    );
    assert_eq!(
        Bug::find(&db)
            .order_by(|b| b.created)
            .limit(10)
            .scan_budget(10)
            .documents()
            .unwrap()
            .len(),
        10
    );
}

#[test]
fn a_session_cannot_raise_its_budget() {
    for shards in [1, 2] {
        let db = create(in_memory().scan_budget(50), shards, 300);
        let session = db
            .with_effective_permissions(Permissions::allow_all())
            .unwrap();
        assert_eq!(Bug::find(&db).filter(|b| b.size.eq(0)).count().unwrap(), 1);
        let scan = || {
            Bug::find(&session)
                .filter(|b| b.size.eq(0))
                .scan_budget(1_000)
        };
        for result in [
            scan().count().map(drop),
            scan().documents().map(drop),
            scan().stream().map(drop),
            scan().explain().map(drop),
        ] {
            fails_with(result, "scan budget of 50");
        }
        // A list reads only what it returns, and has no budget.
        fails_with(Bug::find(&session).documents(), "scan budget of 50");
        assert_eq!(Bug::all(&session).count().unwrap(), 300);
        assert_eq!(Bug::all(&session).headers().unwrap().len(), 300);
        assert_eq!(Bug::all(&session).stream().unwrap().count(), 300);
        assert_eq!(
            Bug::find(&session)
                .filter(|b| b.status.eq(0))
                .count()
                .unwrap(),
            100
        );
    }
}

#[test]
fn a_paused_query_resumes_without_a_gap() {
    for (shards, order) in [(1, "-$id"), (1, "created"), (3, "$id"), (3, "-created")] {
        let db = create(in_memory(), shards, 600);
        let find = Bug::find(&db)
            .filter(|b| b.size.lt(30))
            .ordered(Order::parse_list(order).unwrap())
            .limit(99);
        let (mut query, mut seen, mut pauses) =
            (find.clone().scan_budget(25).into_query(), Vec::new(), 0);
        query.pauses_at_budget = true;
        loop {
            let page = Page::try_from(
                db.call(Request::Select(query.clone().select(Projection::Headers)))
                    .unwrap(),
            )
            .unwrap();
            seen.extend(page.documents.iter().map(|document| {
                CollectionHeader::<u64>::try_from(document.header.clone()).unwrap()
            }));
            let Some(key) = &page.paused_at else { break };
            (query.after, pauses) = (page.token(key).to_string(), pauses + 1);
        }
        assert!(pauses > 5);
        assert_eq!(find.headers().unwrap(), seen);
    }
}

#[test]
fn every_query_needs_the_permission_to_list() {
    let db = bugs(10);
    for action in [
        DocumentAction::List,
        DocumentAction::Count,
        DocumentAction::ListHeaders,
        DocumentAction::Get,
    ] {
        let statement = Statement::for_any()
            .allowing(&BonsaiAction::Database(DatabaseAction::Document(action)));
        let session = db
            .with_effective_permissions(Permissions::from(vec![statement]))
            .unwrap();
        let find = || Bug::find(&session).filter(|b| b.team.eq(1));
        for result in [
            find().count().map(drop),
            find().headers().map(drop),
            find().stream().map(drop),
            find().explain().map(drop),
        ] {
            match action {
                DocumentAction::List => result.unwrap(),
                _ => assert!(
                    matches!(result, Err(Error::PermissionDenied(_))),
                    "{action:?}"
                ),
            }
        }
    }
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "texts")]
#[index(name, number)]
struct Text {
    name: String,
    number: u32,
    body: String,
}

#[test]
fn a_long_constant_is_not_copied_into_many_ranges() {
    let db = Database::open::<Text>(in_memory()).unwrap();
    let query =
        Text::find(&db).filter(|t| t.name.eq("n".repeat(10_000)) & t.number.is_in(0..1_000));
    assert!(query.explain().unwrap().steps[0].ends_with("testing number on each entry"));
}

#[test]
fn the_limits_of_one_document_are_errors_that_cannot_be_skipped() {
    let db = Database::open::<Text>(in_memory()).unwrap();
    Text {
        name: String::new(),
        number: 0,
        body: "b".repeat(2 << 20),
    }
    .push_into(&db)
    .unwrap();
    let find = Text::find(&db).skip_unreadable();
    let query = find.clone().into_query();
    fails_with(
        db.call(Request::Select(query.select(Projection::Fields(vec![
            vec![
                "body".into()
            ];
            40
        ]))))
        .map(drop),
        "more than 64 MiB",
    );
    fails_with(
        find.filter(|t| Condition::all((0..200).map(|_| t.body.contains("b"))))
            .count(),
        "too many steps",
    );
}

#[test]
fn lists_of_fields_are_deserialized_within_bounds() {
    let round_trip = |count| {
        let sent = Aggregation {
            group_by: vec![vec!["a".into(); 50]; count],
            ..Aggregation::default()
        };
        from_slice::<Aggregation>(&to_vec(&sent).unwrap()).is_ok_and(|received| received == sent)
    };
    assert!(round_trip(64) && !round_trip(5_000));
}
