//! The table in which a view lists the documents that it could not index, because they are corrupt or do not
//! deserialize, each with the reason.
//!
//! Document id -> its revision, or zeros if that is damaged, then the reason. A row is written together with the
//! document's [emitted](super::emitted) row.

use bonsaidb_core::document::{BorrowedDocument, DocumentId, Header, Revision};
use bonsaidb_core::schema::{Schematic, ViewName};
use bonsaidb_store::{Read, Scope, Snapshot, TableId};

use crate::documents::{Packing, packed, push_revision, split_revision};
use crate::tables::{scan, table_name};
use crate::views::StoredView;
use crate::views::mapping::map;
use crate::views::table_setup::TableRole;
use crate::{Error, Result};

/// Appends the row of a document.
pub(super) fn push((revision, reason): (Revision, &str), bytes: &mut Vec<u8>) {
    push_revision(revision, bytes);
    bytes.extend_from_slice(reason.as_bytes());
}

/// The header and the reason in a row.
pub(super) fn decode(view: &ViewName, (id, row): &(Vec<u8>, Vec<u8>)) -> Result<(Header, String)> {
    let (revision, reason) = split_revision(row)
        .ok_or_else(|| Error::damaged(format!("the skipped documents of view `{view}`")))?;
    let id = DocumentId::try_from(&id[..])?;
    Ok((
        Header { id, revision },
        String::from_utf8_lossy(reason).into_owned(),
    ))
}

/// Whether a skipped document still has that revision, or is still damaged.
pub(super) fn is_unchanged(
    snapshot: &Snapshot,
    (documents, packing): (TableId, &Packing),
    Header { id, revision }: &Header,
) -> bool {
    match snapshot.get(documents, id) {
        Ok(Some(document)) => packed::revision(snapshot, packing, &document, id)
            .is_ok_and(|stored| stored == *revision),
        Ok(None) => false,
        Err(_) => true,
    }
}

impl StoredView {
    /// Returns the skipped documents and the reasons, in id order. Omits documents that have changed since.
    pub(super) fn list_skipped(&self, snapshot: &Snapshot) -> Result<Vec<(Header, String)>> {
        let mut found = Vec::new();
        let skipped = TableRole::Skipped.name(&self.name, &self.state);
        let skipped = snapshot.find_table(&skipped, TableRole::Skipped.scope(&self.state));
        let documents = snapshot.find_table(&table_name(&self.name.collection), Scope::Replicated);
        let (Some(skipped), Some(documents)) = (skipped, documents) else {
            return Ok(found);
        };
        let documents = (
            documents,
            &Packing::for_reading(snapshot, &self.name.collection),
        );
        for row in scan(snapshot, skipped)? {
            let (header, reason) = decode(&self.name, &row?)?;
            if is_unchanged(snapshot, documents, &header) {
                found.push((header, reason));
            }
        }
        Ok(found)
    }

    /// Whether this program can index a document that another one has skipped. It does so when it next writes the view.
    pub(super) fn can_index(
        &self,
        snapshot: &Snapshot,
        schematic: &Schematic,
        id: &DocumentId,
    ) -> bool {
        let collection = &self.name.collection;
        let emissions = || {
            let view = schematic.view_by_name(&self.name).ok()?;
            let table = snapshot.find_table(&table_name(collection), Scope::Replicated)?;
            let row = snapshot.get(table, id).ok()??;
            let packing = Packing::for_reading(snapshot, collection);
            let stored = packed::document(snapshot, &packing, &row, id.clone()).ok()?;
            let (header, contents) = (stored.header, stored.contents[..].into());
            map(view, &self.name, &BorrowedDocument { header, contents }).ok()
        };
        emissions().is_some_and(|one| one.key_limit_error(self.layout(), id).is_none())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_round_trip() {
        let revision = Revision::new(b"?");
        let mut row = Vec::new();
        push((revision, "a reason"), &mut row);
        let view = "private.notes.by-text".parse().unwrap();
        assert!(decode(&view, &(vec![1], row[..20].to_vec())).is_err());
        let (header, reason) = decode(&view, &(vec![1], row)).unwrap();
        assert_eq!((header.revision, &*reason), (revision, "a reason"));
    }
}
