//! `Duplicate`: the fields and the value that the message of a unique key violation names.
//!
//! BonsaiDb 0.5 prescribes the fields of that error, and none has room for these. So the private part of the view's `Name` carries them.

use serde::{Deserialize, Serialize};

/// A key that two documents have in a unique view.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Duplicate {
    /// The fields of an `#[index]`, as in `team, title`. Empty for a hand-written view.
    pub fields: String,
    /// The key as text, as in `team = 1, title = "a"`. `None` if it is hidden, or cannot be decoded.
    pub key: Option<String>,
    /// Whether the writer has sent the key itself, and so may see it without reading a document.
    pub is_input: bool,
    /// The documents that have it.
    pub holders: KeyHolders,
}

/// The two documents of a [`Duplicate`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyHolders {
    /// A write gives one the key that the other has already.
    WrittenAndStored,
    /// One write gives both the key.
    BothWritten,
    /// Both had the key before the view existed.
    BothStored,
}
