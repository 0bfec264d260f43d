//! Query options: the sort order, and whether a query waits for a lazily updated index to catch up.

use serde::{Deserialize, Serialize};

/// The order of results, by encoded key.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum Sort {
    /// Smallest first.
    Ascending,
    /// Greatest first.
    Descending,
}

/// The staleness that a query allows for a lazy view. Eager and unique views are always current.
///
/// With every policy, mappings and documents in one result are consistent: each document is the revision that emitted
/// its mapping. If the index is stale, so is the document.
///
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// use bonsaidb_core::connection::{AccessPolicy, Connection};
/// # use bonsaidb_core::define_basic_mapped_view;
/// # use bonsaidb_core::document::{CollectionDocument, Emit};
/// # use bonsaidb_core::schema::{Collection, SerializedCollection};
/// # use bonsaidb_local::Database;
/// # use bonsaidb_local::config::{Builder, StorageConfiguration};
/// # use serde::{Deserialize, Serialize};
/// # #[derive(Debug, Serialize, Deserialize, Collection)]
/// # #[collection(name = "shapes", views = [BySides])]
/// # pub struct Shape { sides: u32 }
/// # define_basic_mapped_view!(
/// #     BySides, Shape, 0, "by-sides", u32,
/// #     |shape: CollectionDocument<Shape>| { shape.header.emit_key(shape.contents.sides) }
/// # );
///
/// let db = Database::open::<Shape>(StorageConfiguration::new(folder.path()))?;
/// Shape { sides: 3 }.push_into(&db)?;
///
/// let view = || db.view::<BySides>();
/// assert_eq!(view().with_access_policy(AccessPolicy::NoUpdate).query()?.len(), 0);
/// assert_eq!(view().query()?.len(), 1); // `UpdateBefore`
/// assert_eq!(view().with_access_policy(AccessPolicy::NoUpdate).query()?.len(), 1);
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum AccessPolicy {
    /// Updates the index, then reads it.
    UpdateBefore,
    /// Reads the index as it is, then updates it in the background.
    ///
    /// If the index is stale, a query with documents reads the last snapshot in which index and documents were
    /// consistent. It updates the index first if there is no such snapshot: nothing was indexed since the database was
    /// opened, or more than about 10,000 documents have changed since.
    UpdateAfter,
    /// Reads the index as it is, and never updates it.
    ///
    /// If the index is stale, a query with documents reads the last consistent snapshot, as with
    /// [`UpdateAfter`](Self::UpdateAfter). Without one, it omits documents that have changed since they were indexed.
    NoUpdate,
}
