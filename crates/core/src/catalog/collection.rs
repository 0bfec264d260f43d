//! The `Collection` trait, which defines a set of documents: its name, primary key type, views and encryption key.

use crate::Result;
use crate::catalog::{JsonDocuments, Schematic};
use crate::expr::evaluate::Edited;
use crate::value::document::{DocumentId, KeyId};
use crate::value::key::Key;
use crate::value::names::CollectionName;

/// A namespace of documents, each under a primary key.
///
/// Derive it, and get and store values through
/// [`SerializedCollection`](crate::schema::SerializedCollection):
///
/// ```
/// use bonsaidb_core::schema::Collection;
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Serialize, Deserialize, Collection)]
/// #[collection(name = "shapes")]
/// struct Shape {
///     sides: u32,
/// }
/// ```
/// # Primary keys
///
/// Documents are numbered by `u64` unless the derive sets `primary_key`. A key that is part of the document itself is a
/// *natural id*:
///
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// # use bonsaidb_core::schema::{Collection, SerializedCollection};
/// # use bonsaidb_local::Database;
/// # use bonsaidb_local::config::{Builder, StorageConfiguration};
/// # use serde::{Deserialize, Serialize};
/// #[derive(Serialize, Deserialize, Collection)]
/// #[collection(name = "countries", primary_key = String)]
/// struct Country {
///     #[natural_id]
///     code: String,
///     name: String,
/// }
///
/// let db = Database::open::<Country>(StorageConfiguration::new(folder.path()))?;
/// let name = "Iceland".to_owned();
/// Country { code: "IS".to_owned(), name }.push_into(&db)?;
/// let iceland = Country::get("IS", &db)?.expect("stored under its code");
/// assert_eq!(iceland.contents.name, "Iceland");
/// # Ok(())
/// # }
/// ```
///
/// # Formats
///
/// Contents are in the [default format](crate::serialization), Pot,
/// unless the derive names another format of [`transmog`]:
///
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// use std::io::{self, Read, Write};
///
/// use bonsaidb_core::schema::{Collection, SerializedCollection};
/// use bonsaidb_core::transmog::{Format, OwnedDeserializer};
/// # use bonsaidb_local::Database;
/// # use bonsaidb_local::config::{Builder, StorageConfiguration};
///
/// /// Documents can be read without this program.
/// #[derive(Clone, Default)]
/// struct Text;
///
/// impl Format<'_, Poem> for Text {
///     type Error = io::Error;
///
///     fn serialize_into<W: Write>(&self, poem: &Poem, mut writer: W) -> io::Result<()> {
///         writer.write_all(poem.0.as_bytes())
///     }
/// }
///
/// impl OwnedDeserializer<Poem> for Text {
///     fn deserialize_from<R: Read>(&self, reader: R) -> io::Result<Poem> {
///         io::read_to_string(reader).map(Poem)
///     }
/// }
///
/// #[derive(Debug, Collection)]
/// #[collection(name = "poems", serialization = Text)]
/// struct Poem(String);
///
/// let db = Database::open::<Poem>(StorageConfiguration::new(folder.path()))?;
/// let poem = Poem("An old silent pond...".to_owned()).push_into(&db)?;
/// let read = Poem::get(&poem.header.id, &db)?.expect("stored above");
/// assert_eq!(read.contents.0, poem.contents.0);
/// # Ok(())
/// # }
/// ```
///
/// With `serialization = None`, documents are bytes that the program writes and reads itself:
///
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// # use bonsaidb_core::connection::Connection;
/// # use bonsaidb_core::schema::Collection;
/// # use bonsaidb_local::Database;
/// # use bonsaidb_local::config::{Builder, StorageConfiguration};
/// #[derive(Collection)]
/// #[collection(name = "pages", serialization = None)]
/// struct Page;
///
/// let db = Database::open::<Page>(StorageConfiguration::new(folder.path()))?;
/// let header = db.collection::<Page>().push_bytes(b"<html></html>".to_vec())?;
/// let page = db.collection::<Page>().get(&header.id)?.expect("stored above");
/// assert_eq!(&*page.contents, b"<html></html>");
/// # Ok(())
/// # }
/// ```
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a collection",
    label = "not a collection",
    note = "derive it: `#[derive(Collection, Serialize, Deserialize)]` and `#[collection(name = \
            \"..\")]`"
)]
pub trait Collection: Send + Sync {
    /// The type of document ids. An encoded id has at most
    /// [`DocumentId::MAX_LENGTH`](crate::document::DocumentId::MAX_LENGTH) bytes.
    type PrimaryKey: for<'k> Key<'k> + Eq + Ord;

