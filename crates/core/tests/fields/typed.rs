//! Tests of typed conditions on each kind of field, and of the predicates that a planner sees.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bonsaidb_core::field::{Condition, Fields, root};
use bonsaidb_core::internal::expr::evaluate::{Evaluator, Predicate};
use bonsaidb_core::key::Key;
use bonsaidb_core::key::time::TimestampAsSeconds;
use bonsaidb_core::schema::Collection;
use serde::{Deserialize, Serialize};

use super::{Table, assert_matches, assert_refused};

type Labels = Vec<String>;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "bugs")]
pub struct Bug {
    pub title: String,
    pub priority: u8,
    pub limit: Option<u8>,
    pub balance: i64,
    pub ratio: f32,
    pub status: Status,
    pub size: Size,
    pub closed: Option<SystemTime>,
    pub seen: TimestampAsSeconds,
    pub labels: Labels,
    pub watchers: HashSet<u32>,
    pub lines: Vec<Line>,
    pub counts: HashMap<String, u32>,
    pub by_number: BTreeMap<u16, Line>,
    pub parent: Option<Box<Self>>,
    pub shape: Shape,
    pub length: Meters,
    #[allow(clippy::option_option)]
    pub answer: Option<Option<u8>>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub enum Status {
    #[default]
    Open,
    Done,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, PartialOrd, Serialize, Deserialize, Key)]
#[serde(rename_all = "lowercase")]
pub enum Size {
    #[default]
    Small,
    Medium,
    Large,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Fields)]
pub struct Line {
    pub quantity: u32,
    pub price: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Fields)]
pub enum Shape {
    #[default]
    Point,
    Circle {
        radius: u8,
    },
    Named(String),
    Pair(u8, u8),
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Fields)]
pub struct Meters(pub i32);

pub fn day(number: u64) -> SystemTime {
    UNIX_EPOCH + Duration::from_secs(number * 86_400)
}

pub fn bugs() -> [Bug; 3] {
    let line = |quantity, price| Line { quantity, price };
    let first = Bug {
        title: "Crash on START".into(),
        priority: 2,
        limit: Some(3),
        balance: -5,
        ratio: 0.1,
        size: Size::Large,
        closed: Some(day(1)),
        seen: day(1).try_into().unwrap(),
        labels: vec!["UI".into(), "db".into()],
        watchers: (0..20).collect(),
        lines: vec![line(1, 5), line(3, 2)],
        counts: [("a".into(), 1)].into(),
        by_number: [(7, line(7, 7))].into(),
        shape: Shape::Circle { radius: 4 },
        length: Meters(10),
        answer: Some(None),
        ..Bug::default()
    };
    let second = Bug {
        title: "slow".into(),
        priority: 255,
        limit: Some(0),
        status: Status::Done,
        size: Size::Medium,
        closed: Some(day(400)),
        lines: vec![line(3, 5)],
        parent: Some(Box::new(first.clone())),
        shape: Shape::Named("star".into()),
        length: Meters(9),
        answer: Some(Some(1)),
        ..Bug::default()
    };
    [Bug::default(), first, second]
}

#[test]
fn scalars_and_options_compare_as_their_types() {
    let b = root::<Bug>();
    assert_matches::<Bug>(
        &Table::of(&bugs()),
        vec![
            (b.priority.le(2), &[0, 1]),
            (b.priority.in_range(1..255) | b.id().eq(0), &[0, 1]),
            (b.priority.is_in([0, 255]), &[0, 2]),
            (b.balance.lt(0) & b.ratio.eq(0.1), &[1]),
            (b.limit.lt(3), &[2]),
            (!b.limit.lt(3), &[0, 1]),
            (b.limit.ne(3), &[0, 2]),
            (b.limit.eq(None) | b.limit.eq(Some(0)), &[0, 2]),
            (b.limit.ge(None), &[]),
            (b.closed.lt(day(2)), &[1]),
            (b.answer.is_some(), &[1, 2]),
            (b.answer.eq(Some(None::<u8>)), &[1]),
            (b.answer.le(Some(1)), &[2]),
            (b.status.ne(Status::Open), &[2]),
            (b.size.gt(Size::Small), &[1, 2]),
            (b.length.gt(Meters(9)) & b.length.0.eq(10), &[1]),
            (b.priority.lt(b.limit), &[1]),
            (b.limit.le(b.priority), &[2]),
            (b.title.is_in(["slow", ""]), &[0, 2]),
            (
                b.title.starts_with("Crash")
                    & b.title.contains(" on ")
                    & b.title.lower().ends_with("start"),
                &[1],
            ),
            (b.title.is_empty(), &[0]),
            (Condition::any([]), &[]),
            (Condition::all((0..3).map(|n| b.priority.ne(n))), &[2]),
        ],
    );
}

