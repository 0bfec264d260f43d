//! A hook that converts a collection's documents while a backup of BonsaiDb 0.5 is restored. `bonsaidb-files` uses it,
//! because its stored format has changed since that release.

use crate::Result;
use crate::value::document::DocumentId;
use crate::value::names::CollectionName;

/// A document in the present layout: its collection, id and contents.
pub type Upgraded = (CollectionName, DocumentId, Vec<u8>);

/// Begins an upgrade.
pub type BeginUpgrade = fn() -> Box<dyn Upgrade>;

/// The upgrade of some collections of one database.
pub trait Upgrade {
    /// Returns the names that the collections have in the backup, in the order in which they are read. Their ids are unsigned integers.
    fn sources(&self) -> Vec<CollectionName>;

    /// Converts one document. The documents of a source arrive in id order.
    ///
    /// # Errors
    ///
    /// Fails if it is not a valid document of the source.
    fn document(
        &mut self,
        source: &CollectionName,
        id: DocumentId,
        contents: Vec<u8>,
    ) -> Result<Vec<Upgraded>>;

    /// Returns the documents that are derived from all others.
    fn finish(self: Box<Self>) -> Vec<Upgraded> {
        Vec::new()
    }
}
