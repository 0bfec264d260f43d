//! Joins and computed values in updates, deletions and closures.

use bonsaidb::prelude::*;
use rust_decimal::Decimal;

use super::club::{Booking, Member, Result, booking, fails_with, member, open, text};

#[test]
fn an_update_reads_the_state_before_it() -> Result {
    let db = open()?;
    Member::find(&db)
        .filter(|m| m.sponsor.is_some())
        .update(|m| m.name.set(m.sponsor.name))?;
    assert_eq!(
        Member::find(&db).select(|m| m.name).rows()?,
        ["Ada", "Ada", "Ben"]
    );
    let updated = Booking::update_fields(&3, &db, |b| {
        b.slots.set(b.slots / 2) & b.paid.set(b.slots * b.member.fee)
    })?;
    assert_eq!(
        (updated.contents.slots, updated.contents.paid),
        (100, Decimal::from(40))
    );
    Ok(())
}

#[test]
fn an_update_that_fails_changes_nothing() -> Result {
    let db = open()?;
    let before = text(Booking::find(&db).documents()?);
    fails_with(
        "slots",
        Booking::find(&db).update(|b| b.slots.set(b.slots * 2)),
    );
    // A missing target must not become an empty text, or a zero.
    fails_with(
        "note",
        Booking::find(&db).update(|b| b.note.set(b.member.name)),
    );
    fails_with(
        "paid",
        Booking::find(&db).update(|b| b.paid.set(b.member.fee)),
    );
    assert_eq!(text(Booking::find(&db).documents()?), before);
    Ok(())
}

#[test]
fn a_closure_joins_its_own_writes() -> Result {
    let db = open()?;
    db.transact(|tx| {
        member("Di").insert_into(&9, tx)?;
        Booking::find(tx)
            .filter(|b| b.member.name.eq("Ben"))
            .delete()?;
        let idle = Member::find(tx).filter(|m| !m.referrers::<Booking>(|b| b.member).exists());
        assert_eq!(idle.select(|m| m.name).rows()?, ["Ben", "Cy"]);
        assert_eq!(
            Booking::find(tx).group_by(|b| b.member.name).keys()?,
            ["Ada", "Di"]
        );
        Ok(())
    })?;
    Ok(())
}

#[test]
fn a_closure_runs_again_if_the_other_side_changes_its_result() -> Result {
    for (booker, expected) in [(3, &[1, 0][..]), (1, &[1])] {
        let (db, mut deleted) = (open()?, Vec::new());
        db.transact(|tx| {
            deleted.push(
                Member::find(tx)
                    .filter(|m| !m.referrers::<Booking>(|b| b.member).exists())
                    .delete()?,
            );
            if deleted.len() == 1 {
                std::thread::scope(|scope| {
                    scope.spawn(|| booking(booker, 1).push_into(&db).unwrap());
                });
            }
            Ok(())
        })?;
        assert_eq!(deleted, expected);
    }
    Ok(())
}

#[test]
fn batches_join_only_other_collections() -> Result {
    let db = open()?;
    fails_with(
        "each batch",
        Member::find(&db)
            .filter(|m| m.sponsor.fee.gt(0))
            .non_atomic()
            .delete(),
    );
    fails_with(
        "each batch",
        Member::find(&db)
            .non_atomic()
            .update(|m| m.sponsor.set(m.sponsor.sponsor)),
    );
    assert_eq!(
        Booking::find(&db)
            .filter(|b| b.member.fee.gt(0))
            .non_atomic()
            .delete()?,
        3
    );
    Ok(())
}
