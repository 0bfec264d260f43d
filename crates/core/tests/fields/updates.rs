//! Tests of field updates: each equals a change in Rust, or fails.

use bonsaidb_core::Result;
use bonsaidb_core::field::{FieldUpdate, root};
use bonsaidb_core::internal::expr::evaluate::Evaluator;
use bonsaidb_core::internal::expr::syntax::{Edit, Literal, Update};
use bonsaidb_core::schema::SerializedCollection;
use proptest::prelude::*;

use super::assert_refused;
use super::typed::{Bug, Line, Shape, Status, bugs, day};

pub fn apply<C: SerializedCollection<Contents = C> + 'static>(
    document: &C,
    changes: FieldUpdate<C>,
) -> Result<C> {
    let updater = Evaluator::of::<C>().update(&changes.into_update())?;
    C::deserialize(&updater.apply(&C::serialize(document)?)?)
}

fn untyped(name: &str, edit: Edit) -> FieldUpdate<Bug> {
    Update::field(vec![name.into()], edit).into()
}

#[test]
fn each_edit_changes_its_field_alone() {
    let (b, [_, before, _]) = (root::<Bug>(), bugs());
    let check = |changes: FieldUpdate<Bug>, change: fn(&mut Bug)| {
        let mut expected = before.clone();
        change(&mut expected);
        assert_eq!(
            apply(&before, changes.clone()).map_err(|error| error.to_string()),
            Ok(expected),
            "{changes:?}"
        );
    };
    check(b.title.set("new"), |bug| bug.title = "new".into());
    check(b.status.set(Status::Done), |bug| bug.status = Status::Done);
    check(b.limit.set(None) & b.limit.increment(2), |bug| {
        bug.limit = Some(2);
    });
    check(
        b.answer.set(Some(3)) & b.answer.set(Some(None::<u8>)),
        |_| {},
    );
    check(b.ratio.increment(0.7), |bug| bug.ratio += 0.7);
    check(b.length.0.decrement(11), |bug| bug.length.0 = -1);
    check(
        b.labels.push("db") & b.labels.push("x") & b.labels.remove("db"),
        |bug| bug.labels[1] = "x".into(),
    );
    check(b.watchers.push(1) & b.watchers.remove(2), |bug| {
        _ = bug.watchers.remove(&2);
    });
    check(
        b.lines.remove(Line {
            quantity: 3,
            price: 2,
        }),
        |bug| bug.lines.truncate(1),
    );
    check(
        b.lines.at(-1).field(|line| line.price).increment(1),
        |bug| bug.lines[1].price = 3,
    );
    check(
        b.counts.get("b").increment(4) & b.counts.remove_key("a") & b.counts.remove_key("z"),
        |bug| bug.counts = [("b".into(), 4)].into(),
    );
    check(b.by_number.remove_key(7), |bug| bug.by_number.clear());
    check(b.shape.Circle.radius.set(9), |bug| {
        bug.shape = Shape::Circle { radius: 9 }
    });
    check(b.parent.set(Box::<Bug>::default()), |bug| {
        bug.parent = Some(Box::default());
    });
    check(
        untyped("closed", Edit::Set(Literal::of("1970-01-03"))),
        |bug| bug.closed = Some(day(2)),
    );
    check(
        untyped("priority", Edit::Increment(Literal::of(&-2.0))),
        |bug| bug.priority = 0,
    );
}

#[test]
fn an_edit_that_does_not_fit_fails() {
    let (b, [_, bug, _]) = (root::<Bug>(), bugs());
    for (changes, message) in [
        (
            b.priority.increment(254),
            "`priority` cannot be updated: the result overflows",
        ),
        (b.priority.decrement(3), "overflows"),
        (
            b.ratio.set(f32::MAX) & b.ratio.increment(f32::MAX),
            "overflows",
        ),
        (b.parent.priority.set(1), "leads through a `None`"),
        (b.shape.Named.set("a"), "another variant"),
        (b.labels.at(2).set("a"), "missing element"),
    ] {
        assert_refused(apply(&bug, changes), message);
    }
    for (changes, message) in [
        (b.id().set(1), "cannot be changed"),
        (
            untyped("priority", Edit::Set(Literal::of(&300))),
            "cannot take `300`",
        ),
        (
            untyped("priority", Edit::Increment(Literal::of(&0.5))),
            "by 0.5",
        ),
        (untyped("priority", Edit::Unset), "is no option"),
        (
            untyped("title", Edit::Increment(Literal::of(&1))),
            "is no number",
        ),
        (
            untyped("labels", Edit::Push(Literal::of(&1))),
            "expected text",
        ),
        (
            untyped("lables", Edit::Unset),
            if cfg!(feature = "json") {
                "did you mean `labels`?"
            } else {
                "`lables` is unknown"
            },
        ),
    ] {
        assert_refused(
            Evaluator::of::<Bug>().update(&changes.into_update()),
            message,
        );
    }
}

proptest! {
    #[test]
    fn arithmetic_is_checked(balance: i64, amount: i64) {
        let (field, bug) = (root::<Bug>().balance, Bug { balance, ..Bug::default() });
        let after = |changes| apply(&bug, changes).ok().map(|bug| bug.balance);
        prop_assert_eq!(after(field.increment(amount)), balance.checked_add(amount));
        prop_assert_eq!(after(field.decrement(amount)), balance.checked_sub(amount));
    }
}
