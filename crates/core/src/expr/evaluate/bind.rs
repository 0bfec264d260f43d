//! The binder, which checks paths and filters against the types of a collection.

use std::borrow::Cow;
use std::cell::Cell;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::{Arc, OnceLock};

use bonsaidb_collections::IteratorExt;

use super::affinity::Keys;
use super::derived::GroupBinder;
use super::dynamic::SOME;
use super::errors::{refused, uncheckable};
use super::fuel::Fuel;
use super::location::Location;
use super::predicate::Residual;
use super::slot::Slot;
use super::step::Step;
use super::stored::StoredField;
use super::{Column, Predicate, RangeTest, Source};
use crate::expr::reflect::{Levels, Shape};
use crate::expr::syntax::{
    Aggregate, Comparison, Expression, Filter, Function, Literal, SEGMENTS_MAX, Segment, Test,
};
use crate::value::key::{KeyKind, KeyLayout, lowercase};
use crate::value::prefix_end;
use crate::value::serialization::Value;
use crate::{Error, Result};

const SEGMENT_BYTES_MAX: usize = 4 << 10;
/// The memory for the constants of one filter or update.
const CONSTANT_BYTES_MAX: usize = 64 << 20;

pub(super) struct Binder<'a> {
    pub source: &'a Source,
    /// Set if paths name the keys and aggregates of groups, instead of fields.
    pub groups: Option<&'a GroupBinder>,
    /// Whether the document is the target of a reference, and so may be missing.
    pub is_target: bool,
    pub fuel: Fuel,
    constant_bytes: Cell<usize>,
}

impl<'a> Binder<'a> {
    pub const fn new(source: &'a Source) -> Self {
        Self {
            source,
            groups: None,
            is_target: false,
            fuel: Fuel::new(),
            constant_bytes: Cell::new(0),
        }
    }

