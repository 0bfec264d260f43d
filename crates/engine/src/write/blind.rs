//! Blind writes: the commit of a closure does not read a row again that its attempt has read, unless something needs that row.

use std::sync::Arc;

use bonsaidb_core::document::Revision;
use bonsaidb_core::internal::catalog::versions;
use bonsaidb_core::internal::request::write::reads::Before;
use bonsaidb_core::internal::value::types::DocumentType;
use bonsaidb_core::transaction::{Command, OperationResult};
use bonsaidb_store::{Plan, Read};

use super::collection::CollectionPlanner;
use super::revisions::next_revision;
use crate::Result;
use crate::documents::{overflow, packed};

impl CollectionPlanner<'_> {
    /// Plans a write of a closure without reading the row again, if nothing needs that row. The validation has guarded it.
    #[inline]
    pub(super) fn plan_blind(
        &mut self,
        plan: &mut Plan<'_>,
        command: &Command,
        first: Option<Revision>,
    ) -> Result<Option<OperationResult>> {
        // Expiry and cascades change what the closure has seen.
        let is_current = self.is_validated && self.deferred.is_none();
        match (
            std::mem::take(&mut self.before),
            command,
            first.filter(|_| is_current),
        ) {
            (
                Before::Absent,
                Command::Insert {
                    id: Some(id),
                    contents,
                },
                Some(first),
            ) => {
                debug_assert!(!matches!(
                    plan.get(self.collection.documents, id),
                    Ok(Some(_))
                ));
                self.insert(plan, id.clone(), first, contents).map(Some)
            }
            (
                Before::Stored { bytes, version },
                Command::Save {
                    id,
                    revision: Some(found),
                    contents,
                    is_relayed: false,
                },
                Some(first),
            ) if bytes <= overflow::INLINE_BYTES_MAX
                && version == versions::split(contents).0
                && found.sha256 != first.sha256
                && self.ignores_replaced(plan) =>
            {
                debug_assert!(!matches!(
                    plan.get(self.collection.documents, id),
                    Ok(row) if row.as_deref().and_then(packed::counter) != Some(found.id)
                ));
                let revision = next_revision(id, *found, first)?;
                self.store(plan, id.clone(), revision, contents, None)
                    .map(Some)
            }
            _ => Ok(None),
        }
    }

    /// Whether no index, history, check or merge needs the row that a typed write replaces.
    fn ignores_replaced(&self, plan: &Plan<'_>) -> bool {
        let collection = self.collection;
        let is_only_type = |writer: &Arc<DocumentType>| {
            (collection.recorded_types(plan)).is_ok_and(|types| !types.holds_other_than(writer))
        };
        !collection.has_lazy_views
            && !self.context.was_governed()
            && self.eager.views.is_empty()
            && self.before_images.is_none()
            && self.checker.is_none()
            && collection.generated_id.is_none()
            && collection.protected_fields.is_none()
            && !collection.may_reorder
            && self.writer.is_some_and(is_only_type)
    }
}
