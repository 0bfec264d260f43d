//! Paths through references, referrers and `include`: absent targets, lists, snapshots and live queries.

use std::time::{Duration, SystemTime};

use bonsaidb::prelude::*;

use super::club::{
    Booking, Club, Member, Result, booking, fails_with, in_memory, large, open, text,
};

#[test]
fn a_missing_or_expired_target_is_none() -> Result {
    let db = open()?;
    let names = || {
        Booking::find(&db)
            .skip(2)
            .select(|b| (b.member.name.optional(), b.member.sponsor.name.optional()))
            .rows()
    };
    assert_eq!(text(names()?), "[(Some(Ben), Some(Ada)), (None, None)]");
    fails_with(
        "optional()",
        Booking::find(&db).select(|b| b.member.name).rows(),
    );
    Member::find(&db)
        .filter(|m| m.name.eq("Ada"))
        .update(|m| m.until.set(SystemTime::now()))?;
    assert_eq!(text(names()?), "[(Some(Ben), None), (None, None)]");
    assert_eq!(
        Booking::find(&db)
            .filter(|b| !b.member.target().exists())
            .count()?,
        3
    );
    Ok(())
}

#[test]
fn a_list_of_references_works_in_both_directions() -> Result {
    let db = open()?;
    assert_eq!(
        Booking::find(&db)
            .filter(|b| b.guests.any(|m| m.name.eq("Ben")))
            .count()?,
        1
    );
    let visits = Member::find(&db).select(|m| m.referrers::<Booking>(|b| b.guests).count());
    assert_eq!(visits.rows()?, [0, 1, 2]);
    Ok(())
}

#[test]
fn referrers_need_an_index() -> Result {
    let db = open()?;
    let sponsors = Member::find(&db).filter(|m| m.referrers::<Member>(|m| m.sponsor).exists());
    fails_with("an index that begins with `sponsor`", sponsors.count());
    Ok(())
}

#[test]
fn include_works_with_a_get_pages_and_chosen_fields() -> Result {
    let db = open()?;
    let query = || {
        Member::find(&db).include(|m| {
            (
                m.sponsor,
                m.referrers::<Booking>(|b| b.member)
                    .order_by(|b| b.slots.desc())
                    .limit(1),
            )
        })
    };
    let (ben, (sponsor, bookings)) = query().get(&2)?.unwrap();
    assert_eq!(
        (
            ben.header.id,
            sponsor.unwrap().header.id,
            bookings[0].header.id
        ),
        (2, 1, 3)
    );
    assert!(query().get(&9)?.is_none());

    let first = query().select(|m| m.name).page(2, None)?;
    let second = query().select(|m| m.name).page(2, &first.next)?;
    let rows = first
        .items
        .iter()
        .chain(&second.items)
        .map(|(name, (_, bookings))| {
            (
                name,
                bookings.iter().map(|b| b.header.id).collect::<Vec<_>>(),
            )
        });
    assert_eq!(
        text(rows.collect::<Vec<_>>()),
        "[(Ada, [2]), (Ben, [3]), (Cy, [])]"
    );
    Ok(())
}

#[test]
fn a_stream_reads_both_collections_in_one_snapshot() -> Result {
    let db = large()?;
    let stream = Booking::find(&db)
        .include(|b| b.member)
        .select(|b| b.member.name)
        .stream()?;
    Member::find(&db).delete()?;
    let agreeing = stream
        .map(|row| row.unwrap())
        .filter(|(name, member)| member.as_ref().unwrap().contents.name == *name);
    assert_eq!(agreeing.count(), 3_000);
    Ok(())
}

#[test]
fn a_live_query_follows_the_other_collection() -> Result {
    let (db, long) = (open()?, Duration::from_secs(60));
    let mut bookings = Booking::find(&db)
        .filter(|b| b.member.name.eq("Ann"))
        .watch();
    let mut most =
        Member::find(&db).watch_with(|q| q.max(|m| m.referrers::<Booking>(|b| b.member).count()));
    assert!(bookings.next().unwrap()?.is_empty());
    assert_eq!(most.next().unwrap()?, Some(2));
    // The first results may come twice.
    bookings.next_timeout(Duration::from_millis(50))?;
    most.next_timeout(Duration::from_millis(50))?;

    booking(1, 1).push_into(&db)?;
    assert_eq!(most.next_timeout(long)?, Some(Some(3)));
    bookings.next_timeout(Duration::from_millis(50))?;
    Member::update_fields(&1, &db, |m| m.name.set("Ann"))?;
    assert_eq!(bookings.next_timeout(long)?.unwrap().len(), 3);
    Ok(())
}

#[test]
fn joins_work_in_both_directions_after_a_restore() -> Result {
    let backups = tempfile::tempdir()?;
    open()?.storage().backup(backups.path())?;
    let storage = Storage::open(in_memory().with_schema::<Club>()?)?;
    storage.restore(backups.path())?;
    let db = storage.database::<Club>("default")?;
    let sponsored = Booking::find(&db).filter(|b| b.member.sponsor.name.eq("Ada"));
    assert_eq!(sponsored.select(|b| b.slots).rows()?, [200]);
    let counts = Member::find(&db).select(|m| m.referrers::<Booking>(|b| b.member).count());
    assert_eq!(counts.rows()?, [2, 1, 0]);
    Ok(())
}
