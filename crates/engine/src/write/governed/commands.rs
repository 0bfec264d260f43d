//! The planning of a session's commands: each is checked and rewritten, and followed by the writes that its validator adds.

use std::borrow::Cow;
use std::slice;

use bonsaidb_core as core;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::document::{DocumentId, OwnedDocument, Revision};
use bonsaidb_core::internal::catalog::keep::Unknown;
use bonsaidb_core::internal::expr::evaluate::Edited;
use bonsaidb_core::transaction::{Command, Operation, OperationResult};
use bonsaidb_store::Plan;

use super::Checks;
use super::checks::{built, refused};
use crate::write::charges::Payer;
use crate::write::collection::CollectionPlanner;
use crate::write::contents::LONG_BYTES;
use crate::write::modify::Modifier;
use crate::write::revisions::not_found;
use crate::write::transaction::{Step, TransactionPlanner};
use crate::{Error, Result};

/// The most bytes that the `Check` commands of a restricted session read in one attempt.
const CHECKED_BYTES_MAX: usize = 64 << 20;

impl TransactionPlanner<'_> {
    /// Plans `command` in place of the `submitted` one of a step.
    pub(super) fn plan_rewritten(
        &mut self,
        plan: &mut Plan<'_>,
        step: &Step<'_>,
        submitted: &Command,
        command: &Command,
    ) -> Result<OperationResult> {
        let revision = step
            .revision
            .filter(|_| contents(command) == contents(submitted));
        self.plan_unprepared(plan, step.collection, command, revision)
    }

    /// Plans an operation that a validator has added.
    pub(super) fn plan_follow_up(
        &mut self,
        plan: &mut Plan<'_>,
        operation: &Operation,
    ) -> Result<()> {
        let position = self.position(&operation.collection)?;
        let writes = &self.collections[position as usize];
        writes
            .affected_views()
            .iter()
            .try_for_each(|view| built(view).map(drop))?;
        let (collection, earlier) = (
            writes.collection,
            writes
                .deferred
                .as_ref()
                .map_or(0, |deferred| deferred.new_references.len()),
        );

        self.free_ids(plan, slice::from_ref(operation))?;
        let writes = &mut self.collections[position as usize];
        if let Some(deferred) = &mut writes.deferred {
            deferred.record_command(&operation.command, self.changed + 1, true);
        }
        // This program's type has serialized it.
        let caller = writes.writer.replace(&collection.document_type);
        let payer = std::mem::replace(&mut writes.payer, self.quota.map(Payer::Validator));
        let planned = match &operation.command {
            Command::Modify(modification) => Modifier::new(self.writer, collection, modification)
                .and_then(|mut modifier| modifier.plan(self, plan, position)),
            command => self.plan_unprepared(plan, position, command, None),
        };
        let writes = &mut self.collections[position as usize];
        (writes.writer, writes.payer) = (caller, payer);
        planned?;
        if let Some(deferred) = &mut self.collections[position as usize].deferred {
            deferred
                .new_references
                .iter_mut()
                .skip(earlier)
                .for_each(|new| new.is_trusted = true);
        }
        Ok(())
    }

    /// Plans a command whose contents were not known before the plan. It hashes them, unless their `revision` is given.
    fn plan_unprepared(
        &mut self,
        plan: &mut Plan<'_>,
        position: u32,
        command: &Command,
        revision: Option<Revision>,
    ) -> Result<OperationResult> {
        let Some(contents) = contents(command) else {
            return self.plan_command(plan, position, command, None, None);
        };
        let collection = self.collections[position as usize].collection;
        // A validator may have copied a long text into the key of a view.
        if revision.is_none() && contents.len() >= LONG_BYTES {
            self.writer
                .check_contents(&collection.name, id_of(command), contents)?;
        }
        let natural_id = collection.natural_id(None, contents);
        self.plan_command(
            plan,
            position,
            command,
            revision.or_else(|| Some(Revision::new(contents))),
            natural_id.as_deref(),
        )
    }
}

const fn id_of(command: &Command) -> Option<&DocumentId> {
    match command {
        Command::Insert { id, .. } => id.as_ref(),
        Command::Update { header, .. } => Some(&header.id),
        Command::Overwrite { id, .. } | Command::Save { id, .. } => Some(id),
        _ => None,
    }
}

const fn contents(command: &Command) -> Option<&Bytes> {
    match command {
        Command::Insert { contents, .. }
        | Command::Update { contents, .. }
        | Command::Overwrite { contents, .. }
        | Command::Save { contents, .. } => Some(contents),
        _ => None,
    }
}

