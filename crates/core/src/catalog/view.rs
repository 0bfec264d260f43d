//! The `View` trait: the collection, key type and value type of an index.

use crate::catalog::Collection;
use crate::catalog::reductions::Shape;
use crate::value::key::Key;
use crate::value::names::{Name, ViewName};
use crate::{Error, Result};

/// An index over the documents of a collection: keys, and a value for each.
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// use bonsaidb_core::connection::Connection;
/// use bonsaidb_core::document::{CollectionDocument, Emit};
/// use bonsaidb_core::schema::{
///     Collection, CollectionMapReduce, ReduceResult, SerializedCollection, SerializedView, View,
///     ViewMapResult, ViewMappedValue, ViewSchema,
/// };
/// use bonsaidb_local::Database;
/// use bonsaidb_local::config::{Builder, StorageConfiguration};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Debug, Serialize, Deserialize, Collection)]
/// #[collection(name = "posts", views = [PostsByCategory])]
/// struct Post {
///     title: String,
///     category: Option<String>,
/// }
///
/// /// The number of posts in each category.
/// #[derive(Debug, Clone, View, ViewSchema)]
/// #[view(collection = Post, key = Option<String>, value = u32, name = "by-category")]
/// struct PostsByCategory;
///
/// impl CollectionMapReduce for PostsByCategory {
///     fn map<'doc>(&self, post: CollectionDocument<Post>) -> ViewMapResult<'doc, Self> {
///         post.header.emit_key_and_value(post.contents.category, 1)
///     }
///
///     fn reduce(
///         &self,
///         mappings: &[ViewMappedValue<'_, Self>],
///         _rereduce: bool,
///     ) -> ReduceResult<Self::View> {
///         Ok(mappings.iter().map(|mapping| mapping.value).sum())
///     }
/// }
///
/// let db = Database::open::<Post>(StorageConfiguration::new(folder.path()))?;
/// for (title, category) in [("On mosses", "moss"), ("On ferns", "fern"), ("More moss", "moss")] {
///     Post { title: title.to_owned(), category: Some(category.to_owned()) }.push_into(&db)?;
/// }
/// Post { title: "Untitled".to_owned(), category: None }.push_into(&db)?;
///
/// let moss = Some("moss".to_owned());
/// for post in &PostsByCategory::entries(&db).with_key(&moss).query_with_collection_docs()? {
///     println!("{}", post.document.contents.title);
/// }
/// assert_eq!(db.view::<PostsByCategory>().with_key(&moss).reduce()?, 2);
/// for category in db.view::<PostsByCategory>().reduce_grouped()? {
///     println!("{:?}: {} posts", category.key, category.value);
/// }
/// # Ok(())
/// # }
/// ```
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a view",
    label = "not a view",
    note = "derive it: `#[derive(Clone, View, ViewSchema)]` and `#[view(collection = .., key = \
            .., value = ..)]`"
)]
pub trait View: Sized + Send + Sync + 'static {
    /// The collection whose documents are mapped.
    type Collection: Collection;
    /// The key by which mappings are sorted and queried.
    type Key: for<'k> Key<'k> + PartialEq + 'static;
    /// The value of a mapping, and the result of a reduce.
    type Value: Send + Sync;

    /// Returns the name, unique within the collection.
    fn name(&self) -> Name;

    /// Returns the name together with the collection's.
    fn view_name(&self) -> ViewName {
        ViewName {
            collection: Self::Collection::collection_name(),
            name: self.name(),
        }
    }

    /// The fallback for a view without a `reduce` function. The derive's flag `reduce` implements it for values that
    /// are a [`Reduction`](crate::schema::reductions::Reduction).
    ///
    /// # Errors
    ///
    /// [`Error::ReduceUnimplemented`] unless implemented.
    #[allow(unused_variables)]
    fn reduce_values<'a>(values: impl Iterator<Item = &'a Self::Value>) -> Result<Self::Value>
    where
        Self::Value: 'a,
    {
        Err(Error::ReduceUnimplemented)
    }

    /// Returns the shape of the values, for tools. The derive's flag `reduce` takes it from the
    /// [`Reduction`](crate::schema::reductions::Reduction).
    #[must_use]
    fn value_shape() -> Shape {
        Shape::Plain
    }
}

/// The kind of a view's functions, which permits optimizations.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ViewKind {
    /// Hand-written functions.
    Custom,
    /// An `#[index(..)]`, which is mostly read with its documents.
    Index,
    /// An index in which every entry has the value `Count::ONE`.
    CountingIndex,
}
