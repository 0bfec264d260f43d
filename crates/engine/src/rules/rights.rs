//! [`Rights`]: the decisions about one actor during one request.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::catalog::rules::{Group, Rules, partitions};
use bonsaidb_core::internal::expr::evaluate::Column;
use bonsaidb_core::internal::expr::syntax::Segment;

use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, DocumentAction, collection_resource_name,
};
use bonsaidb_core::permissions::{Action, PermissionDenied};
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_store::Read;

use super::{Actor, Membership, MembershipIndex, MembershipView};
use crate::context::Context;
use crate::documents::Documents;
use crate::query::Views;
use crate::redact::redact;
use crate::views::ViewIndex;
use crate::{Error, Result, user_code};

/// The memberships of the actor, by their collection and scope.
type Held = BTreeMap<(CollectionName, Vec<u8>), Vec<Membership>>;

/// The indexes that decisions read.
pub struct RuleIndexes {
    pub memberships: Vec<MembershipView>,
    /// Those that list the visible parents, or the partitions of a search.
    pub(super) listing: Views,
}

impl RuleIndexes {
    pub fn new(schematic: &Schematic, views: &Views) -> Self {
        let (mut listing, open) = (Views::new(), |name| {
            MembershipView::of(name, schematic, views)
        });
        for name in schematic.collections() {
            let parent = schematic
                .rules(name)
                .and_then(|own| schematic.rules(own.parent()?.1));
            let of_parent = parent.into_iter().flat_map(|rules| {
                rules
                    .read
                    .iter()
                    .map(|grant| &grant.index)
                    .chain(rules.anchor().map(|field| &field.index))
            });
            for name in of_parent
                .flatten()
                .cloned()
                .chain([partitions::readers_index(name)])
            {
                listing.extend(views.get(&name).map(|view| (name, Arc::clone(view))));
            }
        }
        Self {
            memberships: schematic.collections().filter_map(open).collect(),
            listing,
        }
    }

    #[inline]
    pub fn all(&self) -> impl Iterator<Item = &Arc<ViewIndex>> {
        self.memberships
            .iter()
            .map(|one| &one.view)
            .chain(self.listing.values())
    }

    #[inline]
    pub fn are_ready(&self, context: &Context) -> bool {
        self.all().all(|view| view.is_ready(context))
    }
}

/// An actor in a database whose [`RuleIndexes`] are built.
pub struct Rights<'a> {
    pub(super) context: &'a Context,
    pub(super) indexes: &'a RuleIndexes,
    pub actor: &'a Actor,
    /// A membership that was seen lasts, so that a transaction may remove its own user before others.
    held: RefCell<Held>,
    /// The addresses of the lists of grants that have passed `check_fields`.
    pub(super) checked: RefCell<Vec<usize>>,
    /// Whether one membership may stand for all in its scope. It may not if the request could remove another, and need it later.
    pub uses_hints: bool,
    /// Whether queries also read uncommitted documents. The stored ones then do not tell which parents a filter needs.
    pub has_own_writes: bool,
}

impl<'a> Rights<'a> {
    pub fn new(context: &'a Context, indexes: &'a RuleIndexes, actor: &'a Actor) -> Self {
        Self {
            context,
            indexes,
            actor,
            held: RefCell::default(),
            checked: RefCell::default(),
            uses_hints: true,
            has_own_writes: false,
        }
    }

    /// Forgets the memberships that were seen, before another state is read.
    pub fn reset(&self) {
        self.held.borrow_mut().clear();
        self.checked.borrow_mut().clear();
    }

