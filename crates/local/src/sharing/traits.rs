//! The owner and the guests of a shared folder, as the handles of a storage see them.

use std::sync::{Arc, RwLock, Weak};

use bonsaidb_core::Result;
use bonsaidb_core::circulate::Relay;
use bonsaidb_core::internal::request::page::{Pages, Selection};
use bonsaidb_core::internal::request::{Request, Response, StorageRequest};
use bonsaidb_core::schema::{SchemaName, Schematic};
use bonsaidb_store::Folder;
#[cfg(feature = "async")]
use {bonsaidb_core::internal::request::page::AsyncPages, tokio::runtime::Handle};

use super::Task;
use crate::control::ControlSocket;
use crate::jobs::Jobs;
use crate::message_log::MessageLog;
use crate::storage::StorageState;
use crate::{Database, Storage};

/// An owner's service to its guests.
pub trait Serving: Send + Sync {
    /// Opens the socket of a folder that this process has locked.
    fn listen(self: Arc<Self>, folder: &dyn Folder) -> std::io::Result<ControlSocket>;
    /// Lets guests in, or sends them away if the storage has not opened.
    fn start(&self, storage: Weak<StorageState>);
    /// Ends all connections. Repeatable calls may still run, but nobody gets their results.
    fn stop(&self);
    fn is_stopping(&self) -> bool;
    /// Whether it serves nobody, and closes the folder for an arriving writer.
    fn yields(&self) -> bool;
    /// Returns the lock that each running [`Task`] shares. It delays yielding briefly.
    fn tasks(&self) -> &RwLock<()>;

    fn messages(&self) -> &MessageLog;
}

/// A guest's link to whichever process owns the folder. `guest` is the handle of the caller.
pub trait OwnerLink: Send + Sync {
    /// Opens a database, which must have `schema` if that is given.
    fn open(
        self: Arc<Self>,
        guest: &Storage,
        name: &str,
        schema: Option<&SchemaName>,
    ) -> Result<Database>;
    /// Has the owner execute a request on the catalog.
    fn execute(&self, guest: &Storage, request: StorageRequest) -> Result<Response>;
    /// Has the owner run a task, and returns its result as JSON.
    fn ask(&self, guest: &Storage, task: Task) -> Result<Vec<u8>>;
    /// Returns the storage with the files, or the name of the other process that has them.
    fn files(&self, guest: &Storage) -> crate::Result<Result<Storage, String>>;
    /// Returns a number that changes with each commit of the admin database, and after an error.
    fn accounts_version(&self) -> u64;
    /// Returns that error, which has left all sessions without permissions.
    fn check_accounts(&self) -> Result<()>;

    /// Returns the registered schemas, without that of the admin database.
    fn schemas(&self) -> Vec<Arc<Schematic>>;
    /// Registers a new schema, also for the time after a takeover.
    fn register_schema(&self, schematic: Arc<Schematic>);
    /// Delivers the messages that have been published.
    fn catch_up(&self) -> Result<()>;
    /// Whether another process had the folder open at the last call.
    fn is_remote(&self) -> bool;
    /// Whether this is a child of `fork`, which must not use the connections of its parent.
    fn is_forked(&self) -> bool;
    fn close(&self) -> crate::Result<()>;
}

/// A guest's database. `handle` is that of the caller.
#[cfg_attr(feature = "async", async_trait::async_trait)]
pub trait Remote: Send + Sync {
    fn name(&self) -> &str;
    fn schematic(&self) -> &Arc<Schematic>;
    /// Whether another process had the folder when this was opened.
    fn has_typed_owner(&self) -> bool;
    fn timers(&self) -> &Arc<Jobs>;
    /// Returns the relay of the guest's subscribers.
    fn relay(&self, queue_bytes: usize) -> Result<Relay>;
    fn call(self: Arc<Self>, handle: &Database, request: Request) -> Result<Response>;
    fn scan(
        self: Arc<Self>,
        handle: &Database,
        selection: Selection,
        page_bytes: usize,
    ) -> Result<Box<dyn Pages>>;
    #[cfg(feature = "async")]
    async fn call_async(
        self: Arc<Self>,
        handle: &Database,
        runtime: &Handle,
        request: Request,
    ) -> Result<Response>;
    #[cfg(feature = "async")]
    async fn scan_async(
        self: Arc<Self>,
        handle: &Database,
        runtime: &Handle,
        selection: Selection,
        page_bytes: usize,
    ) -> Result<Box<dyn AsyncPages>>;
}