    /// Binds a part of the expression to the documents of a collection, within the same limits.
    pub fn within<T>(
        &self,
        source: &Source,
        bind: impl FnOnce(&mut Binder<'_>) -> Result<T>,
    ) -> Result<T> {
        let mut inner = Binder {
            fuel: self.fuel.clone(),
            constant_bytes: self.constant_bytes.clone(),
            ..Binder::new(source)
        };
        let bound = bind(&mut inner);
        self.fuel.take_over(&inner.fuel);
        self.constant_bytes.set(inner.constant_bytes.get());
        bound
    }

    /// Whether a path is more than a way to a field.
    fn is_derived(&self, scope: &Location, path: &[Segment]) -> bool {
        path.iter().any(Segment::is_derived) || (self.groups.is_some() && scope.path.is_empty())
    }

    /// Accounts for the memory of a constant, which can be many times its serialized size.
    pub fn allocate(&self, bytes: usize) -> Result<()> {
        self.constant_bytes
            .update(|total| total.saturating_add(bytes));
        if self.constant_bytes.get() > CONSTANT_BYTES_MAX {
            return Err(Error::limit_exceeded(
                "the constants of a filter or update take more than 64 MiB once they are decoded",
            ));
        }
        Ok(())
    }

    /// Returns the location of the document.
    pub fn root(&self) -> Location {
        Location::new(self.source.contents(), true)
    }

    /// Resolves a path that begins at `scope`, or at the id.
    pub fn location(&self, scope: &Location, path: &[Segment]) -> Result<Location> {
        if scope.path.len() + path.len() > SEGMENTS_MAX {
            return Err(Error::limit_exceeded(format_args!(
                "a path has more than {SEGMENTS_MAX} segments"
            )));
        }
        if path
            .iter()
            .any(|segment| segment.size() > SEGMENT_BYTES_MAX)
        {
            return Err(Error::limit_exceeded(
                "a name or key in a path has more than 4 KiB",
            ));
        }
        for segment in path {
            if let Segment::Key(key) = segment {
                self.allocate(key.len() * size_of::<Value>())?;
            }
        }
        let (mut location, rest) = match path {
            [Segment::Id, ..] if !scope.path.is_empty() => {
                return Err(refused(&scope.path, &"is an element, and has no id"));
            }
            [Segment::Id, rest @ ..] => {
                let mut id = Location::new(self.source.id(), scope.may_trace);
                id.path.push(Segment::Id);
                (id, rest)
            }
            _ => (scope.clone(), path),
        };
        rest.iter()
            .try_for_each(|segment| location.enter(segment, &self.fuel))?;
        Ok(location)
    }

    pub fn column(&self, scope: &Location, path: &[Segment]) -> Result<Column> {
        if self.is_derived(scope, path) {
            return self.derived(scope, path);
        }
        let (path, function) = match path {
            [path @ .., function @ (Segment::Lower | Segment::Length)] => (path, Some(function)),
            _ => (path, None),
        };
        let mut location = self.location(scope, path)?;
        let field_steps = location.steps.len();
        location.unwrap();
        if location.ty.key().is_none() && location.ty.codec().is_none() {
            location.make_dynamic(&self.fuel)?;
        }
        let mut column = Column::at(location, field_steps);
        if let Some(function) = function {
            let (fits, leaf, problem) = match function {
                Segment::Lower => (column.may_be_text(), Levels::STRING, "is no text"),
                _ => (
                    column.may_have_elements() || column.may_be_text(),
                    Levels::U64,
                    "has no length",
                ),
            };
            if !fits {
                return Err(refused(column.path(), &problem));
            }
            column.leaf = leaf;
            column.location.path.push(function.clone());
        } else if path == [Segment::Id] {
            let layout = self.source.id_column_layout.get_or_init(|| {
                let layout = column.layout();
                Arc::new(layout.unwrap_or_else(|| self.source.id_layout.clone()))
            });
            column.id = Some(Arc::clone(layout));
            if column.location.tail.is_some() {
                column.options = 0;
            }
        } else {
            column.is_untyped =
                self.source.contents().is_none() && path.first() != Some(&Segment::Id);
        }
        if scope.path.is_empty() {
            column.stored = StoredField::of(&column);
        }
        Ok(column)
    }

    pub fn predicate(&self, scope: &Location, filter: &Filter) -> Result<Predicate> {
        Ok(match filter {
            Filter::And(all) | Filter::Or(all) => {
                let operands = all.iter().map(|one| self.predicate(scope, one));
                Predicate::junction(
                    matches!(filter, Filter::And(_)),
                    operands.try_collect_vec()?,
                )
            }
            Filter::Not(inner) => self.predicate(scope, inner)?.negated(),
            Filter::Field(path, test) => {
                let mut predicate = match test {
                    Test::CompareField(comparison, other) if is_lower(path) || is_lower(other) => {
                        self.test(
                            scope,
                            &lower(path),
                            &Test::CompareField(*comparison, lower(other)),
                        )?
                    }
                    _ if is_lower(path) => self.test(scope, &lower(path), &folded(test))?,
                    _ => self.test(scope, path, test)?,
                };
                if let Predicate::Other(other) = &mut predicate
                    && scope.path.is_empty()
                {
                    other.filter = Some(Arc::new(filter.clone()));
                }
                predicate
            }
            Filter::Invalid(reason) => return Err(Error::limit_exceeded(reason)),
        })
    }

    fn test(&self, scope: &Location, path: &[Segment], test: &Test) -> Result<Predicate> {
        let constants = if let Test::In(literals) = test {
            literals.len().max(1)
        } else {
            1
        };
        let column = || {
            let column = self.column(scope, path)?;
            self.fuel
                .spend(column.location.slots.cost(constants))
                .map(|()| column)
        };
        match test {
            Test::Compare(comparison, literal) => {
                compare(self, column()?, *comparison, std::slice::from_ref(literal))
            }
            Test::In(literals) => compare(self, column()?, Comparison::Equal, literals),
            Test::CompareField(comparison, other) => {
                compare_fields(column()?, *comparison, self.column(scope, other)?)
            }
            Test::StartsWith(prefix) => starts_with(column()?, prefix),
            Test::EndsWith(suffix) => {
                test_text(column()?, |text, suffix| text.ends_with(suffix), suffix)
            }
            Test::Contains(literal) => self.contains(column()?, literal),
            Test::Any(filter) => self.any(column()?, filter),
            Test::IsMissing if self.is_derived(scope, path) => self.is_derived_missing(scope, path),
            Test::IsMissing => match Column::at(self.location(scope, path)?, usize::MAX) {
                column if column.options == 0 && self.is_target => Ok(Predicate::Or(Vec::new())),
                column => is_missing(column),
            },
        }
    }

    fn contains(&self, column: Column, literal: &Literal) -> Result<Predicate> {
        let mut either = Vec::new();
        if let Literal::Text(part) = literal
            && column.may_be_text()
        {
            either.push(test_text(
                column.clone(),
                |text, part| text.contains(part),
                part,
            )?);
        }
        if either.is_empty() || column.may_have_elements() {
            either.push(self.any(
                column,
                &Filter::Field(
                    Vec::new(),
                    Test::Compare(Comparison::Equal, literal.clone()),
                ),
            )?);
        }
        Ok(Predicate::junction(false, either))
    }

    /// Returns the location of a column's elements. The column becomes dynamic unless their type is known.
    pub fn elements(&self, column: &mut Column) -> Result<Location> {
        if !column.may_have_elements() {
            return Err(if column.slots().known().iter().any(Slot::is_opaque) {
                uncheckable(column.path())
            } else {
                refused(column.path(), &"is no list, set or map")
            });
        }
        let element = column.leaf.element();
        let mut scope = Location::new(Some(element), column.location.may_trace);
        if !column.is_container() || (element.codec().is_none() && element.key().is_none()) {
            if column.is_derived() {
                column.forget_type();
            } else {
                column.location.make_dynamic(&self.fuel)?;
                *column = Column::at(column.location.clone(), column.field_steps);
            }
            scope = Location::new(None, column.location.may_trace);
            scope.slots = column.location.slots.elements();
        }
        // The path appears in messages. It must not begin with the id, since the element is given.
        let named = column
            .path()
            .iter()
            .filter(|segment| matches!(segment, Segment::Name(name) if name.len() <= 64));
        scope.path = named
            .rev()
            .take(1)
            .cloned()
            .chain([Segment::Index(0)])
            .collect_vec();
        Ok(scope)
    }

    fn any(&self, mut column: Column, filter: &Filter) -> Result<Predicate> {
        let scope = self.elements(&mut column)?;
        let is_indexable =
            column.options == 0 && matches!(column.leaf.shape(), Shape::List(_) | Shape::Set(_));
        Ok(match self.predicate(&scope, filter)? {
            Predicate::Ranges(test)
                if is_indexable
                    && !test.is_each()
                    && matches!(test.path()[scope.path.len()..], [] | [Segment::Lower]) =>
            {
                let path = [column.path(), &test.path()[scope.path.len()..]].concat();
                Predicate::Ranges(RangeTest {
                    column: Arc::new(column),
                    each: Some((test.column, path)),
                    ..test
                })
            }
            inner => Residual::Any(column, inner).into(),
        })
    }
}

impl Column {
    /// Returns the column of a location, whose steps after the first `field_steps` enter options and pointers.
    pub(super) fn at(location: Location, field_steps: usize) -> Self {
        let field_steps = field_steps.min(location.steps.len());
        let (to_field, unwrapping) = location.steps.split_at(field_steps);
        let can_be_missing = location.tail.is_some() || to_field.iter().any(Step::is_partial);
        Self {
            options: unwrapping
                .iter()
                .filter(|step| step.is_partial())
                .count()
                .max(can_be_missing.into()),
            leaf: if location.tail.is_some() {
                Levels::UNKNOWN
            } else {
                location.ty
            },
            location,
            field_steps,
            id: None,
            stored: None,
            is_untyped: false,
            is_ordered: false,
            equality: OnceLock::new(),
            derived: None,
        }
    }