/// Checks a command, and returns the one to plan in its place.
pub(super) fn admit<'c>(
    checks: &mut Checks<'_>,
    writes: &mut CollectionPlanner<'_>,
    plan: &mut Plan<'_>,
    command: &'c Command,
) -> Result<Cow<'c, Command>> {
    let name = &writes.collection.name;
    let (id, contents) = match command {
        Command::Insert { id, contents } => (id.as_ref(), contents),
        Command::Overwrite { id, contents } => match checks.read_visible(plan, name, id)? {
            Some(old) => {
                let contents = rewrite(checks, writes, plan, (id, contents), Some(&old))?;
                writes.check_raw(plan, command)?;
                return Ok(Cow::Owned(Command::Update {
                    header: old.header,
                    contents,
                }));
            }
            // As an insert, it conflicts with a hidden document.
            None => (Some(id), contents),
        },
        Command::Save {
            id,
            revision,
            contents,
            is_relayed,
        } => match (checks.read_visible(plan, name, id)?, revision) {
            (None, Some(_)) => return Err(not_found(writes.collection, id)),
            (None, None) => {
                writes.keep_whole(plan, id, None, contents)?;
                (Some(id), contents)
            }
            (Some(old), Some(revision)) if old.header.revision != *revision => {
                return Ok(Cow::Borrowed(command)); // The plan reports the conflict.
            }
            (Some(old), _) => {
                let row = writes.read_existing(plan, id)?;
                let merged = writes.keep_whole(plan, id, Some(&row), contents)?;
                if *is_relayed {
                    writes.check_relayed(plan, id, &row, &merged)?;
                }
                let contents = rewrite(checks, writes, plan, (id, &merged), Some(&old))?;
                let header = old.header;
                return Ok(Cow::Owned(Command::Update { header, contents }));
            }
        },
        Command::Update { header, .. } | Command::Delete { header } => {
            let old = checks
                .read_visible(plan, name, &header.id)?
                .ok_or_else(|| not_found(writes.collection, &header.id))?;
            match command {
                _ if old.header != *header => {} // The plan reports the conflict.
                Command::Update { contents, .. } => {
                    let contents =
                        rewrite(checks, writes, plan, (&header.id, contents), Some(&old))?;
                    writes.check_raw(plan, command)?;
                    return Ok(Cow::Owned(Command::Update {
                        header: old.header,
                        contents,
                    }));
                }
                _ => checks.check_deletion(plan, name, &old)?,
            }
            return Ok(Cow::Borrowed(command));
        }
        Command::Check { .. } if checks.rights.rules(name).is_none() => {
            return Ok(Cow::Borrowed(command));
        }
        Command::Check { .. } if checks.checked_bytes > CHECKED_BYTES_MAX => {
            let text = format!(
                "a transaction may check {} MiB of documents under access rules: check fewer",
                CHECKED_BYTES_MAX >> 20
            );
            return Err(core::Error::limit_exceeded(text).into());
        }
        Command::Check { id, .. } => {
            let found = checks.read_visible(plan, name, id)?;
            checks.checked_bytes += found
                .ok_or_else(|| not_found(writes.collection, id))?
                .contents
                .len();
            return Ok(Cow::Borrowed(command));
        }
        Command::Modify(_) | Command::Upsert(_) => return Err(Error::InternalCommunication),
    };
    id.map_or(Ok(()), |id| checks.check_chosen_id(writes.collection, id))?;
    let new_id = id.cloned().map_or_else(|| writes.next_id(plan), Ok)?;
    let contents = rewrite(checks, writes, plan, (&new_id, contents), None)?;
    if id.is_some() || !writes.collection.generates_ids {
        checks.check_new_scope(plan, name, &new_id, id.is_some())?;
    }
    Ok(Cow::Owned(Command::Insert {
        id: Some(new_id),
        contents,
    }))
}

/// Checks submitted contents, and returns those to store. They pass through this program's type, which must not hide a loss.
fn rewrite(
    checks: &mut Checks<'_>,
    writes: &CollectionPlanner<'_>,
    plan: &mut Plan<'_>,
    (id, submitted): (&DocumentId, &[u8]),
    old: Option<&OwnedDocument>,
) -> Result<Bytes> {
    let (name, old) = (&writes.collection.name, old.map(|old| &old.contents[..]));
    let with_id = writes.with_id(plan, id, submitted)?;
    if with_id.is_some() && old.is_some() {
        let row = writes.read_existing(plan, id)?;
        writes.check_replacement(plan, id, &row, submitted)?;
    }
    let submitted = with_id.as_deref().unwrap_or(submitted);
    let contents = checks.check_write(plan, name, (id, submitted), old)?;
    if contents == submitted {
        return Ok(contents.into());
    }
    if old == Some(submitted) {
        return Ok(writes
            .keep_edit(plan, id, submitted, Edited::to(contents))?
            .into());
    }
    if old.is_some() {
        let row = writes.read_existing(plan, id)?;
        writes.check_replacement(plan, id, &row, submitted)?;
    }
    if unknown_to_program(writes, plan, submitted)?.is_empty() {
        return Ok(contents.into());
    }
    // No rule or validator sees these fields, so a session may only leave them as they are. A newer program also sends the
    // defaults of its new fields, which need not be stored.
    let stored = old.and_then(|old| unknown_to_program(writes, plan, old).ok());
    let stored = stored.unwrap_or_default();
    let (own, recorded) = (
        &writes.collection.document_type,
        writes.collection.recorded_types(plan)?,
    );
    let sender = &writes.writer.unwrap_or(own).contents;
    let submitted = &writes.with_keeper(&recorded, own, |keeper| {
        keeper.without_defaults(submitted, sender, &stored)
    })?;
    let (unknown, mut stored) = (unknown_to_program(writes, plan, submitted)?, stored.iter());
    if let Some(new) = unknown
        .iter()
        .find(|one| !stored.any(|stored| stored == *one))
    {
        let reason = "is unknown to the server, or its leader, which cannot check it";
        return Err(refused(name, &new.path, reason));
    }
    let kept = writes.keep_as_program(plan, id, |keeper| keeper.normalize(submitted, contents))?;
    Ok(kept.into())
}

/// Returns the sorted fields and variants in `contents` that this program's type lacks.
fn unknown_to_program(
    writes: &CollectionPlanner<'_>,
    plan: &Plan<'_>,
    contents: &[u8],
) -> Result<Vec<Unknown>> {
    let (own, recorded) = (
        &writes.collection.document_type,
        writes.collection.recorded_types(plan)?,
    );
    let mut kept = writes.with_keeper(&recorded, own, |keeper| keeper.rewrite(contents))?;
    kept.unknown.sort_unstable();
    Ok(kept.unknown)
}
