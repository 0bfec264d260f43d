//! The details of a request that was refused because it would destroy or misread the data of a program with other types.

use std::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use crate::error::display;
use crate::value::document::DocumentId;
use crate::value::names::CollectionName;

/// A stored document that the writer's type cannot represent.
///
/// A write cannot keep unknown fields in these cases:
///
/// - It changes an element of a list that has such a field. An element has no identity, so only equal ones keep theirs.
///   A `None` is no loss.
/// - It replaces a variant that its `#[serde(other)]` has captured, or a field that the newer release has renamed.
/// - It changes the variant of a flattened enum, beside a field that may belong to the former variant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewerDocument {
    /// The collection of the document.
    pub collection: CollectionName,
    /// Its id, or `None` if the session may not get it.
    pub id: Option<DocumentId>,
    /// Its [version](crate::schema::versions).
    pub stored_version: u16,
    /// The version of the writer's type. If the two are equal, the write cannot keep fields that this type
    /// lacks, or the collection has `protect_unknown_fields`.
    pub known_version: u16,
    /// The paths of the fields that the write would drop. Empty if the type cannot read the document at all, or the session
    /// may not get it.
    pub unknown_fields: Vec<String>,
    /// The message, if the request was refused because the types of two programs differ. The versions are then those of the
    /// program that has the database and of the caller, and `unknown_fields` has the field that differs, if there is one.
    pub reason: Option<String>,
}

impl Display for NewerDocument {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(reason) = &self.reason {
            return f.write_str(reason);
        }
        self.describe(f)?;
        f.write_str(": update the program (in a cluster, on every node) to change it")?;
        if self.unknown_fields.is_empty() {
            return Ok(());
        }
        f.write_str(", or list them in `removed` if no program needs them")
    }
}

impl NewerDocument {
    fn describe(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.id {
            Some(id) => display::Document(&self.collection, id).fmt(f)?,
            None => write!(f, "a document of `{}`", self.collection)?,
        }
        let (stored, known) = (self.stored_version, self.known_version);
        if stored > known {
            write!(
                f,
                " has version {stored}, and this program writes version {known}"
            )
        } else if self.unknown_fields.is_empty() {
            f.write_str(" has contents that this program does not know")
        } else {
            write!(
                f,
                " has fields that this program would drop (`{}`)",
                self.unknown_fields.join("`, `")
            )
        }
    }
}
