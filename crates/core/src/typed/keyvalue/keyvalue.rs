//! The connection trait of the key-value store: single-key commands, transactions and key listing.

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_collections::IteratorExt;
use bonsaidb_macros::twin;
use serde::Serialize;

use crate::request::keyvalue::{
    AppliedWithKeys, Command, IncompatibleTypeError, KeyOperation, KeyRange, KeyStatus,
    KeyTransaction, Numeric, Output, Value,
};
use crate::request::write::Transaction;
use crate::typed::keyvalue::namespaced::Namespaced;
use crate::typed::keyvalue::target::Target;
use crate::typed::keyvalue::{get, increment, list, set};
use crate::{Error, Result};

/// A connection to a key-value store: atomic operations on values and numbers under text keys.
///
/// @async The builders are futures: nothing happens until they are awaited. The blocking form is
/// @async [`KeyValue`].
/// @blocking Nothing happens until a builder executes. The asynchronous form is [`AsyncKeyValue`].
///
/// Operations are serialized. An acknowledged change may not be on disk yet; the storage's configuration sets the
/// durability. A [`KeyTransaction`] applies several operations atomically, optionally with changes of documents.
///
/// @async ```
/// @async use bonsaidb_core::Error;
/// @async use bonsaidb_core::keyvalue::AsyncKeyValue;
/// @async
/// @async async fn greet<K: AsyncKeyValue>(database: &K, name: &str) -> Result<u64, Error> {
/// @async     let visitors = database.with_key_namespace("visitors");
/// @async     visitors.set_key("latest", &name.to_owned()).await?;
/// @async     visitors.increment_key_by(name, 1_u64).await
/// @async }
/// @async ```
/// @blocking ```
/// @blocking use std::time::Duration;
/// @blocking
/// @blocking use bonsaidb_core::Error;
/// @blocking use bonsaidb_core::keyvalue::{KeyStatus, KeyValue};
/// @blocking
/// @blocking /// Acquires a lock that expires after a minute.
/// @blocking fn lock<K: KeyValue>(database: &K, name: &str) -> Result<bool, Error> {
/// @blocking     let locks = database.with_key_namespace("locks");
/// @blocking     let status = locks
/// @blocking         .set_numeric_key(name, 1_u64)
/// @blocking         .only_if_vacant()
/// @blocking         .expire_in(Duration::from_secs(60))
/// @blocking         .execute()?;
/// @blocking     Ok(status == KeyStatus::Inserted)
/// @blocking }
/// @blocking ```
#[twin(optional)]
#[async_trait]
pub trait AsyncKeyValue: Sized + Send + Sync {
    /// Executes one operation. The builders call this, and are more convenient.
    ///
    /// # Errors
    ///
    /// [`Error::NotANumber`], [`Error::Other`] if bytes were to be changed as a number,
    /// [`Error::PermissionDenied`].
    async fn execute_key_operation(&self, op: KeyOperation) -> Result<Output>;

    /// Executes several operations: all of them, or none. Returns `None` if a condition does not hold.
    ///
    /// # Errors
    ///
    /// The errors of each operation.
    async fn execute_key_transaction(
        &self,
        transaction: KeyTransaction,
    ) -> Result<Option<Vec<Output>>> {
        let _ = transaction;
        Err(unsupported("key-value transactions"))
    }

    /// Applies document and key-value changes atomically. Returns `None` if a condition does not hold.
    ///
    /// On success, both are durable. They are listed as two executed transactions with consecutive ids, documents
    /// first. The second may include other recently changed keys.
    ///
    /// # Errors
    ///
    /// The errors of [`apply_transaction`](crate::connection::AsyncLowLevelConnection::apply_transaction) and of each
    /// operation on keys.
    async fn apply_transaction_with_keys(
        &self,
        transaction: Transaction,
        keys: KeyTransaction,
    ) -> Result<Option<AppliedWithKeys>> {
        let _ = (transaction, keys);
        Err(unsupported(
            "transactions over documents and key-value entries",
        ))
    }

    /// Lists keys. [`list_keys`](Self::list_keys) is more convenient.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`], unless operations are allowed on all keys of the namespace.
    async fn list_keys_in(&self, range: KeyRange) -> Result<Vec<String>> {
        let _ = range;
        Err(unsupported("key listing"))
    }

