//! The check of unique views that are not built, or have duplicates. These stop all inserts.

use bonsaidb_core::schema::view::ViewUpdatePolicy::Unique;
use bonsaidb_engine::views::{StoredView, find_duplicate, stored_views};

use super::Verifier;
use crate::Result;
use crate::description::format_ids;

impl Verifier<'_> {
    /// Reports one pair of duplicates for each view, within `memory` bytes.
    pub(super) fn check_unique_views(&mut self, memory: usize) -> Result<()> {
        let (snapshot, stored) = (self.snapshot, stored_views(self.snapshot)?);
        let stored = || stored.iter().filter(|view| view.state.policy == Unique);
        // The check of the pages reports a table that cannot be read.
        let is_complete = |view: &StoredView| view.is_complete(snapshot).unwrap_or(true);
        let Some(schematic) = self.schematic else {
            for view in stored().filter(|view| !is_complete(view)) {
                tracing::warn!(
                    db.namespace = self.database,
                    view = %view.name,
                    "a unique view is not built, or has duplicates: only the program with its \
                     types can name them"
                );
            }
            return Ok(());
        };
        for view in schematic
            .views()
            .filter(|view| view.update_policy() == Unique)
        {
            let name = view.view_name();
            let index =
                stored().find(|one| one.name == name && one.state.version == view.version());
            if !index.is_some_and(is_complete)
                && let Some(ids) =
                    find_duplicate(snapshot, view, memory, &mut || self.count_rows(1))?
            {
                let [one, other] = ids.map(|id| format_ids(snapshot, &name.collection, &id, 1));
                let detail = format!(
                    "documents {one} and {other} have the same unique key, so inserts fail: \
                     change or delete one, and verify again"
                );
                self.add(Some(&name.collection), Some(&name), detail);
            }
        }
        Ok(())
    }
}
