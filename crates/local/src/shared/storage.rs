//! The methods of [`Storage`] that differ when it is shared: opening, closing, and what a guest asks of the owner.

use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::HasSession;
use bonsaidb_core::internal::request::change::{ChangeRequest, Subject};
use bonsaidb_core::internal::request::{Response, StorageRequest};
use bonsaidb_core::internal::support::opaque::Opaque;
use bonsaidb_core::schema::{SchemaName, Schematic};
use serde::de::DeserializeOwned;

use super::call::{Call, Operation};
use super::election::Election;
use super::requirements::Requirements;
use super::{Link, Owner, RemoteDatabase, Task};
use crate::auth::SessionHandle;
use crate::catalog::{check_schema_name, schema_name};
use crate::config::{Role, StorageConfiguration};
use crate::control::{ControlSocket, FILE_NAME};
use crate::storage::StorageState;
use crate::sync::lock;
use crate::{Database, Result, Storage};

/// The part that a storage has in the sharing of its folder.
pub enum Sharing {
    /// It has the files open for itself.
    Exclusive,
    /// It has the files open.
    Owner(Arc<Owner>),
    /// It has no files. When its process takes over, the link opens a second storage, which is an owner.
    Guest {
        link: Arc<Link>,
        admin: Arc<RemoteDatabase>,
    },
}

impl Sharing {
    /// Returns the part of a process that has locked `folder`, and its socket. `shared` has its configuration if it shares.
    pub fn begin(
        shared: Option<&StorageConfiguration>,
        folder: &dyn bonsaidb_store::Folder,
    ) -> Result<(Self, Option<ControlSocket>)> {
        let Some(owner) = shared.map(Owner::new).transpose()? else {
            return Ok((Self::Exclusive, None));
        };
        let socket = (!owner.yields).then(|| owner.listen(folder)).transpose();
        let socket =
            socket.map_err(|error| crate::Error::io_at(&folder.locate(FILE_NAME), &error))?;
        Ok((Self::Owner(owner), socket))
    }

    #[inline]
    pub fn owner(&self) -> Option<&Owner> {
        match self {
            Self::Owner(owner) => Some(owner),
            _ => None,
        }
    }

    #[inline]
    pub const fn link(&self) -> Option<&Arc<Link>> {
        match self {
            Self::Guest { link, .. } => Some(link),
            _ => None,
        }
    }

    pub fn yields(&self) -> bool {
        self.owner().is_some_and(|owner| owner.yields)
    }

    /// Whether this is an owner that has begun to close.
    pub fn has_ended(&self) -> bool {
        self.owner().is_some_and(Owner::is_stopping)
    }
}

impl Drop for Sharing {
    fn drop(&mut self) {
        // Guests may be waiting for an opening that has failed.
        if let Some(owner) = self.owner() {
            owner.start(std::sync::Weak::new());
        }
    }
}

/// A guard that closes a storage with the last handle of the program. The threads that serve guests have handles too.
pub struct CloseOnDrop(Storage);

impl Drop for CloseOnDrop {
    fn drop(&mut self) {
        struct Close(Storage);

        impl Drop for Close {
            fn drop(&mut self) {
                self.0.clone().close_quietly();
            }
        }

        if !self.0.state.is_forked() && !self.0.state.sharing.has_ended() {
            let close = Close(self.0.clone());
            #[cfg(feature = "async")]
            let close = crate::folder::closing::drop_in_background(&self.0.state.path, close);
            drop(close);
        }
    }
}

impl Storage {
    /// Opens a folder as its owner, or as a guest.
    pub(crate) fn open_shared(configuration: StorageConfiguration) -> Result<Self> {
        if configuration.read_only && matches!(configuration.role, Role::Owner | Role::Recovery) {
            let text = "a read-only server cannot share its folder: remove one of the options";
            return Err(core::Error::unsupported(text).into());
        }
        let election = Election::new(configuration.clone())?;
        #[cfg(feature = "async")]
        crate::folder::closing::wait_until_closed(&election.path);
        let peer = election.run(!configuration.read_only)?;
        let mut storage = if let Some(owner) = election.won.get() {
            owner.clone()
        } else {
            let id = peer
                .storage()
                .map_or_else(|| election.storage_id(), |own| Ok(own.unique_id()))?;
            let (path, link) = (election.path.clone(), Arc::new(Link::new(election, peer)?));
            let admin = RemoteDatabase::new(
                &link,
                ADMIN_DATABASE_NAME,
                configuration.admin_schema()?,
                None,
            );
            let subscriptions = Arc::clone(&link.subscriptions);
            Self::of(&StorageState::new(
                id,
                path,
                configuration,
                subscriptions,
                |state| {
                    state.sharing = Sharing::Guest { link, admin };
                },
            ))
        };
        storage.keeps_open = Some(Opaque::new(CloseOnDrop(storage.clone())));
        Ok(storage)
    }

    pub(super) fn close_quietly(self) {
        if let Err(error) = self.close() {
            tracing::warn!(%error, "failed to close a shared storage");
        }
    }

    /// Returns the link to the owner, if this handle has no files.
    #[inline]
    pub(crate) fn link(&self) -> Option<&Arc<Link>> {
        self.state.sharing.link()
    }

