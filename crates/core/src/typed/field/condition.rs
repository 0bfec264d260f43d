//! `Condition`: a typed filter, and the methods of paths that make one.

use std::fmt::{self, Debug, Display};
use std::marker::PhantomData;
use std::ops::{BitAnd, BitAndAssign, BitOr, BitOrAssign, Bound, Not, RangeBounds};

use bonsaidb_collections::IteratorExt;

use super::paths::origin;
use super::{Constant, Contains, Elements, Field, Indexed, Map, Operand, Prefix, Text};
use crate::expr::syntax::{Comparison, Filter, Literal, Path, Segment, Test};
use crate::value::serialization::to_vec;

/// A condition on a document `C`. Combine conditions with `&`, `|` and `!`. The default is true.
#[must_use]
pub struct Condition<C>(Filter, PhantomData<fn(C)>);

/// An element of a list in a `C`, as the subject of a [`Condition`].
#[derive(Debug)]
pub struct Element<C>(PhantomData<C>);

/// The result of a filter's closure: a [`Condition`], or a field of the type `bool`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is no condition on `{C}`",
    label = "expected a condition, such as `t.title.eq(\"a\") & !t.done`",
    note = "write `&` for `&&`, `|` for `||`, `.eq(..)` for `==` and `.lt(..)` for `<`"
)]
pub trait IntoCondition<C> {
    /// Returns the condition.
    fn into_condition(self) -> Condition<C>;
}

#[diagnostic::do_not_recommend]
impl<C> IntoCondition<C> for Condition<C> {
    fn into_condition(self) -> Self {
        self
    }
}

#[diagnostic::do_not_recommend]
impl<C, P: AsRef<[Segment]>> IntoCondition<C> for Field<C, bool, P> {
    fn into_condition(self) -> Condition<C> {
        self.eq(true)
    }
}

impl<C> Condition<C> {
    /// Returns the condition that all of these hold. It is true if there are none.
    pub fn all(conditions: impl IntoIterator<Item = Self>) -> Self {
        conditions
            .into_iter()
            .fold(Filter::TRUE.into(), Self::bitand)
    }

    /// Returns the condition that one of these holds. It is false if there are none.
    pub fn any(conditions: impl IntoIterator<Item = Self>) -> Self {
        conditions
            .into_iter()
            .fold(Filter::FALSE.into(), Self::bitor)
    }

    /// Returns the untyped filter.
    pub fn into_filter(self) -> Filter {
        self.0
    }
}

/// The filter is checked when a query runs.
impl<C> From<Filter> for Condition<C> {
    fn from(filter: Filter) -> Self {
        Self(filter, PhantomData)
    }
}

impl<C> From<Condition<C>> for Filter {
    fn from(condition: Condition<C>) -> Self {
        condition.0
    }
}

impl<C> Default for Condition<C> {
    fn default() -> Self {
        Filter::TRUE.into()
    }
}

impl<C> Clone for Condition<C> {
    fn clone(&self) -> Self {
        self.0.clone().into()
    }
}

impl<C> Display for Condition<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(&self.0, f)
    }
}

impl<C> Debug for Condition<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(&self.0, f)
    }
}

macro_rules! junction {
    ($trait:ident::$method:ident, $assigning:ident::$assign:ident) => {
        impl<C, R: IntoCondition<C>> $trait<R> for Condition<C> {
            type Output = Self;

            fn $method(self, other: R) -> Self {
                self.0.$method(other.into_condition().0).into()
            }
        }

        impl<C, P: AsRef<[Segment]>, R: IntoCondition<C>> $trait<R> for Field<C, bool, P> {
            type Output = Condition<C>;

            fn $method(self, other: R) -> Condition<C> {
                self.eq(true).$method(other)
            }
        }

        impl<C, R: IntoCondition<C>> $assigning<R> for Condition<C> {
            fn $assign(&mut self, other: R) {
                self.0 = std::mem::take(&mut self.0).$method(other.into_condition().0);
            }
        }
    };
}

junction!(BitAnd::bitand, BitAndAssign::bitand_assign);
junction!(BitOr::bitor, BitOrAssign::bitor_assign);

impl<C> Not for Condition<C> {
    type Output = Self;

    fn not(self) -> Self {
        (!self.0).into()
    }
}

/// `!t.done` is `t.done.eq(false)`.
impl<C, P: AsRef<[Segment]>> Not for Field<C, bool, P> {
    type Output = Condition<C>;

    fn not(self) -> Condition<C> {
        self.eq(false)
    }
}

#[allow(clippy::needless_pass_by_value)] // References are constants too.
impl<C, T, P: AsRef<[Segment]>> Field<C, T, P> {
    /// Tests `==`: of keys if the type is a [`Key`](crate::key::Key), and otherwise of serde values.
    pub fn eq(&self, other: impl Operand<C, T>) -> Condition<C> {
        self.test(other.to_test(Comparison::Equal))
    }

    /// Tests `!=`, which holds for `None`.
    pub fn ne(&self, other: impl Operand<C, T>) -> Condition<C> {
        self.test(other.to_test(Comparison::NotEqual))
    }

    /// Tests `<`, which never holds for `None`. A query fails if the type has no known order.
    pub fn lt(&self, other: impl Operand<C, T>) -> Condition<C> {
        self.test(other.to_test(Comparison::Less))
    }

    /// Tests `<=`, like [`lt`](Self::lt).
    pub fn le(&self, other: impl Operand<C, T>) -> Condition<C> {
        self.test(other.to_test(Comparison::LessOrEqual))
    }

