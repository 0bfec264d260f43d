//! The tests for restricted sessions, to which access rules apply. The engine enforces the rules on documents; routes use
//! these tests for information that has no scope.

use bonsaidb_core::Result;
use bonsaidb_core::access::{AccessAction, is_operator};
use bonsaidb_core::connection::HasSession;
use bonsaidb_core::permissions::bonsai::{bonsaidb_resource_name, database_resource_name};
use bonsaidb_local::internal::{Credentials, Databases};
use bonsaidb_local::{AsyncStorage, Database, DatabaseNonBlocking};

/// Returns whether a database has access rules, and they apply to the session of this handle.
pub fn is_restricted(database: &Database) -> bool {
    let schematic = database.schematic();
    schematic
        .collections()
        .any(|name| schematic.rules(name).is_some())
        && database
            .session()
            .is_some_and(|session| !is_operator(session, database.name()))
}

/// Fails if the session is restricted in an open database. The statistics and tasks of a server cover all scopes.
pub async fn require_operator(storage: &AsyncStorage) -> Result<()> {
    if storage.allowed_to(bonsaidb_resource_name(), &AccessAction::Bypass) {
        return Ok(());
    }
    for open in unrestricted(storage).statistics().await?.databases {
        if Databases(storage.as_blocking())
            .if_open(&open.name)
            .as_ref()
            .is_some_and(is_restricted)
        {
            storage.check_permission(database_resource_name(&*open.name), &AccessAction::Bypass)?;
        }
    }
    Ok(())
}

/// Returns a handle without the session.
pub fn unrestricted(storage: &AsyncStorage) -> AsyncStorage {
    Credentials(storage).unrestricted()
}
