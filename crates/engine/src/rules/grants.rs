//! The test of grants on one document.

use std::cell::Cell;

use bonsaidb_core::document::OwnedDocument;
use bonsaidb_core::internal::catalog::rules::{Grant, Group, Rules};
use bonsaidb_core::internal::catalog::versions;
use bonsaidb_core::internal::expr::evaluate::Column;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::Read;

use super::Rights;
use super::memberships::read_document;
use crate::Result;
use crate::query::scope::unknown_scope;
use crate::views::Expired;

/// The side of a write that a document is on.
#[derive(Clone, Copy, PartialEq)]
pub enum State {
    Stored,
    New,
}

impl<'a> Rights<'a> {
    /// Whether one of these grants of a collection holds for a document, given by its id and contents. Only a member may leave
    /// contents that are [new](State::New) in a scope.
    pub fn allows(
        &self,
        reader: &dyn Read,
        (collection, rules): (&CollectionName, &Rules),
        grants: &[Grant],
        document: (&[u8], &[u8]),
        state: State,
    ) -> Result<bool> {
        if self.is_open(rules, grants) {
            return Ok(true);
        }
        self.check_fields(reader, (collection, rules), grants)?;
        let is_salvaged = Cell::new(false);
        let key = |column: &Column| {
            self.decoded_key(collection, column, document).or_else(|| {
                is_salvaged.set(true);
                self.key(collection, column, document)
            })
        };
        let is_granted = self.decide(reader, (collection, rules), grants, &key, state)?;
        // The conversion from another version may change the fields, so they decide only whose request fails.
        if is_granted
            && is_salvaged.get()
            && self.context.schematic.collection(collection)?.version
                != versions::split(document.1).0
        {
            return Err(unknown_scope(collection));
        }
        Ok(is_granted)
    }

    /// Returns the collection and the id of a document's parent.
    pub fn parent_of(
        &self,
        collection: &CollectionName,
        document: (&[u8], &[u8]),
    ) -> Option<(&'a CollectionName, Vec<u8>)> {
        Some((
            self.rules(collection)?.parent()?.1,
            self.scope_of(collection, document)?,
        ))
    }

    /// Reads a document, unless it is expired or hidden.
    pub(super) fn visible(
        &self,
        reader: &dyn Read,
        name: &CollectionName,
        id: &[u8],
    ) -> Result<Option<OwnedDocument>> {
        let collection = self.context.collection(name)?;
        Ok(match read_document(reader, collection, id)? {
            Some(found)
                if !Expired::is_expired(collection, reader, id)?
                    && self.is_visible(reader, name, &found)? =>
            {
                Some(found)
            }
            _ => None,
        })
    }

    /// Whether a grant holds for every document.
    pub(super) fn is_open(&self, rules: &Rules, grants: &[Grant]) -> bool {
        grants
            .iter()
            .filter(|grant| grant.when.is_empty())
            .any(|grant| match &grant.group {
                Group::ParentReaders => rules.parent().is_some_and(|(column, parent)| {
                    !column.is_optional() && self.read_rules(parent).is_none()
                }),
                group => self.is_always_in(group),
            })
    }

    pub(super) fn is_always_in(&self, group: &Group) -> bool {
        matches!(
            (group, self.actor.user()),
            (Group::Anyone, _) | (Group::Users, Some(_))
        )
    }

    fn decide(
        &self,
        reader: &dyn Read,
        (collection, rules): (&CollectionName, &Rules),
        grants: &[Grant],
        key: &impl Fn(&Column) -> Option<Vec<u8>>,
        state: State,
    ) -> Result<bool> {
        let holds = |grant: &Grant| {
            grant
                .when
                .iter()
                .all(|(column, wanted)| key(column).as_ref() == Some(wanted))
        };
        let any = |test: &dyn Fn(&Group) -> bool| {
            grants
                .iter()
                .any(|grant| test(&grant.group) && holds(grant))
        };
        let user = self.actor.user().map(u64::to_be_bytes);
        let is_user = |id: Option<&[u8]>| user.is_some_and(|user| id == Some(&user));
        let is_named = || {
            any(&|group| match group {
                Group::User(column) => {
                    key(column).is_some_and(|key| is_user(column.bare_key(&key)))
                }
                _ => false,
            })
        };
        let needs_membership =
            rules.requires_membership() || (rules.members.is_some() && state == State::New);
        if any(&|group| self.is_always_in(group)) || (!needs_membership && is_named()) {
            return Ok(true);
        }
        let Some(field) = rules.anchor() else {
            return Ok(false);
        };
        let mut anchor = key(&field.column).ok_or_else(|| unknown_scope(collection))?;
        let Some(bare) = field.column.bare_key(&anchor) else {
            return Ok(is_named());
        };
        anchor.drain(..anchor.len() - bare.len());
        match (&rules.members, rules.parent()) {
            (Some(members), _) => self.has_membership(reader, members, anchor, &|one| {
                any(&|group| one.is_in(group)) || is_named()
            }),
            (None, None) => {
                Ok(is_user(Some(&anchor)) && any(&|group| matches!(group, Group::Member)))
            }
            (None, Some((_, name))) => match self
                .visible(reader, name, &anchor)?
                .zip(self.rules(name))
            {
                Some((parent, theirs)) if any(&|group| matches!(group, Group::ParentWriters)) => {
                    self.allows(
                        reader,
                        (name, theirs),
                        &theirs.update,
                        (&anchor, &parent.contents),
                        State::New,
                    )
                }
                parent => {
                    Ok(parent.is_some() && any(&|group| matches!(group, Group::ParentReaders)))
                }
            },
        }
    }
}
