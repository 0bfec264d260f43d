//! The traits for a view's `map` and `reduce` functions.

use crate::Result;
use crate::typed::document::{BorrowedDocument, CollectionDocument};
use crate::typed::schema::view::map::{MappedValue, Mappings, ViewMappedValue};
use crate::typed::schema::view::{View, ViewSchema};
use crate::typed::schema::{SerializedCollection, SerializedView};

/// The result of a map function.
pub type ViewMapResult<'doc, V> =
    Result<Mappings<<V as ViewSchema>::MappedKey<'doc>, <<V as ViewSchema>::View as View>::Value>>;

/// The result of a reduce function.
pub type ReduceResult<V> = Result<<V as View>::Value>;

/// The functions of a view over documents as bytes.
///
/// They may read the database, but a query that would wait for an index fails inside them, since it could deadlock.
///
/// # The law of `reduce`
///
/// `reduce` must be associative. With `rereduce = false`, it may be called on any contiguous, in-order grouping of the
/// values of one key; with `rereduce = true`, on any in-order grouping of earlier results. Every grouping must give the
/// same result. A sum obeys this; an average of averages, or the slice length in a rereduce, does not. In a rereduce, a
/// mapping's key is the first key that the earlier result covers, and the result must not depend on it. The number of
/// calls and their groups are unspecified.
///
/// An empty slice with `rereduce = true` requests the result for no matches.
///
/// A function that breaks the law would seem correct while the view is small. So the database reduces a few mappings in
/// several groupings. If the results differ, the view's reduces fail with both in the message. Debug builds check on
/// every reduce; release builds check the first mappings, and before they store partial results. Floating-point
/// rounding and the order of sets and maps are ignored. Mark views such as sketches as
/// [approximate](ViewSchema::is_approximate). See [`CollectionMapReduce`] for a correct average.
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no `map` function",
    label = "neither `CollectionMapReduce` nor `MapReduce`",
    note = "implement `CollectionMapReduce`, or `MapReduce` for a collection that is not \
            serialized"
)]
pub trait MapReduce: ViewSchema {
    /// Returns the mappings of one document.
    ///
    /// # Errors
    ///
    /// Any error fails the query or transaction that updates the view.
    fn map<'doc>(&self, document: &'doc BorrowedDocument<'_>) -> ViewMapResult<'doc, Self>;

    /// Fails if the document does not decode, in which case [`map`](Self::map) is not at fault.
    ///
    /// The indexer calls this when `map` fails for a stored document. It leaves an unreadable document out of the
    /// index, and continues.
    ///
    /// # Errors
    ///
    /// The decoding error. The default accepts every document. A `map` that uses
    /// [`Document::contents`](crate::document::Document::contents) need not override it: those failures are recognized.
    #[allow(unused_variables)]
    fn check_document(&self, document: &BorrowedDocument<'_>) -> Result<()> {
        Ok(())
    }

