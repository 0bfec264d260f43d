//! Operations on a replicated database, on whichever node they are asked.

use std::sync::Arc;
use std::time::Instant;

use bonsaidb_core::admin::{self, ADMIN_DATABASE_NAME};
use bonsaidb_core::connection::{Bookmark, Connection, HasSession, ReadLevel};
use bonsaidb_core::keyvalue::Command;
#[allow(clippy::wildcard_imports)] // the names in the tables' rows
use bonsaidb_core::operations::*;
use bonsaidb_core::permissions::bonsai::BonsaiAction;
use bonsaidb_core::schema::Collection;
use bonsaidb_core::transaction::WriteToken;
use bonsaidb_engine::tables::ABSENT;
use bonsaidb_engine::write::Restored;

use super::backoff::Backoff;
use super::{Call, Cluster, Read, Request, Response, Routing, Write, deadline, encode};
use crate::Database;
use crate::database::DELETE_ATTEMPTS_MAX;
use crate::keyvalue::Entry;

/// One operation on a database of a cluster.
pub(crate) struct Routed<'a> {
    pub(super) database: &'a Database,
    pub(super) cluster: Arc<dyn Cluster>,
    pub(super) call: Call,
}

impl Database {
    /// Returns a handle whose reads have this level where the database is replicated.
    #[must_use]
    pub fn with_read_level(&self, level: ReadLevel) -> Self {
        self.with_call(Call {
            level: Some(level),
            ..Call::default()
        })
    }

    /// Returns a handle for one request of a client.
    #[doc(hidden)]
    #[must_use]
    pub fn with_call(&self, call: Call) -> Self {
        Self {
            routing: Routing::Called(Arc::new(call)),
            ..self.clone()
        }
    }

    /// Returns the way to the other nodes, if the database is replicated and its node runs.
    #[inline]
    pub(crate) fn routed(&self) -> Option<Routed<'_>> {
        if !super::REPLICATION || !self.data.store.is_replicated() {
            return None;
        }
        Some(Routed {
            database: self,
            cluster: self.storage.cluster()?,
            call: match &self.routing {
                Routing::Called(call) => **call,
                Routing::Usual | Routing::Here => Call::default(),
            },
        })
    }

    /// The same for a read, unless the handle reads what is here.
    #[inline]
    pub(crate) fn routed_read(&self) -> Option<Routed<'_>> {
        self.routed()
            .filter(|_| !matches!(self.routing, Routing::Here))
    }

    /// Returns a handle on the tables as they are now. Those of a replicated database change under its handles.
    pub(crate) fn here(&self) -> Result<Self, crate::Error> {
        let mut data = self.data.newest();
        if data.is_outdated() {
            data = Arc::clone(&self.storage.named_here(&data.name)?.data);
            if !Arc::ptr_eq(&data.in_use, &self.data.in_use) {
                // That is the next database of the name.
                return Err(Error::DatabaseNotFound(data.name.clone()).into());
            }
        }
        Ok(Self {
            routing: Routing::Here,
            ..Self::new(data, self.storage.clone())
        })
    }
}

