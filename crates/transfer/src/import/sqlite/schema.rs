//! The schema of a SQLite table: the roles of its columns, its id counter, and the alterations since its export.

use super::connection::Snapshot;
use crate::Result;
use crate::import::source::{Column, Role};
use crate::relational::column_type::ColumnType;
use crate::relational::sql::quoted;
use crate::relational::table::{self as exported, Table};

/// The name and declared type of a column, and whether it is part of the primary key.
pub(super) type Declared = (String, String, bool);

pub(super) fn is_declared(declared: &[Declared], wanted: &str) -> bool {
    declared
        .iter()
        .any(|(name, ..)| name.eq_ignore_ascii_case(wanted))
}

pub(super) fn foreign_columns(declared: &[Declared], rowid: Option<&str>) -> Vec<Column> {
    let has_key = declared.iter().any(|(.., is_key)| *is_key);
    let columns = declared.iter().map(|(name, _, is_key)| {
        let is_id = *is_key || (!has_key && name.eq_ignore_ascii_case("id"));
        Column {
            name: name.clone(),
            role: if is_id { Role::IdAndField } else { Role::Field },
        }
    });
    let rowid = rowid.filter(|_| !has_key && !is_declared(declared, "id"));
    columns
        .chain(rowid.map(|name| Column {
            name: name.to_owned(),
            role: Role::Id,
        }))
        .collect()
}

/// Marks the columns whose text is all JSON, and not all numbers. The first other text ends the scan of a column.
pub(super) fn with_json_roles(
    snapshot: &Snapshot,
    table: &str,
    declared: &[Declared],
    mut columns: Vec<Column>,
) -> Result<Vec<Column>> {
    for (column, (_, declared_type, _)) in columns.iter_mut().zip(declared) {
        let declared_type = declared_type.to_ascii_uppercase();
        let has_text = declared_type.is_empty()
            || ["ANY", "CHAR", "CLOB", "JSON", "TEXT"]
                .iter()
                .any(|word| declared_type.contains(word));
        if column.role != Role::Field || !has_text {
            continue;
        }
        let (table, name) = (quoted(table), quoted(&column.name));
        // The numeric affinity of the declared type `JSON` stores numbers as such.
        let is_json = format!(
            "SELECT CASE
                WHEN EXISTS (SELECT 1 FROM {table} WHERE typeof({name}) = 'text' AND NOT \
             json_valid({name})) THEN 0
                ELSE EXISTS (SELECT 1 FROM {table} WHERE typeof({name}) = 'text' AND ltrim({name}) \
             NOT GLOB '[-0-9]*') END"
        );
        if snapshot.query::<(bool,)>(&is_json, [])? == [(true,)] {
            column.role = Role::JsonField;
        }
    }
    Ok(columns)
}

/// Returns whether the blobs of a column are all [JSONB](https://sqlite.org/jsonb.html). Short ones can be that by chance, so one
/// must be a list or an object, unless the declared type says JSON.
pub(super) fn has_jsonb(
    snapshot: &Snapshot,
    table: &str,
    (name, declared_type, is_key): &Declared,
) -> Result<bool> {
    let (table, name, declared_type) = (
        quoted(table),
        quoted(name),
        declared_type.to_ascii_uppercase(),
    );
    let is_json = declared_type.contains("JSON");
    if *is_key || !(is_json || ["", "ANY", "BLOB"].contains(&&*declared_type)) {
        return Ok(false);
    }
    let blobs = format!("SELECT 1 FROM {table} WHERE typeof({name}) = 'blob'");
    let all = format!(
        "SELECT CASE WHEN EXISTS ({blobs} AND NOT json_valid({name}, 8)) THEN 0 ELSE EXISTS \
         ({blobs} AND (? OR length({name}) > 2 AND json_type({name}) IN ('array', 'object'))) END"
    );
    Ok(snapshot.query::<(bool,)>(&all, [is_json])? == [(true,)])
}

/// Returns the name of a collation in the primary key that only the file's own program has.
pub(super) fn missing_collation(snapshot: &Snapshot, table: &str) -> Result<Option<String>> {
    let collations = "SELECT coll FROM pragma_index_list(?) AS list, pragma_index_xinfo(list.name) \
                      WHERE origin = 'pk' AND upper(coll) NOT IN ('BINARY', 'NOCASE', 'RTRIM')";
    Ok(snapshot
        .query::<(String,)>(collations, [table])?
        .pop()
        .map(|(name,)| name))
}

/// Returns the counter of a table with `AUTOINCREMENT`.
pub(super) fn autoincrement(snapshot: &Snapshot, table: &str) -> Result<Option<String>> {
    if snapshot
        .query::<(bool,)>(
            "SELECT 1 FROM pragma_table_list('sqlite_sequence') WHERE type = 'table'",
            [],
        )?
        .is_empty()
    {
        return Ok(None);
    }
    let mut counters = snapshot.query::<(i64,)>(
        "SELECT seq FROM sqlite_sequence WHERE name = ? LIMIT 1",
        [table],
    )?;
    Ok(counters.pop().map(|(counter,)| counter.to_string()))
}

/// Adapts a definition to dropped and added columns. Fails with the name of a dropped one that the rows depend on.
pub(super) fn after_alterations(
    definition: &Table,
    declared: &[Declared],
) -> Result<Table, String> {
    let mut table = definition.clone();
    let dropped = table
        .columns
        .extract_if(.., |column| !is_declared(declared, &column.name));
    for exported::Column { name, role, .. } in dropped {
        if role.is_id() || role == exported::Role::Version {
            return Err(name);
        }
    }
    let added = added_columns(definition, declared);
    table
        .columns
        .extend(added.map(|(name, declared_type, _)| exported::Column {
            name: name.clone(),
            column_type: match &*declared_type.to_ascii_uppercase() {
                "BOOL" | "BOOLEAN" => ColumnType::Boolean,
                "BLOB" => ColumnType::ByteList,
                "JSON" | "JSON TEXT" => ColumnType::Json,
                "" | "REAL" => ColumnType::Number,
                _ => ColumnType::Text,
            },
            role: exported::Role::SparseField(name.clone()),
            has_scalars: false,
        }));
    Ok(table)
}

pub(super) fn added_columns<'a>(
    definition: &'a Table,
    declared: &'a [Declared],
) -> impl Iterator<Item = &'a Declared> {
    declared.iter().filter(|(name, ..)| {
        definition
            .columns
            .iter()
            .all(|column| !column.name.eq_ignore_ascii_case(name))
    })
}
