//! The side that a join starts from, and the bounds of its work.

use bonsaidb::core::find::Explanation;
use bonsaidb::prelude::*;

use super::club::{Booking, Club, Member, Result, booking, fails_with, in_memory, large, member};

#[track_caller]
fn check(plan: &Explanation, step: &str, documents_max: u64) {
    assert!(
        plan.steps[0].contains(step) && plan.documents_read <= documents_max,
        "{plan}"
    );
}

#[test]
fn a_join_starts_from_the_smaller_side() -> Result {
    let db = large()?;
    let query = Booking::find(&db).filter(|b| b.member.name.eq("42"));
    check(
        &query.clone().require_index().explain()?,
        "start from `private.members`",
        40,
    );
    check(&query.filter(|b| b.id().eq(58)).explain()?, "id", 2);

    let members = Member::find(&db).filter(|m| {
        m.referrers::<Booking>(|b| b.member)
            .filter(|b| b.id().eq(7))
            .exists()
    });
    check(&members.explain()?, "start from `private.bookings`", 5);
    Ok(())
}

#[test]
fn the_first_rows_in_the_order_of_their_targets_read_few_documents() -> Result {
    let db = large()?;
    booking(777, 1).push_into(&db)?;
    let query = Booking::find(&db).order_by(|b| b.member.name);
    check(
        &query.clone().limit(20).explain()?,
        "start from the targets of member",
        200,
    );

    let ids = || query.clone().select(|b| b.id());
    let first = ids().page(20, None)?;
    let second = ids().page(20, &first.next)?;
    assert_eq!(first.items[..2], [3_001, 100]);
    assert_eq!([first.items, second.items].concat(), ids().rows()?[..40]);
    Ok(())
}

#[test]
fn the_scan_budget_covers_the_other_side() -> Result {
    let db = large()?;
    let members = |budget| Member::find(&db).scan_budget(budget);
    let slots =
        |budget| members(budget).sum(|m| m.referrers::<Booking>(|b| b.member).sum(|b| b.slots));
    assert_eq!(slots(10_000)?, 3_000);
    fails_with("scan budget", slots(1_000));
    fails_with(
        "scan budget",
        members(1_000)
            .include(|m| m.referrers::<Booking>(|b| b.member))
            .documents(),
    );
    Ok(())
}

#[test]
fn the_documents_that_an_index_lacks_are_not_read_for_each_lookup() -> Result {
    let folder = tempfile::tempdir()?;
    let configuration = || StorageConfiguration::new(&folder);
    let count = |db: &Database| {
        Member::find(db)
            .scan_budget(1_500)
            .sum(|m| m.referrers::<Booking>(|b| b.member).count())
    };
    let db = Database::open::<Club>(configuration())?;
    Member::push_all(vec![member(""); 100], &db)?;
    assert_eq!(count(&db)?, 0);
    Booking::push_all(vec![booking(1, 1); 20], &db)?;
    assert_eq!(count(&db)?, 20);
    Booking::push_all(vec![booking(2, 1); 80], &db)?;
    drop(db);
    assert_eq!(
        count(&Database::open::<Club>(configuration().read_only())?)?,
        100
    );
    Ok(())
}

#[test]
fn a_join_starts_from_thousands_of_targets_if_it_has_far_more_rows() -> Result {
    let db = Database::open::<Club>(in_memory())?;
    Member::push_all((0..4_200).map(|n| member(&n.to_string())), &db)?;
    Booking::push_all((0..33_000).map(|n| booking(1_000.min(n + 800), 1)), &db)?;
    let plan = Booking::find(&db)
        .filter(|b| b.member.name.lt("999"))
        .explain()?;
    check(&plan, "start from `private.members`", 12_000);
    Ok(())
}
