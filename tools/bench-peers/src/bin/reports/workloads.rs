//! The reports, each as a query and as SQL. A row is a text and a number.

use bonsaidb::core::find::{count, count_distinct};
use bonsaidb::prelude::*;

use crate::Result;
use crate::club::{Booking, Member};

pub type Rows = Vec<(String, f64)>;

/// A name, the SQL, and the query.
pub type Report = (&'static str, &'static str, fn(&Database) -> Result<Rows>);

fn rows<K: ToString, V: ToString>(rows: impl IntoIterator<Item = (K, V)>) -> Result<Rows> {
    rows.into_iter()
        .map(|(key, value)| Ok((key.to_string(), value.to_string().parse()?)))
        .collect()
}

pub const REPORTS: [Report; 8] = [
    (
        "20 bookings in the order of the member's name",
        "SELECT surname, b.id FROM bookings b JOIN members m ON m.id = member
         ORDER BY surname, start, b.id LIMIT 20",
        |db| {
            rows(
                Booking::find(db)
                    .order_by(|b| (b.member.surname, b.start))
                    .limit(20)
                    .select(|b| (b.member.surname, b.id()))
                    .rows()?,
            )
        },
    ),
    (
        "the income of each facility",
        "SELECT name, sum(slots * iif(member = 1, guest_price, member_price))
         FROM bookings JOIN facilities f ON f.id = facility GROUP BY name",
        |db| {
            let sums = Booking::find(db).group_by(|b| b.facility.name).sum(|b| {
                b.slots
                    * b.member
                        .eq(1)
                        .if_else(b.facility.guest_price, b.facility.member_price)
            })?;
            rows(
                sums.into_iter()
                    .map(|(name, sum)| (name, sum.unwrap_or_default())),
            )
        },
    ),
    (
        "bookings a month",
        "SELECT substr(start, 1, 7), count(*) FROM bookings GROUP BY 1",
        |db| rows(Booking::find(db).group_by(|b| b.start.month()).count()?),
    ),
    (
        "20 bookings in the order of the member's indexed address",
        "SELECT email, b.id FROM bookings b JOIN members m ON m.id = member
         ORDER BY email DESC, start DESC, b.id DESC LIMIT 20",
        |db| {
            rows(
                Booking::find(db)
                    .order_by(|b| (b.member.email.desc(), b.start.desc()))
                    .limit(20)
                    .select(|b| (b.member.email, b.id()))
                    .rows()?,
            )
        },
    ),
    (
        "the slots of a member given by address, for each facility",
        "SELECT name, sum(slots) FROM bookings JOIN members m ON m.id = member
         JOIN facilities f ON f.id = facility WHERE email = '7@example.org' GROUP BY name",
        |db| {
            rows(
                Booking::find(db)
                    .filter(|b| b.member.email.eq("7@example.org"))
                    .group_by(|b| b.facility.name)
                    .sum(|b| b.slots)?,
            )
        },
    ),
    (
        "each member with the number of their bookings",
        "SELECT surname, (SELECT count(*) FROM bookings WHERE member = m.id) FROM members m",
        |db| {
            rows(
                Member::find(db)
                    .select(|m| (m.surname, m.referrers::<Booking>(|b| b.member).count()))
                    .rows()?,
            )
        },
    ),
    (
        "distinct members a month",
        "SELECT substr(start, 1, 7), count(DISTINCT member) FROM bookings GROUP BY 1",
        |db| {
            rows(
                Booking::find(db)
                    .group_by(|b| b.start.month())
                    .aggregate(|b| count_distinct(b.member))?,
            )
        },
    ),
    (
        "the ten largest of the groups by day, member and facility",
        "SELECT substr(start, 1, 10), count(*) FROM bookings GROUP BY 1, member, facility
         ORDER BY 2 DESC, 1 LIMIT 10",
        |db| {
            let groups = Booking::find(db)
                .group_by(|b| (b.start.day(), b.member, b.facility))
                .order_by(|_| count().desc())
                .limit(10)
                .count()?;
            rows(groups.into_iter().map(|((day, ..), count)| (day, count)))
        },
    ),
];