    /// Returns the rules of a collection, if they bind the actor.
    pub fn rules(&self, collection: &CollectionName) -> Option<&'a Rules> {
        self.context
            .schematic
            .rules(collection)
            .filter(|_| !self.actor.is_operator)
    }

    /// Returns the rules of a collection, if they may hide documents from the actor.
    pub fn read_rules(&self, collection: &CollectionName) -> Option<&'a Rules> {
        self.rules(collection)
            .filter(|rules| !self.is_open(rules, &rules.read))
    }

    /// Like [`read_rules`](Self::read_rules), but fails if no document could be visible.
    pub fn check_read(
        &self,
        collection: &CollectionName,
        action: DocumentAction,
    ) -> Result<Option<&'a Rules>> {
        let Some(rules) = self.read_rules(collection) else {
            return Ok(None);
        };
        let may_hold = rules
            .read
            .iter()
            .any(|grant| match (&grant.group, rules.parent()) {
                (Group::ParentReaders, Some((_, parent))) => {
                    self.check_read(parent, action).is_ok()
                }
                (group, _) => matches!(group, Group::Anyone) || self.actor.user().is_some(),
            });
        if may_hold {
            Ok(Some(rules))
        } else {
            Err(self.denied(collection, action))
        }
    }

    /// Returns the collections in which a written document may concern a scope that the actor cannot read yet: its own, if the actor
    /// is no member of its scope or cannot see its parent, and those that it opens as a membership of the actor.
    pub fn widened_by(
        &self,
        reader: &dyn Read,
        collection: &CollectionName,
        document: (&[u8], &[u8]),
    ) -> Result<Vec<CollectionName>> {
        let (schematic, mut widened) = (&self.context.schematic, Vec::new());
        let key = |column| self.key(collection, column, document);
        if let Some(members) = (self.read_rules(collection)).and_then(|one| one.members.as_ref())
            && let Some(scope) = self.scope_of(collection, document)
            && !self.has_membership(reader, members, scope, &|_| true)?
        {
            widened.push(collection.clone());
        }
        if let Some((parent, id)) = self
            .read_rules(collection)
            .and_then(|_| self.parent_of(collection, document))
            && self.visible(reader, parent, &id)?.is_none()
        {
            widened.push(collection.clone());
        }
        let Some((membership, user)) = schematic.membership(collection).zip(self.actor.user())
        else {
            return Ok(widened);
        };
        let is_own = key(&membership.user).is_some_and(|key| key == user.to_be_bytes());
        let Some(scope) = key(&membership.scope.column).filter(|_| is_own) else {
            return Ok(widened);
        };
        for name in schematic.collections() {
            let ancestors = std::iter::successors(self.read_rules(name), |rules| {
                self.read_rules(rules.parent()?.1)
            });
            let Some(rules) = ancestors.last() else {
                continue;
            };
            let reads = |one: &Membership| {
                rules
                    .read
                    .iter()
                    .any(|grant| one.is_in(&grant.group) && grant.when.is_empty())
            };
            if rules.members.as_ref() == Some(collection)
                && !self.has_membership(reader, collection, scope.clone(), &reads)?
            {
                widened.push(name.clone());
            }
        }
        Ok(widened)
    }

    pub fn is_visible(
        &self,
        reader: &dyn Read,
        collection: &CollectionName,
        document: &OwnedDocument,
    ) -> Result<bool> {
        self.read_rules(collection).map_or(Ok(true), |rules| {
            self.allows(
                reader,
                (collection, rules),
                &rules.read,
                (&document.header.id, &document.contents),
                super::State::Stored,
            )
        })
    }

    /// Whether rules hide a document, or could if it existed.
    pub fn is_hidden(
        &self,
        reader: &impl Read,
        name: &CollectionName,
        id: &DocumentId,
    ) -> Result<bool> {
        if self.read_rules(name).is_none() {
            return Ok(false);
        }
        let collection = self.context.collection(name)?;
        let found = Documents { reader, collection }.get(id)?;
        found.map_or(Ok(true), |document| {
            Ok(!self.is_visible(reader, name, &document)?)
        })
    }

    /// Whether the actor has a membership in a scope that passes `test`.
    pub fn has_membership(
        &self,
        reader: &dyn Read,
        members: &CollectionName,
        scope: Vec<u8>,
        test: &dyn Fn(&Membership) -> bool,
    ) -> Result<bool> {
        let key = (members.clone(), scope);
        if self
            .held
            .borrow()
            .get(&key)
            .is_some_and(|held| held.iter().any(test))
        {
            return Ok(true);
        }
        let hint = match (self.actor.user(), &self.actor.memberships) {
            (Some(user), None) if self.uses_hints => {
                self.index(members)?.confirm_hint(reader, user, &key.1)?
            }
            _ => None,
        };
        let found = match hint.filter(|hint| test(&hint.membership)) {
            Some(_) if reader.is_committed() => return Ok(true),
            Some(hint) => vec![hint.membership.clone()],
            None => self.memberships(reader, members, Some(&key.1))?,
        };
        if !found.iter().any(test) {
            return self.check_memberships(reader, members).map(|()| false);
        }
        self.held.borrow_mut().entry(key).or_default().extend(found);
        Ok(true)
    }

    /// Fails if a membership of the actor cannot be read.
    pub(super) fn check_memberships(
        &self,
        reader: &dyn Read,
        members: &CollectionName,
    ) -> Result<()> {
        let (Some(user), Some(definition)) = (
            self.actor.user(),
            self.context.schematic.membership(members),
        ) else {
            return Ok(());
        };
        self.index(members)?.check_complete(reader, &|one| {
            self.key(members, &definition.user, (&one.header.id, &one.contents))
                .is_some_and(|key| key != user.to_be_bytes())
        })
    }

    /// Returns the scope or the parent's id of a document, if it has one that can be read.
    pub fn scope_of(
        &self,
        collection: &CollectionName,
        document: (&[u8], &[u8]),
    ) -> Option<Vec<u8>> {
        let column = &self.rules(collection)?.anchor()?.column;
        column
            .bare_key(&self.key(collection, column, document)?)
            .map(<[u8]>::to_vec)
    }

    /// Returns the key of a field if that can be read, even if the other fields cannot.
    pub fn key(
        &self,
        collection: &CollectionName,
        column: &Column,
        document: (&[u8], &[u8]),
    ) -> Option<Vec<u8>> {
        let salvage = || {
            self.context
                .schematic
                .evaluator(collection)
                .map(|evaluator| evaluator.salvage_key(column, document.1))
        };
        self.decoded_key(collection, column, document)
            .or_else(|| user_code::call("reading the field of a rule", salvage).ok()?)
    }

    pub(super) fn decoded_key(
        &self,
        collection: &CollectionName,
        column: &Column,
        (id, contents): (&[u8], &[u8]),
    ) -> Option<Vec<u8>> {
        if let [Segment::Id] = column.path() {
            return Some(id.to_vec());
        }
        user_code::call("deserialization", || {
            self.context
                .schematic
                .collection(collection)?
                .field_key(column, contents)
        })
        .ok()
    }

    /// Removes the ids, revisions and number of hidden documents from an error.
    pub fn redact(&self, reader: &impl Read, error: Error) -> Error {
        let Error::Core(error) = error else {
            return error;
        };
        let mut error = redact(error, &|collection, id| {
            self.is_hidden(reader, collection, id)
                .is_ok_and(|is_hidden| !is_hidden)
        });
        if let core::Error::IncompleteView(incomplete) = &mut error
            && self.read_rules(&incomplete.view.collection).is_some()
        {
            incomplete.count = incomplete.documents.len().max(1) as u64;
        }
        error.into()
    }

    /// Returns the error for an action that no grant allows.
    pub fn denied(&self, collection: &CollectionName, action: DocumentAction) -> Error {
        let resource =
            collection_resource_name(&*self.context.name, collection).and(PermissionDenied::RULE);
        core::Error::from(PermissionDenied {
            resource: resource.to_owned(),
            action: BonsaiAction::Database(DatabaseAction::Document(action)).name(),
        })
        .into()
    }

    pub fn index(&self, members: &CollectionName) -> Result<MembershipIndex<'a>> {
        let view = self
            .indexes
            .memberships
            .iter()
            .find(|one| one.view.name.collection == *members);
        view.map(|view| view.open(self.context)).ok_or_else(|| {
            core::Error::invalid_request(format!("`{members}` has no `#[membership]`")).into()
        })
    }

    pub(super) fn memberships(
        &self,
        reader: &dyn Read,
        members: &CollectionName,
        scope: Option<&[u8]>,
    ) -> Result<Vec<Membership>> {
        match (self.actor.user(), &self.actor.memberships) {
            (None, _) => Ok(Vec::new()),
            (Some(user), None) => self.index(members)?.read(reader, user, scope),
            (Some(_), Some(given)) => {
                let all = given.get(members).into_iter().flatten();
                Ok(all
                    .filter(|one| scope.is_none_or(|scope| one.scope == scope))
                    .cloned()
                    .collect())
            }
        }
    }
}
