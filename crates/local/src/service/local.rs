//! The async execution of requests on the local database, either in the calling task or on a blocking thread.
//!
//! Point reads and the planning of small writes run in the calling task while they are fast. Other work is offloaded to Tokio's
//! blocking pool. A commit is awaited, so no thread waits for its sync or its quorum.
//!
//! The offloading branches are boxed. That keeps the future of an inline request small, and cheap to allocate and move.

use std::borrow::Cow;
use std::ops::Deref;
use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core as core;
use bonsaidb_core::internal::request::page::{AsyncPages, Page, Selection};
use bonsaidb_core::internal::request::write::Write;
use bonsaidb_core::internal::request::write::reads::ClosureRead;
use bonsaidb_core::internal::request::{AsyncService, Request, Response, Service};
use bonsaidb_engine::limits::PageCapacity;
use bonsaidb_engine::sync::WaitPolicy;
use bonsaidb_engine::write::PendingWrite;
use bonsaidb_engine::{Access, Cursor, DeletionRetries};
use bonsaidb_store::Error::WouldBlock;
use tokio::runtime::Handle;

use super::direct::Direct;
use super::quick::{INLINE_ITEMS_MAX, is_quick_to_plan, is_quick_to_read, is_small};
use crate::offload::offload;
use crate::{Database, Error, Result, Storage};

/// The bottom async layer: a database handle, and the runtime whose blocking pool does its slow work.
#[derive(Clone, Debug)]
pub struct LocalService {
    pub(crate) database: Database,
    /// `None` for a blocking caller, whose own thread does everything.
    pub(crate) runtime: Option<Handle>,
}

#[allow(clippy::missing_errors_doc)] // those of the work
impl LocalService {
    /// Opens this node's replica of a database for a request of another node, on the current runtime.
    pub async fn open(storage: Storage, name: &str) -> Result<Self> {
        let (runtime, name) = (Handle::current(), name.to_owned());
        let database = match storage.try_database(&name) {
            Some(database) => database,
            None => offload(&runtime, move || storage.open_local(&name)).await?,
        };
        let runtime = Some(runtime);
        Ok(Self { database, runtime })
    }

    /// Returns the service of another handle, on the same runtime.
    #[must_use]
    pub fn with(&self, database: Database) -> Self {
        let runtime = self.runtime.clone();
        Self { database, runtime }
    }

    /// Returns the service of this node's replica with its current tables.
    pub async fn current(&self) -> Result<Self> {
        Ok(self.with(match self.try_current_replica() {
            Some(replica) => replica,
            None => self.run(Database::current_replica).await?,
        }))
    }

    /// Returns the service of this database, or of the one that a restore has put in its place.
    pub(crate) async fn into_latest(mut self) -> bonsaidb_core::Result<Self> {
        if self.state.is_superseded() {
            self.database = match self.storage.registry().slots.try_database(&self.state.name) {
                Some(open) if !open.has_due_steps() => self.with_successor(open)?,
                _ => Box::pin(self.run(|old| old.latest().map(Cow::into_owned))).await?,
            };
        }
        Ok(self)
    }

    /// Runs `work` on a thread that may block.
    pub async fn run<T: Send + 'static, E: From<Error> + Send + 'static>(
        &self,
        work: impl FnOnce(&Database) -> Result<T, E> + Send + 'static,
    ) -> Result<T, E> {
        let Some(runtime) = &self.runtime else {
            return work(self);
        };
        let database = self.database.clone();
        offload(runtime, move || work(&database)).await
    }

    /// Runs short `work` in the calling task, unless such work has recently been slow.
    pub async fn run_short<T: Send + 'static, E: From<Error> + Send + 'static>(
        &self,
        work: impl FnOnce(&Database) -> Result<T, E> + Send + 'static,
    ) -> Result<T, E> {
        if let Some(_timer) = self.state.scheduler.try_inline() {
            return work(self);
        }
        Box::pin(self.run(work)).await
    }

