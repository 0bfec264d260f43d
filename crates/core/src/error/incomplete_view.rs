//! The error of a view that could not index some documents.

use std::fmt::{self, Display};

use bonsaidb_collections::IteratorExt;
use serde::{Deserialize, Serialize};

use super::display;
use crate::value::document::DocumentId;
use crate::value::names::ViewName;

/// The maximum number of ids in the message.
const SHOWN_MAX: usize = 10;

/// The documents that a view could not index: they are damaged, do not decode as the collection's type, or emit too long a key.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct IncompleteView {
    /// The view.
    pub view: ViewName,
    /// The number of documents that it lacks.
    pub count: u64,
    /// Those among the first hundred that the caller may get, by ascending id, each with the reason.
    pub documents: Vec<(DocumentId, String)>,
}

impl Display for IncompleteView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            view,
            count,
            documents,
        } = self;
        let (noun, them) = if *count == 1 {
            ("document", "it")
        } else {
            ("documents", "them")
        };
        write!(
            f,
            "view `{view}` is incomplete: it cannot index {count} {noun}"
        )?;
        if let Some((_, reason)) = documents.first() {
            let ids = documents
                .iter()
                .take(SHOWN_MAX)
                .map(|(id, _)| display::Id(id).to_string());
            let ids = ids.collect_vec();
            let more = if *count > ids.len() as u64 {
                ", .."
            } else {
                ""
            };
            write!(f, " ({}{more}): {reason}", ids.join(", "))?;
        }
        write!(
            f,
            ". If a newer program wrote {them}, update this one (in a cluster, on every node). \
             Otherwise overwrite or delete {them}, or query with `skip_unreadable`"
        )
    }
}

impl std::error::Error for IncompleteView {}
