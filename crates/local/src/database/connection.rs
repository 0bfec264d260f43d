//! The connection traits of a database, behind the guard.

use bonsaidb_core::connection::{Connection, HasSession, LowLevelConnection, Pages, Selection};
use bonsaidb_core::document::BorrowedDocument;
use bonsaidb_core::keyvalue::KeyValue;
#[allow(clippy::wildcard_imports)] // the names in the tables' rows
use bonsaidb_core::operations::*;
use bonsaidb_core::transaction::WriteToken;
use bonsaidb_core::transaction::{Command, Operation};

#[cfg(feature = "async")]
use bonsaidb_engine::write::PendingWrite;

use crate::database::Access;
use crate::guard::seen;
use crate::replication::{REPLICATION, Read, Routed, encode};
use crate::shards::SHARDING;
use crate::span::enter_operation;
use crate::{Database, Storage};
use crate::{user_code, views};

impl Database {
    pub(crate) fn access(&self) -> Access<'_> {
        Access {
            data: &self.data,
            policy: self,
        }
    }

    /// Fails unless the session may do an operation, and the documents that it writes decode.
    #[inline]
    pub(crate) fn guard(&self, needs: Needs<'_>) -> Result<(), Error> {
        let Some(session) = self.session() else {
            return Ok(());
        };
        let written = match needs {
            Needs::Transaction(transaction) | Needs::TransactionWithKeys(transaction, _) => {
                &transaction.operations[..]
            }
            _ => &[],
        };
        needs.check(Some(session), &self.data.name)?;
        written
            .iter()
            .try_for_each(|operation| self.expect_decodable(operation))
    }

    /// One undecodable document would make the lists and views of its collection fail for everyone.
    fn expect_decodable(
        &self,
        Operation {
            collection,
            command,
        }: &Operation,
    ) -> Result<(), Error> {
        let (id, contents) = match command {
            Command::Insert { id, contents } => (id.as_ref(), contents),
            Command::Update { header, contents } => (Some(&header.id), contents),
            Command::Overwrite { id, contents } => (Some(id), contents),
            Command::Delete { .. } | Command::Check { .. } => return Ok(()),
        };
        let checked = user_code::call("deserialization", || {
            self.data.schematic.check_document(collection, id, contents)
        });
        let checked = checked
            .map_err(|error| error.to_string())
            .and_then(|()| self.expect_indexable(collection, id, contents));
        checked.map_err(|reason| Error::InvalidDocument {
            collection: collection.clone(),
            reason,
        })
    }

    /// Maps a long document at once: a key that is too long would make a lazy view incomplete.
    fn expect_indexable(
        &self,
        collection: &CollectionName,
        id: Option<&DocumentId>,
        contents: &[u8],
    ) -> Result<(), String> {
        const LONG_BYTES: usize = 64 << 10;
        if contents.len() < LONG_BYTES {
            return Ok(());
        }
        let id = id.cloned().map_or_else(
            || self.data.schematic.next_id_for_collection(collection, None),
            Ok,
        );
        let document = BorrowedDocument::new(id.map_err(|error| error.to_string())?, contents);
        let mut views = self
            .data
            .views()
            .filter(|view| view.name.collection == *collection && !view.policy.is_eager());
        // A map function that fails is the fault of the program, and is reported by queries.
        let excess = views.find_map(|view| {
            let serialized = self.data.schematic.view_by_name(&view.name).ok()?;
            let emissions = views::map(serialized, &view.name, &document).ok()?;
            let reason = emissions.excess(view.layout, &document.header.id)?;
            Some(format!("view `{}`: {reason}", view.name))
        });
        excess.map_or(Ok(()), Err)
    }

    /// Reduces the mappings of a query that has a limit or a position.
    fn reduce_partial(&self, query: ViewQuery) -> Result<Vec<u8>, Error> {
        let (view, order) = (self.data.schematic.view_by_name(&query.view)?, query.order);
        Ok(crate::fold::fold(
            view,
            self.mappings_in_pages(query)?,
            order,
        )?)
    }
}

#[allow(clippy::needless_pass_by_value)] // as the operations without a token
impl Database {
    /// Executes every operation, or none, and returns one result per operation in order: once, however often it is
    /// called with this token.
    ///
    /// This is for servers, whose clients [repeat](WriteToken) a transaction when they do not know what became of it. A
    /// repetition returns the first results and changes nothing, also after the database was opened again.
    ///
    /// A transaction that failed is not remembered: when it is repeated it is tried again, and may succeed. So an error
    /// speaks of one attempt alone. A server that lets a client repeat a write makes sure that no former attempt is still on its way.
    ///
    /// # Errors
    ///
    /// Those of [`apply_transaction`](bonsaidb_core::connection::LowLevelConnection::apply_transaction);
    /// [`Error::Other`] if a greater number was used in the slot, or another transaction had the same token.
    pub fn apply_transaction_once(
        &self,
        token: WriteToken,
        transaction: Transaction,
    ) -> Result<Vec<OperationResult>, Error> {
        enter_operation!(apply_transaction, self);
        self.apply(transaction, Some(&token))
            .map_err(|error| self.redact(error))
    }

