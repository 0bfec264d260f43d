//! The foreign keys of a collection, and the writes of one transaction that its foreign keys and its expiry must still
//! process.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_collections::{IteratorExt, LiteMap};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::reference_field::{ForeignKey, OnDelete};
use bonsaidb_core::schema::{CollectionName, Schematic, ViewName};
use bonsaidb_core::transaction::Command;
use bonsaidb_store::Plan;

use super::expiry_fence;
use crate::Result;
use crate::context::Context;
use crate::documents::Collection;
use crate::views::{DocumentWrite, EagerUpdates, EntryRange, Expired, ViewIndex};

/// A foreign key, and its open index.
pub(super) struct Link {
    pub key: ForeignKey,
    pub index: Arc<ViewIndex>,
    /// Whether its action may be [deferred](crate::cascades).
    pub is_deferrable: bool,
}

impl Link {
    /// Returns the referring collection.
    pub const fn source(&self) -> &CollectionName {
        &self.key.index.collection
    }

    /// Whether its references forbid the deletion of their target.
    pub const fn restricts(&self) -> bool {
        matches!(self.key.on_delete, OnDelete::Restrict)
    }

    /// Returns the first `limit` documents that refer to `target`. A concurrent new reference causes a conflict.
    pub fn referrers(
        &self,
        plan: &mut Plan<'_>,
        target: &[u8],
        limit: usize,
    ) -> Result<Vec<DocumentId>> {
        let Self { key, index, .. } = self;
        match key.shared_range(target) {
            Some(keys) => {
                index.documents_in(plan, &EntryRange::of_range(&keys.map(Into::into)), limit)
            }
            None if key.shares_index() => Ok(Vec::new()),
            None => index.documents_with_key(plan, &key.index_key(target), limit),
        }
    }

    /// Returns the keys of a document's field, ascending.
    pub fn keys_of(&self, plan: &Plan<'_>, id: &[u8]) -> Result<Vec<Vec<u8>>> {
        Ok(self.key.field_keys(self.index.keys_of(plan, id)?))
    }

    /// Whether the document `id` refers to `target`. `keys` caches its keys, so that all tests of a long list read them once.
    pub fn refers(
        &self,
        plan: &Plan<'_>,
        id: &DocumentId,
        target: &[u8],
        keys: &mut Option<Vec<Vec<u8>>>,
    ) -> Result<bool> {
        let key = self.key.index_key(target);
        if !self.key.shares_index() {
            return self.index.has_entry(plan, &key, id);
        }
        let keys = match keys {
            Some(keys) => keys,
            None => keys.insert(self.keys_of(plan, id)?),
        };
        Ok(keys.binary_search(&key).is_ok())
    }
}

/// The constraints of a collection that expires, refers, or is referred to.
pub(super) struct Constraints {
    pub outgoing: Vec<Link>,
    pub incoming: Vec<Link>,
    /// The eager views of this collection, and of those that a deletion from it may read or write.
    pub affected_views: Vec<Arc<ViewIndex>>,
    /// Whether this collection has access rules, or one that a deletion from it may change.
    pub affects_rules: bool,
}

