//! The index maintenance policies of views: lazy (updated by queries), eager (updated in each transaction), and unique
//! (eager, with a uniqueness constraint).

use std::fmt::{self, Debug, Display};

use serde::{Deserialize, Serialize};

/// The point at which a view's index is updated. A unique view refuses a second document with the same key, in any
/// transaction:
///
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// use bonsaidb_core::Error;
/// use bonsaidb_core::define_basic_unique_mapped_view;
/// use bonsaidb_core::document::{CollectionDocument, Emit};
/// use bonsaidb_core::schema::{Collection, SerializedCollection};
/// use bonsaidb_local::Database;
/// use bonsaidb_local::config::{Builder, StorageConfiguration};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Debug, Clone, Serialize, Deserialize, Collection)]
/// #[collection(name = "users", views = [UsersByName])]
/// pub struct User {
///     name: String,
/// }
///
/// define_basic_unique_mapped_view!(
///     UsersByName,
///     User,
///     0,
///     "by-name",
///     String,
///     |user: CollectionDocument<User>| { user.header.emit_key(user.contents.name) }
/// );
///
/// let db = Database::open::<User>(StorageConfiguration::new(folder.path()))?;
/// let ana = User { name: "ana".to_owned() };
/// ana.clone().push_into(&db)?;
/// let refused = ana.push_into(&db).unwrap_err();
/// assert_eq!(refused.contents.name, "ana"); // the error returns the value
/// assert!(refused.error.is_unique_key_error::<UsersByName, _>(&db));
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Copy, Clone, Eq, PartialEq, Default, Serialize, Deserialize)]
pub enum ViewUpdatePolicy {
    /// On the next query.
    #[default]
    Lazy,
    /// In the transaction that changes a document.
    Eager,
    /// In the transaction that changes a document; and no two documents may emit the same key.
    ///
    /// If existing documents collide when the view is added, its queries and writes to its collection fail with
    /// [`Error::UniqueKeyViolation`](crate::Error::UniqueKeyViolation), which names two of them. Transactions that only
    /// delete from the collection are still accepted.
    Unique,
}

impl ViewUpdatePolicy {
    /// Returns true if the view is updated in the transaction that changes a document.
    pub const fn is_eager(&self) -> bool {
        matches!(self, Self::Eager | Self::Unique)
    }
}

impl Display for ViewUpdatePolicy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Debug::fmt(self, f)
    }
}
