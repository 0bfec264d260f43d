//! The optional compression of stored document contents, and the flag bits that record it.
//!
//! Each [row](super::packed) and [overflow piece](super::overflow) stores its encoding bits, so decoding does not
//! depend on the configuration.

use std::borrow::Cow;

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::error::display;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::{Scope, Snapshot, TableId};

use super::field_names::FieldNames;
use crate::compression::Compression;
use crate::tables::{overflow_table, replicated_table};
use crate::{Error, Result, compression};

/// The encoding bit of compressed bytes.
const COMPRESSED: u8 = 4;

/// The encoding of verbatim bytes.
pub(crate) const PLAIN: u8 = 0;

/// The codec of one collection's documents.
#[derive(Debug)]
pub struct Packing {
    /// The table of [long contents](super::overflow).
    pub overflow: TableId,
    /// The compression of new documents.
    pub compression: Option<Compression>,
    pub(crate) names: FieldNames,
}

impl Packing {
    /// Returns a codec that reads a collection without its schema.
    pub fn for_reading(snapshot: &Snapshot, collection: &CollectionName) -> Self {
        Self {
            overflow: replicated_table(snapshot, &overflow_table(collection)),
            compression: None,
            names: FieldNames::new(collection, |name| {
                snapshot.find_table(name, Scope::Replicated)
            }),
        }
    }

    /// Encodes contents or one piece, and returns the encoding bits with the bytes.
    pub(super) fn encode<'b>(&self, bytes: &'b [u8]) -> (u8, Cow<'b, [u8]>) {
        match self.compression.and_then(|codec| codec.compress(bytes)) {
            Some(block) => (COMPRESSED, Cow::Owned(block)),
            None => (PLAIN, Cow::Borrowed(bytes)),
        }
    }

    /// Decodes `stored` to `length` bytes, and appends them. `id` is for the error.
    pub(super) fn decode(
        encoding: u8,
        stored: &[u8],
        length: usize,
        id: &[u8],
        contents: &mut Vec<u8>,
    ) -> Result<()> {
        match encoding {
            PLAIN if stored.len() == length => contents.extend_from_slice(stored),
            COMPRESSED => compression::decompress(stored, length, contents, || name(id))?,
            _ => return Err(damaged(id)),
        }
        Ok(())
    }
}

/// Names a document for errors.
fn name(id: &[u8]) -> String {
    let id = DocumentId::try_from(id).map_or_else(
        |_| "of an impossible id".to_owned(),
        |id| display::Id(&id).to_string(),
    );
    format!("document {id}")
}

#[cold]
pub(super) fn damaged(id: &[u8]) -> Error {
    Error::damaged(name(id))
}