#[test]
fn paths_reach_into_containers_and_variants() {
    let b = root::<Bug>();
    assert_matches::<Bug>(
        &Table::of(&bugs()),
        vec![
            (
                b.labels.contains("db") & b.labels.any(|label| label.lower().eq("ui")),
                &[1],
            ),
            (!b.watchers.contains(3), &[0, 2]),
            (b.watchers.eq((0..20).collect::<HashSet<_>>()), &[1]),
            (
                b.lines.any(|line| line.quantity.eq(3) & line.price.eq(5)),
                &[2],
            ),
            (b.lines.all(|line| line.quantity.lt(line.price)), &[0, 2]),
            (
                b.lines.contains(Line {
                    quantity: 1,
                    price: 5,
                }),
                &[1],
            ),
            (b.lines.len().ge(2), &[1]),
            (b.lines.at(-1).field(|line| line.price).lt(5), &[1]),
            (b.counts.get("a").lt(2) & b.counts.contains(1), &[1]),
            (b.by_number.contains_key(7), &[1]),
            (b.parent.priority.le(2), &[2]),
            (b.parent.parent.title.ne("x"), &[0, 1, 2]),
            (b.parent.labels.contains("db"), &[2]),
            (b.shape.Point.exists(), &[0]),
            (b.shape.Circle.exists() & b.shape.Circle.radius.lt(5), &[1]),
            (b.shape.Named.starts_with("") | b.shape.Pair.1.eq(0), &[2]),
            (b.shape.eq(Shape::Circle { radius: 4 }), &[1]),
        ],
    );
}

#[test]
fn an_enum_without_a_key_has_no_order() {
    let (b, evaluator) = (root::<Bug>(), Evaluator::of::<Bug>());
    assert_refused(
        evaluator.predicate(&b.status.lt(Status::Done).into()),
        "`status` has no known order: derive `Key`",
    );
    assert_refused(evaluator.ordered_column(&b.lines.path()), "no known order");
    assert!(evaluator.column(&b.status.path()).is_ok());
}

#[test]
fn tests_of_one_field_merge_into_ranges() {
    let b = root::<Bug>();
    let bind =
        |condition: Condition<Bug>| Evaluator::of::<Bug>().predicate(&condition.into()).unwrap();
    let ranges = |condition| match bind(condition) {
        Predicate::Ranges(test) => (test.is_each(), test.ranges().to_vec()),
        other => panic!("{other:?}"),
    };
    assert_eq!(
        ranges(b.limit.lt(9) & b.limit.le(5)),
        (false, vec![(Excluded(vec![0, 0]), Included(vec![1, 5]))])
    );
    assert_eq!(
        ranges(!(b.priority.lt(1) | b.priority.eq(1))),
        (false, vec![(Excluded(vec![1]), Unbounded)])
    );
    assert!(ranges(b.labels.contains("a") | b.labels.contains("b")).0);
    assert!(matches!(
        bind(b.labels.contains("a") & b.labels.contains("b")),
        Predicate::And(_)
    ));
    assert_eq!(
        Evaluator::of::<Bug>().path_of(&["parent", "length", "0"]),
        Some(b.parent.length.0.path())
    );

    for (narrow, wide) in [
        (b.limit.gt(3), b.limit.is_some()),
        (b.status.eq(Status::Open), b.status.ne(Status::Done)),
        (
            b.title.contains("a") & b.priority.eq(1),
            b.title.contains("a") | b.balance.eq(1),
        ),
    ] {
        let (narrow, wide) = (bind(narrow), bind(wide));
        assert!(narrow.implies(&wide) && !wide.implies(&narrow));
    }
    assert!(!bind(b.title.contains("a")).implies(&bind(b.title.contains("b"))));
}

#[test]
fn rust_names_lead_through_options() {
    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "orders")]
    struct Order {
        first: Option<Line>,
    }

    let evaluator = bonsaidb_core::internal::expr::evaluate::Evaluator::of::<Order>();
    let column = evaluator.column(&["first".into(), "price".into()]).unwrap();
    assert_eq!(column.rust_names(), Some(vec!["first", "price"]));
}

#[test]
fn a_bool_field_is_a_condition() {
    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "tasks")]
    struct Task {
        done: bool,
        votes: u8,
    }

    let t = root::<Task>();
    let (yes, no, liked) = (|| t.done.eq(true), || t.done.eq(false), || t.votes.gt(1));
    for (short, long) in [
        (!t.done, no()),
        (t.done & liked(), yes() & liked()),
        (liked() | t.done, liked() | yes()),
    ] {
        assert_eq!(short.into_filter(), long.into_filter());
    }
}
