//! Table setup when a database opens: it creates the storage tables that the schema's collections and indexes need, and
//! drops obsolete ones.

use bonsaidb_core::schema::Schematic;
use bonsaidb_store::{self as store, Scope};

use super::{description, index_kinds, schema_name, step_records};
use crate::changes::{TRANSACTIONS_TABLE, epoch};
use crate::idempotency::IDEMPOTENCY_TABLE;
use crate::kv::{EXPIRATIONS_TABLE, KEYS_TABLE};
use crate::tables::{META_TABLE, drop_tables};
use crate::{Result, documents};

/// Creates and drops tables to match a schema: first the replicated ones, then the node-local ones. Writes nothing if
/// they match already.
pub fn update_tables(store: &store::Database, schematic: &Schematic) -> Result<()> {
    store.transact(|plan| plan_replicated_tables(plan, schematic))?;
    update_local_tables(store, schematic)
}

pub(crate) fn plan_replicated_tables(
    plan: &mut store::Plan<'_>,
    schematic: &Schematic,
) -> Result<()> {
    let is_new = plan.find_table(META_TABLE, Scope::Replicated).is_none();
    let meta = plan.table(META_TABLE, Scope::Replicated)?;
    if is_new {
        epoch::begin(plan, meta)?;
    }
    schema_name::store(plan, meta, &schematic.name)?;
    for name in [
        TRANSACTIONS_TABLE,
        KEYS_TABLE,
        EXPIRATIONS_TABLE,
        IDEMPOTENCY_TABLE,
    ] {
        plan.table(name, Scope::Replicated)?;
    }
    documents::update(plan, schematic, Scope::Replicated)?;
    description::update(plan, meta, schematic)?;
    step_records::set_up(plan, meta, schematic)?;
    index_kinds::table_update(Some(schematic))(plan, Scope::Replicated)
}

/// Migrates the node-local tables.
pub(crate) fn update_local_tables(store: &store::Database, schematic: &Schematic) -> Result<()> {
    let indexes = index_kinds::table_update(Some(schematic));
    store.derive(|plan| {
        documents::update(plan, schematic, Scope::Node)?;
        indexes(plan, Scope::Node)
    })
}

/// Drops all indexes that a damaged page may belong to, since it keeps them from opening and repairing it. Returns
/// whether there was such a page.
pub(crate) fn drop_damaged_indexes(store: &store::Database) -> Result<bool> {
    let pages = store.damaged_pages()?;
    let Some(mut page) = pages.into_iter().find(store::DamagedPage::is_derived) else {
        return Ok(false);
    };
    let has_eager = store
        .snapshot()?
        .tables()
        .any(|(_, table)| table.scope() == Scope::Replicated && page.touches(table));
    if has_eager && store.is_replicated() {
        return Ok(false);
    }
    tracing::warn!(
        db.namespace = store.name(),
        "a page of the indexes is damaged: rebuilding them"
    );
    store.derive(|plan| {
        plan.use_reserve();
        drop_tables(plan, Scope::Node, &|_, _| true)
    })?;
    if has_eager {
        store.transact(|plan| {
            plan.use_reserve();
            index_kinds::drop_indexes(plan, Scope::Replicated)
        })?;
    }
    crate::kv::repair(store, &mut page)?;
    store.replace_page(&page)?;
    Ok(true)
}