    /// Like [`run`](Self::run), for live queries. One commit may wake thousands, which queue without a thread.
    pub(super) async fn run_for_watch<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Database) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let (database, (sender, output)) = (self.database.clone(), tokio::sync::oneshot::channel());
        // A semaphore would not do: a stream that is no longer polled would keep its permit.
        let job = move || {
            let result = work(&database);
            drop(database); // The caller's handle must be the last.
            drop(sender.send(result));
        };
        let _queued = self
            .state
            .options
            .live_jobs
            .timer(std::time::Instant::now(), job);
        output.await.map_err(|_| bonsaidb_store::Error::Closed)?
    }

    /// Whether planning a write is short, and calls no `map` function.
    pub fn is_quick_to_plan(&self, write: &Write) -> bool {
        is_quick_to_plan(self, write)
    }

    /// Whether the read of a closure is short.
    pub fn is_quick_to_read(&self, read: &ClosureRead) -> bool {
        is_quick_to_read(self, read)
    }

    /// Plans a write with `submit`, in the calling task if it `is_quick` and needs no lease, and awaits the commit.
    pub async fn commit<T: Unpin + Send + 'static>(
        &self,
        is_quick: bool,
        submit: impl Fn(Access<'_>) -> Result<PendingWrite<T>> + Send + 'static,
    ) -> Result<T> {
        self.commit_with(is_quick, false, submit).await
    }

    /// Like [`commit`](Self::commit). What `is_urgent` does not queue behind other writes: they may be waiting for its priority.
    pub async fn commit_with<T: Unpin + Send + 'static>(
        &self,
        is_quick: bool,
        is_urgent: bool,
        submit: impl Fn(Access<'_>) -> Result<PendingWrite<T>> + Send + 'static,
    ) -> Result<T> {
        let scheduler = &self.state.scheduler;
        let pending = if self.runtime.is_none() {
            return submit(self.access())?.wait();
        } else if is_quick
            && let Some(_timer) = scheduler.try_inline()
            && let submitted = submit(self.access().waiting(WaitPolicy::Inline))
            && !matches!(submitted, Err(Error::Store(WouldBlock)))
        {
            submitted?
        } else {
            let permit = if is_urgent {
                None
            } else {
                scheduler.planner_permit().await
            };
            let plan = move |database: &Database| {
                let _permit = permit;
                submit(database.access())
            };
            Box::pin(self.run(plan)).await?
        };
        pending.await
    }

    /// Commits a write that has no keys.
    async fn write(&self, write: Write) -> core::Result<Response> {
        let (is_quick, write) = (self.is_quick_to_plan(&write), Arc::new(write));
        let mut retries = DeletionRetries::default();
        loop {
            let planned = Arc::clone(&write);
            let is_urgent = self.state.writer.has_priority(&write);
            let committed =
                self.commit_with(is_quick, is_urgent, move |access| access.submit(&planned));
            match committed.await {
                Err(error) if self.has_joined_cluster(&error) => {
                    let request = Request::Write(Arc::unwrap_or_clone(write));
                    return super::Stack(self).call(request).await;
                }
                Err(Error::Core(error))
                    if write.view_deletion.is_some() && retries.allows(&error) => {}
                applied => return Ok(applied?.into()),
            }
        }
    }

    /// Applies `check` to a request, on a blocking thread if the request is large.
    pub(super) async fn inspect(
        &self,
        request: Request,
        check: fn(&Database, &Request) -> core::Result<()>,
    ) -> core::Result<Request> {
        // Only documents are passed to user code, which may be slow.
        let operations = request.operations();
        if request.needs().count() <= INLINE_ITEMS_MAX
            && is_small(operations)
            && (operations.is_empty() || !self.state.scheduler.is_offloading())
        {
            return check(self, &request).map(|()| request);
        }
        Box::pin(self.run(move |database| check(database, &request).map(|()| request))).await
    }
}

#[async_trait]
impl AsyncService for LocalService {
    async fn call(&self, request: Request) -> core::Result<Response> {
        let is_short = match request {
            Request::Write(write) if write.keys.is_none() => return self.write(write).await,
            Request::ClosureRead(read) => {
                let is_quick = self.is_quick_to_read(&read);
                let result =
                    self.commit_with(is_quick, true, move |access| access.submit_read(&read));
                return Ok(Box::pin(result).await?.into());
            }
            Request::Publish(..) | Request::CountShards => return Direct(self).call(request),
            Request::Change(ref change) if change.subject.has_versions() => {
                let poll = self.run_for_watch(|database| database.access().execute(request));
                return Ok(Box::pin(poll).await?);
            }
            Request::Get(..) => self.state.writer.are_rules_ready(),
            Request::Write(_) | Request::GetKey(..) | Request::KeyExpiration(..) => {
                return Box::pin(super::kv::execute(self, request)).await;
            }
            _ => false,
        };
        let execute = |database: &Database| Direct(database).call(request);
        if is_short {
            self.run_short(execute).await
        } else {
            Box::pin(self.run(execute)).await
        }
    }

    async fn scan(
        &self,
        selection: Selection,
        page_bytes: usize,
    ) -> core::Result<Box<dyn AsyncPages>> {
        // Most scans have one page, which then costs no second switch of threads.
        let begin = move |database: &Database| {
            read_page(database, database.access().scan(selection)?, page_bytes)
        };
        let (first, cursor) = self.run(begin).await?;
        Ok(Box::new(LocalPages {
            first,
            has_more: cursor.is_some(),
            cursor,
            page_bytes,
            service: self.clone(),
        }))
    }
}

impl From<&Database> for LocalService {
    /// Returns the service of a blocking caller.
    fn from(database: &Database) -> Self {
        Self {
            database: database.clone(),
            runtime: None,
        }
    }
}

impl Deref for LocalService {
    type Target = Database;

    fn deref(&self) -> &Database {
        &self.database
    }
}

/// A cursor whose pages are each read on a blocking thread.
struct LocalPages {
    first: Option<Page>,
    /// Moved to that thread during a read, and lost if the read is cancelled.
    cursor: Option<Cursor>,
    has_more: bool,
    page_bytes: usize,
    service: LocalService,
}

/// Returns the next page, and the cursor if it has more.
fn read_page(
    database: &Database,
    mut cursor: Cursor,
    page_bytes: usize,
) -> Result<(Option<Page>, Option<Cursor>)> {
    crate::span::enter_operation!("next_page", database);
    let page = cursor.next(&database.state, PageCapacity::of(page_bytes))?;
    let has_more = page.as_ref().is_some_and(|page| page.has_more);
    Ok((page, has_more.then_some(cursor)))
}

#[async_trait]
impl AsyncPages for LocalPages {
    async fn next_page(&mut self) -> core::Result<Option<Page>> {
        if self.first.is_some() || !self.has_more {
            return Ok(self.first.take());
        }
        let cursor = self.cursor.take().ok_or(Error::InternalCommunication)?;
        let page_bytes = self.page_bytes;
        let read = move |database: &Database| read_page(database, cursor, page_bytes);
        let read = self.service.run(read).await;
        self.has_more = matches!(read, Ok((_, Some(_))));
        let (page, cursor) = read?;
        self.cursor = cursor;
        Ok(page)
    }
}

impl Drop for LocalPages {
    fn drop(&mut self) {
        // Releasing a snapshot may take a while.
        if let Some((cursor, runtime)) = self.cursor.take().zip(self.service.runtime.as_ref()) {
            let database = self.service.database.clone();
            runtime.spawn_blocking(move || drop((cursor, database)));
        }
    }
}
