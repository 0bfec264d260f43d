//! [`RemoteDatabase`]: the service behind a guest's handle of a database.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::circulate::Relay;
use bonsaidb_core::connection::HasSession;
use bonsaidb_core::internal::request::change::{Change, ChangeRequest};
use bonsaidb_core::internal::request::page::{Page, Pages, Selection};
use bonsaidb_core::internal::request::{Request, Response, Service};
use bonsaidb_core::schema::Schematic;
use bonsaidb_core::{Error, Result, StorageErrorKind};
use bonsaidb_macros::twin;
use bonsaidb_wire::decode;
#[cfg(feature = "async")]
use {bonsaidb_core::internal::request::page::AsyncPages, tokio::runtime::Handle};

use super::call::{Call, DatabaseId, Operation};
use super::link::{Link, Schema};
use super::peer::Peer;
use super::requirements::Requirements;
use super::scan::Scan;
use crate::Database;
use crate::jobs::Jobs;
use crate::message_log::WAIT_MAX;
use crate::sharing::{OwnerLink, Remote};
use crate::sync::lock;

/// The most live queries of a process that wait in the owner, where each takes a connection. Others poll at an interval.
const WAITS_MAX: usize = 32;
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub struct RemoteDatabase {
    pub id: DatabaseId,
    pub schematic: Arc<Schematic>,
    pub link: Arc<Link>,
    has_typed_owner: bool,
    /// `None` for a tool without the types, and for the admin database.
    requirements: Option<Requirements>,
    /// The database itself, after this process has taken over.
    local: OnceLock<Database>,
}

impl RemoteDatabase {
    pub(super) fn new(
        link: &Arc<Link>,
        id: DatabaseId,
        schematic: Arc<Schematic>,
        requirements: Option<Requirements>,
    ) -> Arc<Self> {
        Arc::new(Self {
            id,
            schematic,
            link: Arc::clone(link),
            has_typed_owner: link.is_remote(),
            requirements,
            local: OnceLock::new(),
        })
    }

    /// Returns the database in this process, if the requests of `handle` can go straight to it.
    #[inline]
    pub(super) fn local(&self, handle: &Database) -> Option<&Database> {
        if handle.storage.session.is_some() || handle.context().token.is_some() {
            return None;
        }
        self.local.get()
    }
}

#[cfg_attr(feature = "async", async_trait::async_trait)]
impl Remote for RemoteDatabase {
    fn name(&self) -> &str {
        &self.id.name
    }

    fn schematic(&self) -> &Arc<Schematic> {
        &self.schematic
    }

    fn has_typed_owner(&self) -> bool {
        self.has_typed_owner
    }

    fn timers(&self) -> &Arc<Jobs> {
        &self.link.timers
    }

    fn relay(&self, queue_bytes: usize) -> Result<Relay> {
        self.link.relay(&self.id.name, queue_bytes)
    }

    fn call(self: Arc<Self>, handle: &Database, request: Request) -> Result<Response> {
        match self.local(handle) {
            Some(local) if !matches!(request, Request::Publish(..)) => local.call(request),
            _ => self.call_owner(handle, request),
        }
    }

    fn scan(
        self: Arc<Self>,
        handle: &Database,
        selection: Selection,
        page_bytes: usize,
    ) -> Result<Box<dyn Pages>> {
        match self.local(handle) {
            Some(local) => local.kept_open_by(handle).scan(selection, page_bytes),
            None => Ok(Box::new(Scan::begin(&self, handle, selection)?)),
        }
    }

    #[cfg(feature = "async")]
    async fn call_async(
        self: Arc<Self>,
        handle: &Database,
        runtime: &Handle,
        request: Request,
    ) -> Result<Response> {
        self.call_on(handle, runtime, request).await
    }

    #[cfg(feature = "async")]
    async fn scan_async(
        self: Arc<Self>,
        handle: &Database,
        runtime: &Handle,
        selection: Selection,
        page_bytes: usize,
    ) -> Result<Box<dyn AsyncPages>> {
        self.scan_on(handle, runtime, selection, page_bytes).await
    }
}

