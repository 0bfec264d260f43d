//! Queries over the writes of their own closure: their results, and their cost.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use super::parts::{Generator, Part, QUERY_KINDS, query, rows, stocked};
use super::*;

/// Returns, for each kind of query, all its parts and a few from the middle.
fn results(db: &impl Connection) -> Result<Vec<Vec<(u64, Part)>>> {
    let mut results = Vec::new();
    for kind in 0..QUERY_KINDS {
        let some = query(db, kind, 7);
        let all = rows(some.clone().documents()?);
        assert_eq!(some.clone().count()?, all.len() as u64, "query {kind}");
        assert!(!all.is_empty(), "query {kind}");
        results.extend([all, rows(some.skip(2).limit(5).documents()?)]);
    }
    Ok(results)
}

#[test]
fn each_index_and_order_shows_what_the_commit_will_store() -> Result<()> {
    for (stored, writes) in [(200, 60), (500, 4_000)] {
        let db = stocked(stored)?;
        let before = results(&db)?;
        let inside = db.transact(|tx| {
            let mut generator = Generator::new(1, stored);
            for number in 0..writes {
                let (id, part) = (1 + generator.below(stored + number / 4), generator.part());
                match generator.below(5) {
                    0 => _ = Part::delete(&id, tx)?,
                    1 => _ = part.overwrite_into(&id, tx)?,
                    2 if Part::get(&id, tx)?.is_some() => *tx.get_mut::<Part>(&id)? = part,
                    _ => _ = part.push_into(tx)?,
                }
                // Each index has then seen earlier forms of the own writes.
                if number == writes / 2 {
                    results(tx)?;
                }
            }
            results(tx)
        })?;
        assert_ne!(inside, before);
        for (number, (inside, after)) in inside.iter().zip(&results(&db)?).enumerate() {
            assert_eq!(inside, after, "query {} of {writes} writes", number / 2);
        }
    }
    Ok(())
}

/// The calls of [`counted`]. Only one test uses [`Tag`].
static DECODED: AtomicU64 = AtomicU64::new(0);

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tags")]
#[index(name, unique)]
struct Tag {
    #[serde(deserialize_with = "counted")]
    name: String,
}

fn counted<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    DECODED.fetch_add(1, Relaxed);
    String::deserialize(deserializer)
}

/// Imports `count` tags twice in one closure, and returns how often a tag was deserialized.
fn cost_of_import(count: u64, by_hand: bool) -> Result<u64> {
    let db = Database::open::<Tag>(StorageConfiguration::default().memory_only())?;
    let tag = |number: u64| Tag {
        name: format!("tag-{number}"),
    };
    tag(0).push_into(&db)?;
    let before = DECODED.load(Relaxed);
    db.transact(|tx| {
        for tag in (0..count).chain(0..count).map(tag) {
            if !by_hand {
                Tag::get_or_insert(tx).by(|t| t.name).one(tag)?;
            } else if Tag::find(tx)
                .filter(|t| t.name.eq(&tag.name))
                .first()?
                .is_none()
            {
                tag.push_into(tx)?;
            }
        }
        Ok(())
    })?;
    let cost = DECODED.load(Relaxed) - before;
    assert_eq!(Tag::find(&db).count()?, count);
    Ok(cost)
}

/// Each query used to evaluate all earlier writes, and a closure could have only 1,024 queries.
#[test]
fn lookups_by_a_unique_key_with_inserts_have_a_linear_cost() -> Result<()> {
    for by_hand in [true, false] {
        let (few, many) = (
            cost_of_import(250, by_hand)?,
            cost_of_import(2_000, by_hand)?,
        );
        assert!(many < few * 12, "{few} for 250 tags, {many} for 2,000");
    }
    Ok(())
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "seats")]
#[index(row, letter, unique)]
#[index(guest, unique)]
#[allow(clippy::duplicated_attributes)] // Both indexes are unique.
struct Seat {
    row: u32,
    letter: String,
    guest: u64,
}