    /// Applies changes of documents and of keys, both or neither, as
    /// [`apply_transaction_once`](Self::apply_transaction_once) does. That a condition of the keys does not hold is not
    /// remembered either.
    ///
    /// # Errors
    ///
    /// Those of [`apply_transaction_with_keys`](KeyValue::apply_transaction_with_keys) and of
    /// [`apply_transaction_once`](Self::apply_transaction_once).
    pub fn apply_transaction_with_keys_once(
        &self,
        token: WriteToken,
        transaction: Transaction,
        keys: KeyTransaction,
    ) -> Result<Option<AppliedWithKeys>, Error> {
        enter_operation!(apply_transaction_with_keys, self);
        if SHARDING && let Some(sharded) = self.sharded() {
            sharded.check_with_keys(&transaction)?;
        }
        let routed = self.routed();
        routed.iter().try_for_each(Routed::await_lease)?;
        self.guard(Needs::TransactionWithKeys(&transaction, &keys))?;
        let applied = match routed {
            Some(routed) if REPLICATION => routed
                .with_token(Some(&token))
                .apply_transaction_with_keys(transaction, keys),
            _ => self
                .access()
                .apply_transaction_with_keys_once(&token, &transaction, &keys)
                .map_err(Error::from),
        };
        applied.map_err(|error| self.redact(error))
    }

    /// Applies a transaction: with a token once, however often it comes.
    pub(crate) fn apply(
        &self,
        transaction: Transaction,
        token: Option<&WriteToken>,
    ) -> Result<Vec<OperationResult>, Error> {
        if SHARDING && let Some(sharded) = self.sharded() {
            return sharded.apply(transaction, token);
        }
        if REPLICATION && let Some(routed) = self.routed() {
            return self.apply_routed(&routed.with_token(token), transaction);
        }
        self.guard(Needs::Transaction(&transaction))?;
        match self.access().apply(&transaction, token) {
            // The storage has become a cluster meanwhile.
            Err(error) if error.is_displaced() && self.routed().is_some() => {
                self.apply(transaction, token)
            }
            applied => Ok(applied?),
        }
    }

    pub(crate) fn apply_routed(
        &self,
        routed: &Routed<'_>,
        transaction: Transaction,
    ) -> Result<Vec<OperationResult>, Error> {
        routed.await_lease()?;
        self.guard(Needs::Transaction(&transaction))?;
        routed.apply_transaction(transaction)
    }
}

#[cfg(feature = "async")]
impl Database {
    /// Like [`apply`](Self::apply), without waiting for the disk.
    pub(crate) fn submit(
        &self,
        transaction: &Transaction,
        token: Option<&WriteToken>,
    ) -> Result<PendingWrite<Vec<OperationResult>>, crate::Error> {
        self.guard(Needs::Transaction(transaction))?;
        self.access().submit(transaction, token)
    }
}

/// A read in a cluster.
macro_rules! read {
    (follow_transactions, $name:ident, $routed:ident, $id:ident $collection:ident $wait:ident) => {
        $routed.$name($id, $collection.as_ref(), $wait)
    };
    ($other:ident, $name:ident, $routed:ident, $($argument:ident)*) => {
        $routed.read(
            |here| here.$name($(Clone::clone(&$argument)),*),
            || Ok(Read::Operation(stringify!($name).to_owned(), encode(&($(&$argument,)*))?)),
        )
    };
}

/// Where an operation runs. `$check` is its guard; in a cluster, that is asked when the node has the permissions of now.
macro_rules! route {
    (apply_transaction, $name:ident, $this:ident, $check:expr, $pass:ident $transaction:ident) => {
        $this.apply($transaction, None)
    };
    (apply_transaction_with_keys, $($rest:tt)*) => { route!(@write $($rest)*) };
    (execute_key_transaction, $($rest:tt)*) => { route!(@write $($rest)*) };
    (delete_selected, $($rest:tt)*) => { route!(@write $($rest)*) };
    (execute_key_operation, $($rest:tt)*) => { route!(@key $($rest)*) };
    (list_keys_in, $($rest:tt)*) => { route!(@key $($rest)*) };
    // Reads, and compaction, which each node does for itself.
    ($other:ident, $name:ident, $this:ident, $check:expr, $($pass:ident $argument:ident)*) => {{
        if REPLICATION && let Some(routed) = $this.routed_read() {
            return read!($name, $name, routed, $($argument)*);
        }
        $check?;
        Ok($this.access().$name($($argument),*)?)
    }};
    (@write $name:ident, $this:ident, $check:expr, $($pass:ident $argument:ident)*) => {{
        let routed = $this.routed();
        routed.iter().try_for_each(Routed::await_lease)?;
        $check?;
        if REPLICATION && let Some(routed) = routed {
            return routed.$name($($argument),*);
        }
        Ok($this.access().$name($($argument),*)?)
    }};
    (@key $name:ident, $this:ident, $check:expr, $pass:ident $argument:ident) => {{
        if REPLICATION && let Some(routed) = $this.routed() {
            return routed.$name(&$argument, || $check);
        }
        $check?;
        Ok($this.access().$name($argument)?)
    }};
}

