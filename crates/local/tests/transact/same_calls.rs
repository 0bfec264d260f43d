//! A differential test: random calls give the same results and errors in one closure as on a database.
//!
//! The calls violate no unique index, which a closure would report only at its commit.

use std::fmt::Debug;

use bonsaidb_core::document::CollectionDocument;
use bonsaidb_core::transaction::{Operation, Transaction};

use super::parts::{Generator, Part, QUERY_KINDS, query, rows, stocked};
use super::*;

/// The number of parts at the start.
const PARTS: u64 = 40;
const WRITE_KINDS: u64 = 19;
const READ_KINDS: u64 = 13;

fn show(value: impl Debug) -> String {
    format!("{value:?}")
}

struct Caller {
    generator: Generator,
    /// The document of an earlier call, which may be stale by now.
    held: CollectionDocument<Part>,
}

impl Caller {
    fn id(&mut self) -> u64 {
        if self.generator.below(4) == 0 {
            self.held.header.id
        } else {
            1 + self.generator.below(PARTS)
        }
    }

    fn hold(&mut self, document: CollectionDocument<Part>) -> String {
        self.held = document;
        show((self.held.header.id, &self.held.contents))
    }

    fn write(&mut self, db: &impl Connection, kind: u64) -> Result<String> {
        let (id, other_id) = (self.id(), self.id());
        let some = query(db, self.generator.below(QUERY_KINDS), id);
        let code = self.generator.below(self.generator.serial);
        let (part, other) = (self.generator.part(), self.generator.part());
        let with_old_code = Part {
            code,
            ..part.clone()
        };
        Ok(match kind {
            0 => self.hold(part.push_into(db)?),
            1 => self.hold(part.insert_into(&id, db)?),
            2 => show(rows([part.overwrite_into(&id, db)?])),
            3 => show(Part::get(&id, db)?.map(|found| self.hold(found))),
            4 | 5 => {
                self.held.contents = part;
                self.held.update(db)?;
                show(self.held.header == Part::get(&self.held.header.id, db)?.unwrap().header)
            }
            6 => self.held.delete(db).map(show)?,
            7 => show(Part::delete(&id, db)?),
            8 => show(rows([Part::update_fields(&id, db, |p| {
                p.shelf.set(part.shelf) & p.stock.increment(1)
            })?])),
            9 => show(Part::update_fields(&id, db, |p| p.stock.increment(u64::MAX))?.contents),
            10 => show(some.update(|p| p.stock.increment(1))?),
            11 => show(rows(some.limit(3).update_returning(|p| {
                p.is_sold.set(part.is_sold) & p.tags.push(part.shelf) & p.stock.increment(1)
            })?)),
            12 => show(some.limit(1).delete()?),
            13 => show(rows(some.skip(1).limit(2).delete_returning()?)),
            14 => {
                let upserted = Part::upsert(db).by(|p| p.code).one(with_old_code)?;
                show((upserted.is_new, self.hold(upserted.document)))
            }
            15 => {
                let upserted = Part::upsert(db).by_id(&id).one(part)?;
                show((upserted.is_new, rows([upserted.document])))
            }
            16 => {
                let both = Part::get_or_insert(db)
                    .by(|p| p.code)
                    .all([with_old_code, other])?;
                let are_new = both.iter().map(|one| one.is_new).collect::<Vec<_>>();
                show((are_new, rows(both.into_iter().map(|one| one.document))))
            }
            17 => show(rows(Part::push_all([part, other], db)?)),
            _ => {
                let list = Transaction::new()
                    .with(Operation::overwrite_serialized::<Part, u64>(&id, &part)?)
                    .with(Operation::insert_serialized::<Part>(
                        Some(&other_id),
                        &other,
                    )?);
                show(list.apply(db)?.len())
            }
        })
    }

    fn read(&mut self, db: &impl Connection, kind: u64) -> Result<String> {
        let ids = [self.id(), self.id(), self.id()];
        let range = ids[0]..ids[0] + 30;
        let some = query(db, self.generator.below(QUERY_KINDS), ids[0]);
        Ok(match kind {
            0 => show(rows(Part::get_multiple(&ids, db)?)),
            1 => show(rows(Part::list(range, db).descending().limit(5).query()?)),
            2 => show((Part::list(range, db).count()?, Part::all(db).count()?)),
            3 => show(rows(Part::all(db).stream()?.collect::<Result<Vec<_>>>()?)),
            4 => show(rows(some.documents()?)),
            5 => show(rows(some.first()?)),
            6 => show(rows(some.stream()?.collect::<Result<Vec<_>>>()?)),
            7 => show((some.clone().exists()?, some.count()?)),
            8 => show((some.clone().max(|p| p.stock)?, some.sum(|p| p.weight)?)),
            9 => show(some.skip(2).limit(4).select(|p| (p.code, p.name)).rows()?),
            10 => show(Part::find(db).group_by(|p| p.shelf).count()?),
            11 => {
                let first = some.clone().page(3, None)?;
                show((rows(some.page(3, &first.next)?.items), rows(first.items)))
            }
            _ => {
                let found = some.include(|p| p.spare).documents()?;
                let codes = found.iter().map(|(part, spare)| {
                    (
                        part.contents.code,
                        spare.as_ref().map(|one| one.contents.code),
                    )
                });
                show(codes.collect::<Vec<_>>())
            }
        })
    }
}

/// Makes the calls of a seed, and returns a line for the outcome of each.
fn outcomes(db: &impl Connection, seed: u64) -> Result<Vec<String>> {
    let mut caller = Caller {
        generator: Generator::new(seed, PARTS),
        held: Part::get(&1, db)?.unwrap(),
    };
    let mut lines = Vec::new();
    for _ in 0..300 {
        let kind = caller.generator.below(WRITE_KINDS);
        let outcome = match caller.write(db, kind) {
            Ok(result) => result,
            // Its message has the number of a revision.
            Err(Error::DocumentConflict(_, header)) => format!("conflict of {:?}", header.id),
            Err(Error::DocumentNotFound(_, id)) => format!("absence of {id:?}"),
            Err(overflow) if kind == 9 => format!("overflow: {overflow}"),
            Err(error) => panic!("write {kind} of seed {seed}: {error}"),
        };
        lines.push(format!("write {kind}: {outcome}"));
        let kind = caller.generator.below(READ_KINDS);
        lines.push(format!("read {kind}: {}", caller.read(db, kind)?));
    }
    Ok(lines)
}

#[test]
fn each_call_has_the_same_outcome_inside_and_outside() -> Result<()> {
    let mut all = String::new();
    for seed in 1..=4 {
        let (outer, inner) = (stocked(PARTS)?, stocked(PARTS)?);
        let outside = outcomes(&outer, seed)?;
        let inside = inner.transact(|tx| outcomes(tx, seed))?;
        for (number, (inside, outside)) in inside.iter().zip(&outside).enumerate() {
            assert_eq!(inside, outside, "call {number} of seed {seed}");
        }
        for kind in 0..QUERY_KINDS {
            assert_eq!(
                rows(query(&inner, kind, 3).documents()?),
                rows(query(&outer, kind, 3).documents()?),
                "query {kind} after seed {seed}"
            );
        }
        all.extend(outside);
    }
    for failure in [
        "write 1: conflict",
        "write 4: conflict",
        "write 4: absence",
        "overflow",
    ] {
        assert!(all.contains(failure), "no call has had {failure:?}");
    }
    Ok(())
}
