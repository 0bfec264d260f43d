//! `check_history`: a test of a schema against the types of all earlier releases, which a checked-in file lists.

use std::fmt::Write as _;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::internal::value::types::DocumentType;
use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::schema::{CollectionName, Qualified, Schema, SchemaName, Schematic};
use bonsaidb_engine::catalog::comparison::{compare, refuse};
use bonsaidb_engine::catalog::stored_schema::{StoredCollection, StoredSchema};
use bonsaidb_engine::documents::RecordedTypes;
use bonsaidb_engine::{Consequence, SchemaChange, SchemaChangeKind};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::Result;

/// Checks that the schema `S` opens the data of each earlier release, and adds its own types to the file at `path`. Call it in a
/// test, and check the file in.
///
/// Users skip releases, so they can meet a refusal that your own database never showed. The file has one entry for each type that
/// a collection has had. Delete an entry if it was never released, or if no database has its documents any more.
///
/// Returns the changes that are not refused, such as a new field without a default.
///
/// ```no_run
/// # type Office = ();
/// let changes = bonsaidb_local::check_history::<Office>("tests/types.json").unwrap();
/// assert!(changes.is_empty(), "{changes:#?}");
/// ```
///
/// # Errors
///
/// [`Error::IncompatibleType`](crate::Error::IncompatibleType) with all refusals, and the file stays as it is.
/// [`SchemaMismatch`](bonsaidb_core::Error::SchemaMismatch) if the schema had another name.
/// [`Error::Io`](crate::Error::Io) if the file cannot be read or written, or if it is in a Git checkout and lacks a type while the
/// environment variable `CI` is set.
pub fn check_history<S: Schema>(path: impl AsRef<Path>) -> Result<Vec<SchemaChange>> {
    check(&S::schematic()?, path.as_ref())
}

/// One type of one collection.
#[derive(Serialize, Deserialize)]
struct Entry {
    schema: String,
    collection: String,
    id: KeyLayout,
    #[serde(rename = "type")]
    ty: DocumentType,
}

#[inline] // Only tests compile it.
fn check(schematic: &Schematic, path: &Path) -> Result<Vec<SchemaChange>> {
    let fail = |kind, text: &dyn std::fmt::Display| {
        io::Error::new(kind, format!("{}: {text}", path.display()))
    };
    let invalid = |error: &dyn std::fmt::Display| fail(ErrorKind::InvalidData, error);
    let mut entries: Vec<Entry> = match std::fs::read(path) {
        Ok(json) => serde_json::from_slice(&json).map_err(|error| invalid(&error))?,
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        Err(error) => return Err(fail(error.kind(), &error).into()),
    };
    let mut new = schematic.definitions().collect_vec();
    let (mut changes, mut sources) = (Vec::new(), Vec::new());
    for (position, entry) in entries.iter().enumerate() {
        let stored_schema = SchemaName::parse_encoded(&entry.schema);
        let stored_schema = stored_schema.map_err(|error| invalid(&error))?;
        if stored_schema != schematic.name {
            return Err(crate::Error::Core(bonsaidb_core::Error::SchemaMismatch {
                database_name: path.display().to_string(),
                schema: schematic.name.clone(),
                stored_schema,
            }));
        }
        let name = entry.collection.parse::<CollectionName>();
        let name = name.map_err(|error| invalid(&error))?;
        let is_own = |entry: &Entry| {
            schematic.collection(&name).is_ok_and(|own| {
                own.layout == entry.id
                    && own.document_type().fingerprint() == entry.ty.fingerprint()
            })
        };
        if is_own(entry) {
            new.retain(|own| own.name != name);
            continue;
        }
        // Only the release before shows that an alias has gone, or that a name is used again.
        let later = entries[position + 1..]
            .iter()
            .filter(|one| one.collection == entry.collection && one.ty.version == entry.ty.version);
        let before = later.take_while(|one| !is_own(one)).last();
        let found = [None, before].map(|before| changes_since(entry, before, &name, schematic));
        for change in found.into_iter().flatten() {
            if !changes.contains(&change) {
                changes.push(change);
                sources.push(position + 1);
            }
        }
    }
    // Each run records its type, also one that is mistaken or never released.
    let noted = changes.into_iter().zip(sources).map(|(change, entry)| {
        change.with_note(&format!(
            "The stored type is entry {entry} of {}: delete that if it was never released",
            path.display()
        ))
    });
    let changes = noted.collect_vec();
    refuse(&schematic.name.to_string(), &changes)?;
    if let Some(first) = new.first() {
        if is_checked_by_ci(path) {
            let text = format!(
                "it lacks the present type of `{}`: run this test without the environment \
                 variable `CI`, and commit the file",
                first.name
            );
            return Err(invalid(&text).into());
        }
        entries.extend(new.iter().map(|own| Entry {
            schema: schematic.name.encoded(),
            collection: own.name.encoded(),
            id: own.layout.clone(),
            ty: DocumentType::clone(own.document_type()),
        }));
        let mut text = String::new();
        let json = serde_json::to_value(&entries).map_err(|error| invalid(&error))?;
        print(&json, 0, &mut text);
        let created = path.parent().map_or(Ok(()), std::fs::create_dir_all);
        let written = created.and_then(|()| std::fs::write(path, text + "\n"));
        written.map_err(|error| fail(error.kind(), &error))?;
    }
    Ok(changes)
}

