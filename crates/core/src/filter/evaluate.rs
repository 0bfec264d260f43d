//! The evaluation of a filter on the JSON of a document, within a budget of steps.

use std::cmp::Ordering;

use super::{Comparison, DEPTH_MAX, Filter, Literal, Number, Segment, Test};
use crate::json::{Json, Node};

/// The steps that an evaluation has left. One step is about one byte examined.
#[derive(Clone, Debug)]
pub struct Budget(usize);

/// A filter takes more steps than its [`Budget`] has, or is nested too deep.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the filter takes too many steps for one document: use fewer conditions")]
pub struct BudgetExceeded;

type Evaluated<T> = Result<T, BudgetExceeded>;

impl Budget {
    /// Returns a budget of `steps`.
    pub const fn new(steps: usize) -> Self {
        Self(steps)
    }

    /// Returns the usual budget: 32 passes over the document, and a million steps.
    pub const fn for_document(document: Json<'_>) -> Self {
        Self(
            document
                .as_str()
                .len()
                .saturating_mul(32)
                .saturating_add(1 << 20),
        )
    }

    fn spend(&mut self, bytes: usize) -> Evaluated<()> {
        self.0 = self
            .0
            .checked_sub(bytes.saturating_add(1))
            .ok_or(BudgetExceeded)?;
        Ok(())
    }

    fn open<'a>(&mut self, value: Json<'a>) -> Evaluated<Node<'a>> {
        self.spend(value.as_str().len())?;
        value.node().map_err(|_| BudgetExceeded)
    }

    /// Returns the value at a path, or `None` if it is missing.
    fn find<'a>(&mut self, root: Json<'a>, path: &[Segment]) -> Evaluated<Option<Node<'a>>> {
        let mut node = self.open(root)?;
        for segment in path {
            let inner = match (node, segment) {
                (Node::Object(entries), Segment::Name(name)) => {
                    let mut entries = entries.into_iter();
                    entries.find_map(|(key, value)| (key.name()? == *name).then_some(value))
                }
                (Node::Array(items), &Segment::Index(index)) => {
                    let from_end = || items.len().checked_add_signed(index.try_into().ok()?);
                    let index = usize::try_from(index).ok().or_else(from_end);
                    index.and_then(|index| items.get(index).copied())
                }
                _ => None,
            };
            let Some(inner) = inner else {
                return Ok(None);
            };
            node = self.open(inner)?;
        }
        Ok(Some(node))
    }
}

/// A JSON value, reduced to an operand of comparisons.
enum Scalar<'a> {
    /// Null or missing.
    Null,
    Bool(bool),
    Number(Number),
    Text(&'a str),
    /// Any other value. It equals nothing.
    Other,
}

impl<'a> Scalar<'a> {
    fn of(node: Option<&'a Node<'_>>) -> Self {
        match node {
            None | Some(Node::Null) => Self::Null,
            Some(Node::Bool(value)) => Self::Bool(*value),
            Some(Node::Number(text)) => Number::parse(text).map_or(Self::Other, Self::Number),
            Some(Node::Text(text)) => Self::Text(text),
            Some(_) => Self::Other,
        }
    }

    fn of_literal(literal: &'a Literal) -> Self {
        match literal {
            Literal::Null => Self::Null,
            Literal::Bool(value) => Self::Bool(*value),
            Literal::Number(number) => Self::Number(*number),
            Literal::Text(text) => Self::Text(text),
            _ => Self::Other,
        }
    }

    fn compares(
        &self,
        comparison: Comparison,
        other: &Self,
        budget: &mut Budget,
    ) -> Evaluated<bool> {
        budget.spend(0)?;
        let ordering = match (self, other) {
            (Self::Null, Self::Null) => Some(Ordering::Equal),
            (Self::Bool(one), Self::Bool(other)) => Some(one.cmp(other)),
            (Self::Number(one), Self::Number(other)) => one.partial_cmp(other),
            (Self::Text(one), Self::Text(other)) => {
                budget.spend(one.len().min(other.len()))?;
                Some(one.cmp(other))
            }
            _ => None,
        };
        Ok(match comparison {
            Comparison::Equal => ordering.is_some_and(Ordering::is_eq),
            Comparison::NotEqual => ordering.is_none_or(Ordering::is_ne),
            Comparison::Less => ordering.is_some_and(Ordering::is_lt),
            Comparison::LessOrEqual => ordering.is_some_and(Ordering::is_le),
            Comparison::Greater => ordering.is_some_and(Ordering::is_gt),
            Comparison::GreaterOrEqual => ordering.is_some_and(Ordering::is_ge),
        })
    }

    fn equals(&self, literal: &'a Literal, budget: &mut Budget) -> Evaluated<bool> {
        self.compares(Comparison::Equal, &Self::of_literal(literal), budget)
    }
}

/// Like [`Iterator::any`], with a test that can fail.
fn any<T>(
    items: impl IntoIterator<Item = T>,
    mut test: impl FnMut(T) -> Evaluated<bool>,
) -> Evaluated<bool> {
    for item in items {
        if test(item)? {
            return Ok(true);
        }
    }
    Ok(false)
}

impl Filter {
    /// Returns whether the filter is true of a document.
    ///
    /// # Errors
    ///
    /// [`BudgetExceeded`].
    pub fn matches(&self, document: Json<'_>, budget: &mut Budget) -> Result<bool, BudgetExceeded> {
        // A level of brackets is up to three levels of the tree.
        self.matches_within(document, budget, 2 * DEPTH_MAX)
    }

    fn matches_within(&self, root: Json<'_>, budget: &mut Budget, depth: usize) -> Evaluated<bool> {
        let depth = depth.checked_sub(1).ok_or(BudgetExceeded)?;
        budget.spend(0)?;
        let (path, test) = match self {
            Self::And(all) => {
                return Ok(!any(all, |one| {
                    Ok(!one.matches_within(root, budget, depth)?)
                })?);
            }
            Self::Or(all) => return any(all, |one| one.matches_within(root, budget, depth)),
            Self::Not(filter) => return Ok(!filter.matches_within(root, budget, depth)?),
            Self::Field(path, test) => (path, test),
            Self::Invalid(_) => return Err(BudgetExceeded),
        };
        let node = budget.find(root, path)?;
        let value = Scalar::of(node.as_ref());
        match (test, &node) {
            (Test::Compare(comparison, literal), _) => {
                value.compares(*comparison, &Scalar::of_literal(literal), budget)
            }
            (Test::CompareField(comparison, path), _) => {
                let other = budget.find(root, path)?;
                value.compares(*comparison, &Scalar::of(other.as_ref()), budget)
            }
            (Test::In(literals), _) => any(literals, |literal| value.equals(literal, budget)),
            (Test::StartsWith(prefix), Some(Node::Text(whole))) => Ok(whole.starts_with(prefix)),
            (Test::Contains(Literal::Text(part)), Some(Node::Text(whole))) => {
                budget.spend(part.len())?;
                Ok(whole.contains(part.as_str()))
            }
            (Test::Contains(literal), Some(Node::Array(items))) => any(items, |item| {
                Scalar::of(Some(&budget.open(*item)?)).equals(literal, budget)
            }),
            (Test::Any(filter), Some(Node::Array(items))) => {
                any(items, |item| filter.matches_within(*item, budget, depth))
            }
            (Test::EndsWith(suffix), Some(Node::Text(whole))) => Ok(whole.ends_with(suffix)),
            (Test::IsMissing, node) => Ok(node.is_none()),
            _ => Ok(false),
        }
    }
}
