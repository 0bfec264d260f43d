//! From contents to stored bytes, and back: what is done to them is told here, and nowhere else.
//!
//! [`packed`](super::packed) keeps what [`encode`](Packing::encode) says in the form of a document, and
//! [`contents`](super::contents) in that of each piece of long ones. [`decode`](Packing::decode) goes by it, whatever the
//! configuration says by then.

use std::borrow::Cow;

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::shown;
use bonsaidb_store::{Scope, Snapshot, TableId};

use super::field_names::FieldNames;
use crate::compression::Compression;
use crate::tables::{ABSENT, contents_name};
use crate::{Error, compression};

/// A bit of a form: the bytes are compressed.
const COMPRESSED: u8 = 4;

/// What a form says of bytes that are stored as they are.
pub(super) const PLAIN: u8 = 0;

/// How the documents of a collection are stored. Made when the database is opened.
#[derive(Debug)]
pub struct Packing {
    /// The table of [long contents](super::contents).
    pub overflow: TableId,
    /// What is done to new ones.
    pub compression: Option<Compression>,
    pub names: FieldNames,
}

impl Packing {
    /// For reading the documents of a collection without its schema.
    pub fn to_read(snapshot: &Snapshot, collection: &CollectionName) -> Self {
        let overflow = snapshot.find_table(&contents_name(collection), Scope::Replicated);
        Self {
            overflow: overflow.unwrap_or(ABSENT),
            compression: None,
            names: FieldNames::new(collection, |name| {
                snapshot.find_table(name, Scope::Replicated)
            }),
        }
    }

    /// Returns what is stored of contents or a piece of them, and the bits of the form that say how.
    pub(super) fn encode<'b>(&self, bytes: &'b [u8]) -> (u8, Cow<'b, [u8]>) {
        match self.compression.and_then(|how| how.compress(bytes)) {
            Some(block) => (COMPRESSED, Cow::Owned(block)),
            None => (PLAIN, Cow::Borrowed(bytes)),
        }
    }

    /// Appends the contents, or the piece of them, that [`encode`](Self::encode) has stored; they have `length` bytes. `id` is
    /// that of the document.
    #[allow(clippy::unused_self)]
    pub(super) fn decode(
        &self,
        encoding: u8,
        stored: &[u8],
        length: usize,
        id: &[u8],
        contents: &mut Vec<u8>,
    ) -> Result<(), Error> {
        match encoding {
            PLAIN if stored.len() == length => contents.extend_from_slice(stored),
            COMPRESSED => compression::decompress(stored, length, contents, || name(id))?,
            _ => return Err(damaged(id)),
        }
        Ok(())
    }
}

/// What errors call a document.
fn name(id: &[u8]) -> String {
    let id = DocumentId::try_from(id).map_or_else(
        |_| "of an impossible id".to_owned(),
        |id| shown::Id(&id).to_string(),
    );
    format!("document {id}")
}

#[cold]
pub(super) fn damaged(id: &[u8]) -> Error {
    Error::damaged(name(id))
}
