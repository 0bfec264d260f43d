//! Types and filters whose serialized form suggests another answer than their Rust value has.

use bonsaidb_core::field::{Condition, Fields};
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::Transact;
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};
use serde_json::Value;

#[derive(Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "tasks")]
#[index(plan.days)]
#[index(desc(plan.hours))]
struct Task {
    size: u8,
    done: bool,
    pinned: Option<Pinned>,
    seen: Option<()>,
    extra: Option<Value>,
    level: Option<Level>,
    stage: Option<Stage>,
    plan: Option<Plan>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Pinned;

#[derive(Debug, Serialize, Deserialize)]
enum Level {
    Low,
    High,
    #[serde(other)]
    Unknown,
}

#[derive(Debug, Serialize, Deserialize)]
enum Stage {
    Open,
    Done,
    #[serde(untagged)]
    Other(String),
}

type Estimate = Option<u32>;

#[derive(Debug, Serialize, Deserialize, Fields)]
struct Plan {
    days: Estimate,
    hours: Option<u32>,
}

/// Returns one task without options, and two with all.
fn tasks() -> Database {
    let db = Database::open::<Task>(StorageConfiguration::default().memory_only()).unwrap();
    Task::default().push_into(&db).unwrap();
    for size in 1..=2 {
        let task = Task {
            size,
            done: true,
            pinned: Some(Pinned),
            seen: Some(()),
            extra: Some(Value::Null),
            level: Some(Level::High),
            stage: Some(Stage::Done),
            plan: Some(Plan {
                days: Some(7),
                hours: Some(7),
            }),
        };
        task.push_into(&db).unwrap();
    }
    db
}

#[test]
fn some_of_a_value_without_content_is_not_none() {
    let db = tasks();
    let find = || Task::find(&db);
    let with = find().filter(|t| t.pinned.is_some() & t.seen.is_some() & t.extra.is_some());
    assert_eq!(with.count().unwrap(), 2);
    let equal = find().filter(|t| t.pinned.eq(Pinned) & t.extra.eq(Value::Null));
    assert_eq!(equal.count().unwrap(), 2);
    let all = || (Some(Pinned), Some(()), Some(Value::Null));
    let rows = find().select(|t| (t.pinned, t.seen, t.extra)).rows();
    assert_eq!(rows.unwrap(), [(None, None, None), all(), all()]);
    let groups = find().group_by(|t| (t.pinned, t.seen, t.extra)).count();
    assert_eq!(groups.unwrap(), [((None, None, None), 1), (all(), 2)]);
}

#[test]
fn an_enum_that_takes_any_text_is_not_ordered_as_text() {
    let db = tasks();
    for query in [
        Task::find(&db).filter(|t| t.level.gt(Level::Low)),
        Task::find(&db).filter(|t| t.stage.gt(Stage::Open)),
        Task::find(&db).order_by(|t| t.level),
    ] {
        let error = query.count().unwrap_err().to_string();
        assert!(error.contains("has no known order"), "{error}");
    }
}

#[test]
fn an_index_with_other_options_than_its_field_is_not_used() {
    let db = tasks();
    let by_alias = Task::find(&db).filter(|t| t.plan.days.eq(7));
    assert_eq!(by_alias.count().unwrap(), 2);
    let spelled = Task::find(&db).filter(|t| t.plan.hours.eq(7));
    assert_eq!(spelled.require_index().count().unwrap(), 2);
}

#[test]
fn a_field_that_every_document_has_is_not_tested_for_existence() {
    let db = tasks();
    for text in ["!done.is_missing()", "plan.is_missing()"] {
        let error = Task::find(&db)
            .matching(text.parse().unwrap())
            .delete()
            .unwrap_err()
            .to_string();
        assert!(error.contains("is never missing"), "{error}");
    }
    let planned = Task::find(&db).filter(|t| t.plan.days.exists());
    assert_eq!(planned.count().unwrap(), 2);
}

/// A `HashSet` yields its values in another order for each request.
#[test]
fn a_token_does_not_depend_on_the_order_of_operands() {
    let db = tasks();
    let find = |sizes: [u8; 2]| {
        Task::find(&db)
            .filter(|t| t.size.is_in(sizes) & Condition::any(sizes.map(|size| t.size.eq(size))))
    };
    let token = find([1, 2]).page(1, None).unwrap().next;
    assert_eq!(
        find([2, 1]).page(1, &token).unwrap().items[0].contents.size,
        2
    );
    assert!(find([0, 3]).page(1, &token).is_err());
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "streets")]
#[index(lower(name), unique)]
struct Street {
    name: String,
    alias: std::sync::Arc<str>,
}

#[test]
fn lower_folds_the_constant_as_it_folds_the_field() {
    let db = Database::open::<Street>(super::fixture::in_memory()).unwrap();
    for name in ["Hauptstraße", "Am Markt"] {
        let (name, alias) = (name.to_owned(), name.into());
        Street { name, alias }.push_into(&db).unwrap();
    }
    let find = || Street::find(&db);
    let found = [
        find().filter(|s| s.name.lower().eq("HAUPTSTRASSE")),
        find().filter(|s| s.name.lower().is_in(["Hauptstraße", "X"])),
        find().filter(|s| s.name.lower().starts_with("HauptS")),
        find().filter(|s| s.name.lower().ends_with("ßE")),
        find().filter(|s| s.name.lower().contains("STRA")),
        find().filter(|s| s.name.lower().gt("B")),
        find().filter(|s| {
            s.alias
                .lower()
                .eq(std::sync::Arc::<str>::from("HauptStraße"))
        }),
    ];
    assert_eq!(found.map(|one| one.count().unwrap()), [1; 7]);
    // The second lookup of a closure has the plan of the first.
    let twice = db.transact(|tx| {
        let first = |name: &str| Street::find(tx).filter(|s| s.name.lower().eq(name)).first();
        Ok([
            first("AM MARKT")?.is_some(),
            first("HAUPTSTRAẞE")?.is_some(),
        ])
    });
    assert_eq!(twice.unwrap(), [true; 2]);
}