    /// Tests `>`, like [`lt`](Self::lt).
    pub fn gt(&self, other: impl Operand<C, T>) -> Condition<C> {
        self.test(other.to_test(Comparison::Greater))
    }

    /// Tests `>=`, like [`lt`](Self::lt).
    pub fn ge(&self, other: impl Operand<C, T>) -> Condition<C> {
        self.test(other.to_test(Comparison::GreaterOrEqual))
    }

    fn test(&self, test: Test) -> Condition<C> {
        Filter::Field(self.path(), test).into()
    }

    /// Tests whether the value is one of these, in O(log n) for each document.
    pub fn is_in(&self, values: impl IntoIterator<Item = impl Constant<T>>) -> Condition<C> {
        self.test(Test::In(
            values
                .into_iter()
                .map(|value| value.to_literal())
                .collect_vec(),
        ))
    }

    /// Tests whether the value is in a range, such as `1..5` or `start..`.
    pub fn in_range<V: Constant<T>>(&self, range: impl RangeBounds<V>) -> Condition<C> {
        let side = |bound: Bound<&V>, included, excluded| match bound {
            Bound::Included(value) => self.test(Test::Compare(included, value.to_literal())),
            Bound::Excluded(value) => self.test(Test::Compare(excluded, value.to_literal())),
            Bound::Unbounded => Condition::default(),
        };
        side(
            range.start_bound(),
            Comparison::GreaterOrEqual,
            Comparison::Greater,
        ) & side(range.end_bound(), Comparison::LessOrEqual, Comparison::Less)
    }

    /// Tests whether the path leads to a value: each enum on it is of its variant, and each element, entry and enclosing option
    /// is present. A query fails if the path has none of these: test an option itself with [`is_some`](Field::is_some).
    pub fn exists(&self) -> Condition<C> {
        !self.test(Test::IsMissing)
    }

    /// Tests whether the text has this prefix, or a `PathBuf` these first components. An index can answer it.
    pub fn starts_with(&self, prefix: impl Prefix<T>) -> Condition<C> {
        match prefix.as_text() {
            Some(prefix) => self.test(Test::StartsWith(prefix.to_owned())),
            // All stored paths are Unicode.
            None => Filter::FALSE.into(),
        }
    }

    /// Tests whether the text has this suffix.
    pub fn ends_with(&self, suffix: impl AsRef<str>) -> Condition<C>
    where
        T: Text,
    {
        self.test(Test::EndsWith(suffix.as_ref().to_owned()))
    }

    /// Returns the text in [lower case](crate::key::lowercase). Constants that it is compared with are folded too.
    pub fn lower(&self) -> Field<C, T, Path>
    where
        T: Text,
    {
        self.join(&[Segment::Lower])
    }

    /// Tests whether the text has this part, a list or set this element, or a map this value.
    pub fn contains(&self, part: impl Constant<T::Part>) -> Condition<C>
    where
        T: Contains,
    {
        self.test(Test::Contains(part.to_literal()))
    }

    /// Returns the number of elements, or of the bytes of text. `None` has no length.
    pub fn len(&self) -> Field<C, usize, Path>
    where
        T: Contains,
    {
        self.join(&[Segment::Length])
    }

    /// Tests whether the length is 0.
    pub fn is_empty(&self) -> Condition<C>
    where
        T: Contains,
    {
        self.len().eq(0)
    }

    /// Tests whether a condition holds for an element, or for a value of a map.
    pub fn any(
        &self,
        condition: impl FnOnce(Field<Element<C>, T::Part>) -> Condition<Element<C>>,
    ) -> Condition<C>
    where
        T: Elements + 'static,
        C: 'static,
    {
        self.test(Test::Any(Box::new(condition(origin()).0.nestable())))
    }

    /// Tests whether a condition holds for all elements. It is true if there are none.
    pub fn all(
        &self,
        condition: impl FnOnce(Field<Element<C>, T::Part>) -> Condition<Element<C>>,
    ) -> Condition<C>
    where
        T: Elements + 'static,
        C: 'static,
    {
        !self.any(|element| !condition(element))
    }

    /// Returns an element of a list. -1 is the last one.
    pub fn at(&self, index: i64) -> Field<C, T::Part, Path>
    where
        T: Indexed,
    {
        self.join(&[Segment::Index(index)])
    }

    /// Returns the value of a map under a key.
    pub fn get(&self, key: impl Constant<T::Key>) -> Field<C, T::Part, Path>
    where
        T: Map,
    {
        self.join(&[key_segment(&key.to_literal())])
    }

    /// Tests whether a map has a key.
    pub fn contains_key(&self, key: impl Constant<T::Key>) -> Condition<C>
    where
        T: Map,
    {
        self.get(key).exists()
    }
}

impl<C, T, P: AsRef<[Segment]>> Field<C, Option<T>, P> {
    /// Tests whether the option is `None`, or absent.
    pub fn is_none(&self) -> Condition<C> {
        self.test(Test::Compare(Comparison::Equal, Literal::Null))
    }

    /// Tests whether the option has a value.
    pub fn is_some(&self) -> Condition<C> {
        self.test(Test::Compare(Comparison::NotEqual, Literal::Null))
    }
}

/// A key that cannot be serialized becomes empty bytes, which binding refuses.
fn key_segment(key: &Literal) -> Segment {
    let key = key.value().ok();
    match key.as_ref().and_then(|key| key.as_str()) {
        Some(name) => name.into(),
        None => Segment::Key(
            key.and_then(|key| to_vec(&key).ok())
                .unwrap_or_default()
                .into(),
        ),
    }
}
