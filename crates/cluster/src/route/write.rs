//! The routing of writes in a cluster: each is sent to the database's Raft leader under an idempotency token. So are the reads of
//! closures, without one.

use std::pin::pin;
use std::sync::Arc;

use bonsaidb_core::admin::{self, ADMIN_DATABASE_NAME};
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_core::internal::request::write::reads::{Attempt, AttemptId, ClosureRead, Read};
use bonsaidb_core::internal::request::write::{Applied, Write};
use bonsaidb_core::internal::request::{Needs, Request, Response};
use bonsaidb_core::keyvalue::Output;
use bonsaidb_core::schema::Collection;
use bonsaidb_core::{Error, Result};
use bonsaidb_engine::DeletionRetries;
use bonsaidb_engine::write::Restored;
use bonsaidb_local::internal::LocalService;
use bonsaidb_local::{Database, DatabaseNonBlocking};
use postcard::experimental::serialized_size;

use super::leader;
use super::peers::{LeaderRequest, Peers, ReadOutput, ReplicaRead, unexpected_output};
use super::read::Reader;
use super::transaction::{RoutedRead, RoutedWrite};
use crate::admission::Permit;
use crate::worker::{keep_worker, without_worker};

/// One routed write. The caller has acquired the lease.
pub(crate) struct Writer<'a> {
    pub peers: &'a dyn Peers,
    pub local: &'a LocalService,
}

impl Writer<'_> {
    /// Executes a request whose scope is the leader.
    pub async fn call(&self, request: Request) -> Result<Response> {
        match request {
            Request::Write(write) => self.write(write).await,
            Request::ClosureRead(read) => Box::pin(self.read(*read)).await,
            Request::Migrate(step) => {
                let request = LeaderRequest::Migrate(step, self.local.actor_for_peer());
                Box::pin(leader::send(self.peers, self.local, request)).await
            }
            _ => Err(Error::internal("a read was routed as a write")),
        }
    }

    /// Answers [`Request::GetKey`] by the write that reads its key.
    pub async fn get_key(&self, get: Write) -> Result<Response> {
        match self
            .commit(get, None)
            .await?
            .into_applied()?
            .keys
            .into_last()
        {
            Some(Output::Value(value)) => Ok(value.into()),
            _ => Err(unexpected_output()),
        }
    }

    async fn write(&self, write: Write) -> Result<Response> {
        write.check_form()?;
        let Some(query) = write.view_deletion else {
            return self.commit(write, None).await;
        };
        let count = Box::pin(self.delete_selected(*query)).await?;
        Ok(Some(Applied::deleted(count)).into())
    }

    /// Commits a write without a view deletion, under the caller's token or under one of this node.
    pub async fn commit(&self, write: Write, restored: Option<Restored>) -> Result<Response> {
        if write.is_empty() {
            return Ok(Some(Applied::default()).into());
        }
        // A direct write to the catalog would make all nodes create or delete files.
        let catalog = admin::Database::collection_name();
        if self.local.name() == ADMIN_DATABASE_NAME
            && !self.local.is_internal()
            && (write.operations.iter().map(|one| &one.collection))
                .chain(write.collections_of_options())
                .any(|collection| *collection == catalog)
        {
            return Err(Error::invalid_request(
                "the list of databases changes only by `create_database` and `delete_database`",
            ));
        }
        // The workers limit scans, and the planning of a query is one.
        let _kept = (write.count_queries() > 0).then(keep_worker);
        without_worker(pin!(self.send(write, restored))).await
    }

    async fn read(&self, read: ClosureRead) -> Result<Response> {
        let bytes = serialized_size(&read).map_err(Error::protocol)?;
        let _kept = read.is_query().then(keep_worker);
        let is_urgent = match &read.attempt {
            Attempt::Continue(attempt, _) => attempt.has_priority(),
            _ => matches!(read.read, Read::NewIds(..)), // It names no attempt.
        };
        let send = async {
            let _permit = self.enter(bytes, is_urgent).await;
            let actor = self.local.actor_for_peer();
            let request = LeaderRequest::Read(Arc::new(RoutedRead { read, actor }));
            leader::send(self.peers, self.local, request).await
        };
        without_worker(pin!(send)).await
    }

    /// Waits for admission. A closure with priority has a window of its own, since the writes that it delays may fill the other.
    async fn enter(&self, bytes: usize, is_urgent: bool) -> Permit {
        let (admission, name) = (self.peers.admission(), self.local.name());
        if is_urgent {
            admission.enter(&format!("{name} (priority)"), bytes).await
        } else {
            admission.enter(name, bytes).await
        }
    }

    async fn send(&self, write: Write, restored: Option<Restored>) -> Result<Response> {
        let encoded = self.local.encoded_request().cloned();
        let bytes = match &encoded {
            Some(encoded) => encoded.len(),
            None => serialized_size(&write).map_err(Error::protocol)?,
        };
        let is_urgent = write.attempt().is_some_and(AttemptId::has_priority);
        let _permit = self.enter(bytes, is_urgent).await;
        let context = self.local.context();
        let slot = self.peers.tokens().take(context.token)?;
        let write = Arc::new(RoutedWrite {
            token: slot.token,
            write,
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
            let ReadOutput::NeedsLeader(deletions) = found else {
                return Err(unexpected_output());
            };
            // Authorize here, since the leader does not know the session.
            let authorized =
                local.run(|database| database.check(Needs::Write(&deletions)).map(|()| deletions));
            match (Writer { local, ..*self })
                .commit(authorized.await?, None)
                .await
            {
                Err(error) if retries.allows(&error) => {}
                deleted => return Ok(deleted?.into_applied()?.count()),
            }
        }
    }
}