/// Compares the schema with a database that the type of `entry` has written, and only that of `later` has opened since.
#[inline]
fn changes_since(
    entry: &Entry,
    later: Option<&Entry>,
    name: &CollectionName,
    schematic: &Schematic,
) -> Vec<SchemaChange> {
    let mut types = RecordedTypes::holding(Arc::new(entry.ty.clone()));
    if let Some(later) = later {
        types.push(Arc::new(later.ty.clone()));
    }
    let mut stored = StoredSchema::default();
    stored.collections.push(StoredCollection {
        filled: None,
        name: name.clone(),
        key: Some(entry.id.clone()),
        newest_version: entry.ty.version,
        has_documents: true,
        types,
    });
    let mut changes = compare(&stored, schematic);
    // The file lists neither indexes nor `#[expires]`, so all seem new.
    changes.retain(|change| match change.consequence {
        Consequence::Refused | Consequence::Unreadable => true,
        Consequence::Warning => change.kind != SchemaChangeKind::Expiry,
        _ => false,
    });
    changes
}

/// Whether a change of the file would be lost with the checkout of a CI job.
#[inline]
fn is_checked_by_ci(path: &Path) -> bool {
    let is_checkout = |folder: &Path| folder.join(".git").exists();
    std::env::var_os("CI").is_some_and(|value| !value.is_empty() && value != "false")
        && std::path::absolute(path).is_ok_and(|path| path.ancestors().any(is_checkout))
}

/// Prints JSON with one line for each field and variant, which begins with its name.
#[inline]
fn print(value: &Value, depth: usize, text: &mut String) {
    match value {
        Value::Array(items) => {
            let has_lines = depth == 0 || items.iter().any(|item| item.get("name").is_some());
            let line = |depth| format!("\n{}", "  ".repeat(depth));
            text.push('[');
            for (count, item) in items.iter().enumerate() {
                text.push_str(if count > 0 { "," } else { "" });
                if has_lines {
                    text.push_str(&line(depth + 1));
                }
                print(item, depth + usize::from(has_lines), text);
            }
            if has_lines {
                text.push_str(&line(depth));
            }
            text.push(']');
        }
        Value::Object(members) => {
            // What may span lines comes last.
            let rank = |name: &str| match name {
                "collection" | "name" => 0,
                "type" | "ty" | "contents" | "fields" | "variants" => 2,
                _ => 1,
            };
            let members = (0..3).flat_map(|wanted| {
                let members = members.iter();
                members.filter(move |(name, _)| rank(name) == wanted)
            });
            text.push('{');
            for (count, (name, member)) in members.enumerate() {
                let separator = if count > 0 { ", " } else { "" };
                let _ = write!(text, "{separator}{}: ", Value::from(&**name));
                print(member, depth, text);
            }
            text.push('}');
        }
        scalar => text.push_str(&scalar.to_string()),
    }
}
