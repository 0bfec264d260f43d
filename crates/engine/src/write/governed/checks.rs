//! [`Checks`]: the rules and validators that each document of a session's transaction must pass.

use std::collections::BTreeSet;
use std::fmt::Display;

use bonsaidb_core as core;
use bonsaidb_core::access::Write;
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::catalog::rules::Grant;
use bonsaidb_core::internal::expr::syntax::DisplayPath;
use bonsaidb_core::permissions::bonsai::DocumentAction;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::Operation;
use bonsaidb_store::Plan;

use super::host::Host;
use crate::rules::{Actor, MEMBERSHIPS_MAX, Rights, State};
use crate::views::ViewIndex;
use crate::write::Writer;
use crate::write::constraints::Link;
use crate::{Error, Result, user_code};

/// The checks of one transaction.
pub struct Checks<'a> {
    pub(super) writer: &'a Writer,
    pub rights: Rights<'a>,
    /// The operations that validators have added, and that are not planned yet.
    pub(super) follow_ups: Vec<Operation>,
    /// The documents that a restricted session has deleted in this attempt.
    pub(super) deleted: BTreeSet<(CollectionName, DocumentId)>,
    /// The size of the documents that this attempt has read only to see whether they are visible.
    pub(super) checked_bytes: usize,
    pub(super) attempts: u32,
}

impl<'a> Checks<'a> {
    pub fn new(writer: &'a Writer, actor: &'a Actor) -> Self {
        Self {
            writer,
            rights: writer.rights_of(actor),
            follow_ups: Vec::new(),
            deleted: BTreeSet::new(),
            checked_bytes: 0,
            attempts: 0,
        }
    }

    /// Checks an insert, or the update of a visible document. Returns the contents to store.
    pub fn check_write(
        &mut self,
        plan: &mut Plan<'_>,
        collection: &CollectionName,
        (id, contents): (&DocumentId, &[u8]),
        old: Option<&[u8]>,
    ) -> Result<Vec<u8>> {
        let (schematic, rules) = (
            &self.writer.context.schematic,
            self.rights.rules(collection),
        );
        if let Some((rules, old)) = rules.zip(old) {
            self.require(
                plan,
                collection,
                (&rules.update, DocumentAction::Update),
                (id, old),
                State::Stored,
            )?;
        }
        let validator = schematic
            .validators(collection)
            .and_then(|validators| validators.write.as_ref());
        let contents = match validator {
            Some(validate) if !self.is_repair(collection, old) => {
                self.validate(plan, collection, id, |write| validate(contents, old, write))?
            }
            // Only the type's own encoding reads the same for a rule, an index and a later version of the program.
            _ if rules.is_some() => user_code::call("serialization", || {
                schematic.collection(collection)?.reencode(contents)
            })?,
            _ => contents.to_vec(),
        };
        let (Some(rules), new) = (rules, (&id[..], &contents[..])) else {
            return Ok(contents);
        };
        if let Some((scope, old)) = rules.anchor().zip(old)
            && self.rights.scope_of(collection, (id, old)) != self.rights.scope_of(collection, new)
        {
            if rules.moves.is_empty() {
                return Err(refused(
                    collection,
                    DisplayPath(scope.column.path()),
                    "cannot be changed",
                ));
            }
            for (document, state) in [((&id[..], old), State::Stored), (new, State::New)] {
                self.require(
                    plan,
                    collection,
                    (&rules.moves, DocumentAction::Update),
                    document,
                    state,
                )?;
            }
        }
        match old {
            Some(_) => self.require(
                plan,
                collection,
                (&rules.update, DocumentAction::Update),
                new,
                State::New,
            )?,
            None if self.rights.actor.creates_profile => {}
            None => self.require(
                plan,
                collection,
                (&rules.create, DocumentAction::Insert),
                new,
                State::New,
            )?,
        }
        self.check_membership_limit(plan, collection, new)?;
        Ok(contents)
    }

    /// Checks the deletion of a visible document.
    pub fn check_deletion(
        &mut self,
        plan: &mut Plan<'_>,
        collection: &CollectionName,
        OwnedDocument { header, contents }: &OwnedDocument,
    ) -> Result<()> {
        if let Some(rules) = self.rights.rules(collection) {
            self.require(
                plan,
                collection,
                (&rules.delete, DocumentAction::Delete),
                (&header.id, contents),
                State::Stored,
            )?;
            self.deleted.insert((collection.clone(), header.id.clone()));
        }
        let validators = self.writer.context.schematic.validators(collection);
        match validators.and_then(|validators| validators.delete.as_ref()) {
            Some(validate) if !self.is_repair(collection, Some(contents)) => {
                self.validate(plan, collection, &header.id, |write| {
                    validate(contents, write)
                })
            }
            _ => Ok(()),
        }
    }

