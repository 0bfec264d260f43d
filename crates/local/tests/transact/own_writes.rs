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
