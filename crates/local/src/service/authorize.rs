//! The authorization middleware: it checks each request against the session's permissions, and keeps documents that the
//! session may not read out of responses and errors.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::slice;
use std::sync::Arc;
use std::time::{Duration, Instant};

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_collections::IteratorExt;
use bonsaidb_core::connection::{HasSession, Session};
use bonsaidb_core::document::{DocumentId, Revision};
use bonsaidb_core::internal::catalog::keep::has_hidden_names;
use bonsaidb_core::internal::request::change::Subject;
#[cfg(feature = "async")]
use bonsaidb_core::internal::request::page::AsyncPages;
use bonsaidb_core::internal::request::page::{Page, Pages, Selection};
#[cfg(feature = "async")]
use bonsaidb_core::internal::request::{AsyncService, Effect};
use bonsaidb_core::internal::request::{DataUse, Needs, Request, Response, Service};
use bonsaidb_core::permissions::bonsai::{DocumentAction, SCAN_BUDGET, database_resource_name};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::{Command, Operation, OperationResult};
use bonsaidb_core::{Error, Result};
use bonsaidb_macros::twin;

use super::validate::validate;
use crate::{Database, DatabaseNonBlocking};

/// The time that a session has to read all pages of a scan, whose snapshot keeps space from being reused.
const SCAN_TIMEOUT: Duration = Duration::from_secs(60 * 60);

/// A service that is limited to the session of a handle.
pub(super) struct Authorize<'a>(pub &'a Database, pub &'a dyn Service);

/// The async form. It offloads the check of a large request.
#[cfg(feature = "async")]
pub(super) struct AsyncAuthorize<'a>(pub &'a super::LocalService, pub &'a dyn AsyncService);

#[twin(optional)]
#[async_trait]
impl AsyncService for AsyncAuthorize<'_> {
    async fn call(&self, mut request: Request) -> Result<Response> {
        let Self(database, inner) = *self;
        for query in request.queries_mut() {
            query.restrict_budget(scan_budget(database));
        }
        #[only(blocking)]
        check(database, &request)?;
        #[only(async)]
        let request = database.inspect(request, check).await?;
        let request = with_owner(database, request);
        let view_collection = match &request {
            Request::Select(selection) => view_collection(selection).cloned(),
            _ => None,
        };
        // A routed read may wait for seconds, and then see writes that followed a revocation.
        #[only(async)]
        let routed = (database.is_distributed() && request.effect() == Effect::Read)
            .then(|| Box::new(request.clone()));
        let blind = blind_saves(database, &request);
        let mut response = inner.call(request).await;
        #[only(async)]
        if let Some(request) = routed {
            database.inspect(*request, check).await?;
        }
        if let (Some(collection), Ok(Response::Page(page))) = (&view_collection, &response) {
            check_documents(database, collection, page)?;
        }
        if let Ok(Response::Applied(Some(applied))) = &mut response {
            redact_merged(&blind, &mut applied.documents);
        }
        if let Ok(Response::Change(change)) = &mut response {
            change.redact(&|name| database.check_keys(DataUse::Read(name)).is_ok());
        }
        response.map_err(|error| redact(database, error))
    }

    async fn scan(
        &self,
        mut selection: Selection,
        page_bytes: usize,
    ) -> Result<Box<dyn AsyncPages>> {
        let Self(database, inner) = *self;
        database.check(selection.needs())?;
        if selection.as_list().is_none()
            && let Selection::Find { query, .. } = &mut selection
        {
            query.restrict_budget(scan_budget(database));
        }
        let pages = inner.scan(selection.clone(), page_bytes).await;
        Ok(Box::new(AuthorizedPages {
            pages: Some(pages.map_err(|error| redact(database, error))?),
            selection,
            deadline: Instant::now() + SCAN_TIMEOUT,
            database: Database::clone(database),
        }))
    }
}

/// Pages that are authorized one by one, since a permission may be revoked in between.
struct AuthorizedPages<P> {
    /// `None` after the last page, or an error.
    pages: Option<P>,
    selection: Selection,
    deadline: Instant,
    database: Database,
}

impl<P> AuthorizedPages<P> {
    fn check(&self, page: Option<Page>) -> Result<Option<Page>> {
        self.database.check(self.selection.needs())?;
        if Instant::now() > self.deadline {
            return Err(Error::limit_exceeded(
                "the stream has been open for an hour: resume it after its token",
            ));
        }
        if let Some(page) = &page {
            self.database.check_page(&self.selection, page)?;
        }
        Ok(page)
    }
}

