//! The parts of a stored database that the program's schema lacks, as after a downgrade.

use std::fmt::{self, Display};

use bonsaidb_core::internal::catalog::search::SearchDefinition;
use bonsaidb_core::schema::view::ViewUpdatePolicy::Unique;
use bonsaidb_core::schema::{CollectionName, Schematic, ViewName};
use bonsaidb_store::Snapshot;

use super::description::Description;
use super::index_kinds::stored_indexes;
use crate::Result;
use crate::tables::{has_rows, stored_collections};
use crate::views::stored_views;

/// A part of a database that the program does not know. A newer program has added it, or this one has removed it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum UnknownItem {
    /// A collection that has documents. They stay on disk.
    Collection(CollectionName),
    /// A view or index, including those of `#[references]` and `#[expires]`. This program does not enforce its constraint.
    ///
    /// An opening that is not read-only drops it, so the next one does not list it. A program that has it builds it again.
    Index(ViewName),
    /// The unique constraint of an index that this program has without it. It is listed once, like an index.
    UniqueConstraint(ViewName),
    /// A later version of a collection's type. This program neither reads nor replaces documents of that version.
    Version {
        /// The collection.
        collection: CollectionName,
        /// The greatest version that a program has opened it with, or that a restore has brought.
        version: u16,
    },
}

impl Display for UnknownItem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Collection(collection) => write!(f, "collection `{collection}`"),
            Self::Index(index) => write!(f, "index `{index}`"),
            Self::UniqueConstraint(index) => write!(f, "the unique constraint of index `{index}`"),
            Self::Version {
                collection,
                version,
            } => write!(f, "version {version} of collection `{collection}`"),
        }
    }
}

/// Lists and logs the unknown items, before the tables are migrated.
pub(crate) fn find(
    database: &str,
    snapshot: &Snapshot,
    schematic: &Schematic,
) -> Result<Vec<UnknownItem>> {
    let mut items = Vec::new();
    for (collection, documents) in stored_collections(snapshot) {
        if let Ok(known) = schematic.collection(&collection) {
            let version = Description::of_collection(snapshot, &collection)?
                .map_or(1, |stored| stored.newest_version());
            items.extend((version > known.version).then_some(UnknownItem::Version {
                collection,
                version,
            }));
        } else if has_rows(snapshot, documents)? {
            items.push(UnknownItem::Collection(collection));
        }
    }
    for index in stored_indexes(snapshot)? {
        let (name, collection) = (index.name(), &index.name().collection);
        let is_search = schematic.search_definition(collection).is_some()
            && *name == SearchDefinition::index_name(collection);
        if !is_search && schematic.view_by_name(name).is_err() {
            items.push(UnknownItem::Index(index.name().clone()));
        }
    }
    for stored in stored_views(snapshot)? {
        let known = schematic.view_by_name(&stored.name);
        if stored.state.policy == Unique && known.is_ok_and(|view| view.update_policy() != Unique) {
            items.push(UnknownItem::UniqueConstraint(stored.name));
        }
    }
    for item in &items {
        tracing::warn!(
            db.namespace = database,
            "the schema of this program lacks {item}: a newer program has added it, or this one \
             has removed it"
        );
    }
    Ok(items)
}
