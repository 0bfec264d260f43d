//! The declared index that a foreign key uses in place of an index of its own.
//!
//! 1. It has the same entries, with further columns after the field, and it is eager.
//! 2. It is not unique. Such entries change only at the end of a transaction, and omit the duplicates of an older program.
//! 3. A scope of access rules keeps its own index, which is the only way to read the scope in the order of its ids.

use crate::catalog::index::{Entries, IndexDefinition};
use crate::catalog::{Serialized, ViewKind, ViewUpdatePolicy};
use crate::value::names::ViewName;

/// The relation between a foreign key and its declared index.
pub struct SharedIndex {
    pub(super) definition: IndexDefinition,
    /// The index that the foreign key would have added. It is not stored.
    pub(super) own: Box<dyn Serialized>,
}

crate::support::debug_fields!(self => SharedIndex { definition: self.definition });

/// Returns the index with the fewest columns that can replace `own`. Ties go by name, so that reordering attributes rebuilds nothing.
pub(super) fn find<'a>(
    own: &dyn Serialized,
    declared: impl Iterator<Item = &'a dyn Serialized>,
) -> Option<(ViewName, IndexDefinition)> {
    let field = own.index_definition()?.columns.first()?;
    let usable = declared.filter_map(|view| {
        let definition = view.index_definition()?;
        let (first, others) = definition.columns.split_first()?;
        let fits = (&first.path, first.entries, first.lower) == (&field.path, field.entries, false)
            && others.iter().all(|column| column.entries == Entries::One)
            && definition.condition.is_none()
            && view.kind() != ViewKind::Custom
            && view.update_policy() != ViewUpdatePolicy::Unique;
        fits.then(|| (view.view_name(), definition.clone()))
    });
    usable.min_by_key(|(name, definition)| (definition.columns.len(), name.clone()))
}