fn seat(generator: &mut Generator) -> Result<Seat> {
    Ok(Seat {
        row: generator
            .below(6)
            .try_into()
            .map_err(Error::invalid_request)?,
        letter: generator.below(5).to_string(),
        guest: generator.below(30),
    })
}

/// A lookup takes the plan of the one before it. Between these, the closure moves keys, frees them, and gives one to two documents.
#[test]
fn repeated_lookups_agree_with_a_scan() -> Result<()> {
    let db = Database::open::<Seat>(StorageConfiguration::default().memory_only())?;
    let mut generator = Generator::new(1, 0);
    for _ in 0..30 {
        let _ = seat(&mut generator)?.push_into(&db);
    }
    for _ in 0..40 {
        let outcome = db.transact(|tx| {
            for _ in 0..30 {
                let (id, new) = (1 + generator.below(40), seat(&mut generator)?);
                match generator.below(10) {
                    0 => _ = Seat::delete(&id, tx)?,
                    1 => _ = new.clone().overwrite_into(&id, tx)?,
                    2 if Seat::get(&id, tx)?.is_some() => {
                        tx.get_mut::<Seat>(&id)?.guest = new.guest;
                    }
                    _ => {}
                }
                let (mut all, find) = (Seat::find(tx).documents()?, Seat::find(tx));
                let kind = generator.below(8);
                all.retain(|one| match kind {
                    0 => one.contents.guest == new.guest,
                    1 => one.contents.row == new.row && one.contents.guest == new.guest,
                    _ => one.contents.row == new.row && one.contents.letter == new.letter,
                });
                let find = find.filter(|s| match kind {
                    0 => s.guest.eq(new.guest),
                    1 => s.row.eq(new.row) & s.guest.eq(new.guest),
                    2 => s.letter.eq(&new.letter) & s.row.eq(new.row),
                    _ => s.row.eq(new.row) & s.letter.eq(&new.letter),
                });
                assert_eq!(find.documents()?, all);
            }
            Ok(())
        });
        assert!(matches!(
            outcome,
            Ok(()) | Err(Error::UniqueKeyViolation { .. })
        ));
    }
    Ok(())
}

#[test]
fn a_repeated_lookup_conflicts_with_a_later_insert_of_its_key() -> Result<()> {
    let db = Database::open::<Seat>(StorageConfiguration::default().memory_only())?;
    let seat = |guest: u32| Seat {
        row: guest,
        letter: String::new(),
        guest: guest.into(),
    };
    seat(0).push_into(&db)?;
    let seen = db.transact(|tx| {
        let find = |guest: u64| Seat::find(tx).filter(|s| s.guest.eq(guest)).first();
        let seen = [find(1)?.is_some(), find(2)?.is_some()];
        if tx.attempt() == 1 {
            std::thread::scope(|scope| _ = scope.spawn(|| seat(2).push_into(&db).unwrap()));
        }
        seat(3).push_into(tx)?;
        Ok(seen)
    })?;
    assert_eq!(seen, [false, true]);
    Ok(())
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "slots", primary_key = u8)]
struct Slot;

#[test]
fn ids_that_are_reserved_ahead_leave_a_small_gap_and_reach_the_last_one() -> Result<()> {
    let push = |count, db: &Database| {
        db.transact(|tx| {
            let ids = (0..count).map(|_| Ok(Slot.push_into(tx)?.header.id));
            ids.collect::<Result<Vec<_>>>()
        })
    };
    let open = || Database::open::<Slot>(StorageConfiguration::default().memory_only());
    let db = open()?;
    let ids = [push(60, &db)?, push(128, &db)?].concat();
    assert_eq!(ids, (1..=188).collect::<Vec<u8>>());
    assert!((189..=192).contains(&push(1, &db)?[0]));
    assert_eq!(push(255, &open()?)?, (1..=255).collect::<Vec<u8>>());
    Ok(())
}
