//! The check that a request means to this program, and to the stored documents, what it meant to the program that wrote it.
//!
//! The caller is a client, another node, or this program itself after a rollback.
//!
//! Invariants:
//! 1. A request is checked before it has an effect. So is the answer of a write, before its commit.
//! 2. A request that depends only on what the types agree on is not refused.
//! 3. A refusal of a read tells of types, and names no document.

// A new request must be classified here.
#![deny(clippy::wildcard_enum_match_arm)]

#[allow(clippy::wildcard_enum_match_arm)] // filters are not exhaustive
mod caller;

use std::borrow::Cow;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::CallerTypes;
use bonsaidb_core::internal::catalog::reference_field::ForeignKey;
use bonsaidb_core::internal::expr::syntax::Joined;
use bonsaidb_core::internal::request::change::Subject;
use bonsaidb_core::internal::request::page::{Page, Selection};
use bonsaidb_core::internal::request::query::{
    GroupLevel, Projection, Query, Readability, ViewQuery, Yields,
};
use bonsaidb_core::internal::request::write::reads::{ClosureRead, Read, ReadResult, ReadValue};
use bonsaidb_core::internal::request::write::{Command, Mutation, OperationResult, Write};
use bonsaidb_core::internal::request::{Request, Response};
use bonsaidb_core::schema::{CollectionName, ViewName};
use bonsaidb_store::Plan;

pub(crate) use self::caller::Caller;
use crate::Result;
use crate::context::Context;
use crate::mismatch::Mismatches;

/// The check of the documents in the pages of a caller that may miss their fields.
pub(crate) struct PageCheck {
    /// Unless the rows are no documents.
    rows: Option<Caller>,
    /// One for each include.
    included: Vec<Caller>,
}

impl PageCheck {
    pub fn check(&self, page: &Page) -> Result<()> {
        self.rows
            .iter()
            .try_for_each(|caller| caller.check_read(&page.documents))?;
        self.included
            .iter()
            .zip(&page.included)
            .try_for_each(|(caller, one)| caller.check_read(&one.documents))
    }
}

/// The check of one request.
#[derive(Clone, Copy)]
pub(crate) struct TypeCheck<'a> {
    context: &'a Context,
    /// `None` for this program.
    types: Option<&'a CallerTypes>,
}

/// The check that this program can read the contents of a whole write.
type CheckContents<'a> = &'a dyn Fn(&CollectionName, Option<&DocumentId>, &[u8]) -> Result<()>;

impl<'a> TypeCheck<'a> {
    /// Returns `None` if the request cannot be refused. In a replicated database, another leader may record a type at any time.
    #[inline]
    pub fn new(context: &'a Context, types: Option<&'a CallerTypes>) -> Option<Self> {
        let is_needless = types.is_none()
            && !context.store.is_replicated()
            && *(context.mismatches.is_harmless).get_or_init(|| is_harmless(context));
        (!is_needless).then_some(Self { context, types })
    }

    /// Like [`new`](Self::new), for the documents that a write returns. This program has decoded those that it updates, but not
    /// those that it deletes or only finds.
    #[inline]
    pub fn for_results(
        context: &'a Context,
        types: Option<&'a CallerTypes>,
        write: &Write,
    ) -> Option<Self> {
        let returns_unread = write.operations.iter().any(|one| {
            matches!(&one.command, Command::Modify(change)
                if change.returning && matches!(change.mutation, Mutation::Delete))
                || matches!(&one.command, Command::Upsert(upsert) if !upsert.replaces)
        });
        Self::new(context, types).or_else(|| returns_unread.then_some(Self { context, types }))
    }

    pub fn caller(self, collection: &CollectionName) -> Result<Caller> {
        let snapshot = self.context.store.snapshot()?;
        Caller::new(self.context, self.types, collection, &snapshot)
    }

    /// Checks a read that has no entry point of its own, executes it, and checks its answer.
    pub fn request(
        self,
        mut request: Request,
        execute: &dyn Fn(Request) -> Result<Response>,
    ) -> Result<Response> {
        if let Request::Aggregate(query, _) = &mut request {
            query.readability = self.readability(query)?;
        }
        let mut reader = None;
        match &request {
            Request::GetMultiple(collection, _) => reader = Some(self.caller(collection)?),
            Request::IdCounter(collection) => drop(self.caller(collection)?),
            Request::Reduce(query, level) => drop(self.view(query, *level != GroupLevel::None)?),
            Request::Aggregate(query, aggregation) | Request::Explain(query, Some(aggregation)) => {
                self.query(query, Yields::Groups(aggregation))?;
            }
            Request::Explain(query, None) | Request::PinSearch(query, _) => {
                self.query(query, None.into())?;
            }
            Request::Change(change) => self.subject(&change.subject)?,
            // Their own entry points check them.
            Request::Get(..) | Request::Select(_) | Request::Write(_) | Request::ClosureRead(_)
            | Request::Migrate(_)
            // These have no documents.
            | Request::GetKey(..) | Request::ListKeys(_) | Request::KeyExpiration(..)
            | Request::Publish(..) | Request::CountShards | Request::Compact(_) => {}
        }
        let response = execute(request)?;
        if let (Some(reader), Response::Documents(documents)) = (&reader, &response) {
            reader.check_read(documents)?;
        }
        Ok(response)
    }

