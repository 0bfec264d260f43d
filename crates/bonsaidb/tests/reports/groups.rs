//! Groups by the elements of a list, and groups that spill.

use bonsaidb::core::find::{count, count_distinct, sum};
use bonsaidb::prelude::*;

use super::club::{Booking, Club, Member, Result, booking, fails_with, in_memory, open, text};

#[test]
fn a_document_counts_once_for_each_distinct_element() -> Result {
    let db = open()?;
    assert_eq!(
        text(
            Booking::find(&db)
                .group_by(|b| b.tags.each())
                .sum(|b| b.slots)?
        ),
        "[(clay, 201), (red, 3)]"
    );
    let guests = Booking::find(&db).group_by(|b| b.guests.each().field(|m| m.name).optional());
    assert_eq!(
        text(guests.count()?),
        "[(None, 1), (Some(Ben), 1), (Some(Cy), 2)]"
    );
    fails_with(
        "each(tags)",
        Booking::find(&db)
            .filter(|b| b.tags.each().eq("red"))
            .count(),
    );
    Ok(())
}

#[test]
fn a_search_has_facets_and_joins() -> Result {
    let db = open()?;
    let facets = Booking::search(&db, "red")
        .group_by(|b| b.tags.each())
        .order_by(|_| count().desc());
    assert_eq!(text(facets.count()?), "[(red, 2), (clay, 1)]");
    assert_eq!(
        Booking::search(&db, "clay")
            .filter(|b| b.member.name.eq("Ben"))
            .hits()?
            .len(),
        1
    );
    assert_eq!(
        Booking::search(&db, "clay")
            .group_by(|b| b.member.name)
            .keys()?,
        ["Ada", "Ben"]
    );
    Ok(())
}

#[test]
fn a_value_of_single_documents_is_none_of_a_group() -> Result {
    let db = open()?;
    let groups = || Booking::find(&db).group_by(|b| b.member);
    fails_with("slots", groups().having(|b| b.slots.gt(1)).count());
    fails_with("slots", groups().order_by(|b| b.slots).count());
    fails_with(
        "having",
        Booking::find(&db).filter(|_| count().gt(1)).count(),
    );
    Ok(())
}

#[test]
fn groups_and_distinct_values_exceed_the_memory_budget() -> Result {
    let db = Database::open::<Club>(in_memory())?;
    // The 2,500 notes have 10 MB. Each comes twice, far apart, and the first three once more.
    let all = (0..5_003).map(|n| Booking {
        note: format!("{:<4000}", n % 2_500),
        ..booking(n / 5_000, 2)
    });
    Booking::push_all(all, &db)?;
    assert_eq!(Booking::find(&db).count_distinct(|b| b.note)?, 2_500);
    let groups = || Booking::find(&db).group_by(|b| b.note);
    let largest = groups()
        .order_by(|_| count().desc())
        .skip(2)
        .limit(2)
        .aggregate(|b| (sum(b.slots), count_distinct(b.member)))?;
    let largest: Vec<_> = largest
        .iter()
        .map(|(note, sums)| (note.trim(), *sums))
        .collect();
    assert_eq!(largest, [("2", (6, 2)), ("10", (4, 1))]);
    assert_eq!(groups().having(|_| count().ne(2)).keys()?.len(), 3);
    assert_eq!(groups().keys()?.len(), 2_500);
    Ok(())
}

#[test]
fn a_field_named_count_is_not_the_size_of_its_group() -> Result {
    #[derive(Debug, serde::Serialize, serde::Deserialize, Collection)]
    #[collection(name = "lines")]
    struct Line {
        item: u8,
        count: u8,
    }

    let db = Database::open::<Line>(in_memory())?;
    fails_with(
        "`count()`",
        Line::find(&db)
            .group_by(|l| l.item)
            .having(|l| l.count.gt(9))
            .keys(),
    );
    Ok(())
}

#[test]
fn groups_follow_an_earlier_order_that_their_keys_decide() -> Result {
    let db = open()?;
    let all = || Member::find(&db);
    assert_eq!(
        all()
            .order_by(|m| m.sponsor.asc().none_last())
            .group_by(|m| m.sponsor.id())
            .keys()?,
        [Some(1), Some(2), None]
    );
    assert_eq!(
        all()
            .order_by(|m| m.sponsor.name.desc())
            .group_by(|m| m.sponsor.id())
            .keys()?,
        [Some(2), Some(1), None]
    );
    assert_eq!(
        all()
            .order_by(|m| m.name.desc())
            .group_by(|m| m.name.left(1))
            .keys()?,
        ["C", "B", "A"]
    );
    Ok(())
}

#[test]
fn groups_are_sorted_by_a_sum_with_more_digits_than_a_decimal() -> Result {
    let db = open()?;
    // Each quotient has 28 places, so the exact sum of Ada's two has 30 digits.
    let groups = Booking::find(&db)
        .group_by(|b| b.member.id())
        .order_by(|b| sum((b.paid + 20) / 3).asc());
    assert_eq!(groups.keys()?, [2, 9, 1]);
    Ok(())
}

#[test]
fn groups_follow_all_prefixes_of_a_sort_key_before_a_computed_one() -> Result {
    let db = open()?;
    let abe = Member {
        name: "Abe".to_owned(),
        sponsor: Some(Ref::new(1)),
        ..Member::default()
    };
    abe.push_into(&db)?;
    let groups = Member::find(&db)
        .order_by(|m| m.name.desc())
        .order_by(|m| m.sponsor.asc().none_last())
        .group_by(|m| (m.name.left(2), m.name.left(1), m.sponsor.id()));
    assert_eq!(
        text(groups.keys()?),
        "[(Cy, C, Some(2)), (Be, B, Some(1)), (Ad, A, None), (Ab, A, Some(1))]"
    );
    Ok(())
}

/// Regression: a sum of more than 38 digits was refused as "not a number".
#[test]
fn groups_compute_with_a_large_sum_of_quotients() -> Result {
    let db = open()?;
    for (member, paid) in [(1, 100_000_000_000_i64), (2, -100_000_000_000)] {
        let paid = paid.into();
        let large = Booking {
            paid,
            ..booking(member, 1)
        };
        large.push_into(&db)?;
    }
    let groups = || Booking::find(&db).group_by(|b| b.member.id());
    let sorted = groups().order_by(|b| (sum((b.paid + 20) / 3) * 2).asc());
    assert_eq!(sorted.keys()?, [2, 9, 1]);
    let large = groups().having(|b| (sum((b.paid + 20) / 3) + 1).gt(100));
    assert_eq!(large.keys()?, [1]);
    Ok(())
}
