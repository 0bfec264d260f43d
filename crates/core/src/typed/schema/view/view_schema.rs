//! The `ViewSchema` trait: a view's update policy, version and other index settings.

use crate::catalog::ViewKind;
use crate::catalog::declared_index::Declaration;
use crate::typed::schema::view::{SerializedView, ViewUpdatePolicy};
use crate::value::key::Key;

/// The index settings of a view, often implemented by the view itself. The derive takes the [policy](ViewUpdatePolicy)
/// and the version:
///
/// ```
/// use bonsaidb_core::schema::view::ViewUpdatePolicy;
/// use bonsaidb_core::schema::{View, ViewSchema};
/// # use bonsaidb_core::document::{CollectionDocument, Emit};
/// # use bonsaidb_core::schema::{Collection, CollectionMapReduce, ViewMapResult};
/// # use serde::{Deserialize, Serialize};
/// # #[derive(Debug, Serialize, Deserialize, Collection)]
/// # #[collection(name = "users", views = [UsersByName])]
/// # struct User { name: String }
///
/// #[derive(Debug, Clone, View, ViewSchema)]
/// #[view(collection = User, key = String, name = "by-name")]
/// #[view_schema(policy = Unique, version = 2)]
/// struct UsersByName;
///
/// # impl CollectionMapReduce for UsersByName {
/// #     fn map<'doc>(&self, user: CollectionDocument<User>) -> ViewMapResult<'doc, Self> {
/// #         user.header.emit_key(user.contents.name)
/// #     }
/// # }
/// assert_eq!(UsersByName.update_policy(), ViewUpdatePolicy::Unique);
/// assert_eq!(UsersByName.version(), 2);
/// ```
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no index settings",
    label = "no `ViewSchema`",
    note = "derive it beside `View`: `#[derive(Clone, View, ViewSchema)]`"
)]
pub trait ViewSchema: Send + Sync + 'static {
    /// The view.
    type View: SerializedView;
    /// A key of the view that may borrow from the document, with the same encoding; such as
    /// `Cow<'doc, str>` for `String`.
    type MappedKey<'doc>: Key<'doc>;

    /// Returns the update policy.
    fn update_policy(&self) -> ViewUpdatePolicy {
        ViewUpdatePolicy::default()
    }

    /// Returns the version of the map and reduce functions, and of the type of the values. When it changes, the
    /// index is rebuilt.
    ///
    /// A changed key type or value format is detected, and rebuilds the index without a new version. A changed value
    /// type is not detected: stored values that do not decode fail the query, and the others are used as they are.
    fn version(&self) -> u64 {
        0
    }

    /// Returns the kind of the view's functions.
    #[doc(hidden)]
    fn kind(&self) -> ViewKind {
        ViewKind::Custom
    }

    /// Returns the arguments of an `#[index(..)]`.
    #[doc(hidden)]
    fn index_declaration(&self) -> Option<&'static Declaration> {
        None
    }

    /// Returns whether a key that a document emits several times counts once, as for `each(..)` of an index.
    #[doc(hidden)]
    fn has_distinct_keys(&self) -> bool {
        false
    }

    /// Returns whether the results of `reduce` may depend slightly on the grouping, as with sketches and digests. This
    /// disables the check of its [law](crate::schema::MapReduce). In a sharded database, results must also be
    /// independent of the order of mappings.
    fn is_approximate(&self) -> bool {
        false
    }
}
