//! The requests of the `find` builder within a transaction: queries join the read set, and modifications become buffered writes.

use std::sync::MutexGuard;

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use super::AsyncTx;
use super::Tx;
use super::workspace::Workspace;
#[cfg(feature = "async")]
use crate::request::AsyncService;
#[cfg(feature = "async")]
use crate::request::page::AsyncPages;
use crate::request::page::{Page, Pages, Selection};
use crate::request::query::include::{BoundIncludes, Include};
use crate::request::query::{Group, Projection, Query};
use crate::request::write::reads::{Output, QueryRead, Read};
use crate::request::write::{
    Applied, Command, Modification, Modified, Mutation, Operation, OperationResult, Target,
};
use crate::request::{Request, Response, Service};
use crate::typed::connection::HasSchema;
use crate::typed::connection::unpaged::SinglePage;
use crate::value::serialization;
use crate::{Error, Result};

#[twin(optional)]
#[async_trait]
impl AsyncService for AsyncTx<'_> {
    async fn call(&self, request: Request) -> Result<Response> {
        if let Request::Write(write) = &request
            && write.is_of_documents()
            && !write.dry_run
            && write.reads.is_empty()
            && write.collections_of_options().next().is_none()
            && let [
                Operation {
                    command: Command::Modify(modification),
                    ..
                },
            ] = &write.operations[..]
            && let Modification {
                target: Target::Query(query),
                mutation,
                returning,
            } = &**modification
        {
            let mut modified = self.modify(query.clone(), mutation).await?;
            modified.documents.retain(|_| *returning);
            return Ok(Response::Applied(Some(Applied {
                documents: vec![OperationResult::Modified(Box::new(modified))],
                ..Applied::default()
            })));
        }
        match request {
            Request::Select(Selection::Find { query, projection }) => {
                Ok(self.rows(*query, projection).await?.0.into())
            }
            Request::Include(query, includes) => self.include(*query, includes).await,
            Request::Aggregate(query, aggregation) => {
                let output = self.execute(*query, Output::Groups(aggregation)).await?.0;
                Ok(serialization::from_slice::<Vec<Group>>(&output)?.into())
            }
            other => Err(Error::unsupported(format!(
                "`{}` cannot be part of `transact`: use the methods of the transaction, or `find`",
                other.name()
            ))),
        }
    }

    async fn scan(&self, selection: Selection, _: usize) -> Result<Box<dyn AsyncPages>> {
        let page = Page::try_from(self.call(Request::Select(selection)).await?)?;
        Ok(Box::new(SinglePage(Some(page))))
    }
}

#[twin(optional)]
impl AsyncTx<'_> {
    async fn execute(
        &self,
        query: Query,
        output: Output,
    ) -> Result<(Vec<u8>, MutexGuard<'_, Workspace>)> {
        let collection = query.collection.clone();
        self.schematic().check_own_type(&collection)?;
        let read = QueryRead {
            query,
            output,
            writes: Vec::new(),
        };
        self.read(&collection, Read::Query(Box::new(read))).await
    }

    /// Reads the rows of a query. Whole documents are cached, so that changing them takes no further request.
    async fn rows(
        &self,
        query: Query,
        projection: Projection,
    ) -> Result<(Page, MutexGuard<'_, Workspace>)> {
        let (collection, are_whole) = (
            query.collection.clone(),
            projection == Projection::Documents,
        );
        let (output, mut workspace) = self.execute(query, Output::Rows(projection)).await?;
        let page = serialization::from_slice::<Page>(&output)?;
        if are_whole {
            let part = workspace.collection(&collection);
            for document in &page.documents {
                part.cache(document.clone());
            }
        }
        Ok((page, workspace))
    }

    /// Reads rows, and then their targets. Both join the read set, so they are consistent.
    async fn include(&self, query: Query, includes: Vec<Include>) -> Result<Response> {
        let bound = BoundIncludes::new(self.schematic(), &query, includes)?;
        let page = self.rows(query, Projection::Documents).await?.0;
        let mut result = bound.collect_ids(page)?;
        for field in &mut result.fields {
            let ids = field.distinct_ids();
            self.load(&field.target, &ids).await?;
            let mut workspace = self.workspace()?;
            let part = workspace.collection(&field.target);
            field
                .documents
                .extend(ids.iter().filter_map(|id| part.get(id)).cloned());
        }
        Ok(Box::new(result).into())
    }

    async fn modify(&self, query: Query, mutation: &Mutation) -> Result<Modified> {
        let collection = query.collection.clone();
        let updater = match mutation {
            Mutation::Update(update) => {
                Some(self.schematic().evaluator(&collection)?.update(update)?)
            }
            Mutation::Delete => None,
        };
        let (Page { mut documents, .. }, mut workspace) =
            self.rows(query, Projection::Documents).await?;
        let part = workspace.collection(&collection);
        if let Some(updater) = updater {
            // An error must leave all documents unchanged, since the closure may go on.
            let definition = self.schematic().collection(&collection)?;
            for document in &mut documents {
                let (edited, _) = updater.apply_to(&collection, document, false)?;
                document.contents = definition.keep_edit(&document.contents, edited).into();
            }
            for document in &mut documents {
                document.header = part
                    .put(document.header.id.clone(), document.contents.to_vec())
                    .header
                    .clone();
            }
        } else {
            for document in &documents {
                part.delete(&document.header.id);
            }
        }
        Ok(Modified {
            count: documents.len() as u64,
            documents,
        })
    }
}