#[twin(optional)]
#[async_trait]
impl AsyncPages for AuthorizedPages<Box<dyn AsyncPages>> {
    async fn next_page(&mut self) -> Result<Option<Page>> {
        let Some(pages) = &mut self.pages else {
            return Ok(None);
        };
        let page = pages.next_page().await.and_then(|page| self.check(page));
        if !matches!(page, Ok(Some(Page { has_more: true, .. }))) {
            self.pages = None;
        }
        page
    }
}

fn check(database: &Database, request: &Request) -> Result<()> {
    database.check(request.needs())?;
    let mut operations = request.operations().iter();
    operations.try_for_each(|operation| {
        check_comparison(database, operation)?;
        validate(&database.access(), operation)
    })
}

/// A whole write that no description covers is compared with the stored values. Its refusal would confirm a guess of them.
fn check_comparison(database: &Database, operation: &Operation) -> Result<()> {
    let (name, Command::Save { id, is_relayed, .. }) = (&operation.collection, &operation.command)
    else {
        return Ok(());
    };
    let own = database.schematic().caller_types();
    let is_opaque = (database.caller.as_ref())
        .filter(|theirs| !Arc::ptr_eq(theirs, own))
        .and_then(|theirs| theirs.collections.get(name).zip(own.collections.get(name)))
        .is_some_and(|(theirs, own)| {
            theirs.fingerprint() != own.fingerprint() && has_hidden_names(&theirs.contents)
        });
    if *is_relayed || is_opaque {
        return check_get(database, name, id);
    }
    Ok(())
}

/// Charges a live query or a closure to the identity of the session. All anonymous sessions share one quota.
fn with_owner(database: &Database, mut request: Request) -> Request {
    let owner = || {
        let identity = database.session().and_then(Session::identity);
        Some(BuildHasherDefault::<DefaultHasher>::new().hash_one(identity))
    };
    if let Request::Change(change) = &mut request
        && let Subject::Documents(documents) | Subject::Including(documents, _) =
            &mut change.subject
    {
        documents.owner = owner();
    } else if let Request::ClosureRead(read) = &mut request {
        read.owner = owner();
    }
    request
}

/// Returns the scan budget of a session: the one that its permissions configure for the database, or else that of the storage.
fn scan_budget(database: &Database) -> u64 {
    let configured = database.session().and_then(|session| {
        session
            .permissions
            .get(database_resource_name(database.name()), SCAN_BUDGET)?
            .to_unsigned()
    });
    configured.unwrap_or(database.state.options.scan_budget)
}

/// Returns the collection of a view query. Each document that it returns needs the permission to get it.
const fn view_collection(selection: &Selection) -> Option<&CollectionName> {
    match selection {
        Selection::Mappings { query, .. } => Some(&query.view.collection),
        Selection::Find { .. } => None,
    }
}

impl Database {
    /// Fails unless the session may get each document in a page of a view query.
    pub(crate) fn check_page(&self, selection: &Selection, page: &Page) -> Result<()> {
        view_collection(selection).map_or(Ok(()), |name| check_documents(self, name, page))
    }
}

fn check_documents(database: &Database, collection: &CollectionName, page: &Page) -> Result<()> {
    let whole = page.documents.iter().map(|document| &document.header.id);
    let mut ids = whole.chain(page.damaged.iter().map(|document| &document.id));
    ids.try_for_each(|id| check_get(database, collection, id))
}

fn check_get(database: &Database, collection: &CollectionName, id: &DocumentId) -> Result<()> {
    let ids = slice::from_ref(id);
    database.check(Needs::Documents(DocumentAction::Get, collection, ids))
}

/// Returns the positions and the hashes of the typed whole writes of documents that the session may not get.
fn blind_saves(database: &Database, request: &Request) -> Vec<(usize, [u8; 32])> {
    let operations = request.operations().iter().enumerate();
    let blind = operations.filter_map(|(position, one)| match &one.command {
        Command::Save { id, contents, .. } if check_get(database, &one.collection, id).is_err() => {
            Some((position, Revision::new(contents).sha256))
        }
        _ => None,
    });
    blind.collect_vec()
}

/// Hides the revisions of those that were merged with stored fields, which could be guessed from the hash.
fn redact_merged(blind: &[(usize, [u8; 32])], results: &mut [OperationResult]) {
    for (position, submitted) in blind {
        if let Some(OperationResult::DocumentUpdated { header, .. }) = results.get_mut(*position)
            && header.revision.sha256 != *submitted
        {
            header.revision = bonsaidb_engine::REDACTED;
        }
    }
}

/// Removes from an error the ids and hashes of documents that the session may not get.
fn redact(database: &Database, error: Error) -> Error {
    let may_get = |collection: &_, id: &_| check_get(database, collection, id).is_ok();
    bonsaidb_engine::redact(error, &may_get)
}
