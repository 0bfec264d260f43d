//! [`Database`]: the blocking API of one embedded database, for its documents, views, key-value store and pub/sub.

mod key_permissions;
mod operator;
mod pubsub;
#[cfg(feature = "access")]
mod quota;
mod routing;
pub(crate) mod steps;
mod target;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::internal::request::{Request, Service};
use bonsaidb_core::keyvalue::Timestamp;
use std::sync::Arc;

use bonsaidb_core::connection::{HasSchema, HasSession, Session, StorageConnection};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::CallerTypes;
use bonsaidb_core::internal::request::{Needs, Resource};
use bonsaidb_core::internal::support::opaque::Opaque;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::permissions::bonsai::{DocumentAction, ServerAction};
use bonsaidb_core::schema::{CollectionName, Schema, Schematic};
use bonsaidb_engine::Access;
use bonsaidb_engine::limits::Budget;
#[cfg(feature = "access")]
use bonsaidb_engine::rules::Actor;
use bonsaidb_engine::{Policy, SchemaChange, SchemaChangeKind};
pub use pubsub::Subscriber;

use crate::config::{Builder, StorageConfiguration};
use crate::forward::on_owner;
use crate::registry::OpenDatabase;
use crate::{Result, Storage};
pub(crate) use routing::Routing;
pub(crate) use target::Target;

/// A connection to one database on this machine. Clones are handles to the same database.
///
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// # let path = folder.path().join("shapes.bonsaidb");
/// use bonsaidb_core::connection::Connection;
/// use bonsaidb_core::schema::{Collection, SerializedCollection};
/// use bonsaidb_local::Database;
/// use bonsaidb_local::config::{Builder, StorageConfiguration};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Debug, Serialize, Deserialize, Collection)]
/// #[collection(name = "shapes")]
/// struct Shape {
///     sides: u32,
/// }
///
/// let db = Database::open::<Shape>(StorageConfiguration::new(path))?;
/// let document = Shape { sides: 3 }.push_into(&db)?;
/// let read = Shape::get(&document.header.id, &db)?.expect("just stored");
/// assert_eq!(read.contents.sides, 3);
///
/// read.delete(&db)?;
/// db.compact()?; // reclaims space while reads and writes continue
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Database {
    pub(crate) state: Target,
    pub(crate) storage: Storage,
    pub(crate) routing: Routing,
    /// The types of the client or node that the handle acts for, unless they are this program's.
    pub(crate) caller: Option<Arc<CallerTypes>>,
}

/// The methods of database handles that never block.
pub trait DatabaseNonBlocking {
    /// Returns the name of the database.
    fn name(&self) -> &str;
}

impl Database {
    /// Opens a storage with the one database `default`, creating it if needed.
    ///
    /// # Errors
    ///
    /// Those of [`Storage::open`], [`core::Error::SchemaMismatch`](bonsaidb_core::Error) if the
    /// database was created with another schema, [`Error::IncompatibleType`](crate::Error::IncompatibleType) if its types would
    /// misread the stored documents, [`core::Error::StepFailed`](bonsaidb_core::Error).
    pub fn open<DB: Schema>(configuration: StorageConfiguration) -> Result<Self> {
        use bonsaidb_core::Error::{DatabaseNotFound, Unavailable};
        let storage = Storage::open(configuration.with_schema::<DB>()?)?;
        let opened = match storage.database::<DB>("default") {
            Err(DatabaseNotFound(_) | Unavailable(_)) if !storage.is_read_only() => {
                storage.create_database::<DB>("default", true)
            }
            opened => opened,
        };
        opened.map_err(|error| Self::typed_refusal(&storage, &DB::schema_name(), error))
    }

    /// Returns a refusal of the types with its changes, of which the error of a connection has only the message.
    #[cold]
    fn typed_refusal(
        storage: &Storage,
        schema: &bonsaidb_core::schema::SchemaName,
        error: bonsaidb_core::Error,
    ) -> crate::Error {
        if let bonsaidb_core::Error::Storage { kind, .. } = &error
            && *kind == bonsaidb_core::StorageErrorKind::Incompatible
            && storage.state.registry.is_some()
            && let Err(refusal @ crate::Error::IncompatibleType { .. }) =
                storage.catalog().open("default", Some(schema))
        {
            return refusal;
        }
        error.into()
    }

    pub(crate) fn new(state: Arc<OpenDatabase>, storage: Storage) -> Self {
        Self::of(Target::Open(Opaque::new(state)), storage)
    }

    #[cfg(feature = "shared")]
    pub(crate) fn remote(remote: Arc<dyn crate::sharing::Remote>, storage: Storage) -> Self {
        Self::of(Target::Remote(remote), storage)
    }

    const fn of(state: Target, storage: Storage) -> Self {
        Self {
            state,
            storage,
            routing: Routing::Default,
            caller: None,
        }
    }