/// Sends an operation to the shards, if there are any and it is about documents. Otherwise it is routed.
macro_rules! shard {
    (count_shards, $name:ident, $this:ident, $check:expr,) => { $check.map(|()| $this.shards()) };
    // The operations by name are those of a query without options.
    (reduce_by_name, $($rest:tt)*) => { shard!(@by_name reduce_selected, $($rest)*) };
    (reduce_grouped_by_name, $($rest:tt)*) => { shard!(@by_name reduce_selected_grouped, $($rest)*) };
    (delete_docs_by_name, $($rest:tt)*) => { shard!(@by_name delete_selected, $($rest)*) };
    (@by_name $selected:ident, $name:ident, $this:ident, $check:expr, $a:ident $view:ident $b:ident $key:ident $c:ident $policy:ident) => {
        $this.$selected(ViewQuery::new($view, $key, $policy))
    };
    (reduce_selected, $name:ident, $this:ident, $check:expr, $pass:ident $query:ident) => {{
        if $query.is_partial() {
            let reduced = $this.reduce_partial($query.clone())?;
            // After the read, which has waited for the permissions of now.
            return $check.map(|()| reduced);
        }
        shard!(any, $name, $this, $check, $pass $query)
    }};
    (reduce_selected_grouped, $name:ident, $this:ident, $check:expr, $pass:ident $query:ident) => {{
        if $query.after.is_some() {
            return Err(Error::invalid_request("`reduce_grouped` cannot begin with `after`: ask for a range of keys instead"));
        }
        shard!(any, $name, $this, $check, $pass $query)
    }};
    // `apply` finds the shard.
    (apply_transaction, $($rest:tt)*) => { route!(apply_transaction, $($rest)*) };
    (execute_key_operation, $($rest:tt)*) => { route!(execute_key_operation, $($rest)*) };
    (execute_key_transaction, $($rest:tt)*) => { route!(execute_key_transaction, $($rest)*) };
    (list_keys_in, $($rest:tt)*) => { route!(list_keys_in, $($rest)*) };
    (compact_key_value_store, $($rest:tt)*) => { route!(compact_key_value_store, $($rest)*) };
    (apply_transaction_with_keys, $name:ident, $this:ident, $check:expr, $pass:ident $documents:ident $($rest:tt)*) => {{
        if SHARDING && let Some(sharded) = $this.sharded() {
            sharded.check_with_keys(&$documents)?;
        }
        route!($name, $name, $this, $check, $pass $documents $($rest)*)
    }};
    ($other:ident, $name:ident, $this:ident, $check:expr, $($pass:ident $argument:ident)*) => {{
        if SHARDING && let Some(sharded) = $this.sharded() {
            sharded.await_lease()?;
            $check?;
            return sharded.$name($($argument),*);
        }
        route!($name, $name, $this, $check, $($pass $argument)*)
    }};
}

/// The methods of one table, each with the guard of its row.
macro_rules! routed {
    ($({
        $(#[$cfg:meta])* $name:ident $operation:ident [] (
            $($argument:ident: $param:ty => $pass:ident $owned:ty as $seen:ty),*
        ) -> $output:ty; $($needs:tt)*
    })*) => {
        $($(#[$cfg])* fn $name(&self, $($argument: $param),*) -> Result<$output, Error> {
            enter_operation!($name, self);
            let run = || shard!($name, $name, self, {
                    $(#[allow(unused_variables)] let $argument: $seen = seen!($pass $argument);)*
                    self.guard($($needs)*)
                }, $($pass $argument)*);
                run().map_err(|error| self.redact(error))
        })*
    };
}

/// Hands the rows of a table on; a macro cannot be called for the methods alone.
macro_rules! low_level {
    ($($rows:tt)*) => {
        impl LowLevelConnection for Database {
            fn read_in_pages(&self, selection: Selection) -> Result<Box<dyn Pages>, Error> {
                Ok(Box::new(crate::read_ahead::ReadAhead::new(self, self.select_in_pages(selection)?)))
            }

            routed! { $($rows)* }
        }
    };
}
bonsaidb_core::__low_level_operations!(low_level);

macro_rules! connection {
    ($($rows:tt)*) => {
        impl Connection for Database {
            type Storage = Storage;

            fn storage(&self) -> Self::Storage {
                self.storage.clone()
            }

            routed! { $($rows)* }
        }
    };
}
bonsaidb_core::__connection_operations!(connection);

macro_rules! key_value {
    ($($rows:tt)*) => {
        impl KeyValue for Database {
            routed! { $($rows)* }
        }
    };
}
bonsaidb_core::__key_value_operations!(key_value);
