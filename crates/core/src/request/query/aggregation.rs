//! `Aggregation`: the grouping and the aggregate functions of a query.

use std::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use crate::expr::syntax::{DisplayPath, Path, limits};

/// The aggregates of the documents that a query selects.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Aggregation {
    /// The fields whose values form the groups. Without any, there is exactly one group.
    #[serde(deserialize_with = "limits::paths")]
    pub group_by: Vec<Path>,
    /// The results of each group.
    #[serde(deserialize_with = "limits::list")]
    pub aggregates: Vec<Aggregate>,
}

impl From<Aggregate> for Aggregation {
    fn from(aggregate: Aggregate) -> Self {
        Self {
            group_by: Vec::new(),
            aggregates: vec![aggregate],
        }
    }
}

/// An aggregate function. Those of a field skip `None`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Aggregate {
    /// The number of documents.
    Count,
    /// The sum: exact for integers and decimals, and compensated for floats.
    Sum(#[serde(deserialize_with = "limits::list")] Path),
    /// The smallest value that is not NaN.
    Min(#[serde(deserialize_with = "limits::list")] Path),
    /// The greatest value that is not NaN.
    Max(#[serde(deserialize_with = "limits::list")] Path),
    /// The mean, as a float.
    Average(#[serde(deserialize_with = "limits::list")] Path),
}

impl Aggregate {
    /// Returns the name of the function, as `#[index(reduce = ..)]` spells it.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Count => "count",
            Self::Sum(_) => "sum",
            Self::Min(_) => "min",
            Self::Max(_) => "max",
            Self::Average(_) => "average",
        }
    }

    /// Returns the aggregated field.
    pub const fn path(&self) -> Option<&Path> {
        match self {
            Self::Count => None,
            Self::Sum(path) | Self::Min(path) | Self::Max(path) | Self::Average(path) => Some(path),
        }
    }
}

impl Display for Aggregate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())?;
        self.path()
            .map_or(Ok(()), |path| write!(f, "({})", DisplayPath(path)))
    }
}
