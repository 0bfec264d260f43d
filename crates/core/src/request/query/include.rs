//! The untyped form of `include` (eager loading): the documents that are related to the rows of a page.

use bonsaidb_collections::IteratorExt;
use serde::{Deserialize, Serialize};

use crate::catalog::Schematic;
use crate::expr::evaluate::{Column, Evaluator, element_keys};
use crate::expr::syntax::{
    Aggregate, DisplayPath, Join, JoinVisitor, Joined, Path, Referrers, Segment, limits,
};
use crate::value::document::{DocumentId, OwnedDocument};
use crate::value::names::CollectionName;
use crate::{Error, Result};

/// The most fields that one query includes.
const INCLUDES_MAX: usize = 8;

/// Documents that a query reads with each of its rows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Include {
    /// Those of this collection that a field names: an id, an option of one, or a list of them.
    Targets(
        #[serde(deserialize_with = "limits::list")] Path,
        CollectionName,
    ),
    /// Those that refer to the document at this path. The empty one is the row itself.
    Referrers(
        #[serde(deserialize_with = "limits::list")] Path,
        Box<Referrers>,
    ),
}

/// The documents of one [`Include`] for the rows of one page.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Included {
    /// For each row, the positions of its documents.
    pub rows: Vec<Vec<usize>>,
    /// The documents, which rows may share.
    pub documents: Vec<OwnedDocument>,
    /// The ids that were looked up, also in vain, if this process has done that.
    #[serde(skip)]
    pub looked_up: Option<Vec<DocumentId>>,
}

impl Included {
    /// Appends those of the next page.
    pub fn append(&mut self, mut next: Self) {
        self.looked_up = None;
        for position in next.rows.iter_mut().flatten() {
            *position = position.saturating_add(self.documents.len());
        }
        self.rows.append(&mut next.rows);
        self.documents.append(&mut next.documents);
    }
}

impl Include {
    /// Returns the collection of its documents.
    pub fn collection(&self) -> &CollectionName {
        match self {
            Self::Targets(_, target) => target,
            Self::Referrers(_, referrers) => &referrers.collection,
        }
    }

    /// Returns for each the column that has [the ids](Self::ids) of its targets, or the id that its referrers name. Runs user code.
    ///
    /// # Errors
    ///
    /// Those of binding a path, also for a field that does not hold such ids.
    pub fn bind(all: &[Self], schematic: &Schematic, evaluator: &Evaluator) -> Result<Vec<Column>> {
        if all.len() > INCLUDES_MAX {
            return Err(Error::limit_exceeded(format!(
                "a query can include at most {INCLUDES_MAX} fields"
            )));
        }
        let below = |path: &Path, step| evaluator.group_key(&[path, &[step][..]].concat());
        let bind = |one: &Self| match one {
            Self::Targets(path, target) => {
                let (column, layout) = (
                    evaluator.column(path)?,
                    &schematic.collection(target)?.layout,
                );
                if column
                    .element_key()
                    .is_none_or(|key| (key.layout)() != *layout)
                {
                    let path = DisplayPath(path);
                    return Err(Error::invalid_request(format!(
                        "`{path}` cannot be included: it is not known to hold ids of `{target}`"
                    )));
                }
                if column.is_key() {
                    Ok(column)
                } else {
                    below(path, Segment::Each)
                }
            }
            Self::Referrers(parent, referrers) => {
                evaluator.column(
                    &referrers
                        .clone()
                        .aggregate(parent.clone(), Aggregate::Count),
                )?;
                below(parent, Segment::Id)
            }
        };
        all.iter().map(bind).try_collect_vec()
    }

    /// Iterates over the ids in the key of such a column.
    pub fn ids(column: &Column, key: &[u8]) -> impl Iterator<Item = DocumentId> {
        let (only, list) = if column.is_each() {
            (None, key)
        } else {
            (Some(key), &[][..])
        };
        // No document has a longer id.
        only.into_iter()
            .chain(element_keys(list))
            .filter_map(|key| column.bare_key(key)?.try_into().ok())
    }
}

impl Joined for Include {
    fn visit_joins<'a>(&'a self, visit: JoinVisitor<'a, '_>) {
        let (Self::Targets(path, _) | Self::Referrers(path, _)) = self;
        path.visit_joins(visit);
        match self {
            Self::Targets(_, target) => visit(Join::Documents(target)),
            Self::Referrers(_, referrers) => {
                visit(Join::Referrers(referrers, None));
                referrers.visit_joins(visit);
            }
        }
    }
}
