//! The configuration of a server.

use std::path::Path;

use bonsaidb_core::api::Api;
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_local::config::{Builder, StorageConfiguration};

#[cfg(feature = "acme")]
use crate::AcmeConfiguration;
use crate::api::{Handler, Handlers, dispatch};
use crate::{Backend, NoBackend, Result};

/// The configuration of a server and of its storage.
///
/// ```
/// use bonsaidb_core::permissions::Permissions;
/// use bonsaidb_local::config::Builder;
/// use bonsaidb_server::ServerConfiguration;
///
/// let configuration: ServerConfiguration = ServerConfiguration::new("server-data.bonsaidb")
///     .server_name("db.example.com")
///     .default_permissions(Permissions::allow_all());
/// ```
#[derive(Clone, Debug)]
#[must_use]
#[non_exhaustive]
pub struct ServerConfiguration<B: Backend = NoBackend> {
    /// The application's hooks.
    pub backend: B,
    /// The host name in the server's certificate. The default is `bonsaidb`.
    pub server_name: String,
    /// The maximum number of concurrent requests per client; further ones wait. The default is 16. Reads of single
    /// documents and small transactions do not count.
    pub client_simultaneous_request_limit: usize,
    /// The maximum number of concurrent requests of all clients, with the same exceptions. The default is 16.
    pub request_workers: usize,
    /// The configuration of the storage.
    pub storage: StorageConfiguration,
    /// The permissions of anonymous clients. By default they have none, and cannot connect.
    pub default_permissions: DefaultPermissions,
    /// The ACME settings.
    #[cfg(feature = "acme")]
    pub acme: AcmeConfiguration,
    #[cfg(feature = "schemars")]
    pub(crate) api_schemas: crate::handle::ApiSchemas,
    pub(crate) handlers: Handlers<B>,
    #[cfg(feature = "cluster")]
    pub(crate) selector: crate::cluster::Selector,
}

impl<B: Backend> ServerConfiguration<B> {
    /// Returns the configuration of the storage, with the schema of the server's own database: for commands that need no server.
    #[doc(hidden)]
    pub fn into_storage(mut self) -> Result<StorageConfiguration, bonsaidb_local::Error> {
        self.storage.register_schema::<crate::hosted::Hosted>()?;
        Ok(self.storage)
    }

    /// Returns the defaults with this backend.
    pub fn default_for(backend: B) -> Self {
        Self {
            backend,
            server_name: "bonsaidb".to_owned(),
            client_simultaneous_request_limit: 16,
            request_workers: 16,
            storage: StorageConfiguration::default(),
            default_permissions: DefaultPermissions::Permissions(Permissions::default()),
            #[cfg(feature = "acme")]
            acme: AcmeConfiguration::default(),
            #[cfg(feature = "schemars")]
            api_schemas: crate::handle::ApiSchemas::new(),
            handlers: Handlers::default(),
            #[cfg(feature = "cluster")]
            selector: None,
        }
    }

    /// Returns the defaults for the folder `path` and this backend.
    pub fn new_with_backend<P: AsRef<Path>>(path: P, backend: B) -> Self {
        Self::default_for(backend).path(path)
    }

    bonsaidb_core::internal::setters! {
        /// Sets the strategy that chooses the nodes of new databases in a cluster.
        #[cfg(feature = "cluster")]
        pub fn select_nodes(selector: impl crate::cluster::SelectNodes) {
            selector = Some(std::sync::Arc::new(selector))
        }
        /// Sets [`server_name`](Self::server_name).
        pub fn server_name(name: impl Into<String>) { server_name = name.into() }
        /// Sets [`client_simultaneous_request_limit`](Self::client_simultaneous_request_limit).
        pub const fn client_simultaneous_request_limit(limit: usize) {
            client_simultaneous_request_limit = limit
        }
        /// Sets [`request_workers`](Self::request_workers).
        pub const fn request_workers(workers: usize) { request_workers = workers }
        /// Sets [`default_permissions`](Self::default_permissions).
        pub fn default_permissions<P: Into<DefaultPermissions>>(permissions: P) {
            default_permissions = permissions.into()
        }
        /// Sets [`accept_missing_log`](StorageConfiguration::accept_missing_log) of the storage.
        pub fn accept_missing_log(accept: bool) { storage.accept_missing_log = accept }
        /// Sets [`contact_email`](AcmeConfiguration::contact_email).
        #[cfg(feature = "acme")]
        pub fn acme_contact_email(address: impl Into<String>) {
            acme.contact_email = Some(address.into())
        }
        /// Sets [`directory`](AcmeConfiguration::directory).
        #[cfg(feature = "acme")]
        pub fn acme_directory(url: impl Into<String>) { acme.directory = url.into() }
    }

    /// Registers `Dispatcher` as the handler of an API. It replaces an earlier handler for the same name.
    ///
    /// # Errors
    ///
    /// None at present.
    pub fn register_custom_api<Dispatcher: Handler<Request, B> + 'static, Request: Api>(
        &mut self,
    ) -> Result<()> {
        #[cfg(feature = "schemars")]
        self.api_schemas
            .insert(Request::name(), Request::json_schemas());
        self.handlers
            .insert(Request::name(), dispatch::<Dispatcher, Request, B>);
        Ok(())
    }

    /// Registers `Dispatcher` as the handler of an API.
    ///
    /// # Errors
    ///
    /// None at present.
    pub fn with_api<Dispatcher: Handler<Request, B> + 'static, Request: Api>(
        mut self,
    ) -> Result<Self> {
        self.register_custom_api::<Dispatcher, Request>()?;
        Ok(self)
    }
}

impl<B: Backend + Default> Default for ServerConfiguration<B> {
    fn default() -> Self {
        Self::default_for(B::default())
    }
}

impl<B: Backend> Builder for ServerConfiguration<B> {
    fn storage_mut(&mut self) -> &mut StorageConfiguration {
        &mut self.storage
    }
}

/// The permissions of anonymous clients.
#[derive(Clone, Debug)]
pub enum DefaultPermissions {
    /// All permissions.
    AllowAll,
    /// The given permissions.
    Permissions(Permissions),
}

impl From<DefaultPermissions> for Permissions {
    fn from(permissions: DefaultPermissions) -> Self {
        match permissions {
            DefaultPermissions::AllowAll => Self::allow_all(),
            DefaultPermissions::Permissions(permissions) => permissions,
        }
    }
}

bonsaidb_core::internal::impl_from! { for DefaultPermissions:
    |permissions: Permissions| Self::Permissions(permissions);
    |statements: Vec<Statement>| Self::Permissions(Permissions::from(statements));
    |statement: Statement| Self::from(vec![statement]);
}
