//! [`RecordedDatabase`]: the types, indexes and steps that a database and its shards have recorded, as one value that can be sent.

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::HasSession;
use bonsaidb_core::internal::request::{Needs, Resource};
use bonsaidb_core::permissions::bonsai::{DatabaseAction, DocumentAction, ServerAction};
use bonsaidb_core::schema::SchemaName;
use bonsaidb_engine::catalog::stored_schema::StoredSchema;
use bonsaidb_engine::recovery_marker;
use bonsaidb_store::Snapshot;
use serde::{Deserialize, Serialize};

use crate::shards::{Part, unsupported};
use crate::{Error, Result, Storage};

/// All that a release is compared with.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RecordedDatabase {
    pub(super) name: String,
    /// The name of its schema.
    pub schema: SchemaName,
    pub(super) shards: u16,
    /// The records of the database itself and of its shards, each with its name.
    pub(super) parts: Vec<(String, StoredSchema)>,
    /// The names of the parts that only other nodes have.
    pub(super) elsewhere: Vec<String>,
}

impl RecordedDatabase {
    /// Reads the records on this node.
    ///
    /// # Errors
    ///
    /// The database is missing or damaged, or the session may not list schemas and bypass access rules.
    pub fn read(storage: &Storage, name: &str) -> Result<Self> {
        crate::forward::on_owner!(
            storage,
            Ok(Task::RecordedSchema(name.to_owned())),
            |owner| Self::read(owner, name)
        );
        Needs::storage(ServerAction::ListAvailableSchemas, Resource::Storage)
            .check(storage.session(), name)?;
        storage.check_operator(name)?;
        unsupported::check_not_shard(name)?;
        let catalog = storage.catalog();
        let mut recorded = Self {
            name: name.to_owned(),
            schema: match name {
                ADMIN_DATABASE_NAME => storage.registry().admin().schematic.name.clone(),
                _ => catalog.schema_name(name)?,
            },
            shards: catalog.shard_count(name)?,
            parts: Vec::new(),
            elsewhere: Vec::new(),
        };
        for part in Part::all(recorded.shards).map(|part| part.name(name)) {
            match catalog.stored(&part) {
                Err(Error::Elsewhere(_)) => recorded.elsewhere.push(part),
                stored => {
                    let schema = read_part(storage, name, &stored?.snapshot()?)?;
                    recorded.parts.push((part, schema));
                }
            }
        }
        Ok(recorded)
    }
}

fn read_part(storage: &Storage, database: &str, snapshot: &Snapshot) -> Result<StoredSchema> {
    recovery_marker::check_absent(database, snapshot)?;
    let mut stored = StoredSchema::read(snapshot)?;
    // The error of a step may quote any document.
    let may_list_all = stored.collections.iter().all(|one| {
        let list = DatabaseAction::Document(DocumentAction::List);
        let needs = Needs::action(list, Resource::Collection(&one.name));
        let key = storage.check_stored_key(database, snapshot, &one.name);
        needs.check(storage.session(), database).is_ok() && key.is_ok()
    });
    if !may_list_all {
        stored.steps.redact_failures();
    }
    Ok(stored)
}
