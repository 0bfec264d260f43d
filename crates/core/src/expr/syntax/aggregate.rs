//! `Aggregate`: a function of many documents.

use std::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use super::{DisplayPath, Expression, Path, limits};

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
    /// The number of distinct values.
    CountDistinct(#[serde(deserialize_with = "limits::list")] Path),
    /// A value that is computed from other aggregates, and from the keys of its group.
    Computed(#[serde(deserialize_with = "limits::list")] Path),
}

impl Aggregate {
    /// Returns the name of the function, as text and `#[index(reduce = ..)]` spell it.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Count => "count",
            Self::Sum(_) => "sum",
            Self::Min(_) => "min",
            Self::Max(_) => "max",
            Self::Average(_) => "average",
            Self::CountDistinct(_) => "count_distinct",
            Self::Computed(_) => "",
        }
    }

    /// Returns the aggregated value.
    pub const fn path(&self) -> Option<&Path> {
        match self {
            Self::Count => None,
            Self::Sum(path)
            | Self::Min(path)
            | Self::Max(path)
            | Self::Average(path)
            | Self::CountDistinct(path)
            | Self::Computed(path) => Some(path),
        }
    }

    /// Like [`path`](Self::path).
    pub const fn path_mut(&mut self) -> Option<&mut Path> {
        match self {
            Self::Count => None,
            Self::Sum(path)
            | Self::Min(path)
            | Self::Max(path)
            | Self::Average(path)
            | Self::CountDistinct(path)
            | Self::Computed(path) => Some(path),
        }
    }
}

impl From<Path> for Aggregate {
    fn from(path: Path) -> Self {
        match Expression::of(&path) {
            Some(Expression::Aggregate(aggregate)) => aggregate.clone(),
            _ => Self::Computed(path),
        }
    }
}

impl Display for Aggregate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self, self.path()) {
            (Self::Computed(path), _) => DisplayPath(path).fmt(f),
            (_, Some(path)) => write!(f, "{}({})", self.name(), DisplayPath(path)),
            (_, None) => f.write_str(self.name()),
        }
    }
}
