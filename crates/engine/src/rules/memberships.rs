//! Lookups in the index of a membership collection, whose keys are (user, scope, role).

use std::ops::Bound::Unbounded;
use std::sync::Arc;

use bonsaidb_collections::LiteMap;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{AccessPolicy, Range, SerializedQueryKey, Sort};
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::catalog::index::IndexDefinition;
use bonsaidb_core::internal::catalog::rules::Group;
use bonsaidb_core::internal::request::page::Selection;
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_core::schema::{CollectionName, Schematic, ViewName};
use bonsaidb_store::{Direction, Plan, Read};
use serde::{Deserialize, Serialize};

use super::hints::{Hint, Hints};
use crate::context::Context;
use crate::documents::{Collection, packed};
use crate::tables::{ABSENT, continue_if};
use crate::views::{EntryRange, Expired, ViewIndex};
use crate::{Error, Result};

/// The most memberships in one collection that restricted sessions can give to a user. Each one adds to the cost of that user's queries.
pub const MEMBERSHIPS_MAX: usize = 1_000;

/// One role of a user in one scope.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// The key of the scope.
    pub scope: Vec<u8>,
    /// The key of the role; empty if the collection has no roles.
    pub role: Vec<u8>,
    /// The document.
    pub id: DocumentId,
}

impl Membership {
    /// Whether it alone puts its user into a group.
    pub(super) fn is_in(&self, group: &Group) -> bool {
        match group {
            Group::Member => true,
            Group::Role(role) => *role == self.role,
            _ => false,
        }
    }
}

/// The state of a membership index that lasts across requests.
pub struct MembershipView {
    pub view: Arc<ViewIndex>,
    definition: IndexDefinition,
    hints: Hints,
}

impl MembershipView {
    /// Returns `None` unless the collection has `#[membership]`.
    pub fn of(
        collection: &CollectionName,
        schematic: &Schematic,
        views: &LiteMap<ViewName, Arc<ViewIndex>>,
    ) -> Option<Self> {
        let name = &schematic.membership(collection)?.index;
        Some(Self {
            view: Arc::clone(views.get(name)?),
            // On a node without a replica, the view has no tables and no definition.
            definition: schematic
                .view_by_name(name)
                .ok()?
                .index_definition()?
                .clone(),
            hints: Hints::default(),
        })
    }

    pub fn open<'a>(&'a self, context: &'a Context) -> MembershipIndex<'a> {
        MembershipIndex {
            context,
            view: &self.view,
            definition: &self.definition,
            hints: &self.hints,
        }
    }
}

/// The open index of one membership collection.
pub struct MembershipIndex<'a> {
    context: &'a Context,
    view: &'a ViewIndex,
    pub(super) definition: &'a IndexDefinition,
    hints: &'a Hints,
}

impl<'a> MembershipIndex<'a> {
    /// Returns the membership collection.
    pub const fn collection(&self) -> &'a CollectionName {
        &self.view.name.collection
    }

    /// Returns the query for the entries of a user, for a caller that asks all shards.
    pub fn selection(&self, user: u64) -> Selection {
        let keys = self.keys(user, None).map_or(
            SerializedQueryKey::Multiple(Vec::new()),
            SerializedQueryKey::Range,
        );
        let mut query = ViewQuery::new(&self.view.name, Some(keys), AccessPolicy::UpdateBefore);
        query.skip_unreadable = true;
        query.select(Sort::Ascending, None, false)
    }

    /// Decodes an entry.
    pub fn decode(&self, key: &[u8], id: DocumentId) -> Result<Membership> {
        let mut fields = self.definition.split_key(key).into_iter().flatten().skip(1);
        Ok(Membership {
            scope: fields
                .next()
                .ok_or_else(|| Error::damaged(format!("an entry of index `{}`", self.view.name)))?,
            role: fields.next().unwrap_or_default(),
            id,
        })
    }

    /// Reads the unexpired memberships of a user, in one scope or in all, by ascending scope. The index must be built.
    pub(crate) fn read(
        &self,
        reader: &dyn Read,
        user: u64,
        scope: Option<&[u8]>,
    ) -> Result<Vec<Membership>> {
        let (mut found, mut key) = (Vec::new(), Vec::new());
        let Some(range) = self.keys(user, scope).as_ref().map(EntryRange::of_range) else {
            return Ok(found);
        };
        let collection = self.context.collection(self.collection())?;
        reader
            .range(
                self.view.tables()?.entries,
                range.bounds(),
                Direction::Ascending,
            )?
            .visit_all(|row, value| {
                let id = self.view.split_entry(row, value?, &mut key)?;
                if !Expired::is_expired(collection, reader, id)? {
                    let membership = self.decode(&key, id.try_into()?)?;
                    // The row of an expired membership may still exist.
                    if scope.is_some() && collection.expiry.get().is_none() {
                        self.hints
                            .insert(user, self.view.tables()?.entries, row, &membership);
                    }
                    found.push(membership);
                }
                Ok::<_, Error>(continue_if(true))
            })?;
        Ok(found)
    }

    /// Returns the membership that was last read for a user, if it is in this scope and still holds.
    pub(super) fn confirm_hint(
        &self,
        reader: &dyn Read,
        user: u64,
        scope: &[u8],
    ) -> Result<Option<Arc<Hint>>> {
        let Some(hint) = self.hints.get(user, scope) else {
            return Ok(None);
        };
        let holds =
            hint.row.table() == self.view.tables()?.entries && reader.contains(&hint.row)?;
        Ok(holds.then_some(hint))
    }

    /// Fails if the index has skipped an unreadable membership that may be the user's, who would otherwise see too little.
    pub(super) fn check_complete(
        &self,
        reader: &dyn Read,
        is_foreign: &dyn Fn(&OwnedDocument) -> bool,
    ) -> Result<()> {
        let (name, skipped) = (self.collection(), self.view.tables()?.skipped);
        if skipped == ABSENT {
            return Ok(());
        }
        let collection = self.context.collection(name)?;
        for row in reader.range_from(skipped, &[])? {
            match read_document(reader, collection, &row?.0) {
                Ok(document) if document.as_ref().is_none_or(is_foreign) => {}
                Err(error) if !error.is_damaged_data() => return Err(error),
                _ => {
                    return Err(bonsaidb_core::Error::serialization(format_args!(
                        "a membership in `{name}` cannot be read: an operator can find it with \
                         `verify`"
                    ))
                    .into());
                }
            }
        }
        Ok(())
    }

    /// Makes a plan conflict with any change of a user's memberships.
    pub(crate) fn guard(&self, plan: &mut Plan<'_>, user: u64) -> Result<()> {
        if let Some(keys) = self.keys(user, None) {
            plan.guard_range(
                self.view.tables()?.entries,
                EntryRange::of_range(&keys).bounds(),
            );
        }
        Ok(())
    }

    fn keys(&self, user: u64, scope: Option<&[u8]>) -> Option<Range<Bytes>> {
        let leading = [&user.to_be_bytes()[..], scope.unwrap_or_default()];
        let keys = self.definition.key_range(
            &leading[..=usize::from(scope.is_some())],
            (Unbounded, Unbounded),
        )?;
        Some(keys.map(Bytes::from))
    }
}

/// Reads a document, also an expired one.
pub(super) fn read_document(
    reader: &dyn Read,
    collection: &Collection,
    id: &[u8],
) -> Result<Option<OwnedDocument>> {
    if collection.documents == ABSENT {
        return Ok(None);
    }
    let row = reader.get(collection.documents, id)?;
    row.map(|row| packed::document(reader, &collection.packing, &row, id.try_into()?))
        .transpose()
}
