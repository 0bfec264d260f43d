//! Computed numbers and text: their exact values, and their errors.

use bonsaidb::core::field::{constant, root};
use bonsaidb::core::find::min;
use bonsaidb::prelude::*;
use rust_decimal::Decimal;

use super::club::{Booking, Member, Result, fails_with, member, open, text};

#[test]
fn decimals_are_exact() -> Result {
    let db = open()?;
    let ada = || Member::find(&db).filter(|m| m.id().eq(1));
    assert_eq!(
        ada()
            .filter(|m| (m.fee * 3).eq(Decimal::new(3, 1)))
            .count()?,
        1
    );
    assert_eq!(
        text(ada().select(|m| (m.fee / 4).round(2)).rows()?),
        "[0.03]"
    );
    assert_eq!(
        Booking::find(&db).sum(|b| b.slots * b.member.fee)?,
        Some(Decimal::new(403, 1))
    );
    Ok(())
}

#[test]
fn an_overflow_or_a_division_by_zero_is_an_error() -> Result {
    let db = open()?;
    let all = || Booking::find(&db);
    fails_with("zero", all().sum(|b| constant(6_u8) / b.slots));
    fails_with("zero", all().sum(|b| constant(6.0_f64) / b.slots));
    fails_with("zero", all().sum(|b| b.slots % b.paid));
    fails_with(
        "zero",
        all()
            .skip_unreadable()
            .filter(|b| (b.slots / 0).gt(1))
            .count(),
    );
    fails_with("overflow", all().max(|b| b.slots * Decimal::MAX));
    fails_with("overflow", all().max(|b| b.slots * f64::MAX));
    fails_with(
        "overflow",
        all().max(|b| b.slots.cast::<i128>() * i128::MAX),
    );
    fails_with("overflows", all().select(|b| b.slots * 2).rows());
    fails_with("overflows", all().select(|b| b.slots - 1).rows());

    assert_eq!(all().select(|b| b.slots * 2 / 4).rows()?, [0, 1, 100, 0]);
    assert_eq!(all().min(|b| b.slots.cast::<i64>() - 1)?, Some(-1));
    assert_eq!(
        all().sum(|b| b.slots.gt(0).if_else(constant(6_u8) / b.slots, 0))?,
        9
    );
    assert_eq!(
        all()
            .filter(|b| b.slots.gt(0) & (constant(6_u8) / b.slots).gt(2))
            .count()?,
        2
    );
    Ok(())
}

#[test]
fn the_start_of_a_text_counts_characters() -> Result {
    let db = open()?;
    member("Åsa").push_into(&db)?;
    assert_eq!(
        Member::find(&db).select(|m| m.name.left(2)).rows()?,
        ["Ad", "Be", "Cy", "Ås"]
    );
    assert_eq!(
        Member::find(&db)
            .filter(|m| m.name.left(usize::MAX).eq(m.name))
            .count()?,
        4
    );
    Ok(())
}

#[test]
fn none_sorts_last_on_request_also_in_pages() -> Result {
    let db = open()?;
    let query = Member::find(&db).order_by(|m| m.sponsor.asc().none_last());
    let first = query.clone().select(|m| m.id()).page(2, None)?;
    assert_eq!(first.items, [2, 3]);
    assert_eq!(query.select(|m| m.id()).page(2, &first.next)?.items, [1]);
    let reversed = Member::find(&db).order_by(|m| m.sponsor.desc().none_first());
    assert_eq!(reversed.select(|m| m.id()).rows()?, [1, 3, 2]);
    Ok(())
}

#[test]
fn a_huge_expression_is_refused() -> Result {
    let (db, b) = (open()?, root::<Booking>());
    let deep = (0..200).fold(b.slots + 0, |sum, _| sum + 0);
    // It shares its parts, and has 2^40 of them.
    let wide = (0..40).fold(b.slots + 0, |sum, _| &sum + &sum);
    for value in [deep, wide] {
        assert!(Booking::find(&db).sum(|_| value).is_err());
    }
    Ok(())
}

#[test]
fn numbers_of_different_types_are_compared_and_assigned() -> Result {
    let db = open()?;
    let all = || Booking::find(&db).filter(|b| b.slots.gt(b.member.fee));
    assert_eq!(
        all()
            .filter(|b| b.slots.gt(b
                .member
                .referrers::<Booking>(|b| b.member)
                .average(|b| b.slots)))
            .count()?,
        1
    );
    fails_with("slots", all().update(|b| b.slots.set(b.slots * 1.25)));
    all().update(|b| b.slots.set((b.slots * 1.25).round(0)) & b.paid.set(b.slots))?;
    assert_eq!(
        text(all().select(|b| (b.slots, b.paid)).rows()?),
        "[(1, 1), (3, 2), (250, 200)]"
    );
    Ok(())
}

#[test]
fn whatever_is_taken_from_lower_case_ignores_case() -> Result {
    let db = open()?;
    let all = || Member::find(&db);
    assert_eq!(
        all().filter(|m| m.name.lower().left(2).eq("Ad")).count()?,
        1
    );
    assert_eq!(all().filter(|m| m.name.lower().eq(m.name)).count()?, 3);
    assert_eq!(
        all()
            .filter(|m| m.sponsor.name.lower().optional().unwrap_or("ADA").eq("Ada"))
            .count()?,
        2
    );
    assert_eq!(
        all()
            .group_by(|m| m.id())
            .having(|m| min(m.name.lower()).eq("Ben"))
            .keys()?,
        [2]
    );
    Ok(())
}
