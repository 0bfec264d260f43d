//! `Edited`: one decoded document, serialized before and after an edit. The difference of the two is what the edit has changed.

/// The result of an edit, which [`Keeper::update`](crate::catalog::keep::Keeper::update) applies to the stored contents.
#[derive(Clone, Debug)]
pub struct Edited {
    /// The contents before the edit.
    pub before: Before,
    /// The contents after it, in the current version of the type.
    pub after: Vec<u8>,
    /// Whether the edit may have rebuilt a map or a set, and so in another order.
    pub may_reorder: bool,
}

/// The contents before an edit, as the type writes them.
#[derive(Clone, Debug)]
pub enum Before {
    /// The type knows all of the stored contents, and the edit has changed them.
    Stored,
    /// These bytes.
    Written(Vec<u8>),
    /// The edit did not serialize them.
    Unknown,
}

impl Edited {
    /// Returns the result of a function that decodes, edits and serializes a document.
    pub const fn to(after: Vec<u8>) -> Self {
        Self {
            before: Before::Unknown,
            after,
            may_reorder: true,
        }
    }
}