    /// Returns the engine of this node, with the limits and the token of this handle. It authorizes no request.
    #[doc(hidden)] // for the layers
    #[inline]
    pub fn access(&self) -> Access<'_> {
        let token = match &self.routing {
            Routing::Context(context) => context.0.token.as_ref(),
            Routing::Default | Routing::Local => None,
        };
        Access {
            policy: self,
            token,
            caller: self.caller.as_deref(),
            ..Access::new(&self.state.engine)
        }
    }

    /// Fails unless the session has these permissions, and those for the encryption keys that they involve.
    #[doc(hidden)] // for the cluster
    pub fn check(&self, needs: Needs<'_>) -> Result<(), bonsaidb_core::Error> {
        let session = self.session();
        #[cfg(feature = "access")]
        self.check_bypass(session)?;
        match session {
            Some(session) if self.schematic().has_encryption_keys() => {
                needs.check_with(session, self.name(), Some(&|data| self.check_keys(data)))
            }
            _ => needs.check(session, self.name()),
        }
    }

    /// Returns the expiration time of a key-value entry: `None` if it has none, or does not exist.
    ///
    /// # Errors
    ///
    /// [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the handle may read the key.
    pub fn key_expiration(&self, namespace: Option<&str>, key: &str) -> Result<Option<Timestamp>> {
        let request = Request::KeyExpiration(namespace.map(str::to_owned), key.to_owned());
        Ok(Option::<Timestamp>::try_from(self.call(request)?)?)
    }

    /// Returns the definition of the database's schema.
    #[inline]
    pub fn schematic(&self) -> &Schematic {
        match &self.state {
            Target::Open(open) => &open.schematic,
            #[cfg(feature = "shared")]
            Target::Remote(remote) => remote.schematic(),
        }
    }

    /// Returns the differences between the schema and the database, as this process found them when it opened it: what makes
    /// documents unreadable, what is rewritten or built, and what the schema lacks, as after a downgrade. New optional fields, new
    /// variants and wider types are not listed.
    ///
    /// It reads no document; [`unknown_fields`](bonsaidb_core::schema::unknown_fields) does.
    ///
    /// # Errors
    ///
    /// [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the handle may list schemas, and
    /// [`core::Error::Storage`](bonsaidb_core::Error) if the metadata is damaged.
    pub fn schema_changes(&self) -> Result<Vec<SchemaChange>> {
        on_owner!(
            self.storage,
            Ok(Task::SchemaChanges(self.name().to_owned())),
            |owner| owner.open_by_name(self.name())?.schema_changes()
        );
        if self.state.is_superseded() {
            return self.latest()?.schema_changes();
        }
        self.check(Needs::storage(
            ServerAction::ListAvailableSchemas,
            Resource::Storage,
        ))?;
        let mut items = self.state.remaining_changes()?;
        for shard in self.each_shard() {
            for item in shard?.state.remaining_changes()? {
                if !items.contains(&item) {
                    items.push(item);
                }
            }
        }
        Ok(items)
    }

    /// Returns a handle limited to `effective_permissions`, or `None` if this one already acts
    /// for a session.
    #[must_use]
    pub fn with_effective_permissions(&self, effective_permissions: Permissions) -> Option<Self> {
        let storage = self
            .storage
            .with_effective_permissions(effective_permissions)?;
        Some(Self {
            state: self.state.clone(),
            storage,
            routing: self.routing.clone(),
            caller: self.caller.clone(),
        })
    }
}

impl DatabaseNonBlocking for Database {
    fn name(&self) -> &str {
        match &self.state {
            Target::Open(open) => &open.name,
            #[cfg(feature = "shared")]
            Target::Remote(remote) => remote.name(),
        }
    }
}

impl HasSession for Database {
    fn session(&self) -> Option<&Session> {
        self.storage.session()
    }
}

impl Policy for Database {
    fn check_deletions(
        &self,
        collection: &CollectionName,
        ids: &[DocumentId],
    ) -> Result<(), bonsaidb_core::Error> {
        self.check(Needs::Documents(DocumentAction::Delete, collection, ids))
    }

    fn response_budget(&self) -> Budget {
        self.session()
            .map_or(Budget::UNLIMITED, |_| Budget::RESPONSE)
    }

    #[cfg(feature = "access")]
    fn actor(&self) -> Option<Actor> {
        match &self.storage.actor {
            _ if !self.schematic().is_governed() => None,
            Some(actor) => Some(Actor::clone(actor)),
            None => Some(self.with_quota(Actor::of(self.session()?, self.name()))),
        }
    }
}

impl HasSchema for Database {
    fn schematic(&self) -> &Schematic {
        Self::schematic(self)
    }

    #[inline] // Only a program that exports compiles it.
    fn unknown_collections(&self) -> Result<Vec<CollectionName>, bonsaidb_core::Error> {
        let items = match self.schema_changes() {
            Err(
                crate::Error::Core(bonsaidb_core::Error::PermissionDenied(_))
                | crate::Error::Elsewhere(_),
            ) => Vec::new(),
            items => items?,
        };
        let items = items.into_iter();
        let unknown = items.filter(|item| item.kind == SchemaChangeKind::UnknownCollection);
        Ok(unknown.filter_map(|item| item.collection).collect_vec())
    }
}

bonsaidb_core::internal::debug_fields!(self => Database { name: self.name() });
