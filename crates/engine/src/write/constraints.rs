//! The foreign keys of a collection, and the writes of one transaction that its foreign keys and its expiry must still
//! process.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::reference_field::ForeignKey;
use bonsaidb_core::schema::{CollectionName, Schematic, ViewName};
use bonsaidb_store::Plan;

use super::expiry_fence;
use crate::Result;
use crate::documents::Collection;
use crate::views::{Expired, ViewIndex};

/// A foreign key, and its open index.
pub(super) struct Link {
    pub key: ForeignKey,
    pub index: Arc<ViewIndex>,
}

impl Link {
    /// Returns the referring collection.
    pub const fn source(&self) -> &CollectionName {
        &self.key.index.collection
    }

    /// Returns the first `limit` documents that refer to `target`. A concurrent new reference causes a conflict.
    pub fn referrers(
        &self,
        plan: &mut Plan<'_>,
        target: &[u8],
        limit: usize,
    ) -> Result<Vec<DocumentId>> {
        self.index
            .documents_with_key(plan, &self.key.index_key(target), limit)
    }
}

/// The constraints of a collection that expires, refers, or is referred to.
pub(super) struct Constraints {
    pub outgoing: Vec<Link>,
    pub incoming: Vec<Link>,
    /// The eager views of this collection, and of those that a deletion from it may read or write.
    pub affected_views: Vec<Arc<ViewIndex>>,
}

impl Constraints {
    /// Returns `None` for a collection without any.
    pub fn of(
        name: &CollectionName,
        schematic: &Schematic,
        views: &BTreeMap<ViewName, Arc<ViewIndex>>,
    ) -> Option<Self> {
        let keys = || schematic.foreign_keys().iter();
        let link = |key: &ForeignKey| {
            Some(Link {
                key: key.clone(),
                index: Arc::clone(views.get(&key.index)?),
            })
        };
        let (mut affected, mut next) = (vec![name.clone()], 0);
        while let Some(target) = affected.get(next).cloned() {
            next += 1;
            for key in keys().filter(|key| key.target == target) {
                if !affected.contains(&key.index.collection) {
                    affected.push(key.index.collection.clone());
                }
            }
        }
        let this = Self {
            outgoing: keys()
                .filter(|key| key.index.collection == *name)
                .filter_map(link)
                .collect(),
            incoming: keys()
                .filter(|key| key.target == *name)
                .filter_map(link)
                .collect(),
            affected_views: views
                .values()
                .filter(|view| view.policy.is_eager() && affected.contains(&view.name.collection))
                .cloned()
                .collect(),
        };
        let has_links = !this.outgoing.is_empty() || !this.incoming.is_empty();
        (has_links || schematic.expiry_index(name).is_some()).then_some(this)
    }
}

/// A reference that a document did not have before the transaction.
pub(super) struct NewReference<'a> {
    pub link: &'a Link,
    pub id: DocumentId,
    pub target: DocumentId,
    /// Whether the hook has written it, and so does not check it.
    pub is_trusted: bool,
}

/// The state of one collection's constraints in one attempt of a transaction.
pub(super) struct Deferred<'a> {
    pub constraints: &'a Constraints,
    /// Fixed at its first use, so that the whole attempt sees one moment.
    expired: OnceCell<Option<Expired>>,
    /// The deleted documents whose referential actions have not run.
    pub deleted: Vec<DocumentId>,
    pub new_references: Vec<NewReference<'a>>,
    pub checks_references: bool,
    /// The earliest expiry time of a stored document.
    pub next_expiry: Option<Duration>,
}

impl<'a> Deferred<'a> {
    pub const fn new(constraints: &'a Constraints) -> Self {
        Self {
            constraints,
            expired: OnceCell::new(),
            deleted: Vec::new(),
            new_references: Vec::new(),
            checks_references: true,
            next_expiry: None,
        }
    }

    pub fn expired(&self, plan: &Plan<'_>, collection: &Collection) -> Result<Option<&Expired>> {
        if let Some(expired) = self.expired.get() {
            return Ok(expired.as_ref());
        }
        let expired = Expired::now(collection, plan)?;
        Ok(self.expired.get_or_init(|| expired).as_ref())
    }

    pub fn record_deletion(&mut self, id: &DocumentId) {
        if !self.constraints.incoming.is_empty() {
            self.deleted.push(id.clone());
        }
    }

    /// Runs `index`, which updates the eager indexes for a stored document, and records what it has added to them.
    pub fn record_store(
        &mut self,
        plan: &mut Plan<'_>,
        collection: &Collection,
        id: &DocumentId,
        index: impl FnOnce(&mut Plan<'_>) -> Result<()>,
    ) -> Result<()> {
        let links = &self.constraints.outgoing;
        let before = links
            .iter()
            .map(|link| link.index.keys_of(plan, id))
            .collect::<Result<Vec<_>>>()?;
        index(plan)?;
        for (link, before) in links.iter().zip(before) {
            for key in link.index.keys_of(plan, id)? {
                if let (Err(_), Some(target)) =
                    (before.binary_search(&key), link.key.target_id(&key))
                {
                    self.new_references.push(NewReference {
                        link,
                        id: id.clone(),
                        target: target.try_into()?,
                        is_trusted: false,
                    });
                }
            }
        }
        if let Some(expired) = self.expired(plan, collection)? {
            expiry_fence::guard(plan, collection);
            self.next_expiry = expired
                .time_of(plan, id)?
                .into_iter()
                .chain(self.next_expiry)
                .min();
        }
        Ok(())
    }
}
