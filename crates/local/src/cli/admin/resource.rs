//! The spelling check of a resource name in a new permission. It only warns, since a permission may precede its database or collection.

use bonsaidb_core::connection::{AsyncStorageConnection, Database, StorageConnection};
use bonsaidb_core::permissions::{Identifier, ResourceName};
use bonsaidb_core::schema::SchemaSummary;
use bonsaidb_macros::twin;

/// The segments that stand in the place of a database, and of a collection.
const STORAGE_PARTS: [&str; 5] = ["authentication-token", "end_users", "role", "user", "vault"];
const DATABASE_PARTS: [&str; 2] = ["keyvalue", "pubsub"];

/// Returns the resource with its typed id, and warns if it names something that does not exist.
#[twin]
pub(super) async fn resolve_async(
    resource: ResourceName<'static>,
    storage: &impl AsyncStorageConnection,
) -> ResourceName<'static> {
    // A session may manage groups without the permission to list these.
    if let Ok(databases) = storage.list_databases().await
        && let Ok(schemas) = storage.list_available_schemas().await
    {
        for warning in unknown_parts(resource.as_ref(), &databases, &schemas) {
            eprintln!("warning: {warning}");
        }
    }
    resource.with_typed_id_async(storage).await
}

fn unknown_parts(
    resource: &[Identifier<'_>],
    databases: &[Database],
    schemas: &[SchemaSummary],
) -> Vec<String> {
    let text = |index: usize| match resource.get(index) {
        Some(Identifier::String(text)) => Some(&**text),
        _ => None,
    };
    let mut warnings = Vec::new();
    let mut check = |kind: &str, name: Option<&str>, mut known: Vec<String>| {
        if let Some(name) = name
            && !known.is_empty()
            && known.iter().all(|other| other != name)
        {
            known.sort();
            known.dedup();
            let rest = if known.len() > 20 { ", .." } else { "" };
            known.truncate(20);
            warnings.push(format!(
                "there is no {kind} `{name}`, so this allows nothing yet: there are `{}`{rest}",
                known.join("`, `")
            ));
        }
    };
    if text(1) == Some("vault") {
        check("part of the vault", text(2), vec!["key".to_owned()]);
        check("key", text(3), vec!["_master".to_owned()]);
    }
    if text(1).is_some_and(|name| STORAGE_PARTS.contains(&name)) {
        return warnings;
    }
    // A new storage has only its own databases, and `serve` creates that of the program.
    if databases
        .iter()
        .any(|database| !database.name.starts_with('_'))
    {
        check(
            "database",
            text(1),
            databases
                .iter()
                .map(|database| database.name.clone())
                .collect(),
        );
    }
    let database = databases
        .iter()
        .find(|database| Some(&*database.name) == text(1));
    let schemas = schemas
        .iter()
        .filter(|schema| database.is_none_or(|database| database.schema == schema.name));
    let collections = schemas
        .flat_map(SchemaSummary::collections)
        .collect::<Vec<_>>();
    let name = text(2).filter(|name| !DATABASE_PARTS.contains(name));
    check(
        "collection",
        name,
        collections
            .iter()
            .map(|collection| collection.name.to_string())
            .collect(),
    );
    if text(3) == Some("view") {
        let named = collections
            .iter()
            .filter(|collection| Some(&*collection.name.to_string()) == name);
        let views = named.flat_map(|collection| collection.views());
        check(
            "view",
            text(4),
            views.map(|view| view.name.name.to_string()).collect(),
        );
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_key_gets_a_warning() {
        for (part, key, count) in [
            ("key", "_master", 0),
            ("key", "master", 1),
            ("keys", "_master", 1),
        ] {
            let resource = ResourceName::named("bonsaidb")
                .and("vault")
                .and(part)
                .and(key);
            assert_eq!(unknown_parts(resource.as_ref(), &[], &[]).len(), count);
        }
    }
}