    /// Sets `key` to `value`, stored in the Pot format.
    fn set_key<'a, S: Into<String>, V: Serialize + Send + Sync>(
        &'a self,
        key: S,
        value: &'a V,
    ) -> set::AsyncBuilder<'a, Self, V> {
        let target = Target::new(self, self.key_namespace(), key);
        set::AsyncBuilder::new(target, Value::serialized(value))
    }

    /// Sets `key` to `bytes` as they are.
    fn set_binary_key<'a, S: Into<String>>(
        &'a self,
        key: S,
        bytes: &'a [u8],
    ) -> set::AsyncBuilder<'a, Self, ()> {
        let target = Target::new(self, self.key_namespace(), key);
        set::AsyncBuilder::new(target, Ok(Value::Bytes(bytes.into())))
    }

    /// Sets `key` to a number.
    fn set_numeric_key<S: Into<String>, V: Into<Numeric>>(
        &self,
        key: S,
        value: V,
    ) -> set::AsyncBuilder<'_, Self, ()> {
        let target = Target::new(self, self.key_namespace(), key);
        set::AsyncBuilder::new(target, Ok(Value::Numeric(value.into())))
    }

    /// Adds `value` to the number under `key`, which counts as 0 if there is none and has the type of
    /// `value` from then on.
    fn increment_key_by<
        S: Into<String> + Send + Sync,
        V: Into<Numeric> + TryFrom<Numeric, Error = IncompatibleTypeError> + Send + Sync,
    >(
        &self,
        key: S,
        value: V,
    ) -> increment::AsyncBuilder<'_, Self, V> {
        let target = Target::new(self, self.key_namespace(), key);
        increment::AsyncBuilder::new(target, value.into(), true)
    }

    /// Subtracts `value` from the number under `key`, which counts as 0 if there is none and has the
    /// type of `value` from then on.
    fn decrement_key_by<
        S: Into<String> + Send + Sync,
        V: Into<Numeric> + TryFrom<Numeric, Error = IncompatibleTypeError> + Send + Sync,
    >(
        &self,
        key: S,
        value: V,
    ) -> increment::AsyncBuilder<'_, Self, V> {
        let target = Target::new(self, self.key_namespace(), key);
        increment::AsyncBuilder::new(target, value.into(), false)
    }

    /// Reads `key`.
    fn get_key<S: Into<String>>(&'_ self, key: S) -> get::AsyncBuilder<'_, Self> {
        get::AsyncBuilder::new(Target::new(self, self.key_namespace(), key))
    }

    /// Reads several keys atomically, and returns one value per key.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`].
    async fn get_keys<S, Keys>(&'_ self, keys: Keys) -> Result<Vec<Option<Value>>>
    where
        S: Into<String>,
        Keys: IntoIterator<Item = S> + Send,
        Keys::IntoIter: Send,
    {
        let mut transaction = KeyTransaction::new();
        transaction.namespace = self.key_namespace().map(str::to_owned);
        let transaction = keys.into_iter().fold(transaction, KeyTransaction::get);
        let outputs = self.execute_key_transaction(transaction).await?;
        let outputs = outputs.into_iter().flatten();
        outputs.map(Output::value).try_collect_vec()
    }

    /// Lists the keys that begin with `prefix`, in order.
    fn list_keys<S: Into<String>>(&'_ self, prefix: S) -> list::AsyncBuilder<'_, Self> {
        let range = KeyRange {
            namespace: self.key_namespace().map(str::to_owned),
            prefix: prefix.into(),
            after: None,
            limit: None,
        };
        list::AsyncBuilder::new(self, range)
    }

    /// Deletes `key`, and returns whether it existed.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`].
    async fn delete_key<S: Into<String> + Send>(&'_ self, key: S) -> Result<KeyStatus> {
        Target::new(self, self.key_namespace(), key)
            .execute_async(Command::Delete)
            .await?
            .status()
    }

    /// Returns the namespace that keys of this connection are in.
    fn key_namespace(&self) -> Option<&'_ str> {
        None
    }

    /// Returns a connection to the keys of `namespace`, within the namespace of this one.
    fn with_key_namespace(&'_ self, namespace: &str) -> Namespaced<'_, Self> {
        Namespaced::new(self, self.key_namespace(), namespace)
    }
}

/// Returns the error of a connection that implements only [`KeyValue::execute_key_operation`].
fn unsupported(what: &str) -> Error {
    Error::unsupported(format!("this connection has no {what}"))
}