    /// Returns a guest's handle of a database, once the owner has opened it.
    pub(crate) fn open_remote(
        &self,
        link: &Arc<Link>,
        name: &str,
        schema: &SchemaName,
    ) -> core::Result<Database> {
        if name == ADMIN_DATABASE_NAME {
            let admin = self.admin_database();
            return check_schema_name(name, schema, &admin.schematic().name).map(|()| admin);
        }
        let schematic = self.schema(schema).or_else(|unregistered| {
            check_schema_name(name, schema, &schema_name(self, name)?)?;
            Err(unregistered)
        })?;
        let requirements = Requirements::of(&schematic, &self.state.configuration);
        link.call(Call::new(
            Operation::Open(name.to_owned(), requirements.clone()),
            self.session(),
        ))?;
        Ok(Database::remote(
            RemoteDatabase::new(link, name, schematic, Some(requirements)),
            self.clone(),
        ))
    }

    /// Like [`open_remote`](Self::open_remote), for any schema. A read-only guest derives an unregistered one from its descriptions.
    #[cfg(feature = "async")]
    pub(crate) fn open_remote_by_name(&self, link: &Arc<Link>, name: &str) -> Result<Database> {
        use bonsaidb_engine::described::DescribedSchema;

        if name == ADMIN_DATABASE_NAME {
            return Ok(self.admin_database());
        }
        let schema = schema_name(self, name)?;
        if !self.is_read_only() || self.schema(&schema).is_ok() {
            return Ok(self.open_remote(link, name, &schema)?);
        }
        let described = self.ask::<DescribedSchema>(link, Task::Describe(name.to_owned()))?;
        let schematic = Arc::new(described.into_schematic()?);
        Ok(Database::remote(
            RemoteDatabase::new(link, name, schematic, None),
            self.clone(),
        ))
    }

    /// Has the owner execute a request on the catalog.
    pub(crate) fn execute_remotely(
        &self,
        link: &Link,
        request: StorageRequest,
    ) -> core::Result<Response> {
        let deleted = match &request {
            StorageRequest::DeleteDatabase(name) => Some(name.clone()),
            StorageRequest::CreateDatabase { name, schema, .. } => {
                crate::database_name::check_database_name(self, name)?;
                self.schema(schema).map(|_| None)?
            }
            _ => None,
        };
        let response = link.call(Call::new(Operation::Storage(request), self.session()))?;
        if let Some(name) = deleted {
            link.inbox.close(Some(&name));
        }
        bonsaidb_wire::decode(&response)
    }

    /// Runs `work` if this process has the files open, and otherwise sends the same `task` to the owner.
    pub(crate) fn on_owner<T: DeserializeOwned>(
        &self,
        link: &Link,
        task: impl FnOnce() -> Result<Task>,
        work: impl Fn(&Self) -> Result<T>,
    ) -> Result<T> {
        while let Ok(storage) = self.with_files(link)? {
            let result = work(&storage);
            if !storage.state.sharing.has_ended() {
                return result;
            }
        }
        self.ask(link, task()?)
    }

    fn ask<T: DeserializeOwned>(&self, link: &Link, task: Task) -> Result<T> {
        let response = link.call(Call::new(Operation::Task(task), self.session()))?;
        Ok(serde_json::from_slice(&response).map_err(core::Error::protocol)?)
    }

    /// Returns the storage with the files, or refuses `operation` if that is in another process.
    pub(crate) fn as_owner(&self, link: &Link, operation: &str) -> Result<Self> {
        self.with_files(link)?.map_err(|owner| {
            core::Error::unsupported(format!(
                "`{operation}` works only in the process that owns {}, which is {owner}: call it \
                 there, or end that process",
                self.state.path.display()
            ))
            .into()
        })
    }

    /// Returns the storage with the files, for the session of this handle, or the other process that has them.
    fn with_files(&self, link: &Link) -> Result<Result<Self, super::call::Process>> {
        let mut peer = link.acquire(false)?;
        if peer.has_ended() {
            link.disconnect();
            peer = link.acquire(false)?;
        }
        let found = peer.storage().cloned().ok_or_else(|| peer.owner.clone());
        link.release(peer);
        Ok(found.map(|storage| Self {
            session: (self.session().cloned())
                .map(|session| Opaque::new(SessionHandle::fixed(session))),
            keeps_open: self.keeps_open.clone(),
            ..storage
        }))
    }
}

impl Database {
    /// Returns a handle that keeps the storage of `guest` open, as a stream must.
    pub(super) fn kept_open_by(&self, guest: &Self) -> Self {
        let mut database = self.clone();
        database
            .storage
            .keeps_open
            .clone_from(&guest.storage.keeps_open);
        database
    }
}

impl Link {
    /// Returns a number that changes with each commit of the admin database, and after an error.
    pub fn accounts_version(&self) -> u64 {
        let request = ChangeRequest::new(Subject::Database).into();
        let call = Call::new(
            Operation::Request(ADMIN_DATABASE_NAME.to_owned(), request),
            None,
        );
        match self
            .call(call)
            .and_then(|response| bonsaidb_wire::decode(&response))
        {
            Ok(Response::Change(change)) => change.position,
            _ => bonsaidb_store::environment::random(),
        }
    }

    /// Returns the registered schemas, without that of the admin database.
    pub fn schemas(&self) -> Vec<Arc<Schematic>> {
        lock(&self.election.configuration)
            .schemas
            .values()
            .cloned()
            .collect()
    }

    /// Registers a new schema, also for the time after a takeover.
    pub fn register_schema(&self, schematic: Arc<Schematic>) {
        lock(&self.election.configuration)
            .schemas
            .insert(schematic.name.clone(), Arc::clone(&schematic));
        if let Some(storage) = self.election.storage() {
            let _ = storage.registry().register_schema(schematic); // An opening meanwhile has it already.
        }
    }

    /// Whether another process had the folder open at the last call.
    pub fn is_remote(&self) -> bool {
        self.election.storage().is_none()
    }
}
