//! The steps that rename collections.
//!
//! 1. All pending renames are one transaction, with their records and the setup of the tables. It precedes all else that an opening writes.
//! 2. An engine that cannot run a rename refuses the new collection, which would seem empty.
//! 3. The indexes of the new collection begin again: the replicated ones in that transaction, and those of a node at its next opening.

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::StepFailure;
use bonsaidb_core::internal::catalog::steps::Rename;
use bonsaidb_core::schema::{CollectionName, Qualified, Schematic};
use bonsaidb_store::{self as store, ALL_KEYS, Plan, Scope, Snapshot};

use super::step_records::{RenameRecord, StepRecords};
use super::table_setup::plan_replicated_tables;
use crate::changes::history;
use crate::documents::{self, replaced};
use crate::options::EngineOptions;
use crate::tables::{
    META_TABLE, SEARCH_PREFIX, change_log_table, drop_tables, has_documents, has_rows, table_name,
};
use crate::{Error, Result, views};

/// Runs the pending renames of an unreplicated database, and updates `records`. Even an opening that defers steps does, unless they are refused.
pub(crate) fn run_at_opening(
    database: &str,
    store: &store::Database,
    schematic: &Schematic,
    options: &EngineOptions,
    records: &mut StepRecords,
) -> Result<()> {
    if records.pending_renames(schematic).next().is_some() {
        match run(database, store, schematic) {
            Err(Error::Core(core::Error::StepFailed(_))) if options.defers_steps => {}
            outcome => outcome?,
        }
        *records = StepRecords::read(&store.snapshot()?)?;
    }
    reset_local_tables(store, schematic, records)
}

/// Runs the pending renames of a schema.
pub(crate) fn run(database: &str, store: &store::Database, schematic: &Schematic) -> Result<()> {
    store.transact(|plan| {
        let Some(meta) = plan.find_table(META_TABLE, Scope::Replicated) else {
            return Err(core::Error::unavailable("the database has no tables yet").into());
        };
        StepRecords::update(plan, meta, |records, plan| {
            for rename in records.pending_renames(schematic).collect_vec() {
                let has_moved = can_move(plan, database, rename)?;
                // A restore would apply the before-images of the emptied collection to the documents of the other.
                let emptied = if has_moved {
                    &rename.new
                } else {
                    &rename.former
                };
                if plan
                    .find_table(&table_name(emptied), Scope::Replicated)
                    .is_some()
                {
                    let earlier = records.former_names().filter(|(_, new)| *new == emptied);
                    for name in earlier.map(|(former, _)| former).chain([emptied]) {
                        history::trim_past(plan, &store.snapshot()?, &name.encoded())?;
                    }
                }
                if has_moved {
                    documents::rename(plan, meta, &rename.former, &rename.new)?;
                    views::reset(plan, schematic, &rename.new, Scope::Replicated)?;
                } else {
                    documents::drop_field_names(plan, &rename.former)?;
                }
                records.steps.remove(&rename.step);
                records.renames.push(RenameRecord {
                    step: rename.step.clone(),
                    former: rename.former.clone(),
                    new: rename.new.clone(),
                    has_moved,
                });
            }
            Ok(())
        })?;
        plan_replicated_tables(plan, schematic)
    })?;
    tracing::info!(
        db.namespace = database,
        "the collections have their new names"
    );
    Ok(())
}

/// Returns whether the former collection exists, and the new one has no documents. Fails if both have some.
fn can_move(plan: &mut Plan<'_>, database: &str, rename: &Rename) -> Result<bool> {
    let mut is_used = |collection| {
        let table = plan.find_table(&table_name(collection), Scope::Replicated);
        let is_used = table.map(|table| {
            plan.guard_range(table, ALL_KEYS);
            has_rows(plan, table)
        });
        is_used.transpose()
    };
    match (is_used(&rename.former)?, is_used(&rename.new)?) {
        (Some(true), Some(true)) => Err(refusal(database, rename).into()),
        (former, new) => Ok(former.is_some() && new != Some(true)),
    }
}

fn refusal(database: &str, Rename { step, former, new }: &Rename) -> core::Error {
    core::Error::StepFailed(Box::new(StepFailure {
        database: database.to_owned(),
        step: step.clone(),
        document: None,
        cause: format!("both `{former}` and `{new}` have documents, so delete those of one"),
    }))
}

/// Fails if a rename of the schema is refused, because both of its collections have documents.
pub(crate) fn check(database: &str, snapshot: &Snapshot, schematic: &Schematic) -> Result<()> {
    for rename in schematic.renames() {
        if has_documents(snapshot, &rename.former)? && has_documents(snapshot, &rename.new)? {
            return Err(refusal(database, rename).into());
        }
    }
    Ok(())
}

/// Returns the collections that wait for a rename, each with the error for its uses.
pub(crate) fn awaited(
    snapshot: &Snapshot,
    schematic: &Schematic,
    records: &StepRecords,
    options: &EngineOptions,
    is_replica: bool,
) -> Result<Vec<(CollectionName, core::Error)>> {
    let mut awaited = Vec::new();
    for Rename { step, former, new } in records.pending_renames(schematic) {
        // An older leader may still fill an empty one.
        let table = snapshot.find_table(&table_name(former), Scope::Replicated);
        let is_used = is_replica && table.is_some() || has_documents(snapshot, former)?;
        if !is_used || options.defers_steps && has_documents(snapshot, new)? {
            continue;
        }
        let text = format!("collection `{new}` waits for step `{step}`, which renames `{former}`");
        let error = if is_replica {
            core::Error::unavailable(format!("{text}: it runs when all nodes declare it"))
        } else {
            core::Error::invalid_request(format!(
                "{text}: open the database without `read_only()` and `defer_steps()`"
            ))
        };
        awaited.push((new.clone(), error));
    }
    Ok(awaited)
}

/// Drops what this node has derived from a collection before it was renamed. An empty table records that.
pub(crate) fn reset_local_tables(
    store: &store::Database,
    schematic: &Schematic,
    records: &StepRecords,
) -> Result<()> {
    for RenameRecord { former, new, .. } in records.renames.iter().filter(|one| one.has_moved) {
        let marker = format!("renamed/{}", former.encoded());
        if store.snapshot()?.find_table(&marker, Scope::Node).is_some() {
            continue;
        }
        let obsolete = [
            change_log_table(former),
            replaced::table_name(former),
            format!("{SEARCH_PREFIX}{}", new.encoded()),
        ];
        store.derive(|plan| {
            drop_tables(plan, Scope::Node, &|name, _| {
                obsolete.iter().any(|one| one == name)
            })?;
            views::reset(plan, schematic, new, Scope::Node)?;
            plan.table(&marker, Scope::Node)?;
            Ok::<_, Error>(())
        })?;
    }
    Ok(())
}
