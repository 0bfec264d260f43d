//! The connection trait of a storage, behind the guard.

use bonsaidb_core::Error;
use bonsaidb_core::admin::{self, ADMIN_DATABASE_NAME};
#[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
use bonsaidb_core::connection::Authentication;
use bonsaidb_core::connection::{HasSession, IdentityReference, ReadLevel, StorageConnection};
use bonsaidb_core::handle::StorageHandle;
use bonsaidb_core::request::{Effect, Response, StorageRequest};
use bonsaidb_core::schema::{NamedCollection, Schema, SchemaName, SerializedCollection};

use crate::shards::refusals;
use crate::storage::access::Access;
use crate::{Database, Storage};

impl StorageHandle for Storage {
    type Child = Database;

    fn execute(&self, request: StorageRequest) -> Result<Response, Error> {
        crate::span::enter_operation!(request.name());
        // A session changes nothing by permissions that may be stale.
        let needs_current = self.session().is_some() && request.effect() != Effect::Read;
        self.await_lease(needs_current.then_some(ReadLevel::Current))?;
        self.check_needs(request.needs())?;
        Ok(Access { storage: self }.execute(request)?)
    }

    fn admin_handle(&self) -> Database {
        Database::new(self.shared.admin(), self.clone())
    }

    fn database_handle<DB: Schema>(&self, name: &str) -> Result<Database, Error> {
        self.opened(name, &DB::schema_name())
    }

    fn assumed(&self, identity: IdentityReference<'static>) -> Result<Self, Error> {
        self.try_lease()?;
        self.session_of(&identity)
    }

    #[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
    fn authenticated(&self, authentication: Authentication) -> Result<Self, Error> {
        let login = || Ok(self.finish_login(self.begin_login(authentication)?.wait()?)?);
        self.count_login(login())
    }
}

impl Storage {
    /// Whether this is a running node of a cluster.
    #[doc(hidden)]
    pub fn is_node(&self) -> bool {
        self.cluster().is_some()
    }

    /// Returns the position that another node must reach to show the writes through this one. `None` without a cluster.
    #[doc(hidden)]
    pub fn bookmark(&self, database: &str) -> Option<bonsaidb_core::connection::Bookmark> {
        Some(self.cluster()?.bookmark(database))
    }

    /// Waits until this node has the users and the catalog of its cluster, if there is one.
    pub(crate) fn await_lease(&self, level: Option<ReadLevel>) -> Result<(), Error> {
        self.cluster()
            .map_or(Ok(()), |cluster| cluster.await_lease(level))
    }

    /// The same, but a node that reaches no leader continues with its own state.
    pub(crate) fn try_lease(&self) -> Result<(), Error> {
        self.await_lease(Some(ReadLevel::OwnWrites))
    }

    /// The database `name`, which must have the schema `wanted`.
    pub(crate) fn opened(&self, name: &str, wanted: &SchemaName) -> Result<Database, Error> {
        refusals::check_not_shard(name)?;
        self.try_lease()?;
        if name == ADMIN_DATABASE_NAME {
            expect_schema(name, wanted, &self.shared.admin().schematic.name)?;
            return Ok(self.admin());
        }
        let data = self.shared.data(name, || {
            let stored = self.stored_schema(name)?;
            expect_schema(name, wanted, &stored)?;
            Ok(stored)
        })?;
        expect_schema(name, wanted, &data.schematic.name)?;
        if self.is_read_only() {
            self.shared.schema(wanted)?; // It may have been opened as it describes itself.
        }
        self.shared.check_views(&data);
        let database = Database::new(data, self.clone());
        for shard in database.each_shard().flatten() {
            self.shared.check_views(&shard.data);
        }
        Ok(database)
    }

    /// The database `name`, whatever its schema, if it is open already.
    #[cfg(feature = "async")]
    pub(crate) fn opened_by_name(&self, name: &str) -> Option<Database> {
        let data = self.shared.opened(name)?;
        Some(Database::new(data, self.clone()))
    }

    /// The database `name`, whatever its schema.
    pub(crate) fn named(&self, name: &str) -> Result<Database, crate::Error> {
        self.try_lease()?;
        self.named_here(name)
            .inspect(|database| database.each_shard().for_each(drop))
    }

    /// The same by the list that this node has.
    pub(crate) fn named_here(&self, name: &str) -> Result<Database, crate::Error> {
        if name == ADMIN_DATABASE_NAME {
            return Ok(self.admin());
        }
        let data = self.shared.data(name, || self.stored_schema(name))?;
        Ok(Database::new(data, self.clone()))
    }

    /// Opens up to `open_databases_max` databases, so that their indexes are built before the first request.
    #[doc(hidden)] // for servers
    pub fn open_databases(&self, is_stopping: impl Fn() -> bool) {
        let count_max = self.shared.open_databases_max;
        let listed = admin::Database::all(&self.internal_admin())
            .limit(count_max.try_into().unwrap_or(u32::MAX))
            .query();
        for admin::Database { name, .. } in
            listed.into_iter().flatten().map(|listed| listed.contents)
        {
            // The first request reports a failure.
            drop(self.named(&name));
            if is_stopping() {
                return;
            }
        }
    }

    fn stored_schema(&self, name: &str) -> Result<SchemaName, crate::Error> {
        let found = admin::Database::load(name, &self.internal_admin())?;
        let found = found.ok_or_else(|| Error::DatabaseNotFound(name.to_owned()))?;
        Ok(found.contents.schema)
    }
}

pub(crate) fn expect_schema(
    name: &str,
    wanted: &SchemaName,
    stored: &SchemaName,
) -> Result<(), Error> {
    if wanted == stored {
        return Ok(());
    }
    Err(Error::SchemaMismatch {
        database_name: name.to_owned(),
        schema: wanted.clone(),
        stored_schema: stored.clone(),
    })
}