impl RemoteDatabase {
    pub(super) fn call_owner(
        self: &Arc<Self>,
        handle: &Database,
        request: Request,
    ) -> Result<Response> {
        match request {
            Request::Select(selection) => {
                Ok(Page::concat(Scan::all(self, handle, &selection)?).into())
            }
            Request::Change(poll) if poll.is_long_poll() => self.long_poll(handle, *poll),
            Request::Publish(..) => self
                .send(handle, request)
                .inspect(|_| self.link.update_subscribers()),
            request => self.send(handle, request),
        }
    }

    /// Waits for a change, or for a part of the time of the request.
    pub(super) fn wait_for_change(
        &self,
        handle: &Database,
        poll: ChangeRequest,
    ) -> Result<Response> {
        let wait = poll.wait;
        match self.wait_or_poll(handle, poll) {
            // An older release has taken over. The live query goes on after it.
            Err(Error::Storage {
                kind: StorageErrorKind::Incompatible,
                message,
            }) => {
                std::thread::sleep(wait);
                Err(Error::unavailable(message))
            }
            response => response,
        }
    }

    fn wait_or_poll(&self, handle: &Database, poll: ChangeRequest) -> Result<Response> {
        let one_more = |waits| (waits < WAITS_MAX).then_some(waits + 1);
        if self
            .link
            .waits
            .fetch_update(Relaxed, Relaxed, one_more)
            .is_ok()
        {
            let response = self.send(handle, poll.into());
            self.link.waits.fetch_sub(1, Relaxed);
            return response;
        }
        std::thread::sleep(poll.wait.min(POLL_INTERVAL));
        let _polling = lock(&self.link.polling);
        self.send(handle, poll.waiting(Duration::ZERO).into())
    }

    fn send(&self, handle: &Database, request: Request) -> Result<Response> {
        let (response, peer) = self.begin(handle, request)?;
        self.link.release(peer);
        Ok(response)
    }

    /// Executes a request, and keeps its connection.
    pub(super) fn begin(
        &self,
        handle: &Database,
        mut request: Request,
    ) -> Result<(Response, Peer)> {
        let is_untyped_query = self.requirements.is_none()
            && self.id.name != ADMIN_DATABASE_NAME
            && !request.queries_mut().is_empty();
        let own = (request.has_types() && self.requirements.is_some())
            .then(|| self.schematic.caller_types());
        let other = request.other_types(&self.schematic)?;
        let schema = Schema {
            requirements: self.requirements.as_ref().map(|all| (&*self.id.name, all)),
            types: other.as_ref().or(own).map(|types| &**types),
        };
        let mut call = Call::new(
            Operation::Request(self.id.clone(), request),
            handle.session(),
        );
        call.token = handle.context().token;
        let (response, peer) = self.link.begin(&mut call, schema)?;
        // A tool checks a query before it runs without the types.
        if is_untyped_query && self.has_typed_owner && peer.storage().is_some() {
            let text = "the program with the types has closed the folder: repeat the command";
            return Err(Error::expired(text));
        }
        if let (None, Some(storage)) = (self.local.get(), self.link.election.won.get())
            && let Ok(local) = storage.open_with_schema(&self.id.name, &self.schematic.name)
        {
            self.local.get_or_init(|| local);
        }
        Ok((decode(&response)?, peer))
    }
}

#[twin(methods, optional)]
impl RemoteDatabase {
    /// Splits a wait for a change into short ones. A new owner has other versions, so a live query then runs again.
    pub(super) async fn long_poll_async(
        self: &Arc<Self>,
        handle: &Database,
        poll: ChangeRequest,
    ) -> Result<Response> {
        let begun = Instant::now();
        loop {
            let wait = poll.wait.saturating_sub(begun.elapsed()).min(WAIT_MAX);
            let response = self
                .wait_for_change_async(handle, poll.clone().waiting(wait))
                .await?;
            let change = Change::try_from(response)?;
            if change.differs_from(poll.after) || begun.elapsed() >= poll.wait {
                // The owner has checked the session as it was before the wait.
                Request::from(poll)
                    .needs()
                    .check(handle.session(), &self.id.name)?;
                return Ok(change.into());
            }
        }
    }
}
