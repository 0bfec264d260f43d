//! The writes of a transaction. Each operation is checked against the workspace as the database would check it, and is buffered there.

use bonsaidb_collections::IteratorExt;
use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use super::AsyncTx;
use super::Tx;
use super::state::Savepoint;
use super::workspace::Source;
use crate::expr::evaluate::Contents;
use crate::expr::syntax::{Filter, Joined};
use crate::request::query::{Projection, values};
use crate::request::write::reads::NEW_IDS_MAX;
use crate::request::write::{
    Command, Modification, Modified, Mutation, Operation, OperationResult, Target, UpsertCommand,
};
use crate::typed::connection::HasSchema;
use crate::typed::document::{DocumentId, Header, OwnedDocument, Revision};
use crate::typed::schema::{CollectionName, Schematic};
use crate::{Error, Result};

/// What a write requires of the document that has its id.
#[derive(Clone, Copy)]
enum Expected {
    Absent,
    Anything,
    Present(Option<Revision>),
}

#[twin(optional)]
impl AsyncTx<'_> {
    /// Buffers all operations, or none.
    pub(super) async fn apply(&self, operations: Vec<Operation>) -> Result<Vec<OperationResult>> {
        self.check_writable()?;
        let is_simple =
            matches!(&operations[..], [one] if !matches!(one.command, Command::Modify(_)));
        let savepoint = (!is_simple).then(|| Savepoint::new(self.state));
        let mut results = Vec::with_capacity(operations.len());
        let mut rest = operations.into_iter();
        // The number of operations whose documents are loaded, and of pushes to one collection that follow each other.
        let (mut loaded, mut pushes) = (0, 0);
        while let Some(next) = rest.as_slice().first() {
            let ahead = rest.as_slice().iter().take(NEW_IDS_MAX);
            if loaded == 0 && !is_simple {
                let key =
                    |one: &Operation| Some((one.collection.clone(), one.document_id()?.clone()));
                let keys = ahead.clone().filter_map(key).collect_vec();
                self.load(keys).await?;
                loaded = ahead.len();
            }
            if pushes == 0 {
                let is_push = |one: &&Operation| {
                    one.collection == next.collection
                        && matches!(one.command, Command::Insert { id: None, .. })
                };
                pushes = ahead.take_while(is_push).count();
            }
            if let Some(operation) = rest.next() {
                results.push(self.apply_one(operation, pushes.max(1)).await?);
            }
            (loaded, pushes) = (loaded.saturating_sub(1), pushes.saturating_sub(1));
        }
        if let Some(savepoint) = savepoint {
            savepoint.release();
        }
        Ok(results)
    }

    async fn apply_one(&self, operation: Operation, pushes: usize) -> Result<OperationResult> {
        let collection = operation.collection;
        let (id, expected, contents, source) = match operation.command {
            Command::Insert { id, contents } => (id, Expected::Absent, contents, Source::Typed),
            Command::Update { header, contents } => {
                let expected = Expected::Present(Some(header.revision));
                (Some(header.id), expected, contents, Source::Bytes)
            }
            Command::Overwrite { id, contents } => {
                (Some(id), Expected::Anything, contents, Source::Bytes)
            }
            Command::Save {
                id,
                revision,
                contents,
                is_relayed,
            } => {
                let expected = revision.map_or(Expected::Anything, |_| Expected::Present(revision));
                let source = if is_relayed {
                    Source::Relayed
                } else {
                    Source::Typed
                };
                (Some(id), expected, contents, source)
            }
            Command::Delete {
                header: Header { id, revision },
            } => {
                let expected = Expected::Present(Some(revision));
                self.require(&collection, &id, expected).await?;
                self.state.workspace().delete(&collection, &id);
                return Ok(OperationResult::DocumentDeleted { collection, id });
            }
            Command::Check { id, revision } => {
                let expected = Expected::Present(revision);
                self.require(&collection, &id, expected).await?;
                return Ok(OperationResult::Success);
            }
            Command::Modify(modification) => {
                let modified = self.modify(&collection, *modification).await?;
                return Ok(OperationResult::Modified(Box::new(modified)));
            }
            Command::Upsert(upsert) => return self.upsert(&collection, *upsert).await,
        };
        let id = match id {
            Some(id) => self
                .require(&collection, &id, expected)
                .await
                .map(|()| id)?,
            None => self.new_id(&collection, pushes).await?,
        };
        let header = self.store((&collection, &id), expected, contents.into_vec(), source)?;
        Ok(OperationResult::DocumentUpdated { collection, header })
    }

    /// Caches a document, and fails unless it is as expected.
    async fn require(
        &self,
        collection: &CollectionName,
        id: &DocumentId,
        expected: Expected,
    ) -> Result<()> {
        if matches!(expected, Expected::Absent) {
            self.read_ahead(collection, id).await?;
        }
        self.load_one(collection, id).await?;
        let workspace = self.state.workspace();
        let found = workspace.visible(self.schematic(), collection, id);
        match (expected, found.map(|found| &found.header)) {
            (Expected::Present(_), None) => Err(not_found(collection, id)),
            (Expected::Anything | Expected::Present(None), _) | (Expected::Absent, None) => Ok(()),
            (Expected::Present(Some(revision)), Some(found)) if found.revision == revision => {
                Ok(())
            }
            (_, Some(found)) => Err(Error::DocumentConflict(
                collection.clone(),
                Box::new(found.clone()),
            )),
        }
    }

    fn store(
        &self,
        (collection, id): (&CollectionName, &DocumentId),
        expected: Expected,
        contents: Vec<u8>,
        source: Source,
    ) -> Result<Header> {
        let (schematic, mut workspace) = (self.schematic(), self.state.workspace());
        match (expected, source) {
            (Expected::Absent, _) | (_, Source::Bytes) => {}
            (Expected::Anything, _) => schematic.check_own_type(collection)?,
            (Expected::Present(_), _) => _ = workspace.to_change(schematic, collection, id)?,
        }
        let header = workspace.put(schematic, (collection, id), contents, source)?;
        if matches!(expected, Expected::Anything) {
            workspace.mark_overwritten(collection, id);
        }
        Ok(header)
    }

    async fn upsert(
        &self,
        collection: &CollectionName,
        upsert: UpsertCommand,
    ) -> Result<OperationResult> {
        let found = match upsert.target(self.schematic(), collection)? {
            Some(target) => self.select(collection, target).await?.pop(),
            None => None,
        };
        let (is_new, mut expected) = (found.is_none(), Expected::Absent);
        let id = match (found, &upsert.id) {
            (Some(OwnedDocument { header, contents }), _) if !upsert.replaces => {
                (self.state.workspace()).mark_found(self.schematic(), collection, &header.id);
                return Ok(OperationResult::upserted(header, Some(contents), false));
            }
            (Some(found), _) => {
                upsert.check_id(collection, &found.header.id)?;
                expected = Expected::Anything;
                found.header.id
            }
            (None, Some(id)) => {
                self.require(collection, id, expected).await?;
                id.clone()
            }
            (None, None) => self.new_id(collection, 1).await?,
        };
        let contents = upsert.contents.into_vec();
        let header = self.store((collection, &id), expected, contents, Source::Typed)?;
        Ok(OperationResult::upserted(header, None, is_new))
    }

    /// Returns the documents of a target, which are then cached.
    async fn select(&self, name: &CollectionName, target: Target) -> Result<Vec<OwnedDocument>> {
        let query = match target {
            Target::Id(id) => return self.documents(name, &[id]).await,
            Target::Query(query) => query,
            Target::Ids(_, ref filter) if filter.has_joins() => target.to_query(name),
            Target::Ids(ids, filter) => {
                let documents = self.documents(name, &ids).await?;
                return matching(self.schematic(), name, documents, &filter);
            }
        };
        Ok(self.rows(query, Projection::Documents).await?.documents)
    }

    async fn modify(
        &self,
        collection: &CollectionName,
        modification: Modification,
    ) -> Result<Modified> {
        let schematic = self.schematic();
        let updater = match &modification.mutation {
            Mutation::Update(update) => {
                schematic.check_own_type(collection)?;
                Some(schematic.evaluator(collection)?.update(update)?)
            }
            Mutation::Delete => None,
        };
        let required = match &modification.target {
            Target::Id(id) => Some(id.clone()),
            Target::Ids(..) | Target::Query(_) => None,
        };
        let mut documents = self.select(collection, modification.target).await?;
        if let Some(id) = required.filter(|_| documents.is_empty()) {
            return Err(not_found(collection, &id));
        }
        // Only the database can read the values of related documents.
        let mut inputs = None;
        if let Mutation::Update(update) = &modification.mutation
            && update.has_joins()
        {
            let ids = documents
                .iter()
                .map(|one| one.header.id.clone())
                .collect_vec();
            let query = Target::Ids(ids, Filter::TRUE).to_query(collection);
            let fields = Projection::Fields(update.inputs().cloned().collect_vec());
            inputs = Some(self.rows(query, fields).await?.documents);
        }
        let mut workspace = self.state.workspace();
        for document in &mut documents {
            let id = document.header.id.clone();
            let Some(updater) = &updater else {
                workspace.delete(collection, &id);
                continue;
            };
            let own = inputs.as_ref().map(|rows| {
                let position = rows.binary_search_by(|row| row.header.id.cmp(&id));
                values(&rows[position.map_err(|_| not_found(collection, &id))?].contents)
            });
            let (edited, _) =
                updater.apply_to(collection, document, own.transpose()?.as_deref(), false)?;
            let definition = schematic.collection(collection)?;
            let contents = definition.keep_edit(&document.contents, edited);
            workspace.put(schematic, (collection, &id), contents, Source::Typed)?;
            if let Some(new) = workspace
                .get(collection, &id)
                .filter(|_| modification.returning)
            {
                document.clone_from(new);
            }
        }
        let count = documents.len() as u64;
        documents.retain(|_| modification.returning);
        Ok(Modified { count, documents })
    }
}

fn matching(
    schematic: &Schematic,
    collection: &CollectionName,
    documents: Vec<OwnedDocument>,
    filter: &Filter,
) -> Result<Vec<OwnedDocument>> {
    let (mut evaluator, mut found) = (schematic.evaluator(collection)?, Vec::new());
    let predicate = evaluator.predicate(filter)?;
    for document in documents {
        let contents = Contents::Plain(&document.contents);
        if (evaluator.row(&document.header.id, contents)).matches(&predicate)? {
            found.push(document);
        }
    }
    Ok(found)
}

fn not_found(collection: &CollectionName, id: &DocumentId) -> Error {
    Error::DocumentNotFound(collection.clone(), Box::new(id.clone()))
}
