//! The validation of a read of the documents that refer to one target.
//!
//! It guards only the index range of that target, so writers that refer to other targets cause no conflict.

use bonsaidb_core as core;
use bonsaidb_core::internal::request::write::reads::Referrers;
use bonsaidb_store::Plan;

use super::head_query::conflict;
use super::hook::Hook;
use super::work::Work;
use super::{EVICTION_BATCH, Writer};
use crate::Result;
use crate::documents::Collection;
use crate::views::Expired;

/// The most further referrers that a read tolerates, whatever it asks for. This bounds the work of a plan.
const OTHERS_MAX: usize = 10_000;

impl Writer {
    /// Fails with a conflict if more documents of `collection` refer to the target than the read allows.
    pub(super) fn validate_referrers(
        &self,
        plan: &mut Plan<'_>,
        collection: &Collection,
        read: &Referrers,
        hook: Option<&dyn Hook>,
        work: &mut Work,
    ) -> Result<()> {
        let constraints = self.constraints.get(&collection.name);
        let mut links = constraints.into_iter().flat_map(|found| &found.outgoing);
        let scopes = hook.map(|hook| {
            hook.scopes(
                plan,
                crate::query::scope::Reach::Joined(&collection.name, &[]),
            )
        });
        let is_whole = scopes.transpose()?.flatten().is_none();
        let Some(link) = links.find(|link| is_whole && link.key.index == read.index) else {
            let text = format!(
                "`{}` is not the index of a reference in a collection that the session may read as \
                 a whole",
                read.index
            );
            return Err(core::Error::invalid_request(text).into());
        };
        // Expired documents do not count, but have index entries until they are deleted.
        let others_max = OTHERS_MAX.min(read.others_max as usize);
        let limit = read.ids.len() + others_max + EVICTION_BATCH;
        let (found, mut others) = (link.referrers(plan, &read.target, limit)?, 0);
        work.spend_rows(&self.context, found.len() as u64)?;
        for id in found.iter().filter(|id| !read.ids.contains(*id)) {
            others += usize::from(!Expired::is_expired(collection, plan, id)?);
        }
        if others > others_max || found.len() == limit {
            return Err(conflict(&self.context, collection));
        }
        Ok(())
    }
}
