//! `Referrers`: the documents that refer to one document, as a condition on it, a value of it, or a part of its row.

use std::marker::PhantomData;

use crate::catalog::other_types::typed_name;
use crate::expr::syntax::{self, Aggregate, Path, Segment};
use crate::typed::field::{AsField, Condition, Field, IntoCondition, Number, Orders, Root, root};
use crate::typed::schema::reductions::Summand;
use crate::typed::schema::{Collection, Reference};

/// The documents `D` that refer to a document of a query of `C`, from [`Root::referrers`].
///
/// They are read by an index that begins with their reference, as that of a foreign key does. Without one, the query fails.
/// Expired and hidden documents do not count.
#[must_use]
pub struct Referrers<C, D> {
    pub(super) parent: Path,
    pub(super) untyped: syntax::Referrers,
    types: PhantomData<fn(C, D)>,
}

crate::support::debug_fields!([C, D] self => Referrers<C, D> { query: self.untyped });

/// A closure that returns a field by which a document `D` refers to a `T`.
#[diagnostic::on_unimplemented(
    message = "the closure returns no field of `{D}` that refers to `{T}`"
)]
pub trait ReferenceTo<D: 'static, T>:
    FnOnce(&'static Root<D>) -> <Self as ReferenceTo<D, T>>::Field
{
    /// The field.
    type Field: AsField<D>;
}

impl<D: 'static, T, F: AsField<D, Value: Reference<Target = T>>, S: FnOnce(&'static Root<D>) -> F>
    ReferenceTo<D, T> for S
{
    type Field = F;
}

impl<C> Root<C> {
    /// Returns the documents that refer to this one by a field: `m.referrers::<Booking>(|b| b.member)`.
    pub fn referrers<D: Collection + 'static>(
        &self,
        field: impl ReferenceTo<D, C>,
    ) -> Referrers<C, D> {
        Referrers::new(Vec::new(), field(root::<D>()).path())
    }
}

impl<C, R: Reference, P: AsRef<[Segment]>> Field<C, R, P> {
    /// Returns the [referrers](Root::referrers) of its target. Without a target, their aggregates are `None`.
    pub fn referrers<D: Collection + 'static>(
        &self,
        field: impl ReferenceTo<D, R::Target>,
    ) -> Referrers<C, D> {
        Referrers::new(self.target().path(), field(root::<D>()).path())
    }
}

impl<C, D: Collection + 'static> Referrers<C, D> {
    fn new(parent: Path, field: Path) -> Self {
        Self {
            parent,
            untyped: syntax::Referrers::new(typed_name::<D>(), field),
            types: PhantomData,
        }
    }

    /// Adds a condition. Those of several calls must all hold.
    pub fn filter<R: IntoCondition<D>>(
        mut self,
        condition: impl FnOnce(&'static Root<D>) -> R,
    ) -> Self {
        self.untyped.filter =
            self.untyped.filter & condition(root::<D>()).into_condition().into_filter();
        self
    }

    /// Adds sort keys. Without any, the ids ascend.
    pub fn order_by<O: Orders<D>>(mut self, keys: impl FnOnce(&'static Root<D>) -> O) -> Self {
        self.untyped.order.extend(keys(root::<D>()).into_orders());
        self
    }

    /// Selects at most `count` for each document that they refer to.
    pub const fn limit(mut self, count: u64) -> Self {
        self.untyped.limit = Some(count);
        self
    }

    /// Tests whether there is one. `!` tests that there is none.
    pub fn exists(self) -> Condition<C> {
        self.untyped.exists(self.parent).into()
    }

    /// Returns their number.
    pub fn count(self) -> Field<C, u64, Path> {
        self.aggregate(Aggregate::Count)
    }

    /// Returns the number of [distinct values](super::count_distinct).
    pub fn count_distinct<F: AsField<D>>(
        self,
        value: impl FnOnce(&'static Root<D>) -> F,
    ) -> Field<C, u64, Path> {
        self.aggregate(Aggregate::CountDistinct(value(root::<D>()).path()))
    }

    /// Returns the [sum](super::sum) of a value, which is 0 without referrers.
    pub fn sum<F: AsField<D, Value: Number + Summand>>(
        self,
        value: impl FnOnce(&'static Root<D>) -> F,
    ) -> Field<C, <F::Value as Summand>::Total, Path> {
        self.aggregate(Aggregate::Sum(value(root::<D>()).path()))
    }

    /// Returns the [smallest](super::min) value.
    pub fn min<F: AsField<D>>(
        self,
        value: impl FnOnce(&'static Root<D>) -> F,
    ) -> Field<C, Option<F::Value>, Path> {
        self.aggregate(Aggregate::Min(value(root::<D>()).path()))
    }

    /// Returns the [greatest](super::max) value.
    pub fn max<F: AsField<D>>(
        self,
        value: impl FnOnce(&'static Root<D>) -> F,
    ) -> Field<C, Option<F::Value>, Path> {
        self.aggregate(Aggregate::Max(value(root::<D>()).path()))
    }

    /// Returns the [mean](super::average) of a value.
    pub fn average<F: AsField<D, Value: Number>>(
        self,
        value: impl FnOnce(&'static Root<D>) -> F,
    ) -> Field<C, Option<f64>, Path> {
        self.aggregate(Aggregate::Average(value(root::<D>()).path()))
    }

    fn aggregate<T>(self, aggregate: Aggregate) -> Field<C, T, Path> {
        Field::new(self.untyped.aggregate(self.parent, aggregate))
    }
}

impl<C, D> Clone for Referrers<C, D> {
    fn clone(&self) -> Self {
        Self {
            parent: self.parent.clone(),
            untyped: self.untyped.clone(),
            types: PhantomData,
        }
    }
}