    /// Returns one value for several mappings, or for several earlier results. See the law above.
    ///
    /// # Errors
    ///
    /// [`Error::ReduceUnimplemented`](crate::Error::ReduceUnimplemented) unless implemented, here or by the [values](View::reduce_values).
    #[allow(unused_variables)]
    fn reduce(
        &self,
        mappings: &[MappedValue<Self::MappedKey<'_>, <Self::View as View>::Value>],
        rereduce: bool,
    ) -> Result<<Self::View as View>::Value> {
        <Self::View as View>::reduce_values(mappings.iter().map(value_of))
    }
}

/// The functions of a view over deserialized documents. See [`MapReduce`] for the law of `reduce`. A reduced value must
/// carry enough state to be reduced again:
///
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// # use bonsaidb_core::connection::Connection;
/// # use bonsaidb_core::document::{CollectionDocument, Emit};
/// # use bonsaidb_core::schema::{
/// #     Collection, CollectionMapReduce, ReduceResult, SerializedCollection, View,
/// #     ViewMapResult, ViewMappedValue, ViewSchema,
/// # };
/// # use bonsaidb_local::Database;
/// # use bonsaidb_local::config::{Builder, StorageConfiguration};
/// # use serde::{Deserialize, Serialize};
/// #[derive(Debug, Serialize, Deserialize, Collection)]
/// #[collection(name = "readings", views = [Temperatures])]
/// struct Reading {
///     station: String,
///     celsius: f64,
/// }
///
/// /// The partial aggregate for the mean of readings.
/// #[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
/// struct Mean {
///     sum: f64,
///     count: u32,
/// }
///
/// #[derive(Debug, Clone, View, ViewSchema)]
/// #[view(collection = Reading, key = String, value = Mean, name = "temperatures")]
/// struct Temperatures;
///
/// impl CollectionMapReduce for Temperatures {
///     fn map<'doc>(&self, reading: CollectionDocument<Reading>) -> ViewMapResult<'doc, Self> {
///         let mean = Mean { sum: reading.contents.celsius, count: 1 };
///         reading.header.emit_key_and_value(reading.contents.station, mean)
///     }
///
///     fn reduce(
///         &self,
///         mappings: &[ViewMappedValue<'_, Self>],
///         _rereduce: bool,
///     ) -> ReduceResult<Self::View> {
///         let mut mean = Mean::default();
///         for mapping in mappings {
///             mean.sum += mapping.value.sum;
///             mean.count += mapping.value.count;
///         }
///         Ok(mean)
///     }
/// }
///
/// let db = Database::open::<Reading>(StorageConfiguration::new(folder.path()))?;
/// for celsius in [-4.0, 2.0, 5.0] {
///     Reading { station: "Davos".to_owned(), celsius }.push_into(&db)?;
/// }
/// let mean = db.view::<Temperatures>().with_key("Davos").reduce()?;
/// assert_eq!(mean.sum / f64::from(mean.count), 1.0);
/// # Ok(())
/// # }
/// ```
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no `map` function",
    label = "neither `CollectionMapReduce` nor `MapReduce`",
    note = "implement `CollectionMapReduce`, or `MapReduce` for a collection that is not \
            serialized"
)]
pub trait CollectionMapReduce: ViewSchema
where
    <Self::View as View>::Collection: SerializedCollection,
{
    /// Returns the mappings of one document.
    ///
    /// # Errors
    ///
    /// Any error fails the query or transaction that updates the view.
    fn map<'doc>(
        &self,
        document: CollectionDocument<<Self::View as View>::Collection>,
    ) -> ViewMapResult<'doc, Self>
    where
        CollectionDocument<<Self::View as View>::Collection>: 'doc;

    /// Returns one value for several mappings, or for several earlier results.
    ///
    /// # Errors
    ///
    /// [`Error::ReduceUnimplemented`](crate::Error::ReduceUnimplemented) unless implemented, here or by the [values](View::reduce_values).
    #[allow(unused_variables)]
    fn reduce(
        &self,
        mappings: &[ViewMappedValue<'_, Self>],
        rereduce: bool,
    ) -> ReduceResult<Self::View> {
        <Self::View as View>::reduce_values(mappings.iter().map(value_of))
    }
}

impl<T> MapReduce for T
where
    T: CollectionMapReduce,
    T::View: SerializedView,
    <T::View as View>::Collection: SerializedCollection,
{
    fn map<'doc>(&self, document: &'doc BorrowedDocument<'_>) -> ViewMapResult<'doc, Self> {
        T::map(self, CollectionDocument::try_from(document)?)
    }

    fn check_document(&self, document: &BorrowedDocument<'_>) -> Result<()> {
        CollectionDocument::<<T::View as View>::Collection>::try_from(document)?;
        Ok(())
    }

    fn reduce(
        &self,
        mappings: &[MappedValue<Self::MappedKey<'_>, <Self::View as View>::Value>],
        rereduce: bool,
    ) -> Result<<Self::View as View>::Value> {
        T::reduce(self, mappings, rereduce)
    }
}

/// Unlike a closure, this lets views with the same types share the code of their reduction.
const fn value_of<K, V>(mapping: &MappedValue<K, V>) -> &V {
    &mapping.value
}
