//! A sharded database refuses joins, and has all else.

use bonsaidb::core::find::{count, count_distinct, sum};
use bonsaidb::prelude::*;

use super::club::{
    Booking, Club, Member, Result, booking, fails_with, fill, in_memory, open, text,
};

fn sharded() -> Result<Database> {
    let storage = Storage::open(in_memory().with_schema::<Club>()?)?;
    fill(storage.create_sharded_database::<Club>("club", 3, false)?)
}

#[test]
fn joins_are_refused() -> Result {
    let db = sharded()?;
    let query = || Booking::find(&db).filter(|b| b.id().eq(1) & b.member.name.ne("Ada"));
    fails_with("shard", query().documents());
    fails_with("shard", query().delete());
    fails_with("shard", query().watch().next().unwrap());
    fails_with(
        "shard",
        Booking::find(&db)
            .group_by(|b| b.member)
            .having(|b| b.member.fee.gt(0))
            .count(),
    );
    fails_with(
        "shard",
        Booking::update_fields(&1, &db, |b| b.note.set(b.member.name)),
    );
    fails_with(
        "shard",
        db.transact(|tx| Booking::update_fields(&1, tx, |b| b.note.set(b.member.name))),
    );
    fails_with(
        "shard",
        Member::find(&db).sum(|m| m.referrers::<Booking>(|b| b.member).count()),
    );
    Ok(())
}

#[test]
fn groups_computed_values_and_included_targets_are_those_of_one_database() -> Result {
    let report = |db: Database| -> Result<String> {
        for n in 5..60 {
            booking((n % 4).into(), n % 11).insert_into(&u64::from(n), &db)?;
        }
        let groups = Booking::find(&db)
            .group_by(|b| b.slots / 2)
            .having(|_| count().gt(5))
            .order_by(|b| sum(b.slots).desc())
            .skip(1)
            .limit(3);
        let rows = Booking::find(&db)
            .order_by(|b| b.slots % 3)
            .include(|b| b.member)
            .select(|b| b.slots + 1)
            .stream()?;
        Ok(text((
            groups.aggregate(|b| (count_distinct(b.member), sum(b.slots) / 2.0))?,
            rows.collect::<Vec<_>>(),
            Booking::find(&db)
                .order_by(|b| b.slots % 3)
                .group_by(|b| b.slots)
                .count()?,
        )))
    };
    assert_eq!(report(sharded()?)?, report(open()?)?);
    Ok(())
}
