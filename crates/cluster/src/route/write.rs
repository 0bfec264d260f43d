//! The routing of writes in a cluster: each write request becomes one idempotent transaction, which is sent to the
//! database's Raft leader.

use std::pin::pin;
use std::sync::Arc;

use bonsaidb_core::admin::{self, ADMIN_DATABASE_NAME};
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_core::internal::request::{Needs, Request, Response};
use bonsaidb_core::keyvalue::KeyTransaction;
use bonsaidb_core::schema::Collection;
use bonsaidb_core::transaction::{OperationResult, Transaction};
use bonsaidb_core::{Error, Result};
use bonsaidb_engine::DeletionRetries;
use bonsaidb_engine::write::Restored;
use bonsaidb_local::node_support::LocalService;
use bonsaidb_local::{Database, DatabaseNonBlocking};
use postcard::experimental::serialized_size;

use super::leader;
use super::peers::{LeaderRequest, Peers, ReadOutput, ReplicaRead, WriteResult, unexpected_output};
use super::read::Reader;
use super::transaction::{Write, parts};
use crate::worker::{keep_worker, without_worker};

/// One routed write. The caller has acquired the lease.
pub(crate) struct Writer<'a> {
    pub peers: &'a dyn Peers,
    pub local: &'a LocalService,
}

impl Writer<'_> {
    /// Executes a request whose scope is the leader.
    pub async fn call(&self, request: Request) -> Result<Response> {
        Ok(match request {
            Request::Transaction(documents) => self.apply(documents).await?.into(),
            Request::TransactionWithKeys(..) => self.commit(request).await?.into(),
            Request::KeyTransaction(_) => self
                .commit(request)
                .await?
                .map(|applied| applied.keys)
                .into(),
            Request::KeyOperation(_) => {
                let applied = self.commit(request).await?;
                let output = applied.and_then(|mut applied| applied.keys.pop());
                output.ok_or_else(unexpected_output)?.into()
            }
            Request::DeleteSelected(query) => Box::pin(self.delete_selected(query)).await?.into(),
            // No wildcard, so that a new write does not compile without its route.
            Request::Publish(..)
            | Request::Get(..)
            | Request::GetMultiple(..)
            | Request::Select(_)
            | Request::IdCounter(_)
            | Request::Aggregate(..)
            | Request::Include(..)
            | Request::Explain(..)
            | Request::PinSearch(..)
            | Request::Reduce(..)
            | Request::ListKeys(_)
            | Request::KeyExpiration(..)
            | Request::Change(_)
            | Request::CountShards
            | Request::Compact(_) => return Err(Error::internal("a read was routed as a write")),
        })
    }

    /// Commits a transaction under the caller's token, or under one of this node.
    pub async fn write(
        &self,
        documents: Transaction,
        keys: Option<KeyTransaction>,
        restored: Option<Restored>,
    ) -> WriteResult {
        // A direct write to the catalog would make all nodes create or delete files.
        let catalog = admin::Database::collection_name();
        if self.local.name() == ADMIN_DATABASE_NAME
            && !self.local.is_internal()
            && documents
                .operations
                .iter()
                .any(|one| one.collection == catalog)
        {
            return Err(Error::invalid_request(
                "the list of databases changes only by `create_database` and `delete_database`",
            ));
        }
        // The workers limit scans, and the planning of a query is one.
        let has_queries = documents
            .operations
            .iter()
            .any(|one| one.command.count_queries() > 0);
        let _kept = has_queries.then(keep_worker);
        without_worker(pin!(self.send(documents, keys, restored))).await
    }

    async fn send(
        &self,
        documents: Transaction,
        keys: Option<KeyTransaction>,
        restored: Option<Restored>,
    ) -> WriteResult {
        let encoded = self.local.encoded_request().cloned();
        let bytes = match &encoded {
            Some(encoded) => encoded.len(),
            None => serialized_size(&(&documents, &keys)).map_err(Error::protocol)?,
        };
        let _permit = self.peers.admission().enter(self.local.name(), bytes).await;
        let context = self.local.context();
        let slot = self.peers.tokens().take(context.token)?;
        let write = Arc::new(Write {
            token: slot.token,
            documents,
            keys,
            restored,
            actor: self.local.actor_for_peer(),
            fencing_token: self.local.fencing_token(),
            encoded,
        });
        let is_retry = context.is_retry && context.token.is_some();
        leader::send(
            self.peers,
            self.local,
            LeaderRequest::Write(write, is_retry),
        )
        .await
    }

    async fn commit(&self, request: Request) -> WriteResult {
        let (documents, keys) = parts(request)?;
        self.write(documents, keys, None).await
    }

    async fn apply(&self, documents: Transaction) -> Result<Vec<OperationResult>> {
        if documents.operations.is_empty() {
            return Ok(Vec::new());
        }
        let applied = self.write(documents, None, None).await?;
        Ok(applied.ok_or_else(unexpected_output)?.documents)
    }

    /// Finds the documents on a replica, and has the leader delete them unless one has changed since.
    async fn delete_selected(&self, query: ViewQuery) -> Result<u64> {
        // Each attempt is another transaction, and needs its own token.
        let reader = Reader::new(self.peers, self.local).current();
        let local = &self
            .local
            .with(Database::clone(self.local).with_context(reader.context));
        let mut retries = DeletionRetries::default();
        loop {
            let found = reader.read(ReplicaRead::Deletions(query.clone())).await?;
            let ReadOutput::NeedsLeader(Request::Transaction(deletions)) = found else {
                return Err(unexpected_output());
            };
            // Authorize here, since the leader does not know the session.
            let authorized = local.run(|database| {
                database
                    .check(Needs::Transaction(&deletions))
                    .map(|()| deletions)
            });
            match (Writer { local, ..*self }).apply(authorized.await?).await {
                Err(error) if retries.allows(&error) => {}
                deleted => return Ok(deleted?.len() as u64),
            }
        }
    }
}
