//! Key-value transactions: conditions and operations on several keys, applied atomically.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::request::keyvalue::{Command, KeyCheck, KeyOperation, Numeric, SetCommand, Value};
use crate::request::write::OperationResult;

/// An atomic batch of key-value operations, with preconditions.
///
/// [`KeyValue::execute_key_transaction`](crate::keyvalue::KeyValue::execute_key_transaction) executes them alone,
/// [`KeyValue::apply_transaction_with_keys`](crate::keyvalue::KeyValue::apply_transaction_with_keys) together with
/// changes of documents.
///
/// ```
/// use bonsaidb_core::Error;
/// use bonsaidb_core::keyvalue::{KeyTransaction, KeyValue, Value};
///
/// /// Sells one piece, unless another seller was faster.
/// fn sell<K: KeyValue>(database: &K) -> Result<bool, Error> {
///     let Some(stock) = database.get_key("stock").into_u64()? else {
///         return Ok(false);
///     };
///     let sale = KeyTransaction::new()
///         .only_if("stock", Some(stock))
///         .set("stock", stock.saturating_sub(1))
///         .increment("sold", 1_u64);
///     Ok(database.execute_key_transaction(sale)?.is_some())
/// }
/// ```
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[must_use]
pub struct KeyTransaction {
    /// The namespace of the keys that are added from now on.
    pub namespace: Option<String>,
    /// The preconditions. All are checked before the first operation.
    pub conditions: Vec<KeyCondition>,
    /// The operations, in order. If one fails, such as an increment of bytes, none is applied.
    pub operations: Vec<KeyOperation>,
}

/// The value that a key must have.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct KeyCondition {
    /// The namespace of the key.
    pub namespace: Option<String>,
    /// The key.
    pub key: String,
    /// The expected value, including its type; `None` if the key must be missing.
    pub value: Option<Value>,
}

/// The results of a transaction on documents and key-value entries.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AppliedWithKeys {
    /// A result for each operation on documents.
    pub documents: Vec<OperationResult>,
    /// An output for each key-value operation.
    pub keys: Vec<super::Output>,
}

impl KeyTransaction {
    /// Returns a transaction without operations.
    pub const fn new() -> Self {
        Self {
            namespace: None,
            conditions: Vec::new(),
            operations: Vec::new(),
        }
    }

    /// Puts all keys added from now on in `namespace`, like
    /// [`with_key_namespace`](crate::keyvalue::KeyValue::with_key_namespace).
    pub fn in_namespace(mut self, namespace: impl Into<String>) -> Self {
        self.namespace = Some(namespace.into());
        self
    }

    /// Requires that `key` has this value, or is missing for `None`. Numeric types matter: the `u64` 1 is not the `i64`
    /// 1.
    pub fn only_if<V: Into<Value>>(mut self, key: impl Into<String>, value: Option<V>) -> Self {
        self.conditions.push(KeyCondition {
            namespace: self.namespace.clone(),
            key: key.into(),
            value: value.map(Into::into),
        });
        self
    }

    /// Adds an operation.
    pub fn with(mut self, key: impl Into<String>, command: Command) -> Self {
        self.operations.push(KeyOperation {
            namespace: self.namespace.clone(),
            key: key.into(),
            command,
        });
        self
    }

    /// Sets `key` to a number, to bytes, or to a [serialized](Value::serialized) value. It does not expire.
    pub fn set(self, key: impl Into<String>, value: impl Into<Value>) -> Self {
        self.with(key, Command::Set(SetCommand::new(value)))
    }

    /// Sets `key` if it is missing, with an optional time to live by the database's clock.
    ///
    /// With [`increment`](Self::increment), it makes a fixed-window counter:
    ///
    /// ```
    /// use std::time::Duration;
    ///
    /// use bonsaidb_core::Error;
    /// use bonsaidb_core::keyvalue::{KeyTransaction, KeyValue};
    ///
    /// /// Limits each client to ten requests per minute.
    /// fn is_allowed<K: KeyValue>(database: &K, client: &str) -> Result<bool, Error> {
    ///     let count = KeyTransaction::new()
    ///         .insert(client, 0_u64, Some(Duration::from_secs(60)))
    ///         .increment(client, 1_u64);
    ///     database.execute_key_transaction(count)?;
    ///     Ok(database.get_key(client).into_u64()?.unwrap_or(0) <= 10)
    /// }
    /// ```
    pub fn insert(
        self,
        key: impl Into<String>,
        value: impl Into<Value>,
        duration: Option<Duration>,
    ) -> Self {
        let mut set = SetCommand::new(value);
        set.check = Some(KeyCheck::OnlyIfVacant);
        self.with(key, set.expiring_in(duration))
    }

    /// Reads `key`.
    pub fn get(self, key: impl Into<String>) -> Self {
        self.with(key, Command::Get { delete: false })
    }

    /// Adds to the number under `key`, saturating.
    pub fn increment(self, key: impl Into<String>, amount: impl Into<Numeric>) -> Self {
        let (amount, saturating) = (amount.into(), true);
        self.with(key, Command::Increment { amount, saturating })
    }

    /// Subtracts from the number under `key`, saturating.
    pub fn decrement(self, key: impl Into<String>, amount: impl Into<Numeric>) -> Self {
        let (amount, saturating) = (amount.into(), true);
        self.with(key, Command::Decrement { amount, saturating })
    }

    /// Deletes `key`.
    pub fn delete(self, key: impl Into<String>) -> Self {
        self.with(key, Command::Delete)
    }
}
