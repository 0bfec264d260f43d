//! The state common to key-value builders: connection, namespace and key.

use bonsaidb_macros::twin;

use crate::Error;
#[cfg(feature = "async")]
use crate::keyvalue::AsyncKeyValue;
use crate::keyvalue::{
    Command, KeyCondition, KeyOperation, KeyStatus, KeyTransaction, KeyValue, Output, Value,
};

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

    fn operation(self, command: Command) -> KeyOperation {
        KeyOperation {
            namespace: self.namespace,
            key: self.key,
            command,
        }
    }
}

#[twin(methods, optional)]
impl<K> Target<'_, K> {
    pub async fn execute_async(self, command: Command) -> Result<Output, Error>
    where
        K: AsyncKeyValue,
    {
        let kv = self.kv;
        kv.execute_key_operation(self.operation(command)).await
    }

    /// Executes `command` if the key has the value `expected`.
    pub async fn execute_if_async(self, expected: Value, command: Command) -> Result<Output, Error>
    where
        K: AsyncKeyValue,
    {
        let kv = self.kv;
        let operation = self.operation(command);
        let transaction = KeyTransaction {
            namespace: None,
            conditions: vec![KeyCondition {
                namespace: operation.namespace.clone(),
                key: operation.key.clone(),
                value: Some(expected),
            }],
            operations: vec![operation],
        };
        let outputs = kv.execute_key_transaction(transaction).await?;
        let output = outputs.and_then(|mut outputs| outputs.pop());
        Ok(output.unwrap_or(Output::Status(KeyStatus::NotChanged)))
    }
}