    fn is_container(&self) -> bool {
        matches!(
            self.leaf.shape(),
            Shape::List(_) | Shape::Set(_) | Shape::Map(..)
        )
    }

    /// Returns whether the key is the text itself.
    fn is_string(&self) -> bool {
        let is_untyped_id = self.leaf.key().is_none()
            && self.id.as_deref() == Some(&KeyLayout::Basic(KeyKind::String));
        self.leaf.is::<String>()
            || self.leaf.is::<Cow<'static, str>>()
            || self.leaf.is::<Box<str>>()
            || self.leaf.is::<Arc<str>>()
            || is_untyped_id
    }

    pub(super) fn may_be_text(&self) -> bool {
        self.is_string() || (!self.is_container() && self.slots().allow(Slot::may_be_text))
    }

    fn may_have_elements(&self) -> bool {
        self.is_container() || (!self.is_string() && self.slots().allow(Slot::may_have_elements))
    }
}

/// Returns a test of `lower(..)` with its text folded as the field is.
fn folded(test: &Test) -> Test {
    match test {
        Test::Compare(comparison, literal) => Test::Compare(*comparison, literal.folded()),
        Test::In(literals) => Test::In(literals.iter().map(Literal::folded).collect_vec()),
        Test::StartsWith(prefix) => Test::StartsWith(lowercase(prefix)),
        Test::EndsWith(suffix) => Test::EndsWith(lowercase(suffix)),
        Test::Contains(literal) => Test::Contains(literal.folded()),
        Test::CompareField(..) | Test::Any(_) | Test::IsMissing => test.clone(),
    }
}

pub(super) fn compare(
    binder: &Binder<'_>,
    mut column: Column,
    comparison: Comparison,
    literals: &[Literal],
) -> Result<Predicate> {
    let mut ranges = Vec::with_capacity(literals.len());
    for literal in literals {
        if column.is_derived() {
            column.check_period(literal)?;
        }
        let before = ranges.len();
        column.append_ranges(comparison, literal, &mut ranges)?;
        for bound in ranges[before..]
            .iter()
            .flat_map(|(start, end)| [start, end])
        {
            if let Included(key) | Excluded(key) = bound {
                binder.allocate(key.len())?;
            }
        }
    }
    if column.is_dynamic() && !column.is_key() && column.meaning().is_none() {
        let slots = &column.location.slots;
        slots.require_stored(column.path(), literals, &binder.fuel)?;
    }
    let predicate = if column.is_untyped {
        column.is_ordered = comparison.is_order();
        let positive = if column.is_ordered {
            comparison
        } else {
            Comparison::Equal
        };
        let constants = literals
            .iter()
            .map(|literal| literal.value().map(|value| Keys::of(&value)));
        Residual::Untyped(column, positive, constants.try_collect_vec()?).into()
    } else {
        RangeTest::new(column, ranges).into_predicate()
    };
    Ok(if comparison == Comparison::NotEqual {
        predicate.negated()
    } else {
        predicate
    })
}

fn compare_fields(
    mut left: Column,
    comparison: Comparison,
    mut right: Column,
) -> Result<Predicate> {
    let is_same_type = left.leaf.id().is_some() && left.leaf.id() == right.leaf.id();
    let is_order = comparison.is_order();
    if !is_same_type && left.is_compared_as_decimal(&right) {
        return Ok(Residual::Numbers(left, comparison, Box::new(right)).into());
    }
    let is_same_meaning = !is_same_type && left.bind_equality_with(&mut right);
    let both = |test| left.slots().allow(test) && right.slots().allow(test);
    let is_comparable = is_same_type
        || is_same_meaning
        || (both(Slot::is_number) && left.is_number() && right.is_number())
        || both(Slot::is_free_text)
        || both(Slot::is_time)
        || (!is_order && (left.is_dynamic() || right.is_dynamic()));
    if !is_comparable {
        let other = crate::expr::syntax::DisplayPath(right.path());
        return Err(refused(
            left.path(),
            &format_args!("cannot be compared with `{other}`, which has another type"),
        ));
    }
    if is_order {
        left.require_order().and_then(|()| right.require_order())?;
        (left.is_ordered, right.is_ordered) = (true, true);
    }
    Ok(Residual::Fields(left, comparison, Box::new(right), is_same_type).into())
}

/// Whether a value is text in lower case, or is taken from such. Its tests then ignore case.
fn is_lower(path: &[Segment]) -> bool {
    match path.last() {
        Some(Segment::Compute(expression)) => match &**expression {
            Expression::Call(Function::Left | Function::Coalesce, all)
            | Expression::Choice(_, all) => all.iter().any(|one| is_lower(one)),
            Expression::Aggregate(one) | Expression::Subquery(_, one) => {
                matches!(one, Aggregate::Min(path) | Aggregate::Max(path) if is_lower(path))
            }
            _ => false,
        },
        last => matches!(last, Some(Segment::Lower)),
    }
}

fn lower(path: &[Segment]) -> Vec<Segment> {
    let lower = &[Segment::Lower];
    [path.strip_suffix(lower).unwrap_or(path), lower].concat()
}

/// Refuses a test with one answer for all documents.
fn is_missing(column: Column) -> Result<Predicate> {
    if column.options == 0 {
        return Err(refused(
            column.path(),
            &"is never missing: test its value, as with `== true`, `!= null` or `is_some()`",
        ));
    }
    Ok(Residual::Missing(column).into())
}

fn starts_with(column: Column, prefix: &str) -> Result<Predicate> {
    let mut start = vec![SOME; column.options];
    if column.is_string() {
        start.extend_from_slice(prefix.as_bytes());
    } else if column.layout() == Some(KeyLayout::Path) {
        start.append(&mut KeyLayout::Path.parse(prefix)?);
    } else if column.meaning() == Some(super::normal::Meaning::Path) {
        let test = |text: &str, folder: &str| std::path::Path::new(text).starts_with(folder);
        return test_text(column, test, prefix);
    } else {
        return test_text(column, |text, prefix| text.starts_with(prefix), prefix);
    }
    let end = prefix_end(&start)
        .filter(|_| !prefix.is_empty())
        .map_or(Unbounded, Excluded);
    Ok(RangeTest::new(column, vec![(Included(start), end)]).into_predicate())
}

fn test_text(column: Column, test: fn(&str, &str) -> bool, constant: &str) -> Result<Predicate> {
    if !column.may_be_text() {
        return Err(refused(column.path(), &"is no text"));
    }
    Ok(Residual::Text(column, test, constant.to_owned()).into())
}
