//! The methods of [`Storage`] that open a shared folder, and what a guest asks of the owner.

use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::HasSession;
use bonsaidb_core::internal::request::change::{ChangeRequest, Subject};
use bonsaidb_core::internal::request::{Response, StorageRequest};
use bonsaidb_core::internal::support::opaque::Opaque;
use bonsaidb_core::schema::{SchemaName, Schematic};

use super::call::{Call, DatabaseId, Operation};
use super::election::Election;
use super::link::Schema;
use super::requirements::Requirements;
use super::{Link, RemoteDatabase};
use crate::auth::SessionHandle;
use crate::catalog::{check_schema_name, schema_name};
use crate::config::{Role, StorageConfiguration};
use crate::sharing::{CloseOnDrop, OwnerLink, Sharing, Task};
use crate::storage::StorageState;
use crate::sync::lock;
use crate::{Database, Result, Storage};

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
                DatabaseId::named(ADMIN_DATABASE_NAME),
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

    /// Returns a guest's handle of a database, once the owner has opened it.
    fn open_remote(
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
        let open = Operation::Open(name.to_owned(), requirements.clone());
        let (epoch, mut peer) =
            link.begin(&mut Call::new(open, self.session()), Schema::default())?;
        peer.opened.insert(name.to_owned());
        link.release(peer);
        let id = DatabaseId {
            origin: Some((bonsaidb_wire::decode(&epoch)?, schema.clone())),
            ..DatabaseId::named(name)
        };
        Ok(Database::remote(
            RemoteDatabase::new(link, id, schematic, Some(requirements)),
            self.clone(),
        ))
    }

    /// Like [`open_remote`](Self::open_remote), for any schema. A read-only guest derives an unregistered one from its descriptions.
    fn open_remote_by_name(&self, link: &Arc<Link>, name: &str) -> Result<Database> {
        use bonsaidb_engine::described::DescribedSchema;

        if name == ADMIN_DATABASE_NAME {
            return Ok(self.admin_database());
        }
        let schema = schema_name(self, name)?;
        if !self.is_read_only() || self.schema(&schema).is_ok() {
            return Ok(self.open_remote(link, name, &schema)?);
        }
        let described = self.ask::<DescribedSchema>(&**link, Task::Describe(name.to_owned()))?;
        let schematic = Arc::new(described.into_schematic()?);
        Ok(Database::remote(
            RemoteDatabase::new(link, DatabaseId::named(name), schematic, None),
            self.clone(),
        ))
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

impl OwnerLink for Link {
    fn open(
        self: Arc<Self>,
        guest: &Storage,
        name: &str,
        schema: Option<&SchemaName>,
    ) -> core::Result<Database> {
        match schema {
            Some(schema) => guest.open_remote(&self, name, schema),
            None => Ok(guest.open_remote_by_name(&self, name)?),
        }
    }

    fn execute(&self, guest: &Storage, request: StorageRequest) -> core::Result<Response> {
        if let StorageRequest::CreateDatabase { name, schema, .. } = &request {
            crate::database_name::check_database_name(guest, name)?;
            guest.schema(schema)?;
        }
        let response = self.call(Call::new(Operation::Storage(request), guest.session()))?;
        self.update_subscribers();
        bonsaidb_wire::decode(&response)
    }

    fn ask(&self, guest: &Storage, task: Task) -> core::Result<Vec<u8>> {
        self.call(Call::new(Operation::Task(task), guest.session()))
    }

    fn files(&self, guest: &Storage) -> Result<Result<Storage, String>> {
        let mut peer = self.acquire(false)?;
        if peer.has_ended() {
            self.disconnect();
            peer = self.acquire(false)?;
        }
        let found = peer
            .storage()
            .cloned()
            .ok_or_else(|| peer.owner.to_string());
        self.release(peer);
        Ok(found.map(|storage| Storage {
            session: (guest.session().cloned())
                .map(|session| Opaque::new(SessionHandle::fixed(session))),
            keeps_open: guest.keeps_open.clone(),
            ..storage
        }))
    }

    fn catch_up(&self) -> core::Result<()> {
        self.fetch_messages(std::time::Duration::ZERO)
    }

    fn is_forked(&self) -> bool {
        self.process_id != std::process::id()
    }

    fn close(&self) -> Result<()> {
        if self.is_forked() {
            return Ok(());
        }
        let closed = self.election.close();
        self.timers.stop();
        self.inbox.close();
        self.disconnect();
        closed
    }

    fn accounts_version(&self) -> u64 {
        let request = ChangeRequest::new(Subject::Database).into();
        let call = Call::new(
            Operation::Request(DatabaseId::named(ADMIN_DATABASE_NAME), request),
            None,
        );
        let response = self
            .call(call)
            .and_then(|response| bonsaidb_wire::decode(&response));
        *lock(&self.accounts_error) = response.as_ref().err().cloned();
        match response {
            Ok(Response::Change(change)) => change.position,
            _ => bonsaidb_store::environment::random(),
        }
    }

    fn check_accounts(&self) -> core::Result<()> {
        lock(&self.accounts_error).clone().map_or(Ok(()), Err)
    }

    fn schemas(&self) -> Vec<Arc<Schematic>> {
        lock(&self.election.configuration)
            .schemas
            .values()
            .cloned()
            .collect()
    }

    fn register_schema(&self, schematic: Arc<Schematic>) {
        lock(&self.election.configuration)
            .schemas
            .insert(schematic.name.clone(), Arc::clone(&schematic));
        if let Some(storage) = self.election.storage() {
            let _ = storage.registry().register_schema(schematic); // An opening meanwhile has it already.
        }
    }

    fn is_remote(&self) -> bool {
        self.election.storage().is_none()
    }
}