impl Constraints {
    /// Returns `None` for a collection without any.
    pub fn of(
        name: &CollectionName,
        schematic: &Schematic,
        views: &LiteMap<ViewName, Arc<ViewIndex>>,
    ) -> Option<Self> {
        let keys = || schematic.foreign_keys().iter();
        let link = |key: &ForeignKey| {
            Some(Link {
                key: key.clone(),
                is_deferrable: !may_restrict(schematic, key),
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
        #[cfg_attr(not(feature = "access"), allow(unused_mut))]
        let mut this = Self {
            outgoing: keys()
                .filter(|key| key.index.collection == *name)
                .filter_map(link)
                .collect_vec(),
            incoming: keys()
                .filter(|key| key.target == *name)
                .filter_map(link)
                .collect_vec(),
            affected_views: views
                .values()
                .filter(|view| view.policy.is_eager() && affected.contains(&view.name.collection))
                .cloned()
                .collect_vec(),
            #[cfg(feature = "access")]
            affects_rules: affects_rules(schematic, name),
            #[cfg(not(feature = "access"))]
            affects_rules: false,
        };
        // A deleted team loses its members in the first batch of its cascade.
        #[cfg(feature = "access")]
        if let Some(members) = schematic
            .rules(name)
            .and_then(|rules| rules.members.as_ref())
        {
            this.incoming.sort_by_key(|link| link.source() != members);
        }
        let has_links = !this.outgoing.is_empty() || !this.incoming.is_empty();
        (has_links || schematic.expiry_index(name).is_some()).then_some(this)
    }
}

/// Whether a deletion from a collection can change one with access rules, itself included.
#[cfg(feature = "access")]
fn affects_rules(schematic: &Schematic, name: &CollectionName) -> bool {
    let restricts = |key: &&ForeignKey| matches!(key.on_delete, OnDelete::Restrict);
    let reached = |name| schematic.foreign_keys_reached_from(name).into_iter();
    let changes_rules = |name| {
        reached(name)
            .filter(|key| !restricts(key))
            .map(|key| &key.index.collection)
            .chain([name])
            .any(|changed| schematic.rules(changed).is_some())
    };
    // A restriction deletes the referrers that have expired. No schema has another restriction below them.
    reached(name)
        .filter(restricts)
        .map(|key| &key.index.collection)
        .filter(|source| schematic.expiry_index(source).is_some())
        .chain([name])
        .any(changes_rules)
}

/// Whether a restriction depends on the action of a foreign key: it deletes the target of one, or its source.
fn may_restrict(schematic: &Schematic, key: &ForeignKey) -> bool {
    let cascades = |key: &&ForeignKey| matches!(key.on_delete, OnDelete::Cascade);
    let deleted_by = |name| {
        let reached = schematic
            .foreign_keys_reached_from(name)
            .into_iter()
            .filter(cascades);
        reached
            .map(|key| &key.index.collection)
            .chain([name])
            .collect_vec()
    };
    let below = deleted_by(&key.index.collection);
    // The source matters only if one deletion can reach both this key and the restricted target.
    let is_deleted_along = |target| {
        schematic
            .collections()
            .map(deleted_by)
            .any(|all| all.contains(&target) && all.contains(&&key.target))
    };
    let mut restrictions = schematic
        .foreign_keys()
        .iter()
        .filter(|key| matches!(key.on_delete, OnDelete::Restrict));
    cascades(&key)
        && restrictions.any(|one| {
            below.contains(&&one.target)
                || (below.contains(&&one.index.collection) && is_deleted_along(&one.target))
        })
}

/// A reference that a document did not have before the transaction.
pub(super) struct NewReference<'a> {
    pub link: &'a Link,
    pub id: DocumentId,
    pub target: DocumentId,
    /// The number of the change that has added it, from 1 in each attempt. It is 0 until that change is recorded.
    pub change: u64,
    /// Whether the hook has written it, and so does not check it.
    pub is_trusted: bool,
}

/// A write that does not depend on the stored document, and so states all its references again.
#[derive(Clone, Copy)]
pub(super) struct Overwrite {
    /// The number of its change.
    pub change: u64,
    /// Whether the hook has written it.
    pub is_trusted: bool,
}

/// The state of one collection's constraints in one attempt of a transaction.
pub(super) struct Deferred<'a> {
    pub constraints: &'a Constraints,
    /// Fixed at its first use, so that the whole attempt sees one moment.
    expired: OnceCell<Option<Expired>>,
    /// The deleted documents whose referential actions have not run, each with the number of its last deletion.
    pub deleted: BTreeMap<DocumentId, u64>,
    pub new_references: Vec<NewReference<'a>>,
    /// Whether a document was updated or deleted after the first of these, which may have removed one.
    pub has_replaced: bool,
    /// A buffer for the key of a field.
    key: Vec<u8>,
    pub overwrites: Vec<(DocumentId, Overwrite)>,
    pub checks_references: bool,
    /// The earliest expiry time of a stored document.
    pub next_expiry: Option<Duration>,
}

impl<'a> Deferred<'a> {
    pub const fn new(constraints: &'a Constraints) -> Self {
        Self {
            constraints,
            expired: OnceCell::new(),
            deleted: BTreeMap::new(),
            new_references: Vec::new(),
            has_replaced: false,
            key: Vec::new(),
            overwrites: Vec::new(),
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

    /// Gives the number `change` to a deletion, or to the references that were just added.
    pub fn record_change(&mut self, id: &DocumentId, is_deleted: bool, change: u64) {
        if is_deleted && !self.constraints.incoming.is_empty() {
            self.deleted.insert(id.clone(), change);
        }
        let newest = self.new_references.iter_mut().rev();
        for new in newest.take_while(|new| new.change == 0) {
            new.change = change;
        }
    }

    /// Records a command that will be the change with this number, if it is an overwrite.
    pub fn record_command(&mut self, command: &Command, change: u64, is_trusted: bool) {
        if let Command::Overwrite { id, .. }
        | Command::Save {
            id, revision: None, ..
        } = command
            && !self.constraints.outgoing.is_empty()
        {
            self.overwrites
                .push((id.clone(), Overwrite { change, is_trusted }));
        }
    }

    /// Updates the eager indexes for a write, and records the references and the expiry that it adds.
    pub fn index(
        &mut self,
        plan: &mut Plan<'_>,
        eager: &mut EagerUpdates<'_>,
        context: &Context,
        collection: &Collection,
        write: &DocumentWrite<'_>,
    ) -> Result<()> {
        let (links, id) = (&self.constraints.outgoing, write.id);
        self.has_replaced |= write.stored.is_some() && !self.new_references.is_empty();
        // In a shared index, a key is also new if only a later column has changed.
        let mut former = BTreeMap::new();
        eager.plan(
            plan,
            context,
            collection,
            write,
            &mut |view, key, before| {
                for (position, link) in links.iter().enumerate() {
                    let fields = || link.key.field_keys(before.to_vec());
                    if Arc::ptr_eq(&link.index, view)
                        && link.key.field_key(key, &mut self.key).is_some()
                        && (before.is_empty()
                            || !link.key.shares_index()
                            || former
                                .entry(position)
                                .or_insert_with(fields)
                                .binary_search(&self.key)
                                .is_err())
                        && let Some(target) = link.key.target_id(&self.key)
                    {
                        self.new_references.push(NewReference {
                            link,
                            id: id.clone(),
                            target: target.try_into()?,
                            change: 0,
                            is_trusted: false,
                        });
                    }
                }
                Ok(())
            },
        )?;
        if write.document.is_some()
            && let Some(expired) = self.expired(plan, collection)?
        {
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
