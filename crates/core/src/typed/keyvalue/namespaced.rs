//! A wrapper around a key-value connection that confines all its operations to one namespace of keys.

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_macros::twin;

use crate::Result;
use crate::request::keyvalue::{AppliedWithKeys, KeyOperation, KeyRange, KeyTransaction, Output};
use crate::request::write::Transaction;
#[cfg(feature = "async")]
use crate::typed::keyvalue::AsyncKeyValue;
use crate::typed::keyvalue::KeyValue;

/// A handle to one namespace, from [`with_key_namespace`](KeyValue::with_key_namespace). Namespaces have separate key
/// spaces.
#[derive(Clone, Debug)]
pub struct Namespaced<'a, K> {
    kv: &'a K,
    /// All names, outermost first, joined by NUL. An empty name is no namespace.
    namespace: Option<String>,
}

impl<'a, K> Namespaced<'a, K> {
    pub(super) fn new(kv: &'a K, outer: Option<&str>, inner: &str) -> Self {
        let outer = outer.filter(|name| !name.is_empty());
        let namespace = match (outer, inner) {
            (outer, "") => outer.map(str::to_owned),
            (None, inner) => Some(inner.to_owned()),
            (Some(outer), inner) => Some([outer, inner].join("\0")),
        };
        Self { kv, namespace }
    }
}

#[twin(optional)]
#[async_trait]
impl<K: AsyncKeyValue> AsyncKeyValue for Namespaced<'_, K> {
    async fn execute_key_operation(&self, op: KeyOperation) -> Result<Output> {
        self.kv.execute_key_operation(op).await
    }

    async fn execute_key_transaction(
        &self,
        transaction: KeyTransaction,
    ) -> Result<Option<Vec<Output>>> {
        self.kv.execute_key_transaction(transaction).await
    }

    async fn apply_transaction_with_keys(
        &self,
        transaction: Transaction,
        keys: KeyTransaction,
    ) -> Result<Option<AppliedWithKeys>> {
        self.kv.apply_transaction_with_keys(transaction, keys).await
    }

    async fn list_keys_in(&self, range: KeyRange) -> Result<Vec<String>> {
        self.kv.list_keys_in(range).await
    }

    fn key_namespace(&self) -> Option<&'_ str> {
        self.namespace.as_deref()
    }
}
