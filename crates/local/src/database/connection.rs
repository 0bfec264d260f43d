//! The connection traits of a database, behind the guard.

use bonsaidb_core::connection::{Connection, HasSession, LowLevelConnection, Pages, Selection};
use bonsaidb_core::keyvalue::KeyValue;
#[allow(clippy::wildcard_imports)] // the names in the tables' rows
use bonsaidb_core::operations::*;
use bonsaidb_core::transaction::WriteToken;

#[cfg(feature = "async")]
use bonsaidb_store::Pending;

use crate::database::access::Access;
use crate::guard::seen;
use crate::replication::{REPLICATION, Read, Routed, encode};
use crate::shards::SHARDING;
use crate::span::enter_operation;
use crate::{Database, Storage};

impl Database {
    pub(crate) fn access(&self) -> Access<'_> {
        Access {
            data: &self.data,
            session: self.session(),
        }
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
        Needs::TransactionWithKeys(&transaction, &keys).check(self.session(), &self.data.name)?;
        if REPLICATION && let Some(routed) = routed {
            return routed
                .with_token(Some(&token))
                .apply_transaction_with_keys(transaction, keys);
        }
        let access = self.access();
        Ok(access.apply_transaction_with_keys_once(&token, &transaction, &keys)?)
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
        Needs::Transaction(&transaction).check(self.session(), &self.data.name)?;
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
        Needs::Transaction(&transaction).check(self.session(), &self.data.name)?;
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
    ) -> Result<Pending<Vec<OperationResult>, crate::Error>, crate::Error> {
        Needs::Transaction(transaction).check(self.session(), &self.data.name)?;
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
    (delete_docs_by_name, $($rest:tt)*) => { route!(@write $($rest)*) };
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
            shard!($name, $name, self, {
                $(#[allow(unused_variables)] let $argument: $seen = seen!($pass $argument);)*
                let needs: Needs<'_> = $($needs)*;
                needs.check(self.session(), &self.data.name)
            }, $($pass $argument)*)
        })*
    };
}

/// Hands the rows of a table on; a macro cannot be called for the methods alone.
macro_rules! low_level {
    ($($rows:tt)*) => {
        impl LowLevelConnection for Database {
            fn read_in_pages(&self, selection: Selection) -> Result<Box<dyn Pages>, Error> {
                Ok(Box::new(self.select_in_pages(selection)?))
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