    /// Returns the name, unique within a schema.
    fn collection_name() -> CollectionName;

    /// Defines the views on the documents.
    ///
    /// # Errors
    ///
    /// [`Error::ViewAlreadyRegistered`](crate::Error::ViewAlreadyRegistered).
    fn define_views(schema: &mut Schematic) -> Result<()>;

    /// Returns the function that makes the id of each pushed document, as the derive's `id = uuid_v7` does. Without one,
    /// an id is the [successor](Key::next_value) of the greatest one so far.
    ///
    /// The database calls it, perhaps several times for one document. A push fails with a conflict if the id is in use.
    fn id_generator() -> Option<fn() -> Self::PrimaryKey> {
        None
    }

    /// Returns the key documents are encrypted with, if they are.
    fn encryption_key() -> Option<KeyId> {
        None
    }

    /// Returns the name of the serialization format, which the database stores for tools. The derive's default is
    /// `pot`.
    fn format_name() -> Option<&'static str> {
        None
    }

    /// Returns the types of the contents and the id, for queries. The derive supplies them.
    #[doc(hidden)]
    fn reflection() -> Option<&'static crate::expr::reflect::Reflection>
    where
        Self: 'static,
    {
        Self::concrete_reflection()
    }

    /// The same for a type without generics. The methods of BonsaiDb 0.5 do not require `'static`.
    #[doc(hidden)]
    fn concrete_reflection() -> Option<&'static crate::expr::reflect::Reflection> {
        None
    }

    /// Returns the JSON codec. The derive supplies one if the contents implement serde's traits.
    #[doc(hidden)]
    fn json_documents() -> Option<JsonDocuments> {
        None
    }

    /// Returns the JSON Schema of the contents. The derive supplies it if there is one.
    #[cfg(feature = "schemars")]
    #[doc(hidden)]
    fn contents_schema() -> Option<crate::catalog::Describe> {
        None
    }

    /// Whether the derive declares a validator, which can change the contents of a write.
    #[cfg(feature = "access")]
    #[doc(hidden)]
    const HAS_VALIDATOR: bool = false;

    /// Returns the function that decodes contents. The derive supplies it where there is a natural id, or no reflection.
    #[doc(hidden)]
    fn decoder() -> Option<Decode> {
        None
    }

    /// Writes the field with `#[generated_id]`, if the derive declares one.
    #[doc(hidden)]
    const WRITE_GENERATED_ID: Option<WriteId> = None;

    /// Returns whether the derive declares a natural id.
    #[doc(hidden)]
    fn has_natural_id() -> bool {
        false
    }

    /// Returns the version of the documents' type: 1, and 1 more for each
    /// [previous](crate::schema::versions) one. When it changes, the views are rebuilt.
    fn version() -> u16 {
        1
    }
}

/// A collection whose values are its own documents, in the [default format](crate::serialization).
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a collection of serialized documents",
    label = "neither `DefaultSerialization` nor `SerializedCollection`",
    note = "derive both: `#[derive(Collection, Serialize, Deserialize)]` and `#[collection(name = \
            \"..\")]`",
    note = "with `serialization = None`, implement `SerializedCollection`"
)]
pub trait DefaultSerialization: Collection {
    /// Borrows the field with `#[generated_id]`, if the derive declares one.
    #[doc(hidden)]
    const GENERATED_ID_FIELD: Option<BorrowId<Self, Self::PrimaryKey>> = None;

    /// Returns the primary key contained in this value, if any.
    fn natural_id(&self) -> Option<Self::PrimaryKey> {
        None
    }
}

/// Decodes contents as the type of a collection, and returns their natural id if they have one.
pub type Decode = fn(&[u8]) -> Result<Option<DocumentId>>;

/// Borrows the field with `#[generated_id]`.
pub type BorrowId<Contents, PrimaryKey> = fn(&mut Contents) -> &mut PrimaryKey;

/// Returns the edit that puts an id into the field with `#[generated_id]` of contents, unless the field has it.
pub type WriteId = fn(&DocumentId, &[u8]) -> Result<Option<Edited>>;

/// Returns the JSON Schema of a type, or a reference to its definition in the generator.
#[cfg(feature = "schemars")]
pub type Describe = fn(&mut schemars::SchemaGenerator) -> schemars::Schema;