    /// Whether the document `id` may refer to a target. A reference between two teams would let one restrict, or cascade into, the other.
    pub(super) fn allows_reference(
        &self,
        plan: &Plan<'_>,
        link: &Link,
        id: &DocumentId,
        target_id: &DocumentId,
    ) -> Result<bool> {
        let (rights, source, target) = (&self.rights, link.source(), &link.key.target);
        let members = |name| rights.rules(name)?.members.as_ref();
        if members(source).is_some() && members(source) == members(target) {
            let index = |name| rights.rules(name)?.scope.as_ref()?.index.as_ref();
            if index(source) == Some(&link.key.index) && index(target).is_none() {
                return Ok(true); // It is the scope itself, which the rule has allowed.
            }
            let scope = |name, id| -> Result<_> {
                let found = self.writer.context.collection(name)?.read_live(plan, id)?;
                Ok(found.and_then(|found| rights.scope_of(name, (id, &found.contents))))
            };
            let is_confined = rights
                .rules(source)
                .zip(rights.rules(target))
                .is_some_and(|(own, theirs)| own.confines_references_to(theirs));
            if is_confined && scope(source, id)? != scope(target, target_id)? {
                return Ok(false);
            }
        }
        Ok(!rights.is_hidden(plan, target, target_id)?)
    }

    /// Reads and guards a document, unless it is hidden.
    pub fn read_visible(
        &self,
        plan: &mut Plan<'_>,
        collection: &CollectionName,
        id: &DocumentId,
    ) -> Result<Option<OwnedDocument>> {
        Ok(match self.read(plan, collection, id)? {
            Some(document) if self.rights.is_visible(plan, collection, &document)? => {
                Some(document)
            }
            _ => None,
        })
    }

    pub(super) fn read(
        &self,
        plan: &mut Plan<'_>,
        collection: &CollectionName,
        id: &DocumentId,
    ) -> Result<Option<OwnedDocument>> {
        let collection = self.writer.context.collection(collection)?;
        plan.guard(collection.documents, id);
        collection.read_live(plan, id)
    }

    fn require(
        &self,
        plan: &mut Plan<'_>,
        collection: &CollectionName,
        (grants, action): (&[Grant], DocumentAction),
        document: (&[u8], &[u8]),
        state: State,
    ) -> Result<()> {
        // A concurrent change of an ancestor may hide the document.
        let mut next = self.rights.parent_of(collection, document);
        while let Some((name, id)) = next {
            let parent = self.read(plan, name, &id[..].try_into()?)?;
            next = parent.and_then(|parent| self.rights.parent_of(name, (&id, &parent.contents)));
        }
        let is_allowed = self.rights.rules(collection).map_or(Ok(true), |rules| {
            self.rights
                .allows(plan, (collection, rules), grants, document, state)
        })?;
        is_allowed
            .then_some(())
            .ok_or_else(|| self.rights.denied(collection, action))
    }

    /// Fails if the document is a new membership of a user who has too many.
    pub(super) fn check_membership_limit(
        &self,
        plan: &mut Plan<'_>,
        collection: &CollectionName,
        document: (&[u8], &[u8]),
    ) -> Result<()> {
        let Some(definition) = self
            .writer
            .context
            .schematic
            .membership(collection)
            .filter(|_| !self.rights.actor.is_operator)
        else {
            return Ok(());
        };
        let Some(Ok(user)) = self
            .rights
            .key(collection, &definition.user, document)
            .map(Vec::try_into)
        else {
            return Ok(());
        };
        let (index, user) = (self.rights.index(collection)?, u64::from_be_bytes(user));
        index.guard(plan, user)?;
        let held = index.read(plan, user, None)?;
        if held.len() < MEMBERSHIPS_MAX || held.iter().any(|one| *one.id == *document.0) {
            return Ok(());
        }
        Err(refused(
            collection,
            DisplayPath(definition.user.path()),
            format!("has {MEMBERSHIPS_MAX} memberships already"),
        ))
    }

    /// Whether an operator replaces or deletes a document that no validator could read.
    fn is_repair(&self, collection: &CollectionName, old: Option<&[u8]>) -> bool {
        self.rights.actor.is_operator
            && old.is_some_and(|old| self.writer.check_contents(collection, None, old).is_err())
    }

    fn validate<T>(
        &mut self,
        plan: &mut Plan<'_>,
        collection: &CollectionName,
        id: &DocumentId,
        validator: impl FnOnce(&mut Write<'_>) -> core::Result<T>,
    ) -> Result<T> {
        let mut host = Host {
            checks: self,
            plan,
            id,
        };
        user_code::call(format_args!("the validator of `{collection}`"), || {
            validator(&mut Write::new(&mut host))
        })
        .map_err(|error| attribute(error, collection))
    }
}

/// Fails if the build of an eager index has failed.
pub(super) fn built(index: &ViewIndex) -> Result<&ViewIndex> {
    index
        .is_complete()
        .then_some(index)
        .ok_or_else(|| Error::OutdatedView {
            view: index.name.clone(),
        })
}

pub(super) fn refused(
    collection: &CollectionName,
    field: impl Display,
    reason: impl Display,
) -> Error {
    attribute(
        core::Error::refused(field.to_string(), reason.to_string()).into(),
        collection,
    )
}

/// Names the collection in a refusal.
fn attribute(mut error: Error, collection: &CollectionName) -> Error {
    if let Error::Core(core::Error::Refused(refusal)) = &mut error {
        refusal.collection.get_or_insert_with(|| collection.clone());
    }
    error
}
