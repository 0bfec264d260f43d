//! The steps that an opening runs or does not know, and the collections that it renames.

use std::borrow::Cow;

use bonsaidb_core::internal::catalog::steps::{Rename, StepAction};
use bonsaidb_core::schema::Schematic;

use crate::catalog::step_records::{StepState, StepStatus};
use crate::catalog::stored_schema::StoredSchema;
use crate::schema_change::{Consequence, SchemaChange, SchemaChangeKind as Kind};

/// Returns the stored schema after the pending renames, so that a new type is compared with those that wrote its documents.
pub(super) fn renamed<'a>(
    stored: &'a StoredSchema,
    schematic: &Schematic,
) -> Cow<'a, StoredSchema> {
    let mut after = Cow::Borrowed(stored);
    for Rename { former, new, .. } in stored.steps.pending_renames(schematic) {
        let exists = after.collections.iter().any(|one| one.name == *former);
        if exists && after.with_documents(new).is_none() {
            let after = after.to_mut();
            after.collections.retain(|one| one.name != *new);
            for one in after
                .collections
                .iter_mut()
                .filter(|one| one.name == *former)
            {
                one.name = new.clone();
            }
            let indexes = &mut after.indexes;
            indexes.retain(|(index, _)| ![former, new].contains(&&index.collection));
        }
    }
    after
}

/// Adds the changes of the steps. `stored` is [`renamed`].
pub(super) fn compare(
    stored: &StoredSchema,
    schematic: &Schematic,
    changes: &mut Vec<SchemaChange>,
) {
    let mut refuse = |collection, text| {
        let (kind, refused) = (Kind::RefusedRename, Consequence::Refused);
        changes.push(SchemaChange::new(Some(collection), kind, refused, text));
    };
    for (former, new) in stored.steps.former_names() {
        if schematic.collection(former).is_ok() {
            refuse(
                former,
                format!("it was renamed to `{new}`: update the program"),
            );
        }
    }
    for Rename { step, former, new } in stored.steps.pending_renames(schematic) {
        if stored.with_documents(former).is_some() {
            let text = format!(
                "step `{step}` cannot rename it to `{new}`, because both have documents: delete \
                 those of one"
            );
            refuse(former, text);
        }
    }
    for status in stored.steps.list("", schematic) {
        let record = stored.steps.steps.get(&status.name);
        let has_stopped = record.is_some_and(|record| record.range.is_some());
        changes.extend(change_of(status, has_stopped, schematic));
    }
}

/// The cause of a failure is left out, since it may quote a document.
fn change_of(status: StepStatus, has_stopped: bool, schematic: &Schematic) -> Option<SchemaChange> {
    let StepStatus {
        name,
        state,
        documents,
    } = status;
    let (consequence, text) = match state {
        StepState::Done => return None,
        StepState::Unknown if has_stopped => {
            let text = format!(
                "step `{name}` has stopped after {documents} documents, and the schema lacks it: \
                 declare it under the same name to resume it. Another step would visit those again"
            );
            let kind = Kind::UnknownStep(name);
            return Some(SchemaChange::new(None, kind, Consequence::Warning, text));
        }
        StepState::Unknown => {
            let text = format!("step `{name}` has run, and the schema lacks it");
            let kind = Kind::UnknownStep(name);
            return Some(SchemaChange::new(
                None,
                kind,
                Consequence::Information,
                text,
            ));
        }
        StepState::Pending => (Consequence::Rewrite, "is pending"),
        StepState::Failed(_) => (Consequence::Warning, "has failed, and is tried again"),
    };
    let step = schematic.steps().iter().find(|step| step.name == name)?;
    let (collection, detail) = match &step.action {
        StepAction::Each(collection, _) if documents > 0 => {
            (Some(collection), format!(", after {documents} documents"))
        }
        StepAction::Each(collection, _) => (Some(collection), String::new()),
        StepAction::Once(_) => (None, String::new()),
        StepAction::Rename(former, new) => (Some(former), format!(": its new name is `{new}`")),
    };
    let text = format!("step `{name}` {text}{detail}");
    Some(SchemaChange::new(
        collection,
        Kind::PendingStep(name),
        consequence,
        text,
    ))
}
