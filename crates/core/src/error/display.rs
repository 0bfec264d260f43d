//! Formatting of ids, documents and damage reports in error messages.

use std::fmt::{self, Display};

use crate::support::hex;
use crate::value::document::{DocumentId, Header};
use crate::value::names::CollectionName;

/// The id of a document: a number if it was assigned, text if it is text, a UUID if it has 16 bytes, else its bytes.
pub struct Id<'a>(pub &'a DocumentId);

impl Display for Id<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Ok(text) = str::from_utf8(self.0)
            && !text.contains(char::is_control)
        {
            return write!(f, "`{text}`");
        }
        if self.0.len() == 16 {
            let parts = [0..4, 4..6, 6..8, 8..10, 10..16].map(|part| hex::encode(&self.0[part]));
            return write!(f, "`{}`", parts.join("-"));
        }
        match <[u8; 8]>::try_from(&self.0[..]) {
            Ok(bytes @ [0, ..]) => Display::fmt(&u64::from_be_bytes(bytes), f),
            _ => write!(f, "`{}`", self.0),
        }
    }
}

/// A document and its collection.
pub struct Document<'a>(pub &'a CollectionName, pub &'a DocumentId);

impl Display for Document<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "document {} of `{}`", Id(self.1), self.0)
    }
}

/// Returns the message for an outdated revision or a taken id. The revision is blank if the caller cannot read the document.
pub fn conflict(collection: &CollectionName, stored: &Header) -> String {
    let document = Document(collection, &stored.id);
    if stored.revision.sha256 == [0; 32] {
        return format!(
            "conflict on {document}: the id belongs to a document that you cannot read, or others \
             still refer to it, as during a cascade in the background: insert with another id"
        );
    }
    format!(
        "conflict on {document} (stored revision {}): read it again and retry the update, or \
         insert with another id",
        stored.revision.id
    )
}

/// Returns the message for a document with corrupt contents.
pub fn damaged(collection: &CollectionName, id: &DocumentId) -> String {
    let document = Document(collection, id);
    format!("{document} is damaged: overwrite it, or restore the folder from a backup")
}

/// The remedy for a damaged page, which cannot be overwritten.
const REMEDY: &str = "restore the folder from a backup, or salvage the other documents \
                      (`recover_database`, with the feature `maintenance`)";

/// Returns the message for a damaged document that cannot be overwritten.
pub fn damaged_unwritable(collection: &CollectionName, id: &DocumentId) -> String {
    let document = Document(collection, id);
    format!("{document} is damaged: {REMEDY}")
}

/// Returns the message for a range of damaged documents, given the ids of its neighbors where known.
pub fn lost(collection: &CollectionName, neighbors: [Option<&DocumentId>; 2]) -> String {
    let range = match neighbors.map(|id| id.map(Id)) {
        [Some(after), Some(before)] => format!(" between {after} and {before}"),
        [Some(after), None] => format!(" after {after}"),
        [None, Some(before)] => format!(" before {before}"),
        [None, None] => String::new(),
    };
    format!("documents of `{collection}`{range} are damaged: {REMEDY}")
}

/// Returns the message for a document that cannot be deserialized.
pub fn unreadable(collection: &CollectionName, id: &DocumentId) -> String {
    let document = Document(collection, id);
    format!("{document} cannot be deserialized")
}