impl Routed<'_> {
    pub(super) fn name(&self) -> &str {
        &self.database.data.name
    }

    /// Uses the token of the caller, if there is one.
    pub fn with_token(mut self, token: Option<&WriteToken>) -> Self {
        // Nothing says whether it was used before.
        self.call.is_repeated |= token.is_some() && self.call.token.is_none();
        self.call.token = token.copied().or(self.call.token);
        self
    }

    /// Takes note that the write was attempted before.
    #[cfg(feature = "async")]
    pub fn repeated(mut self, is_repeated: bool) -> Self {
        self.call.is_repeated |= is_repeated;
        self
    }

    /// Waits until permissions may be checked for a write.
    pub fn await_lease(&self) -> Result<(), Error> {
        self.cluster
            .await_lease(Some(ReadLevel::Current), deadline())
    }

    /// Returns a handle that a transaction can be submitted to at once, if this node leads and has nothing to wait for.
    #[cfg(feature = "async")]
    pub fn leading(&self) -> Option<Database> {
        let data = self.database.data.newest();
        let is_ready = self.name() != ADMIN_DATABASE_NAME
            && data.store.takes_writes()
            && data.is_prepared()
            && !data.is_outdated()
            && self.cluster.has_lease();
        is_ready.then(|| Database::new(data, self.database.storage.clone()))
    }

    /// Has `read` answer from this node, when that has what the level asks for. Returns `None` if it does not have the database.
    pub fn read_here<T>(
        &self,
        read: &dyn Fn(&Database) -> Result<T, Error>,
    ) -> Result<Option<T>, Error> {
        let (mut until, mut call) = (deadline(), self.call);
        self.cluster.await_lease(call.level, until)?;
        let mut prepared: Option<Response> = None;
        loop {
            let before = self.database.data.newest();
            // The lease stands for `_admin`, unless more is asked for.
            if (self.name() != ADMIN_DATABASE_NAME || call.level.is_some())
                && !self.cluster.catch_up(self.name(), &call, until)?
            {
                return Ok(None);
            }
            let here = self.database.here()?;
            if before.store.is_replaced() && !here.data.store.is_replaced() {
                continue; // The database may have moved away meanwhile.
            }
            let answer = if here.data.transaction_log.table == ABSENT {
                let name = self.name();
                Err(Error::unavailable(format_args!(
                    "this node has no copy of database `{name}` yet"
                )))
            } else {
                read(&here)
            };
            match answer {
                Err(_) if here.data.is_outdated() && Instant::now() < until => {}
                Err(error) if error.is_unavailable() => {
                    if let Some(prepared) = prepared {
                        return Err(prepared.err().unwrap_or(error));
                    }
                    prepared = Some(self.send(Request::Prepare));
                    (until, call) = (deadline(), Call::current());
                }
                answer => return answer.map(Some),
            }
        }
    }

    /// Reads the replica of this node. If the database is moving away or has lost its quorum, that is read as it is.
    pub fn read_own_copy<T>(
        &self,
        read: &dyn Fn(&Database) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let error = match self.read_here(read) {
            Ok(Some(answer)) => return Ok(answer),
            Ok(None) => crate::Error::Elsewhere(self.name().to_owned()).into(),
            Err(error) if error.is_unavailable() && self.cluster.has_lease() => error,
            Err(error) => return Err(error),
        };
        let here = self.database.here()?;
        if !self.cluster.has_copy(self.name()) {
            return Err(error);
        }
        tracing::warn!(
            db.namespace = self.name(),
            "this replica may lack the last writes"
        );
        read(&here)
    }

    /// Waits until a leader has confirmed its lead, on whichever node.
    pub fn await_leader(&self) -> Result<(), Error> {
        self.read(|_| Ok(()), || Ok(Read::Nothing))
    }

    /// Fails if the database was deleted: its handles must not reach the next one of its name.
    pub(super) fn present(&self) -> Result<Database, Error> {
        let here = self.database.here()?;
        match here.data.store.snapshot_if_open() {
            Err(gone) if !here.data.is_outdated() => Err(crate::Error::from(gone).into()),
            _ => Ok(here),
        }
    }

    /// The waiting is done on this node, wherever the database is.
    pub fn follow_transactions(
        &self,
        id: u64,
        collection: Option<&CollectionName>,
        wait: bool,
    ) -> Result<TransactionsAfter, Error> {
        let next = wait.then(|| self.database.data.transaction_log.commits.next());
        let page = self.read(
            |here| here.follow_transactions(id, collection.cloned(), false),
            || {
                self.cluster.watch(self.name());
                Ok(Read::Operation(
                    "follow_transactions".to_owned(),
                    encode(&(id, collection, false))?,
                ))
            },
        )?;
        if let Some(next) = next.filter(|_| page.newest == id) {
            let _ = next.recv();
        }
        Ok(page)
    }

    /// Has the leader carry out a request, whichever node that is or becomes.
    fn send(&self, mut request: Request) -> Response {
        let (mut until, mut backoff) = (None, Backoff::new());
        loop {
            let response = if self.present()?.data.store.takes_writes() {
                self.lead(&request)
            } else {
                self.cluster.forward(self.name(), &request)
            };
            match response {
                Err(error)
                    if error.is_unavailable()
                        && Instant::now() < *until.get_or_insert_with(deadline) => {}
                response => return response,
            }
            if let Request::Write(write) = &mut request {
                write.is_repeated = true;
            }
            backoff.sleep();
        }
    }

    pub fn write(
        &self,
        documents: Transaction,
        keys: Option<KeyTransaction>,
        restored: Option<Restored>,
    ) -> Response {
        if self.name() == ADMIN_DATABASE_NAME && !matches!(self.database.routing, Routing::Here) {
            // Nodes make and remove files by the list.
            let list = admin::Database::collection_name();
            if documents
                .operations
                .iter()
                .any(|operation| operation.collection == list)
            {
                return Err(Error::invalid_request(
                    "the list of databases changes only by `create_database` and `delete_database`",
                ));
            }
        }
        let taken = self.database.storage.tokens().take(self.call.token)?;
        self.send(Request::Write(Write {
            token: taken.token,
            is_repeated: self.call.is_repeated,
            documents,
            keys,
            restored,
        }))
    }

    pub fn apply_transaction(
        &self,
        transaction: Transaction,
    ) -> Result<Vec<OperationResult>, Error> {
        if transaction.operations.is_empty() {
            return Ok(Vec::new());
        }
        let applied = self.write(transaction, None, None)?;
        Ok(applied
            .ok_or(crate::Error::InternalCommunication)?
            .documents)
    }

    pub fn apply_transaction_with_keys(
        &self,
        transaction: Transaction,
        keys: KeyTransaction,
    ) -> Response {
        self.write(transaction, Some(keys), None)
    }

    pub fn execute_key_transaction(
        &self,
        keys: KeyTransaction,
    ) -> Result<Option<Vec<Output>>, Error> {
        let applied = self.write(Transaction::new(), Some(keys), None)?;
        Ok(applied.map(|applied| applied.keys))
    }

    /// Reads a key here, unless it is about to expire: the leader decides that, by a write. `check` is the guard.
    pub fn execute_key_operation(
        &self,
        operation: &KeyOperation,
        check: impl Fn() -> Result<(), Error>,
    ) -> Result<Output, Error> {
        if let Command::Get { delete: false } = operation.command {
            let entry = self.entry(operation, &check)?;
            if !entry
                .as_ref()
                .is_some_and(|entry| entry.expires_soon(self.cluster.now()))
            {
                return Ok(Output::Value(entry.map(|entry| entry.value)));
            }
        }
        self.await_lease()?;
        check()?;
        let mut keys = KeyTransaction::new();
        keys.operations.push(operation.clone());
        let output = self
            .execute_key_transaction(keys)?
            .and_then(|mut all| all.pop());
        Ok(output.ok_or(crate::Error::InternalCommunication)?)
    }

    /// The entry of a key, also if it has expired.
    pub fn entry(
        &self,
        operation: &KeyOperation,
        check: impl Fn() -> Result<(), Error>,
    ) -> Result<Option<Entry>, Error> {
        let here = |here: &Database| {
            check()?;
            Ok(here.data.key_value.committed(operation)?)
        };
        self.read(here, || check().map(|()| Read::Entry(operation.clone())))
    }

    pub fn list_keys_in(
        &self,
        range: &KeyRange,
        check: impl Fn() -> Result<(), Error>,
    ) -> Result<Vec<String>, Error> {
        self.read(
            |here| {
                check()?;
                Ok(here.data.key_value.list_at(range, self.cluster.now())?)
            },
            || check().map(|()| Read::Keys(range.clone())),
        )
    }

    /// Finds the documents here, and has the leader delete them unless one has changed since.
    #[allow(clippy::needless_pass_by_value)] // as the table of operations says
    pub fn delete_selected(mut self, query: ViewQuery) -> Result<u64, Error> {
        self.call = Call::current();
        let mut attempts = 0;
        loop {
            attempts += 1;
            let deletions = self.read(
                |here| Ok(here.access().deletions(&query)?),
                || Ok(Read::Deletions(query.clone())),
            )?;
            match self.apply_transaction(deletions) {
                Err(Error::DocumentConflict(..) | Error::DocumentNotFound(..))
                    if attempts < DELETE_ATTEMPTS_MAX => {}
                deleted => return Ok(deleted?.len() as u64),
            }
        }
    }

    pub fn publish(&self, topics: Vec<Vec<u8>>, payload: Vec<u8>) {
        self.cluster
            .publish(self.name(), topics, payload, self.call.token);
    }
}

