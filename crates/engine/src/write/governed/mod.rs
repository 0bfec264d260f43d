//! The transactions of sessions in a database with access rules or validators.
//!
//! 1. Both run within the plan, which guards all that they read. So no write commits after the loss of the membership that allowed it.
//! 2. The rule is checked on the old document before its validator runs, and on the new one afterwards, since that may fill in the scope.
//! 3. Cascades, and the writes that a validator adds, are the program's own: neither rules nor validators apply to them.

mod attempts;
mod checks;
mod commands;
mod hook;
mod host;
mod ids;

use std::borrow::Cow;

use bonsaidb_core::internal::catalog::CallerTypes;
use bonsaidb_core::internal::expr::syntax::Joined;
use bonsaidb_core::internal::request::query::Query;
use bonsaidb_core::internal::request::write::Write;
use bonsaidb_core::internal::request::write::reads::{ClosureRead, ReadResult};
use bonsaidb_core::permissions::bonsai::DocumentAction;
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_core::transaction::{Command, Operation};
use checks::Checks;

use super::head_query::check_query_count;
use super::{Submission, Submitted, Writer};
use crate::Result;
use crate::query::scope::Reach;
pub(super) use crate::rules::RuleIndexes;
use crate::rules::{Actor, MembershipIndex, Rights};
use crate::sync::WaitPolicy;

/// Whether a collection has rules or validators.
#[inline]
pub(super) fn is_governed(schematic: &Schematic, collection: &CollectionName) -> bool {
    schematic.is_governed()
        && (schematic.rules(collection).is_some() || schematic.validators(collection).is_some())
}

impl Writer {
    /// Like [`submit`](Self::submit), under the rules and validators that apply to `actor`.
    pub fn submit_as(&self, actor: &Actor, submission: Submission<'_>) -> Result<Submitted> {
        let write = submission.write;
        let submission = Submission {
            quota: actor.quota.as_ref(),
            ..submission
        };
        actor.check_program(&self.context.schematic, &write.operations)?;
        let mut checks = Checks::new(self, actor);
        let is_ruled = |name: &&CollectionName| checks.rights.rules(name).is_some();
        if let Some(name) = write.collections_of_options().find(is_ruled) {
            return Err(checks.rights.denied(name, DocumentAction::Insert));
        }
        let is_concerned = |one: &Operation| {
            let has_joins = matches!(&one.command, Command::Modify(change) if change.has_joins());
            self.concerns(actor, &one.collection) || (has_joins && !actor.is_operator)
        };
        let has_checks = write.operations.iter().any(is_concerned);
        if !has_checks && (actor.is_operator || write.reads.is_none()) {
            return self.submit(submission);
        }
        let rights = self.rights(actor)?;
        if has_checks {
            // A validator may write to any collection, and a plan cannot build its indexes. It reports those that it lacks.
            let eager = self.eager.values().flatten();
            for view in eager.filter(|view| !view.is_ready(&self.context)) {
                let _ = view.build(&self.context);
            }
        }
        checks.rights.uses_hints = self.may_use_hints(write);
        let write = &*self.confined(&rights, write)?;
        self.submit_with(
            Submission {
                write,
                ..submission
            },
            Some(&mut checks),
        )
        .or_else(|error| Err(rights.redact(&self.context.store.snapshot()?, error)))
    }

    /// Like [`read`](Self::read), without the documents that the rules hide from `actor`.
    pub fn read_as(
        &self,
        actor: &Actor,
        read: &ClosureRead,
        caller: Option<&CallerTypes>,
        wait: WaitPolicy,
    ) -> Result<ReadResult> {
        actor.check_program(&self.context.schematic, &[])?;
        if actor.is_operator {
            return self.read(read, caller, wait);
        }
        let rights = self.rights(actor)?;
        self.read_with(read, caller, wait, Some(&Checks::new(self, actor)))
            .or_else(|error| Err(rights.redact(&self.context.store.snapshot()?, error)))
    }

    /// Fails unless `actor` may migrate a collection, which bypasses its rules and validators.
    pub fn check_may_migrate(&self, actor: &Actor, collection: &CollectionName) -> Result<()> {
        actor.check_program(&self.context.schematic, &[])?;
        if !actor.is_operator && is_governed(&self.context.schematic, collection) {
            return Err(self
                .rights(actor)?
                .denied(collection, DocumentAction::Update));
        }
        Ok(())
    }

    /// Whether the writes of `actor` to a collection need checks. A foreign key may lead to another collection's rules.
    pub(crate) fn concerns(&self, actor: &Actor, collection: &CollectionName) -> bool {
        let schematic = &self.context.schematic;
        schematic.validators(collection).is_some()
            || !(actor.is_operator || actor.attaches && schematic.holds_attachments(collection))
                && (schematic.rules(collection).is_some()
                    || self.constraints.contains_key(collection))
    }

    /// Returns the indexes of all membership collections.
    pub fn membership_indexes(&self) -> impl Iterator<Item = MembershipIndex<'_>> {
        self.rule_indexes
            .memberships
            .iter()
            .map(|view| view.open(&self.context))
    }

    /// Builds the indexes of the rules if necessary, and returns the rights of an actor.
    pub(crate) fn rights<'a>(&'a self, actor: &'a Actor) -> Result<Rights<'a>> {
        for view in self.rule_indexes.all() {
            view.check_replicated(&self.context)?;
            view.build(&self.context)?;
        }
        Ok(self.rights_of(actor))
    }

    fn rights_of<'a>(&'a self, actor: &'a Actor) -> Rights<'a> {
        Rights::new(&self.context, &self.rule_indexes, actor)
    }

    /// Whether the write cannot remove a membership, and need it later.
    fn may_use_hints(&self, write: &Write) -> bool {
        let ([one], schematic) = (&write.operations[..], &self.context.schematic) else {
            return false;
        };
        write.reads.is_none()
            && !matches!(one.command, Command::Modify(_))
            && schematic.membership(&one.collection).is_none()
            && schematic.validators(&one.collection).is_none()
    }

    /// Returns the write with its queries confined to the actor's scopes.
    fn confined<'w>(&self, rights: &Rights<'_>, write: &'w Write) -> Result<Cow<'w, Write>> {
        if rights.actor.is_operator || write.count_queries() == 0 {
            return Ok(Cow::Borrowed(write));
        }
        let mut write = write.clone();
        self.confine(rights, write.queries_mut())?;
        Ok(Cow::Owned(write))
    }

    fn confine(&self, rights: &Rights<'_>, queries: Vec<&mut Query>) -> Result<()> {
        check_query_count(queries.len())?;
        let snapshot = self.context.store.snapshot()?;
        for query in queries {
            query.scopes = rights.scopes(&snapshot, Reach::Query(query))?;
        }
        Ok(())
    }
}
