//! The execution of requests that address no single database, such as managing databases and users, and the opening of
//! database handles.

use bonsaidb_core::Error;
#[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
use bonsaidb_core::connection::Authentication;
use bonsaidb_core::connection::{HasSession, IdentityReference, ReadLevel};
use bonsaidb_core::handle::StorageHandle;
use bonsaidb_core::request::{Effect, Response, StorageRequest};
use bonsaidb_core::schema::{Schema, SchemaName};

use crate::database_name::check_database_name;
use crate::shards::unsupported;
use crate::{Database, Storage};

impl StorageHandle for Storage {
    type Child = Database;

    fn execute(&self, request: StorageRequest) -> Result<Response, Error> {
        crate::span::enter_operation!(request.name());
        // A session must not write on the basis of stale permissions.
        let needs_current = self.session().is_some() && request.effect() != Effect::Read;
        self.await_lease(needs_current.then_some(ReadLevel::Current))?;
        let (catalog, accounts) = (self.catalog(), self.accounts());
        accounts.check_needs(request.needs())?;
        Ok(match request {
            StorageRequest::CreateDatabase {
                name,
                schema,
                shards,
                only_if_needed,
            } => {
                check_database_name(self, &name)?;
                catalog
                    .create(&name, &schema, shards, only_if_needed)?
                    .into()
            }
            StorageRequest::DeleteDatabase(name) => catalog.delete(&name)?.into(),
            StorageRequest::ListDatabases => catalog.databases()?.into(),
            StorageRequest::ListSchemas => {
                let schemas = self.registry().schemas();
                Response::Schemas(schemas.iter().map(|schema| (&**schema).into()).collect())
            }
            StorageRequest::CreateUser(name) => accounts.create_user(name)?.into(),
            StorageRequest::DeleteUser(user) => accounts.delete_user(&user)?.into(),
            #[cfg(feature = "password-hashing")]
            StorageRequest::SetPassword(user, password) => {
                crate::auth::login::password::set_password(&accounts, &user, password)?.into()
            }
            #[cfg(not(feature = "password-hashing"))]
            StorageRequest::SetPassword(..) => {
                let text = "this storage was built without the feature `password-hashing`";
                return Err(Error::unsupported(text));
            }
            StorageRequest::SetGroup(user, group, is_member) => {
                accounts.set_membership(&user, &group, is_member)?.into()
            }
            StorageRequest::SetRole(user, role, has_role) => {
                accounts.set_role(&user, &role, has_role)?.into()
            }
        })
    }

    fn admin_handle(&self) -> Database {
        Database::new(self.registry().admin(), self.clone())
    }

    fn database_handle<DB: Schema>(&self, name: &str) -> Result<Database, Error> {
        self.open_with_schema(name, &DB::schema_name())
    }

    fn assumed(&self, identity: IdentityReference<'static>) -> Result<Self, Error> {
        self.try_lease()?;
        Ok(self.for_session(self.accounts().assume(&identity, self.proof())?))
    }

    #[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
    fn authenticated(&self, authentication: Authentication) -> Result<Self, Error> {
        let login = || Ok(self.begin_login(authentication)?.finish(&self.accounts())?);
        self.end_login(login())
    }
}

impl Storage {
    /// Waits until this node has the users and the catalog of its cluster, if there is one.
    pub(crate) fn await_lease(&self, level: Option<ReadLevel>) -> Result<(), Error> {
        self.cluster()
            .map_or(Ok(()), |cluster| cluster.await_lease(level))
    }

    /// Like `await_lease`, but a node that reaches no leader continues with its own state.
    pub(crate) fn try_lease(&self) -> Result<(), Error> {
        self.await_lease(Some(ReadLevel::OwnWrites))
    }

    /// Opens the database `name`, which must have the schema `wanted`.
    pub(crate) fn open_with_schema(
        &self,
        name: &str,
        wanted: &SchemaName,
    ) -> Result<Database, Error> {
        unsupported::check_not_shard(name)?;
        self.try_lease()?;
        let database = Database::new(self.catalog().open(name, Some(wanted))?, self.clone());
        if self.is_read_only() {
            self.registry().schema(wanted)?; // It may be open with a schema derived from its descriptions.
        }
        for part in database.each_shard().flatten().chain([database.clone()]) {
            if self.state.configuration.views.check_integrity_on_open {
                part.state.housekeeper.catch_up_indexes();
            }
        }
        Ok(database)
    }

    /// Returns a database of any schema, if it is open already.
    #[cfg(feature = "async")]
    pub(crate) fn try_database(&self, name: &str) -> Option<Database> {
        let open = self.registry().slots.try_database(name)?;
        Some(Database::new(open, self.clone()))
    }

    /// Opens a database of any schema, with its shards.
    pub(crate) fn open_by_name(&self, name: &str) -> Result<Database, crate::Error> {
        self.try_lease()?;
        self.open_local(name)
            .inspect(|database| database.each_shard().for_each(drop))
    }

    /// Opens a database by this node's catalog, without waiting for the lease.
    pub(crate) fn open_local(&self, name: &str) -> Result<Database, crate::Error> {
        Ok(Database::new(
            self.catalog().open(name, None)?,
            self.clone(),
        ))
    }

    /// Opens up to `open_databases_max` databases, so that their indexes are built before the first request.
    #[doc(hidden)] // for servers
    pub fn open_databases(&self, is_stopping: impl Fn() -> bool) {
        let count_max = self.state.configuration.open_databases_max;
        for entry in self.catalog().entries().iter().flatten().take(count_max) {
            // The first request reports a failure.
            drop(self.open_by_name(&entry.name));
            if is_stopping() {
                return;
            }
        }
    }
}
