//! The cluster's implementation of the hooks that a leader's engine calls: for its share of ids, and to tell removed
//! fields from new ones, for which each other node decodes a document with its own type.

use bonsaidb_core::admin;
use bonsaidb_core::internal::catalog::versions;
use bonsaidb_core::schema::{Collection, CollectionName, SchemaName};
use bonsaidb_core::{Error, NewerDocument, Result};
use bonsaidb_engine::user_code;
use bonsaidb_engine::{ClusterHooks, DroppedFields, IdShare};
use bonsaidb_local::internal::Databases;
use futures_util::future::try_join_all;
use tokio::time::Instant;

use super::Forwarder;
use crate::NodeId;
use crate::catalog::ADMIN_GROUP;
use crate::protocol::PeerRequest;
use crate::route::Peers;
use crate::tasks::block_on;

/// The most documents in one request.
const DOCUMENTS_MAX: usize = 256;

impl ClusterHooks for Forwarder {
    fn id_share(&self, database: &str, collection: &CollectionName) -> Result<IdShare> {
        let catalog = self.groups.catalog();
        let id = catalog
            .id(database)
            .ok_or_else(|| self.unavailable(database))?;
        // The ids of databases are those of their groups, which have 32 bits. Epochs already keep them apart.
        if id == ADMIN_GROUP && *collection == admin::Database::collection_name() {
            return Ok(IdShare::All);
        }
        // The catalog may name a generation that the running group is not part of.
        let running = self.groups.group(id);
        let term = running.map_or_else(
            |_| self.node.first_term(&catalog, id),
            |running| running.floor.term,
        );
        let share = self.node.file().state.lineage.id_share(term);
        share.ok_or_else(|| self.unavailable(database))
    }

    fn confirm_removed(
        &self,
        schema: &SchemaName,
        dropped: &[DroppedFields],
        needs_all: bool,
    ) -> Result<()> {
        dropped.chunks(DOCUMENTS_MAX).try_for_each(|dropped| {
            let request = PeerRequest::ConfirmRemoved(schema.clone(), dropped.to_vec());
            let answers = self.on_runtime(|this| async move {
                let ask = |node| this.confirm_on(node, &request, needs_all);
                Ok(try_join_all(this.node.others().map(ask)).await)
            });
            block_on(answers).map_err(Error::unavailable)?.map(drop)
        })
    }
}

impl Forwarder {
    async fn confirm_on(
        &self,
        node: NodeId,
        request: &PeerRequest<'_>,
        is_needed: bool,
    ) -> Result<()> {
        let is_down = || self.peers.downtime(node, self.node.started).is_some();
        let deadline = self.deadline();
        let should_abort = || is_down() || Instant::now() >= deadline;
        if !is_down()
            && let Ok(answer) = self
                .node
                .ticker
                .abort_if(should_abort, self.node.call(node, request))
                .await
        {
            return answer;
        }
        if is_down() && !is_needed {
            return Ok(());
        }
        Err(Error::unavailable(format_args!(
            "the write would drop stored fields that the leader's program lacks, and node \
             {node:016x}, which may know them, does not answer: start or remove that node, or \
             write the whole document"
        )))
    }

    /// Fails if the types of this node know one of the fields.
    pub fn check_removed(&self, schema: &SchemaName, dropped: Vec<DroppedFields>) -> Result<()> {
        let Some(schematic) = Databases(&self.node.storage).registered_schema(schema) else {
            return Ok(());
        };
        for DroppedFields {
            collection,
            document,
            mut paths,
        } in dropped
        {
            let find = || {
                schematic
                    .collection(&collection)
                    .ok()
                    .and_then(|known| known.unknown_fields(&document.contents))
                    .transpose()
            };
            match user_code::call("deserialization", find) {
                Ok(Some(unknown)) => paths.retain(|path| !unknown.contains(path)),
                Ok(None) => continue,
                Err(_) => {} // The type differs from the leader's, and may have any field.
            }
            if !paths.is_empty() {
                let version = versions::split(&document.contents).0;
                return Err(Error::NewerDocument(Box::new(NewerDocument {
                    collection,
                    id: Some(document.header.id),
                    stored_version: version,
                    known_version: version,
                    unknown_fields: paths,
                })));
            }
        }
        Ok(())
    }
}
