//! A collection with expiry and foreign keys.

use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_core::schema::{Collection, Ref};
use serde::{Deserialize, Serialize};

/// A folder in a tree.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, Collection)]
#[collection(name = "folders", authority = "suite")]
pub struct Folder {
    /// The folder that contains it.
    #[references(on_delete = cascade)]
    pub parent: Option<Ref<Folder>>,
    /// Shortcuts to other folders.
    #[references(on_delete = clear)]
    pub links: Vec<Ref<Folder>>,
    /// The end of a temporary folder.
    #[expires]
    pub until: Option<Timestamp>,
}
