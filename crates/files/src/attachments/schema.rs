//! The two collections that hold the attachments of a third: one entry for each file, and its chunks.
//!
//! An entry refers to its document with `on_delete = clear`, and expires when it has none. Chunks refer to their entry with
//! `on_delete = cascade`. So deleting a document writes one row for each attachment, and expiry deletes the chunks in batches.

use std::marker::PhantomData;
use std::time::Duration;

use bonsaidb_core::document::{DocumentId, KeyId};
use bonsaidb_core::internal::catalog::AttachmentDefinition;
use bonsaidb_core::internal::catalog::reference_field::{Declaration, OnDelete};
use bonsaidb_core::key::time::TimestampAsNanoseconds;
use bonsaidb_core::schema::{
    Collection, CollectionName, ExpiryTime, Qualified, Schema, SchemaName, Schematic,
};
use bonsaidb_core::{Error, Result, serialization};
use serde::{Deserialize, Serialize};

use super::{AnyType, Images, MediaTypes};
use crate::layout::UPLOAD_LEASE;

/// The length of every chunk but the last.
pub(super) const CHUNK_BYTES: usize = 64 << 10;

/// Lets each document of `C` have up to `COUNT_MAX` files of up to `BYTES_MAX` bytes, with the [`MediaTypes`] `T`. A schema includes it.
///
/// Attachments are deleted with their document. By HTTP they have its permissions and access rules, and a program uses
/// [`Attached`](super::Attached). They need foreign keys, so the database cannot have shards.
#[derive(Debug)]
pub struct Attachments<
    C,
    const BYTES_MAX: u64 = { 32 << 20 },
    const COUNT_MAX: u32 = 100,
    T = AnyType,
>(PhantomData<fn() -> (C, T)>);

/// [`Attachments`] that must be [`Images`].
pub type Photos<C, const BYTES_MAX: u64 = { 32 << 20 }, const COUNT_MAX: u32 = 100> =
    Attachments<C, BYTES_MAX, COUNT_MAX, Images>;

impl<C: Collection + 'static, const BYTES_MAX: u64, const COUNT_MAX: u32, T: MediaTypes> Schema
    for Attachments<C, BYTES_MAX, COUNT_MAX, T>
{
    fn schema_name() -> SchemaName {
        Entries::<C>::collection_name().into()
    }

    fn define_collections(schema: &mut Schematic) -> Result<()> {
        schema.define_collection::<Entries<C>>()?;
        schema.define_collection::<Chunks<C>>()?;
        schema.define_attachments(AttachmentDefinition {
            documents: C::collection_name(),
            entries: Entries::<C>::collection_name(),
            chunks: Chunks::<C>::collection_name(),
            bytes_max: BYTES_MAX,
            count_max: COUNT_MAX,
            media_types: T::ALLOWED,
        });
        Ok(())
    }
}

/// The stored description of an attachment or an upload. The default is a tombstone.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Entry {
    pub document: Option<DocumentId>,
    pub name: String,
    pub media_type: String,
    pub size: u64,
    pub written_at: TimestampAsNanoseconds,
    pub is_complete: bool,
}

impl Entry {
    pub fn decode(bytes: &[u8]) -> Result<Self> {
        Ok(serialization::from_slice(bytes)?)
    }

    pub fn encode(&self) -> Result<Vec<u8>> {
        Ok(serialization::to_vec(self)?)
    }

    /// Returns the time of its expiry, in nanoseconds since 1970.
    fn expiry(&self) -> Option<i128> {
        match self.document {
            None => Some(0),
            Some(_) if self.is_complete => None,
            Some(_) => Some(self.written_at.unix_nanos()? + UPLOAD_LEASE.as_nanos().cast_signed()),
        }
    }
}

pub(super) fn chunk_id(entry: u64, offset: u64) -> Result<DocumentId> {
    DocumentId::new::<(u64, u64), _>(&(entry, offset / CHUNK_BYTES as u64))
}

/// Returns the id of the entry, and the bytes of the file.
pub(super) fn split_chunk(contents: &[u8]) -> Result<(u64, &[u8])> {
    let (entry, bytes) = contents
        .split_first_chunk()
        .ok_or_else(|| Error::damaged("a chunk of an attachment is too short"))?;
    Ok((u64::from_be_bytes(*entry), bytes))
}

fn with_suffix(collection: &CollectionName, suffix: &str) -> CollectionName {
    let name: &str = collection.name.as_ref();
    CollectionName::new(collection.authority.clone(), format!("{name}-{suffix}"))
}

struct Entries<C>(PhantomData<fn() -> C>);

impl<C: Collection + 'static> Collection for Entries<C> {
    type PrimaryKey = u64;

    fn collection_name() -> CollectionName {
        with_suffix(&C::collection_name(), "attachments")
    }

    fn define_views(schema: &mut Schematic) -> Result<()> {
        let collection = Self::collection_name();
        schema.define_expiry(collection.clone(), "", 1, Duration::ZERO, None, |bytes| {
            Ok(Entry::decode(bytes)?.expiry().map(|time| (time, false)))
        })?;
        let on_delete = OnDelete::Clear(|_, _| Entry::default().encode());
        let reference = Declaration {
            collection,
            field: "document",
            version: 1,
            on_delete,
        };
        // As a list, the field has the ids themselves as its index keys.
        reference.define_plain::<C, Vec<C::PrimaryKey>>(schema, |bytes, _| {
            Ok(Vec::from_iter(
                Entry::decode(bytes)?.document.map(|id| id.to_vec()),
            ))
        })
    }

    fn encryption_key() -> Option<KeyId> {
        C::encryption_key()
    }

    fn format_name() -> Option<&'static str> {
        Some("pot")
    }
}

struct Chunks<C>(PhantomData<fn() -> C>);

impl<C: Collection + 'static> Collection for Chunks<C> {
    type PrimaryKey = (u64, u64);

    fn collection_name() -> CollectionName {
        with_suffix(&C::collection_name(), "attachment-chunks")
    }

    fn define_views(schema: &mut Schematic) -> Result<()> {
        let reference = Declaration {
            collection: Self::collection_name(),
            field: "entry",
            version: 1,
            on_delete: OnDelete::Cascade,
        };
        reference
            .define_plain::<Entries<C>, u64>(schema, |bytes, keys| keys(&split_chunk(bytes)?.0))
    }

    fn encryption_key() -> Option<KeyId> {
        C::encryption_key()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_complete_entry_with_a_document_never_expires() {
        let mut entry = Entry {
            document: Some(DocumentId::from_u64(1)),
            written_at: TimestampAsNanoseconds::now(),
            ..Entry::default()
        };
        assert_eq!(
            entry.expiry(),
            entry
                .written_at
                .unix_nanos()
                .map(|now| now + 600_000_000_000)
        );
        entry.is_complete = true;
        assert_eq!(entry.expiry(), None);
        entry.document = None;
        assert_eq!(entry.expiry(), Some(0));
    }
}
