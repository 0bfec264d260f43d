//! `Aggregation`: the grouping and the aggregate functions of a query.

use serde::{Deserialize, Serialize};

use crate::expr::syntax::{Aggregate, Filter, JoinVisitor, Joined, Order, Path, limits};

/// The aggregates of the documents that a query selects.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Aggregation {
    /// The values that form the groups. Without any, there is exactly one group.
    #[serde(deserialize_with = "limits::paths")]
    pub group_by: Vec<Path>,
    /// The results of each group.
    #[serde(deserialize_with = "limits::list")]
    pub aggregates: Vec<Aggregate>,
    /// The groups to return, unless these are all.
    pub selection: Option<Box<GroupSelection>>,
    /// Whether to return the input of a merge of shards: all groups, with all that their results and their selection need.
    pub is_partial: bool,
}

/// A query of groups, whose paths name their keys and aggregates.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct GroupSelection {
    /// The condition on a group.
    pub having: Filter,
    /// The sort keys. The key of a group breaks ties.
    #[serde(deserialize_with = "limits::list")]
    pub order: Vec<Order>,
    /// The number of groups to omit at the beginning.
    pub skip: u64,
    /// The greatest number of groups.
    pub limit: Option<u64>,
}

impl Aggregation {
    /// Returns the aggregation with all groups.
    pub const fn new(group_by: Vec<Path>, aggregates: Vec<Aggregate>) -> Self {
        Self {
            group_by,
            aggregates,
            selection: None,
            is_partial: false,
        }
    }

    /// Whether its result is only the number of documents.
    pub fn is_count(&self) -> bool {
        self.group_by.is_empty()
            && matches!(self.aggregates[..], [Aggregate::Count])
            && self.selection.is_none()
    }
}

impl From<Aggregate> for Aggregation {
    fn from(aggregate: Aggregate) -> Self {
        Self::new(Vec::new(), vec![aggregate])
    }
}

impl Joined for Aggregation {
    fn visit_joins<'a>(&'a self, visit: JoinVisitor<'a, '_>) {
        self.group_by.visit_joins(visit);
        self.aggregates.visit_joins(visit);
        if let Some(selection) = &self.selection {
            selection.having.visit_joins(visit);
            selection.order.visit_joins(visit);
        }
    }
}
