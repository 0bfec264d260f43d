//! The metadata row in which each database file stores the name of its schema, so that a lost list of databases can be
//! rebuilt from the files.

use bonsaidb_core::schema::{Qualified, SchemaName};
use bonsaidb_store::{Plan, Read, Snapshot, TableId};

use crate::tables::{META_TABLE, read_row};
use crate::{Error, Result};

/// The row of the meta table with the name of the schema.
const SCHEMA_KEY: &[u8] = b"schema";

/// Returns the name of the schema that last opened the database. A salvaged file may lack it.
pub fn stored_schema(snapshot: &Snapshot, database: &str) -> Result<Option<SchemaName>> {
    let Some(name) = read_row(snapshot, META_TABLE, SCHEMA_KEY)? else {
        return Ok(None);
    };
    let name = std::str::from_utf8(&name)
        .ok()
        .and_then(|name| name.parse().ok());
    let damaged = || Error::damaged(format!("the schema of database `{database}`"));
    name.map(Some).ok_or_else(damaged)
}

/// Stores the schema name, so that the catalog can be rebuilt from the database files.
pub(super) fn store(plan: &mut Plan<'_>, meta: TableId, name: &SchemaName) -> Result<()> {
    let name = name.encoded().into_bytes();
    if plan.get(meta, SCHEMA_KEY)?.as_deref() != Some(&*name) {
        plan.put(meta, SCHEMA_KEY.to_vec(), name);
    }
    Ok(())
}
