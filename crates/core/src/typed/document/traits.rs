//! The traits `Document` and `OwnedDocuments`: typed access to serialized documents.

use arc_bytes::serde::CowBytes;
use bonsaidb_collections::IteratorExt;

use crate::Result;
use crate::typed::document::{
    AnyHeader, CollectionDocument, CollectionHeader, DocumentId, HasHeader, Header, OwnedDocument,
};
use crate::typed::schema::{Collection, SerializedCollection};
use crate::value::document::BorrowedDocument;
use crate::value::key::KeyEncoding;

/// A document of the collection `C` as bytes.
pub trait Document<C: Collection>: Sized {
    /// The type that holds the serialized contents.
    type Bytes;

    /// Returns the encoded primary key.
    fn id(&self) -> &DocumentId;

    /// Returns the header.
    fn header(&self) -> AnyHeader<C::PrimaryKey>;

    /// Replaces the header.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `key serialization`.
    fn set_header(&mut self, header: Header) -> Result<()>;

    /// Replaces the header.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `key serialization`, [`Error::DocumentIdTooLong`](crate::Error::DocumentIdTooLong).
    fn set_collection_header(&mut self, header: CollectionHeader<C::PrimaryKey>) -> Result<()> {
        self.set_header(Header::try_from(header)?)
    }

    /// Returns the serialized contents.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `serialization`.
    fn bytes(&self) -> Result<Vec<u8>>;

    /// Deserializes the contents.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `serialization`.
    fn contents(&self) -> Result<C::Contents>
    where
        C: SerializedCollection;

    /// Replaces the contents; the header stays as it is.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `serialization`.
    fn set_contents(&mut self, contents: C::Contents) -> Result<()>
    where
        C: SerializedCollection;
}

/// Implements the traits common to owned and borrowed documents.
macro_rules! document {
    ([$($lifetime:lifetime)?] $document:ty, $bytes:ty) => {
        impl<$($lifetime,)? C: Collection> Document<C> for $document {
            type Bytes = $bytes;

            fn id(&self) -> &DocumentId {
                &self.header.id
            }

            fn header(&self) -> AnyHeader<C::PrimaryKey> {
                AnyHeader::Serialized(self.header.clone())
            }

            fn set_header(&mut self, header: Header) -> Result<()> {
                self.header = header;
                Ok(())
            }

            fn bytes(&self) -> Result<Vec<u8>> {
                Ok(self.contents.to_vec())
            }

            fn contents(&self) -> Result<C::Contents>
            where
                C: SerializedCollection,
            {
                <C as SerializedCollection>::deserialize(&self.contents).map_err(|error| {
                    crate::value::document::decode_failure::record(
                        C::collection_name,
                        &self.header,
                        error
                    )
                })
            }

            fn set_contents(&mut self, contents: C::Contents) -> Result<()>
            where
                C: SerializedCollection,
            {
                self.contents = <C as SerializedCollection>::serialize(&contents)?.into();
                Ok(())
            }
        }

        impl<$($lifetime)?> HasHeader for $document {
            fn header(&self) -> Result<Header> {
                Ok(self.header.clone())
            }
        }

        impl<$($lifetime)?> AsRef<Header> for $document {
            fn as_ref(&self) -> &Header {
                &self.header
            }
        }

        impl<$($lifetime)?> AsMut<Header> for $document {
            fn as_mut(&mut self) -> &mut Header {
                &mut self.header
            }
        }

        impl<$($lifetime)?> AsRef<[u8]> for $document {
            fn as_ref(&self) -> &[u8] {
                &self.contents
            }
        }
    };
}
document!(['a] BorrowedDocument<'a>, CowBytes<'a>);
document!([] OwnedDocument, Vec<u8>);

impl BorrowedDocument<'_> {
    /// Serializes `contents` as a document of `C` of the first revision.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `key serialization` or `serialization`,
    /// [`Error::DocumentIdTooLong`](crate::Error::DocumentIdTooLong).
    pub fn with_contents<C, PrimaryKey>(id: &PrimaryKey, contents: &C::Contents) -> Result<Self>
    where
        C: SerializedCollection,
        PrimaryKey: KeyEncoding<C::PrimaryKey> + ?Sized,
    {
        let contents = <C as SerializedCollection>::serialize(contents)?;
        Ok(Self::new(
            DocumentId::new::<C::PrimaryKey, PrimaryKey>(id)?,
            contents,
        ))
    }
}

/// Several documents of one collection.
pub trait OwnedDocuments {
    /// Deserializes all of them.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `serialization` or `key serialization`.
    fn collection_documents<C: SerializedCollection>(&self) -> Result<Vec<CollectionDocument<C>>>;
}

impl OwnedDocuments for [OwnedDocument] {
    fn collection_documents<C: SerializedCollection>(&self) -> Result<Vec<CollectionDocument<C>>> {
        self.iter()
            .map(CollectionDocument::try_from)
            .try_collect_vec()
    }
}
