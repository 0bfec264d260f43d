//! The guard that keeps a leader from dropping fields that other nodes know, as during a rolling update.
//!
//! A field update, a patch and the clearing of a reference *rewrite* a document with the leader's type. A stored field that this
//! type lacks is either new or removed. It is removed if the other nodes lack it too. So an attempt that meets such fields
//! fails, the planner asks the other nodes outside of any plan, and the next attempt may drop the fields.
//!
//! The first removal of a field needs the answers of all nodes, and is recorded. Later ones need only the nodes that are up.

use std::collections::BTreeSet;
use std::mem::take;
use std::sync::Weak;

use bonsaidb_core as core;
use bonsaidb_core::document::OwnedDocument;
use bonsaidb_core::internal::catalog::versions;
use bonsaidb_core::schema::Qualified;
use bonsaidb_store::{Error::WouldBlock, Plan, Read, TableId};

use crate::context::Context;
use crate::documents::Collection;
use crate::options::DroppedFields;
use crate::sync::{WaitPolicy, lock};
use crate::{Result, user_code};

const IS_ENABLED: bool = cfg!(feature = "replication");
/// The most times that one transaction asks. Concurrent writes can bring further fields.
const ROUNDS_MAX: u8 = 8;

/// The fields that one transaction drops, across its attempts.
#[derive(Default)]
pub(super) struct RewriteGuard(Option<Box<Drops>>);

#[derive(Default)]
struct Drops {
    /// The confirmed paths, with the table of their documents.
    confirmed: BTreeSet<(TableId, String)>,
    /// Those, and the paths in `unconfirmed`.
    seen: BTreeSet<(TableId, String)>,
    unconfirmed: Vec<DroppedFields>,
    /// Whether a field has no recorded removal.
    needs_all: bool,
    rounds: u8,
}

impl RewriteGuard {
    /// Begins an attempt. It may rewrite other documents than the last one, or none.
    #[inline]
    pub fn begin(&mut self) {
        if IS_ENABLED && let Some(drops) = &mut self.0 {
            drops.seen.clone_from(&drops.confirmed);
            drops.unconfirmed.clear();
            drops.needs_all = false;
        }
    }

    /// Notes the fields that a rewrite of a stored document drops.
    pub fn inspect(
        &mut self,
        context: &Context,
        plan: &mut Plan<'_>,
        collection: &Collection,
        document: &OwnedDocument,
    ) -> Result<()> {
        let (schematic, name) = (&context.schematic, &collection.name);
        // The conversion of an earlier version drops fields on purpose.
        if !IS_ENABLED
            || !context.store.is_replicated()
            || schematic.collection(name)?.version != versions::split(&document.contents).0
        {
            return Ok(());
        }
        let unknown = user_code::call("deserialization", || {
            schematic
                .collection(name)?
                .unknown_fields(&document.contents)
                .transpose()
        })?;
        let Some(mut paths) = unknown.filter(|paths| !paths.is_empty()) else {
            return Ok(());
        };
        let drops = self.0.get_or_insert_default();
        for path in &paths {
            let field = without_keys(path);
            let row = format!("removed/{}/{field}", name.encoded()).into_bytes();
            if plan.get(collection.meta, &row)?.is_none() {
                drops.needs_all = true;
                plan.put(collection.meta, row, Vec::new());
            }
        }
        paths.retain(|path| drops.seen.insert((collection.documents, path.clone())));
        if !paths.is_empty() {
            drops.unconfirmed.push(DroppedFields {
                collection: name.clone(),
                document: document.clone(),
                paths,
            });
        }
        Ok(())
    }

    /// Whether the transaction must not commit before [`confirm`](Self::confirm).
    #[inline]
    pub fn has_unconfirmed(&self) -> bool {
        IS_ENABLED
            && self
                .0
                .as_ref()
                .is_some_and(|drops| !drops.unconfirmed.is_empty())
    }

    /// Fails unless the other nodes confirm that the fields are removed.
    pub fn confirm(&mut self, context: &Context, wait: WaitPolicy) -> Result<()> {
        if wait == WaitPolicy::Inline {
            return Err(WouldBlock.into());
        }
        let (true, Some(drops)) = (IS_ENABLED, &mut self.0) else {
            return Ok(());
        };
        drops.rounds += 1;
        let peers = lock(&context.options.cluster_hooks)
            .as_ref()
            .and_then(Weak::upgrade);
        let peers = peers
            .filter(|_| drops.rounds <= ROUNDS_MAX)
            .ok_or_else(unconfirmed)?;
        peers.confirm_removed(&context.schematic.name, &drops.unconfirmed, drops.needs_all)?;
        drops.confirmed = take(&mut drops.seen);
        Ok(())
    }
}

/// Replaces the inner segments of a path by `*`, since they can be the keys of maps.
fn without_keys(path: &str) -> String {
    let mut segments: Vec<_> = path.split('.').collect();
    if let [_, inner @ .., _] = &mut *segments {
        inner.fill("*");
    }
    segments.join(".")
}

#[cold]
pub(super) fn unconfirmed() -> core::Error {
    core::Error::unavailable(
        "the write would drop fields that the leader's program lacks, and other nodes may know \
         them",
    )
}
