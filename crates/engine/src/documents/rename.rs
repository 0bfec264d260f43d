//! The move of a collection's tables and metadata to another name. No document is read or written.

use bonsaidb_core::schema::{CollectionName, Qualified};
use bonsaidb_store::{Plan, Scope, TableId};

use super::field_names::{FieldNames, field_names_table};
use crate::Result;
use crate::tables::{overflow_table, scan, table_name};

/// Renames a collection. If `new` exists, it has no documents.
///
/// The tables of `new` then get the former name, because the transaction log may refer to them. The caller sets up the tables
/// afterwards, which restores the second copy of the field names.
pub(crate) fn rename(
    plan: &mut Plan<'_>,
    meta: TableId,
    former: &CollectionName,
    new: &CollectionName,
) -> Result<()> {
    FieldNames::new(former, |name| plan.find_table(name, Scope::Replicated)).repair(plan);
    for name in [table_name, overflow_table] {
        if let Some(table) = plan.find_table(&name(former), Scope::Replicated) {
            plan.rename_table(table, &name(new))?;
        }
    }
    drop_field_names(plan, former)?;
    drop_field_names(plan, new)?;
    let (former, new, mut moved) = (former.encoded(), new.encoded(), Vec::new());
    for key in scan(plan, meta)?.keys(usize::MAX)? {
        if let Some((kind, rest)) = split_key(&key, &former) {
            let value = plan.get_guarded(meta, &key)?;
            moved.extend(value.map(|value| ([kind, new.as_bytes(), rest].concat(), value)));
        } else if split_key(&key, &new).is_none() {
            continue;
        }
        plan.delete(meta, key);
    }
    for (key, value) in moved {
        plan.put(meta, key, value);
    }
    Ok(())
}

/// Drops the second copy of a collection's field names. The changed set of tables also makes all replicas open again.
pub(crate) fn drop_field_names(plan: &mut Plan<'_>, collection: &CollectionName) -> Result<()> {
    match plan.find_table(&field_names_table(collection), Scope::Replicated) {
        Some(table) => Ok(plan.drop_table(table)?),
        None => Ok(()),
    }
}

/// Splits a key of the meta table around the name of a collection. All its rows are `kind/name` or `kind/name/..`.
fn split_key<'a>(key: &'a [u8], encoded: &str) -> Option<(&'a [u8], &'a [u8])> {
    let (kind, rest) = key.split_at(key.iter().position(|byte| *byte == b'/')? + 1);
    let rest = rest.strip_prefix(encoded.as_bytes())?;
    matches!(rest, [] | [b'/', ..]).then_some((kind, rest))
}
