//! Field updates as serializable values, which run where the data is.

use std::ops::BitAnd;

use serde::{Deserialize, Serialize};

use super::{Literal, Path, limits};

/// Changes to a document, which are applied in order. `&` joins two updates.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Update {
    /// At most [`CHANGES_MAX`](super::CHANGES_MAX) changes.
    #[serde(deserialize_with = "limits::list")]
    pub changes: Vec<UpdateStep>,
}

/// One step of an [`Update`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum UpdateStep {
    /// An edit of the value at a path.
    Field(#[serde(deserialize_with = "limits::list")] Path, Edit),
    /// A JSON merge patch (RFC 7396). The program that has the data needs the feature `json`.
    MergePatch(String),
}

/// An operation on one value.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Edit {
    /// Replaces the value, or inserts the entry of a map.
    Set(Literal),
    /// Adds to a number. `None` and a missing entry count as 0. Overflow is an error.
    Increment(Literal),
    /// Subtracts from a number, likewise.
    Decrement(Literal),
    /// Appends an element to a list, or inserts it into a set.
    Push(Literal),
    /// Removes all equal elements from a list or set.
    Remove(Literal),
    /// Removes the entry of a map, or sets an option to `None`.
    Unset,
    /// Replaces the value by the one at this path, as it was before the whole update.
    Assign(#[serde(deserialize_with = "limits::list")] Path),
}

impl Update {
    /// Iterates over the values that it assigns.
    pub fn inputs(&self) -> impl Iterator<Item = &Path> {
        self.changes.iter().filter_map(|change| match change {
            UpdateStep::Field(_, Edit::Assign(input)) => Some(input),
            _ => None,
        })
    }

    /// Returns the update of one field.
    pub fn field(path: Path, edit: Edit) -> Self {
        Self {
            changes: vec![UpdateStep::Field(path, edit)],
        }
    }
}

impl BitAnd for Update {
    type Output = Self;

    fn bitand(mut self, mut next: Self) -> Self {
        self.changes.append(&mut next.changes);
        self
    }
}
