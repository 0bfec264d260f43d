//! The run-time definition of the attachments of a collection, which `bonsaidb-files` implements.

use crate::value::names::CollectionName;

/// The collections and limits of attachments.
#[derive(Clone, Debug)]
pub struct AttachmentDefinition {
    /// The collection whose documents have attachments.
    pub documents: CollectionName,
    /// The collection of their descriptions.
    pub entries: CollectionName,
    /// The collection of their contents.
    pub chunks: CollectionName,
    /// The size limit of one file.
    pub bytes_max: u64,
    /// The most files of one document.
    pub count_max: u32,
    /// The allowed media types, such as `image/png` or `audio/*`. Without any, all are.
    pub media_types: &'static [&'static str],
}

impl super::Schematic {
    /// Whether a collection has the entries or the chunks of attachments.
    #[doc(hidden)]
    pub fn holds_attachments(&self, name: &CollectionName) -> bool {
        self.attachments()
            .iter()
            .any(|one| one.entries == *name || one.chunks == *name)
    }
}

/// Closes the attachments of collections with rules to restricted sessions, whatever their permissions are.
#[cfg(feature = "access")]
pub(super) fn protect(schematic: &mut super::Schematic) {
    let ruled = schematic
        .attachments()
        .iter()
        .filter(|one| schematic.rules(&one.documents).is_some());
    let names: Vec<_> = ruled
        .flat_map(|one| [one.entries.clone(), one.chunks.clone()])
        .collect();
    for name in names {
        schematic.define_rules(name, super::rules::Rules::default());
    }
}
