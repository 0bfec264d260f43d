//! `Transaction`: an atomic batch of document operations.

use arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};

use crate::request::write::Operation;
use crate::value::document::{DocumentId, Header};
use crate::value::names::CollectionName;

/// Operations on any collections of one database, executed atomically and in order.
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// use bonsaidb_core::Error;
/// use bonsaidb_core::schema::{Collection, SerializedCollection};
/// use bonsaidb_core::transaction::Transaction;
/// use bonsaidb_local::Database;
/// use bonsaidb_local::config::{Builder, StorageConfiguration};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Debug, Serialize, Deserialize, Collection)]
/// #[collection(name = "accounts")]
/// struct Account {
///     balance: i64,
/// }
///
/// let db = Database::open::<Account>(StorageConfiguration::new(folder.path()))?;
/// let mut from = Account { balance: 100 }.push_into(&db)?;
/// let mut to = Account { balance: 0 }.push_into(&db)?;
///
/// // Both accounts change or neither; and neither if another writer has changed one since.
/// from.contents.balance -= 30;
/// to.contents.balance += 30;
/// let mut transfer = Transaction::new();
/// from.update_in_transaction(&mut transfer)?;
/// to.update_in_transaction(&mut transfer)?;
/// transfer.apply(&db)?;
///
/// // `from` still has the revision from before the transfer.
/// let conflict = from.update(&db).unwrap_err();
/// assert!(matches!(conflict, Error::DocumentConflict(..)));
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[must_use]
pub struct Transaction {
    /// The operations, in the order of their execution.
    pub operations: Vec<Operation>,
}

impl Transaction {
    /// Returns a transaction without operations.
    pub fn new() -> Self {
        Self::default()
    }

    /// Appends `operation`.
    pub fn push(&mut self, operation: Operation) {
        self.operations.push(operation);
    }

    /// Appends `operation` and returns the transaction.
    pub fn with(mut self, operation: Operation) -> Self {
        self.push(operation);
        self
    }

    /// Returns the transaction of one [`Operation::insert`].
    pub fn insert(
        collection: CollectionName,
        id: Option<DocumentId>,
        contents: impl Into<Bytes>,
    ) -> Self {
        Self::from(Operation::insert(collection, id, contents))
    }

    /// Returns the transaction of one [`Operation::update`].
    pub fn update(collection: CollectionName, header: Header, contents: impl Into<Bytes>) -> Self {
        Self::from(Operation::update(collection, header, contents))
    }

    /// Returns the transaction of one [`Operation::overwrite`].
    pub fn overwrite(
        collection: CollectionName,
        id: DocumentId,
        contents: impl Into<Bytes>,
    ) -> Self {
        Self::from(Operation::overwrite(collection, id, contents))
    }

    /// Returns the transaction of one [`Operation::delete`].
    pub fn delete(collection: CollectionName, header: Header) -> Self {
        Self::from(Operation::delete(collection, header))
    }
}

impl From<Operation> for Transaction {
    fn from(operation: Operation) -> Self {
        Self {
            operations: vec![operation],
        }
    }
}