    /// Checks a selection. Returns the check of its pages, if they need one.
    pub fn selection(self, selection: &mut Selection) -> Result<Option<PageCheck>> {
        let check = match selection {
            Selection::Find { query, projection } => {
                query.readability = self.readability(query)?;
                self.query(query, Yields::Rows(projection))?
            }
            Selection::Mappings {
                query,
                with_documents,
            } => PageCheck {
                rows: with_documents.then_some(self.view(query, true)?),
                included: Vec::new(),
            },
        };
        let is_needed = check
            .rows
            .iter()
            .chain(&check.included)
            .any(Caller::may_miss_fields);
        Ok(is_needed.then_some(check))
    }

    /// Returns the test that `skip_unreadable` needs for this caller, if any.
    fn readability(self, query: &Query) -> Result<Option<Readability>> {
        if !query.skip_unreadable {
            return Ok(None);
        }
        Ok(self.caller(&query.collection)?.into_readability())
    }

    /// Checks a view query, whose answer `has_keys` or not.
    pub fn view(self, query: &ViewQuery, has_keys: bool) -> Result<Caller> {
        let schematic = &self.context.schematic;
        schematic.view_by_name(&query.view)?;
        let has_keys = has_keys || query.key.is_some() || query.is_partial();
        let caller = self.caller(&query.view.collection)?;
        caller.check_view(query, self.types.filter(|_| has_keys), schematic)?;
        Ok(caller)
    }

    /// Checks the next read of a closure, executes it, and checks its answer. The earlier reads have passed this check.
    pub fn closure_read(
        self,
        read: &ClosureRead,
        execute: &dyn Fn(&ClosureRead) -> Result<ReadResult>,
    ) -> Result<ReadResult> {
        let query = match &read.read {
            Read::Query(query) => query,
            Read::NewIds(collection, _) => {
                return self.caller(collection).and_then(|_| execute(read));
            }
            Read::Documents(keys) => {
                let runs = keys.chunk_by(|one, next| one.0 == next.0);
                let callers =
                    runs.map(|run| self.caller(&run[0].0).map(|caller| (caller, run.len())));
                let (callers, result) = (callers.try_collect_vec()?, execute(read)?);
                if let ReadValue::Documents(found) = &result.found {
                    let mut found = found.iter();
                    for (caller, count) in callers {
                        caller.check_read(found.by_ref().take(count).flatten())?;
                    }
                }
                return Ok(result);
            }
        };
        let (check, mut read) = (
            self.query(&query.query, query.output.yields())?,
            Cow::Borrowed(read),
        );
        if let Some(readability) = self.readability(&query.query)?
            && let Read::Query(query) = &mut read.to_mut().read
        {
            query.query.readability = Some(readability);
        }
        let result = execute(&read)?;
        if let ReadValue::Page(page) = &result.found {
            check.check(page)?;
        }
        Ok(result)
    }

    /// Checks the operations of a write.
    pub fn write(self, write: &Write, check_contents: CheckContents<'_>) -> Result<()> {
        for (collection, _) in &write.id_counters {
            self.caller(collection)?;
        }
        let runs = (write.operations).chunk_by(|one, next| one.collection == next.collection);
        for run in runs {
            let names_fields =
                |one: &Command| matches!(one, Command::Modify(_) | Command::Upsert(_));
            if self.types.is_none() && !run.iter().any(|one| names_fields(&one.command)) {
                continue;
            }
            let caller = self.caller(&run[0].collection)?;
            // A second struct may write what only the next release reads, as in BonsaiDb 0.5.
            let is_trusted = self.types.is_some_and(|types| types.is_this_program);
            for operation in run {
                if let Command::Upsert(upsert) = &operation.command {
                    caller.check_upsert(upsert, &self.context.schematic)?;
                }
                let (id, contents) = match &operation.command {
                    Command::Modify(modification) => {
                        caller.check_modification(modification, &self.context.schematic)?;
                        self.joins(&**modification)?;
                        continue;
                    }
                    _ if is_trusted => continue,
                    Command::Insert { id, contents } => (id.as_ref(), contents),
                    Command::Update { header, contents } => (Some(&header.id), contents),
                    Command::Overwrite { id, contents } => (Some(id), contents),
                    Command::Upsert(upsert) => (upsert.id.as_ref(), &upsert.contents),
                    // The planner decodes it, after its merge with the stored document.
                    Command::Save { contents, .. } => {
                        caller.check_written(contents)?;
                        continue;
                    }
                    Command::Delete { .. } | Command::Check { .. } => continue,
                };
                // A node that forwards a write has checked it by its own type, at most.
                if caller.is_foreign {
                    caller.check_written(contents)?;
                    check_contents(&caller.collection, id, contents)?;
                }
            }
        }
        Ok(())
    }

