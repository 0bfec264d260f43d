//! The transactions of sessions in a database with access rules or validators.
//!
//! 1. Both run within the plan, which guards all that they read. So no write commits after the loss of the membership that allowed it.
//! 2. The rule is checked on the old document before its validator runs, and on the new one afterwards, since that may fill in the scope.
//! 3. Cascades, and the writes that a validator adds, are the program's own: neither rules nor validators apply to them.

mod attempts;
mod checks;
mod commands;
mod host;
mod ids;

use std::sync::Arc;

use bonsaidb_core::internal::request::Request;
use bonsaidb_core::internal::request::write::reads::ReadVersion;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::{Command, Operation, Transaction};
pub(super) use checks::Checks;

use super::{Submitted, Write, Writer};
use crate::Result;
use crate::rules::{Actor, MembershipIndex, Rights};

impl Writer {
    /// Like [`submit`](Self::submit), under the rules and validators that apply to `actor`.
    pub fn submit_as(&self, actor: &Actor, write: Write<'_>) -> Result<Submitted> {
        actor.check_program(&self.context.schematic, write.operations)?;
        let mut concerned = write
            .operations
            .iter()
            .filter(|one| self.concerns(actor, &one.collection))
            .peekable();
        let is_read =
            |one: &Operation| matches!(one.command, Command::Validate(_) | Command::Read(_));
        if concerned.peek().is_none()
            && (actor.is_operator || !write.operations.iter().any(is_read))
        {
            return self.submit(write);
        }
        let rights = self.rights(actor)?;
        if !concerned.all(is_read) {
            // A validator may write to any collection, and a plan cannot build its indexes. It reports those that it lacks.
            for view in self
                .eager
                .values()
                .flatten()
                .filter(|view| !view.is_complete())
            {
                let _ = view.build(&self.context);
            }
        }
        let confined = self.confine(&rights, write.operations)?;
        let operations = confined
            .as_ref()
            .map_or(write.operations, Request::operations);
        self.submit(Write {
            operations,
            actor: Some(actor),
            ..write
        })
        .or_else(|error| Err(rights.redact(&self.context.store.snapshot()?, error)))
    }

    /// Whether the writes of `actor` to a collection need checks. A foreign key may lead to another collection's rules.
    pub(crate) fn concerns(&self, actor: &Actor, collection: &CollectionName) -> bool {
        let schematic = &self.context.schematic;
        schematic.validators(collection).is_some()
            || !actor.is_operator
                && (schematic.rules(collection).is_some()
                    || self.constraints.contains_key(collection))
    }

    /// Returns the indexes of all membership collections.
    pub fn membership_indexes(&self) -> impl Iterator<Item = MembershipIndex<'_>> {
        self.memberships.iter().map(|view| view.open(&self.context))
    }

    /// Builds those indexes if necessary, and returns the rights of an actor.
    pub(crate) fn rights<'a>(&'a self, actor: &'a Actor) -> Result<Rights<'a>> {
        self.memberships
            .iter()
            .try_for_each(|one| one.view.build(&self.context))?;
        Ok(Rights::new(&self.context, &self.memberships, actor))
    }

    /// Returns the operations with their queries confined to the actor's scopes, if they have queries or read sets.
    fn confine(&self, rights: &Rights<'_>, operations: &[Operation]) -> Result<Option<Request>> {
        let reads = |one: &Operation| {
            one.command.count_queries() > 0 || matches!(one.command, Command::Validate(_))
        };
        if rights.actor.is_operator || !operations.iter().any(reads) {
            return Ok(None);
        }
        super::head_query::check_query_count(operations)?;
        let mut operations = operations.to_vec();
        for operation in &mut operations {
            // A version would skip the validation of unchanged documents, and so tell which hidden ones have changed.
            if let Command::Validate(reads) = &mut operation.command {
                Arc::make_mut(reads).version = ReadVersion::default();
            }
        }
        let (mut request, snapshot) = (
            Request::Transaction(Transaction { operations }),
            self.context.store.snapshot()?,
        );
        for query in request.queries_mut() {
            query.scopes = rights.scopes(&snapshot, &query.collection)?;
        }
        Ok(Some(request))
    }
}
