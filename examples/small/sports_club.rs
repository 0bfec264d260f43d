//! Reports of a sports club, each as one query: paths through references, referrers, groups, and computed values.

use std::fmt::Debug;

use bonsaidb::core::find::{count, count_distinct, min, sum};
use bonsaidb::prelude::*;
use jiff::civil::{DateTime, date};
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};

#[derive(Debug, Schema)]
#[schema(name = "club", collections = [Member, Facility, Booking])]
struct Club;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "members")]
struct Member {
    first_name: String,
    surname: String,
    #[references(on_delete = clear)]
    recommender: Option<Ref<Member>>,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "facilities")]
struct Facility {
    name: String,
    /// The prices of one slot.
    member_price: Decimal,
    guest_price: Decimal,
    monthly_upkeep: Decimal,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bookings")]
#[index(member, start)]
struct Booking {
    #[references]
    facility: Ref<Facility>,
    /// `None` for a guest.
    #[references(on_delete = cascade)]
    member: Option<Ref<Member>>,
    start: DateTime,
    /// Half hours.
    slots: u32,
}

fn main() -> anyhow::Result<()> {
    let db = Database::open::<Club>(StorageConfiguration::default().memory_only())?;
    fill(&db)?;
    across_references(&db)?;
    groups(&db)?;
    computed_values(&db)
}

fn across_references(db: &Database) -> anyhow::Result<()> {
    let rows = Booking::find(db)
        .filter(|b| b.member.first_name.eq("Noor") & b.member.surname.eq("Haddad"))
        .order_by(|b| b.start)
        .select(|b| (b.start, b.facility.name))
        .rows()?;
    show("The bookings of Noor Haddad", &rows);

    let rows = Booking::find(db)
        .group_by(|b| b.facility.name)
        .aggregate(|b| sum(b.slots) / 2.0)?;
    show("The hours of each facility", &rows);

    let rows = Booking::find(db)
        .filter(|b| b.member.is_some() & b.start.ge(date(2031, 6, 1).at(0, 0, 0, 0)))
        .group_by(|b| b.member)
        .aggregate(|b| (b.member.first_name, b.member.surname, min(b.start)))?;
    show("Each member's first booking since June", &rows);

    let rows = Member::find(db)
        .filter(|m| m.referrers::<Member>(|other| other.recommender).exists())
        .select(|m| m.first_name)
        .rows()?;
    show("Everyone who has recommended someone", &rows);
    assert_eq!(rows, ["Ines", "Noor"]);

    let rows = Member::find(db)
        .group_by(|m| (m.surname, m.recommender.surname.optional()))
        .keys()?;
    show("Distinct pairs of member and recommender", &rows);

    let latest = Facility::find(db).include(|f| {
        f.referrers::<Booking>(|b| b.facility)
            .order_by(|b| b.start.desc())
            .limit(2)
    });
    println!("Each facility with its two latest bookings");
    for (name, bookings) in latest.select(|f| f.name).rows()? {
        let starts: Vec<_> = bookings.iter().map(|b| b.contents.start).collect();
        println!("  {name}: {starts:?}");
    }
    Ok(())
}

fn groups(db: &Database) -> anyhow::Result<()> {
    let rows = Booking::find(db)
        .filter(|b| b.start.month().eq("2031-06"))
        .group_by(|b| b.facility.name)
        .order_by(|b| sum(b.slots).desc())
        .sum(|b| b.slots)?;
    show("Facilities by their use in June", &rows);

    let rows = Booking::find(db)
        .group_by(|b| b.facility.name)
        .order_by(|b| sum(b.slots).desc())
        .limit(1)
        .aggregate(|b| (sum(b.slots), count_distinct(b.member)))?;
    show(
        "The busiest facility, with its slots and its members",
        &rows,
    );

    let rows = Member::find(db).group_by(|m| m.surname).limit(10).keys()?;
    show("The first ten distinct surnames", &rows);

    let rows = Member::find(db)
        .group_by(|m| m.surname)
        .having(|_| count().gt(1))
        .count()?;
    show("Surnames of several members", &rows);
    assert_eq!(rows, [("Haddad".to_owned(), 2)]);
    Ok(())
}

fn computed_values(db: &Database) -> anyhow::Result<()> {
    let rows = Booking::find(db).group_by(|b| b.start.month()).count()?;
    show("Bookings a month", &rows);

    let rows = Booking::find(db)
        .group_by(|b| (b.facility.name, b.start.month()))
        .sum(|b| b.slots)?;
    show("The monthly load of each facility", &rows);

    // A value can be named once, and used in several places.
    let b = bonsaidb::core::field::root::<Booking>();
    let price = b
        .member
        .is_none()
        .if_else(b.facility.guest_price, b.facility.member_price);
    let cost = b.slots * price;

    let rows = Booking::find(db)
        .group_by(|b| b.facility.name)
        .sum(|_| &cost)?;
    show("The income of each facility", &rows);

    let rows = Booking::find(db)
        .filter(|b| b.start.day().eq("2031-05-20") & cost.gt(10))
        .order_by(|_| cost.desc())
        .select(|b| (b.member.surname.optional().unwrap_or("a guest"), &cost))
        .rows()?;
    show("The bookings of 20 May that cost more than 10", &rows);

    let rows = Facility::find(db)
        .filter(|f| f.member_price.lt(f.monthly_upkeep / 50))
        .select(|f| f.name)
        .rows()?;
    show("Prices below a fiftieth of the upkeep", &rows);
    assert_eq!(rows, ["Climbing wall", "Sauna"]);

    let end = b.start.add_seconds(b.slots * 1_800);
    let rows = Booking::find(db)
        .order_by(|_| end.desc())
        .limit(10)
        .select(|b| (b.start, &end))
        .rows()?;
    show("The ten bookings that end last", &rows);

    let rows = Member::find(db).group_by(|m| m.surname.left(1)).count()?;
    show("Members by initial", &rows);
    Ok(())
}

fn show(title: &str, rows: &[impl Debug]) {
    println!("{title}");
    for row in rows {
        println!("  {row:?}");
    }
    assert!(!rows.is_empty());
}

fn fill(db: &Database) -> anyhow::Result<()> {
    for (first_name, surname, recommender) in [
        ("Ines", "Moreau", None),
        ("Noor", "Haddad", Some(1)),
        ("Sami", "Haddad", Some(2)),
        ("Kenji", "Mori", Some(1)),
    ] {
        let member = Member {
            first_name: first_name.to_owned(),
            surname: surname.to_owned(),
            recommender: recommender.map(Ref::new),
        };
        member.push_into(db)?;
    }
    for (name, member, guest, upkeep) in [
        ("Padel court", "6.50", "14", 120),
        ("Climbing wall", "4", "9.90", 450),
        ("Sauna", "0", "7.25", 300),
    ] {
        let facility = Facility {
            name: name.to_owned(),
            member_price: member.parse()?,
            guest_price: guest.parse()?,
            monthly_upkeep: upkeep.into(),
        };
        facility.push_into(db)?;
    }
    let opening = date(2031, 5, 20).at(9, 0, 0, 0);
    let bookings = (0..20_u32).map(|n| Booking {
        facility: Ref::new((1 + n % 3).into()),
        member: (n % 5 > 0).then(|| Ref::new((n % 5).into())),
        start: opening + jiff::Span::new().days(n / 4 * 7).hours(n % 4 * 3),
        slots: 1 + n * n % 7,
    });
    Booking::push_all(bookings, db)?;
    Ok(())
}

#[test]
fn runs() {
    main().unwrap();
}
