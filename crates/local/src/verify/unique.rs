//! The check of unique views that are not built. Duplicates stop their build, and with it all inserts.

use bonsaidb_core::schema::view::ViewUpdatePolicy::Unique;
use bonsaidb_engine::views::{find_duplicate, stored_views};

use super::Verifier;
use crate::Result;
use crate::description::format_ids;

impl Verifier<'_> {
    /// Reports one pair of duplicates for each view, within `memory` bytes.
    pub(super) fn check_unique_views(&mut self, memory: usize) -> Result<()> {
        let (snapshot, stored) = (self.snapshot, stored_views(self.snapshot)?);
        let stored = || stored.iter().filter(|view| view.state.policy == Unique);
        let Some(schematic) = self.schematic else {
            for view in stored().filter(|view| view.state.cursor.scan_from.is_some()) {
                tracing::warn!(
                    db.namespace = self.database,
                    view = %view.name,
                    "a unique view is not built: only the program with its types can check it for \
                     duplicates"
                );
            }
            return Ok(());
        };
        for view in schematic
            .views()
            .filter(|view| view.update_policy() == Unique)
        {
            let name = view.view_name();
            let is_built = stored().any(|one| {
                one.name == name
                    && one.state.version == view.version()
                    && one.state.cursor.scan_from.is_none()
            });
            if !is_built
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
