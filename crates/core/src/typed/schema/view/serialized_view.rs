//! `SerializedView`: the serialization format of a view's values.

use serde::Serialize;
use serde::de::DeserializeOwned;
use transmog::{Format, OwnedDeserializer};

use crate::typed::connection;
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::Connection;
use crate::typed::schema::view::View;
use crate::value::serialization::DefaultFormat;
use crate::{Error, Result};

/// A view whose values can be stored.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a view",
    label = "not a view with serialized values",
    note = "derive it: `#[derive(Clone, View, ViewSchema)]` and `#[view(collection = .., key = \
            .., value = ..)]`"
)]
#[bonsaidb_macros::twin(methods, optional)]
pub trait SerializedView: View {
    /// The serialization format of values. Keys use the key encoding.
    type Format: OwnedDeserializer<Self::Value>;

    /// Returns the format.
    fn format() -> Self::Format;

    /// Deserializes a value.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `serialization`.
    fn deserialize(data: &[u8]) -> Result<Self::Value> {
        Self::format()
            .deserialize_owned(data)
            .map_err(Error::serialization)
    }

    /// Serializes a value.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `serialization`.
    fn serialize(item: &Self::Value) -> Result<Vec<u8>> {
        Self::format().serialize(item).map_err(Error::serialization)
    }

    /// Returns the builder for queries, as [`Connection::view`] does.
    fn entries_async<Database: AsyncConnection>(
        database: &Database,
    ) -> connection::AsyncView<'_, Database, Self, Self::Key> {
        database.view::<Self>()
    }
}

/// Stores values in the [default format](crate::serialization).
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a view",
    label = "not a view with serialized values",
    note = "derive it: `#[derive(Clone, View, ViewSchema)]` and `#[view(collection = .., key = \
            .., value = ..)]`"
)]
pub trait DefaultViewSerialization: View {}

impl<T> SerializedView for T
where
    T: DefaultViewSerialization,
    T::Value: Serialize + DeserializeOwned,
{
    type Format = DefaultFormat;

    fn format() -> Self::Format {
        DefaultFormat
    }
}