    /// Checks the documents that a planned write returns.
    pub fn results(
        self,
        write: &Write,
        results: &[OperationResult],
        plan: &Plan<'_>,
    ) -> Result<()> {
        for (operation, result) in write.operations.iter().zip(results) {
            let caller = || Caller::new(self.context, self.types, &operation.collection, plan);
            if let OperationResult::Modified(modified) = result
                && !modified.documents.is_empty()
            {
                let caller = caller()?;
                for document in &modified.documents {
                    caller.check_answer(&document.header.id, &document.contents)?;
                }
            } else if let OperationResult::Upserted(upserted) = result
                && let Some(contents) = &upserted.contents
            {
                caller()?.check_answer(&upserted.header.id, contents)?;
            }
        }
        Ok(())
    }

    /// Fails if the index of a foreign key may lack references, because this program misses their field.
    pub fn references(self, key: &ForeignKey, plan: &Plan<'_>) -> Result<()> {
        let Some(source) = self.context.collections.get(&key.index.collection) else {
            return Ok(());
        };
        let index = key.field_index(&self.context.schematic)?;
        Caller::of(self.context, None, source, plan)?.check_index(index)
    }

    /// Fails if a unique view may lack keys, because this program misses a field that it reads.
    pub fn unique_keys(self, name: &ViewName, plan: &Plan<'_>) -> Result<()> {
        let view = self.context.schematic.view_by_name(name)?;
        Caller::new(self.context, None, &name.collection, plan)?.check_index(view)
    }

    fn query(self, query: &Query, yields: Yields<'_>) -> Result<PageCheck> {
        let (caller, mut included) = (self.caller(&query.collection)?, Vec::new());
        caller.check_query(query, &self.context.schematic)?;
        match yields {
            Yields::Rows(projection) => caller.check_projection(projection)?,
            Yields::Groups(aggregation) => caller.check_aggregation(aggregation)?,
        }
        self.joins(&(query, &yields))?;
        if let Yields::Rows(Projection::Including(_, includes)) = yields {
            for include in includes {
                included.push(self.caller(include.collection())?);
            }
        }
        let is_whole = matches!(yields, Yields::Rows(projection) if projection.is_whole());
        Ok(PageCheck {
            rows: is_whole.then_some(caller),
            included,
        })
    }

    fn joins(self, part: &dyn Joined) -> Result<()> {
        let mut checked = Ok(());
        part.visit_joins(&mut |join| {
            if checked.is_ok() {
                checked = self
                    .caller(join.collection())
                    .and_then(|caller| caller.check_join(join));
            }
        });
        checked
    }

    fn subject(self, subject: &Subject) -> Result<()> {
        match subject {
            Subject::Documents(matching) | Subject::Including(matching, _) => {
                let caller = self.caller(&matching.collection)?;
                caller.check_filter(&matching.filter)
            }
            // The answer has ids.
            Subject::Transactions { collection, .. } => {
                let names = self.types.iter().flat_map(|types| types.ids.keys());
                names
                    .filter(|name| collection.as_ref().is_none_or(|only| only == *name))
                    .filter(|name| self.context.collection(name).is_ok())
                    .try_for_each(|name| self.caller(name).map(drop))
            }
            Subject::Database | Subject::Keys => Ok(()),
        }
    }
}

/// After an error, each request is checked, and reports it.
#[cold]
fn is_harmless(context: &Context) -> bool {
    let Ok(snapshot) = context.store.snapshot() else {
        return false;
    };
    context.collections.values().all(|collection| {
        let recorded = collection.recorded_types(&snapshot);
        recorded.is_ok_and(|recorded| Mismatches::is_harmless(&collection.document_type, &recorded))
    })
}
