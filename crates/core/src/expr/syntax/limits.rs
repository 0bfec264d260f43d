//! The limits on the depth and size of filters, and deserialization within them.

use std::cell::Cell;
use std::fmt;
use std::marker::PhantomData;

use bonsaidb_collections::IteratorExt;
use serde::de::{Deserialize, Deserializer, Error as _, SeqAccess, Visitor};

use super::{Expression, Filter, Literal, Segment, Test};
use crate::{Error, Result};

/// The maximum depth of a filter's tree. A chain of `&`, or one of `|`, is one level.
pub const DEPTH_MAX: usize = 72;
/// The maximum number of conditions, path segments and listed constants of a filter, taken together.
pub const PARTS_MAX: usize = 200_000;
/// The maximum number of segments of a path.
pub const SEGMENTS_MAX: usize = 64;
/// The maximum number of changes of an update.
pub const CHANGES_MAX: usize = 1_000;

const TOO_DEEP: &str = "the filter is nested more than 72 levels deep";
const TOO_LARGE: &str = "the filter has more than 200,000 conditions, fields and values";

impl Filter {
    /// Checks the depth and the size. Binding does this too.
    ///
    /// # Errors
    ///
    /// [`Error::LimitExceeded`].
    #[doc(hidden)]
    pub fn check(&self) -> Result<()> {
        self.parts(DEPTH_MAX)
            .map(drop)
            .map_err(Error::limit_exceeded)
    }

    /// Returns the filter if it can be nested one level deeper, and otherwise the reason as an [`Invalid`](Self::Invalid).
    pub(crate) fn nestable(self) -> Self {
        match self.parts(DEPTH_MAX - 1) {
            Ok(_) => self,
            Err(reason) => Self::Invalid(reason.to_owned()),
        }
    }

    fn parts(&self, depth: usize) -> Result<usize, &str> {
        let depth = depth.checked_sub(1).ok_or(TOO_DEEP)?;
        let parts = match self {
            Self::And(all) | Self::Or(all) => all.iter().try_fold(all.len(), |sum, one| {
                one.parts(depth).map(|parts| sum + parts)
            })?,
            Self::Not(inner) => 1 + inner.parts(depth)?,
            Self::Field(path, test) => {
                path_parts(path, depth)?
                    + match test {
                        Test::Any(inner) => 1 + inner.parts(depth)?,
                        Test::In(literals) => literals.len(),
                        Test::CompareField(_, other) => path_parts(other, depth)?,
                        _ => 0,
                    }
            }
            Self::Invalid(reason) => return Err(reason),
        };
        if parts > PARTS_MAX {
            Err(TOO_LARGE)
        } else {
            Ok(parts)
        }
    }
}

impl Expression {
    /// Like [`Filter::nestable`].
    pub(super) fn nestable(self) -> Self {
        match self.parts(DEPTH_MAX - 4) {
            Ok(_) => self,
            Err(reason) => Self::Constant(Literal::Invalid(reason.to_owned())),
        }
    }

    fn parts(&self, depth: usize) -> Result<usize, &str> {
        // The list of operands is one level, and each of its paths another.
        let depth = depth
            .checked_sub(2)
            .ok_or("a computed value is nested more than 32 levels deep")?;
        let (operands, mut condition) = self.operands();
        let mut paths = Vec::from_iter(operands);
        if let Self::Subquery(referrers, aggregate) = self {
            condition = Some(&referrers.filter);
            paths.extend(
                referrers
                    .order
                    .iter()
                    .map(|key| &key.path)
                    .chain(aggregate.path()),
            );
        }
        let mut parts = condition.map_or(Ok(0), |condition| condition.parts(depth))?;
        for path in paths {
            parts += path_parts(path, depth)?;
        }
        if parts > PARTS_MAX {
            Err(TOO_LARGE)
        } else {
            Ok(parts)
        }
    }
}

fn path_parts(path: &[Segment], depth: usize) -> Result<usize, &str> {
    path.iter()
        .try_fold(path.len(), |sum, segment| match segment {
            Segment::Compute(expression) => Ok(sum + expression.parts(depth)?),
            _ => Ok(sum),
        })
}

thread_local! {
    /// The depth and the parts of the value that this thread deserializes. Derived implementations cannot pass them down.
    static PROGRESS: Cell<(usize, usize)> = const { Cell::new((0, 0)) };
}

/// One level of nesting during deserialization.
struct Level;

impl Level {
    fn enter() -> Result<Self, &'static str> {
        match PROGRESS.get() {
            (DEPTH_MAX.., _) => return Err(TOO_DEEP),
            (0, _) => PROGRESS.set((1, 0)),
            (depth, parts) => PROGRESS.set((depth + 1, parts)),
        }
        Ok(Self)
    }
}

impl Drop for Level {
    fn drop(&mut self) {
        let (depth, parts) = PROGRESS.get();
        PROGRESS.set((depth - 1, parts));
    }
}

fn count_part() -> Result<(), &'static str> {
    let (depth, parts) = PROGRESS.get();
    PROGRESS.set((depth, parts + 1));
    if parts < PARTS_MAX {
        Ok(())
    } else {
        Err(TOO_LARGE)
    }
}

pub(super) fn nested<'de, D: Deserializer<'de>>(from: D) -> Result<Box<Filter>, D::Error> {
    let _level = Level::enter().map_err(D::Error::custom)?;
    count_part().map_err(D::Error::custom)?;
    Box::deserialize(from)
}

pub(crate) fn list<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    from: D,
) -> Result<Vec<T>, D::Error> {
    let _level = Level::enter().map_err(D::Error::custom)?;
    from.deserialize_seq(List(PhantomData))
}

pub(crate) fn paths<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<super::Path>, D::Error> {
    #[derive(serde::Deserialize)]
    #[serde(transparent)]
    struct Bounded(#[serde(deserialize_with = "list")] super::Path);

    Ok(list(from)?
        .into_iter()
        .map(|Bounded(path)| path)
        .collect_vec())
}

struct List<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for List<T> {
    type Value = Vec<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<Vec<T>, A::Error> {
        let mut list = Vec::new();
        while let Some(element) = elements.next_element()? {
            count_part().map_err(A::Error::custom)?;
            list.push(element);
        }
        Ok(list)
    }
}
