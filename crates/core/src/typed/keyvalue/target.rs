//! The address of a key-value command (connection, namespace and key), which the builders for get, set and increment
//! share.

use bonsaidb_macros::twin;

use crate::Result;
use crate::request::keyvalue::{Command, KeyOperation, KeyStatus, KeyTransaction, Output, Value};
#[cfg(feature = "async")]
use crate::typed::keyvalue::AsyncKeyValue;
use crate::typed::keyvalue::KeyValue;

/// A key of a connection.
pub(super) struct Target<'a, K> {
    kv: &'a K,
    namespace: Option<String>,
    key: String,
}

impl<'a, K> Target<'a, K> {
    pub fn new(kv: &'a K, namespace: Option<&str>, key: impl Into<String>) -> Self {
        Self {
            kv,
            namespace: namespace.map(str::to_owned),
            key: key.into(),
        }
    }

    /// Moves the target out from behind a reference.
    #[cfg(feature = "async")]
    pub fn take(&mut self) -> Self {
        Self {
            kv: self.kv,
            namespace: self.namespace.take(),
            key: std::mem::take(&mut self.key),
        }
    }
}

#[twin(methods, optional)]
impl<K> Target<'_, K> {
    pub async fn execute_async(self, command: Command) -> Result<Output>
    where
        K: AsyncKeyValue,
    {
        let operation = KeyOperation {
            namespace: self.namespace,
            key: self.key,
            command,
        };
        self.kv.execute_key_operation(operation).await
    }

    /// Executes `command` if the key has the value `expected`.
    pub async fn execute_if_async(self, expected: Value, command: Command) -> Result<Output>
    where
        K: AsyncKeyValue,
    {
        let mut transaction = KeyTransaction::new();
        transaction.namespace = self.namespace;
        let transaction = transaction.only_if(&self.key, Some(expected));
        let transaction = transaction.with(self.key, command);
        let outputs = self.kv.execute_key_transaction(transaction).await?;
        let output = outputs.and_then(|mut outputs| outputs.pop());
        Ok(output.unwrap_or(Output::Status(KeyStatus::NotChanged)))
    }
}