impl crate::Storage {
    /// Whether this is a node of a cluster that runs.
    #[doc(hidden)]
    pub fn is_node(&self) -> bool {
        self.cluster().is_some()
    }

    /// What a client has to bring to another node to see what it wrote through this one. `None` without a cluster.
    #[doc(hidden)]
    pub fn bookmark(&self, database: &str) -> Option<Bookmark> {
        Some(self.cluster()?.bookmark(database))
    }

    /// Waits until this node has the users and the list of databases of its cluster, if there is one.
    #[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
    pub(crate) fn await_lease(&self) -> Result<(), Error> {
        self.cluster()
            .map_or(Ok(()), |cluster| cluster.await_lease(None, deadline()))
    }

    /// The same before an operation. A session changes nothing by permissions that may be out of date.
    pub(crate) fn await_lease_for(&self, needs: &Needs<'_>) -> Result<(), Error> {
        use ServerAction::{ListAvailableSchemas, ListDatabases};
        let only_lists = matches!(
            needs,
            Needs::Action(
                BonsaiAction::Server(ListDatabases | ListAvailableSchemas),
                _
            )
        );
        let level = (self.session().is_some() && !only_lists).then_some(ReadLevel::Current);
        self.cluster()
            .map_or(Ok(()), |cluster| cluster.await_lease(level, deadline()))
    }

    /// The same where a node that reaches no leader may go on with what it has.
    pub(crate) fn try_lease(&self) -> Result<(), Error> {
        let level = Some(ReadLevel::OwnWrites);
        self.cluster()
            .map_or(Ok(()), |cluster| cluster.await_lease(level, deadline()))
    }
}
