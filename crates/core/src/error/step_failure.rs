//! The details of a step that has failed.

use std::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use super::display;
use crate::value::document::DocumentId;
use crate::value::names::CollectionName;

/// The failure of a [step](crate::transaction::Steps). A session learns neither its document nor its cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepFailure {
    /// The database.
    pub database: String,
    /// The name of the step.
    pub step: String,
    /// The document at which it has stopped, if there is one.
    pub document: Option<(CollectionName, DocumentId)>,
    /// The message of the error or the panic.
    pub cause: String,
}

impl Display for StepFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "step `{}` of database `{}` failed",
            self.step, self.database
        )?;
        if let Some((collection, id)) = &self.document {
            write!(f, " at {}", display::Document(collection, id))?;
        }
        write!(f, ": {}", self.cause)
    }
}
