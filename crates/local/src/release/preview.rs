//! [`Preview`]: what opening a database with a schema would do, in the form that the JSON API and `schema check` print.

use bonsaidb_core::schema::Schematic;
use bonsaidb_engine::catalog::comparison;
use bonsaidb_engine::catalog::step_records::{StepState, StepStatus};
use serde::Serialize;

use super::recorded::RecordedDatabase;
use crate::shards::unsupported;
use crate::{Consequence, SchemaChange, SchemaChangeKind};

/// The effects of a schema on a database and its shards.
#[derive(Clone, Debug, Serialize)]
pub struct Preview {
    /// The name of the database.
    pub database: String,
    /// Whether nothing is refused.
    pub opens: bool,
    /// The changes, the most serious first.
    pub changes: Vec<Finding>,
    /// The steps of the schema in order, and then the recorded ones that it lacks.
    pub steps: Vec<StepPreview>,
    /// The parts that were not compared, because only other nodes have them.
    pub elsewhere: Vec<String>,
}

/// A [`SchemaChange`], or another reason for a refusal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// Its effect.
    #[serde(serialize_with = "serialize_consequence")]
    pub consequence: Consequence,
    /// The collection.
    pub collection: Option<String>,
    /// The path of the field.
    pub field: Option<String>,
    /// A sentence with the remedy, if there is one.
    pub message: String,
}

/// A step, over all shards.
#[derive(Clone, Debug, Serialize)]
pub struct StepPreview {
    /// Its name.
    pub name: String,
    /// `done`, `pending`, `failed`, or `unknown` if the schema lacks it.
    pub state: &'static str,
    /// The number of documents that it has visited.
    pub documents: u64,
    /// The error of its last run, if that has failed.
    pub error: Option<String>,
}

impl RecordedDatabase {
    /// Compares the records with the program's schema of that name, if it has one.
    #[must_use]
    pub fn preview(&self, schematic: Option<&Schematic>) -> Preview {
        let (mut changes, mut steps) = (Vec::new(), Vec::new());
        let refusal = match schematic {
            Some(schematic) => unsupported::check_schema(&self.name, schematic, self.shards)
                .err()
                .map(|error| error.to_string()),
            None => Some(format!(
                "this program lacks the schema `{}`. If you renamed it, give it the former name, \
                 `#[schema(name = \"{}\", ..)]`. Else pass it to `with_schema`",
                self.schema, self.schema.name
            )),
        };
        changes.extend(refusal.map(Finding::refusal));
        let parts = self.parts.iter();
        for (part, schematic) in parts.filter_map(|(_, part)| Some((part, schematic?))) {
            let found = comparison::compare(part, schematic).into_iter();
            for finding in found.filter(|one| !is_step(one)).map(Finding::from) {
                if !changes.contains(&finding) {
                    changes.push(finding);
                }
            }
            for status in part.steps.list(&self.name, schematic) {
                status.merge_into(&mut steps);
            }
        }
        changes.sort_by_key(|finding| finding.consequence);
        Preview {
            database: self.name.clone(),
            opens: changes
                .iter()
                .all(|one| one.consequence != Consequence::Refused),
            changes,
            steps: steps.into_iter().map(StepPreview::from).collect(),
            elsewhere: self.elsewhere.clone(),
        }
    }
}

/// Steps are listed apart, where those of all shards are merged. That list does not warn of an unknown step that has not ended.
const fn is_step(change: &SchemaChange) -> bool {
    use SchemaChangeKind::{PendingStep, UnknownStep};
    matches!(
        (&change.kind, change.consequence),
        (PendingStep(_), _) | (UnknownStep(_), Consequence::Information)
    )
}

impl Finding {
    const fn refusal(message: String) -> Self {
        Self {
            consequence: Consequence::Refused,
            collection: None,
            field: None,
            message,
        }
    }

    /// Returns the word for its consequence.
    #[must_use]
    pub const fn label(&self) -> &'static str {
        label(self.consequence)
    }
}

const fn label(consequence: Consequence) -> &'static str {
    match consequence {
        Consequence::Refused => "refused",
        Consequence::Unreadable => "unreadable",
        Consequence::Warning => "warning",
        Consequence::Rewrite => "rewrite",
        Consequence::IndexBuilt => "build",
        Consequence::IndexDropped => "drop",
        _ => "note",
    }
}

#[allow(clippy::trivially_copy_pass_by_ref)] // serde's signature
fn serialize_consequence<S: serde::Serializer>(
    consequence: &Consequence,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(label(*consequence))
}

impl From<SchemaChange> for Finding {
    fn from(change: SchemaChange) -> Self {
        Self {
            message: change.to_string(),
            consequence: change.consequence,
            collection: change.collection.as_ref().map(ToString::to_string),
            field: change.field,
        }
    }
}

impl From<StepStatus> for StepPreview {
    fn from(status: StepStatus) -> Self {
        let (state, error) = match status.state {
            StepState::Done => ("done", None),
            StepState::Unknown => ("unknown", None),
            StepState::Pending => ("pending", None),
            StepState::Failed(error) => ("failed", Some(error)),
        };
        Self {
            name: status.name,
            state,
            documents: status.documents,
            error,
        }
    }
}
