//! The `Schema` trait: the set of collections in a database.

use crate::Result;
use crate::catalog::{Collection, Schematic};
use crate::value::names::{Qualified, SchemaName};

/// The collections of a database, with their views.
///
/// Every [`Collection`] is a schema of just itself. `()` is the schema without collections.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a schema",
    label = "neither a schema nor a collection",
    note = "derive it: `#[derive(Schema)]` and `#[schema(name = \"..\", collections = [..])]`",
    note = "every collection is a schema of its own"
)]
pub trait Schema: Send + Sync + 'static {
    /// Returns the name, unique within a storage.
    fn schema_name() -> SchemaName;

    /// Defines the collections.
    ///
    /// # Errors
    ///
    /// [`Error::CollectionAlreadyDefined`](crate::Error::CollectionAlreadyDefined), [`Error::ViewAlreadyRegistered`](crate::Error::ViewAlreadyRegistered).
    fn define_collections(schema: &mut Schematic) -> Result<()>;

    /// Returns the definition.
    ///
    /// # Errors
    ///
    /// The errors of [`define_collections`](Self::define_collections).
    fn schematic() -> Result<Schematic> {
        Schematic::from_schema::<Self>()
    }
}

impl Schema for () {
    fn schema_name() -> SchemaName {
        SchemaName::new("", "")
    }

    fn define_collections(_schema: &mut Schematic) -> Result<()> {
        Ok(())
    }
}

impl<T: Collection + 'static> Schema for T {
    fn schema_name() -> SchemaName {
        SchemaName::from(Self::collection_name())
    }

    fn define_collections(schema: &mut Schematic) -> Result<()> {
        schema.define_collection::<Self>()
    }
}
