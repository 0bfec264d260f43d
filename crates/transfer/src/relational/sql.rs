//! The SQL that the export to SQLite and the import from it share.

/// The table with the [definition](super::table::Table) of each exported table.
pub const DEFINITIONS: &str = "_bonsaidb";
/// The version of those definitions and of the mapping.
pub const FORMAT: u32 = 1;

/// Quotes an identifier.
pub fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Quotes identifiers, and joins them with commas.
pub fn quoted_list<'a>(names: impl IntoIterator<Item = &'a String>) -> String {
    names
        .into_iter()
        .map(|name| quoted(name))
        .collect::<Vec<_>>()
        .join(", ")
}
