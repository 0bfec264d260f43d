//! The typed query of groups: their keys, their condition, order and limit, and their aggregates.

use std::mem;

use bonsaidb_collections::IteratorExt;
use bonsaidb_macros::twin;
use serde::de::DeserializeOwned;

#[cfg(feature = "async")]
use super::AsyncFind;
use super::functions::{Aggregates, average, count, count_distinct, max, min, sum};
use super::{Explanation, Find};
use crate::Result;
use crate::request::query::{Aggregation, GroupSelection, values};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncLowLevelConnection;
use crate::typed::connection::LowLevelConnection;
use crate::typed::field::{AsField, Columns, IntoCondition, Numeric, Orders, Root, root};
use crate::typed::schema::reductions::Summand;
use crate::value::serialization::Value;

#[twin(optional)]
impl<'a, Cn, C: 'static> AsyncFind<'a, Cn, C> {
    /// Groups the documents by a value, or by a tuple of values. One of them may be [each](crate::field::Field::each) element of a list.
    ///
    /// As in SQL, an earlier `limit` or `skip` applies to the groups, and the sort keys must then be theirs. Otherwise the groups
    /// follow the first sort keys, as far as these have one value in each. So one query can give a sorted list and its facets.
    pub fn group_by<S: Columns<C>>(
        mut self,
        fields: impl FnOnce(&'static Root<C>) -> S,
    ) -> AsyncGrouped<'a, Cn, C, S::Output> {
        let mut aggregation = Aggregation::new(fields(root::<C>()).paths(), Vec::new());
        let query = &mut self.query;
        if query.limit.is_some() || query.skip > 0 {
            aggregation.selection = Some(Box::new(GroupSelection {
                order: mem::take(&mut query.order),
                skip: mem::take(&mut query.skip),
                limit: query.limit.take(),
                ..GroupSelection::default()
            }));
        }
        AsyncGrouped {
            find: self,
            aggregation,
            decode: S::decode,
        }
    }
}

/// A query of groups, from [`AsyncFind::group_by`]. It has the errors of that type.
///
/// Each method that runs it returns the groups that have a document, with their keys `K`. These ascend unless it has another order.
/// Groups beyond the memory budget go to a temporary file, so only the result must fit into memory.
#[must_use]
#[twin(optional)]
pub struct AsyncGrouped<'a, Cn, C, K> {
    find: AsyncFind<'a, Cn, C>,
    aggregation: Aggregation,
    decode: fn(&[Value]) -> Result<K>,
}

#[twin(optional)]
impl<Cn, C: 'static, K> AsyncGrouped<'_, Cn, C, K> {
    /// Adds a condition on the keys and aggregates of a group: `.having(|b| sum(b.slots).gt(100))`.
    pub fn having<R: IntoCondition<C>>(
        mut self,
        condition: impl FnOnce(&'static Root<C>) -> R,
    ) -> Self {
        let having = &mut self.selection().having;
        *having = mem::take(having) & condition(root::<C>()).into_condition().into_filter();
        self
    }

    /// Adds sort keys, which are keys or aggregates of the groups: `.order_by(|_| count().desc())`. The key of a group breaks ties.
    pub fn order_by<O: Orders<C>>(mut self, keys: impl FnOnce(&'static Root<C>) -> O) -> Self {
        self.selection()
            .order
            .extend(keys(root::<C>()).into_orders());
        self
    }

    /// Selects at most `count` groups.
    pub fn limit(mut self, count: u64) -> Self {
        self.selection().limit = Some(count);
        self
    }

    /// Omits the first `count` groups.
    pub fn skip(mut self, count: u64) -> Self {
        self.selection().skip = count;
        self
    }

    fn selection(&mut self) -> &mut GroupSelection {
        self.aggregation.selection.get_or_insert_default()
    }
}

#[twin(optional)]
#[allow(clippy::missing_errors_doc, clippy::type_complexity)] // see the type
impl<Cn: AsyncLowLevelConnection, C: 'static, K> AsyncGrouped<'_, Cn, C, K> {
    /// Returns the distinct keys.
    pub async fn keys(self) -> Result<Vec<K>> {
        let groups = super::aggregate::read_groups_async(
            &self.find.connection,
            self.find.query,
            self.aggregation,
        )
        .await?;
        groups
            .into_iter()
            .map(|group| (self.decode)(&values(&group.values)?))
            .try_collect_vec()
    }

    /// Returns the number of documents in each group.
    pub async fn count(self) -> Result<Vec<(K, u64)>> {
        self.compute(count()).await
    }

    /// Returns the number of [distinct values](count_distinct) of a field in each group.
    pub async fn count_distinct<F: AsField<C>>(
        self,
        field: impl FnOnce(&'static Root<C>) -> F,
    ) -> Result<Vec<(K, u64)>> {
        self.compute(count_distinct(field(root::<C>()))).await
    }

    /// Returns the [`sum`] of a field in each group.
    pub async fn sum<F: AsField<C, Value: Numeric + Summand>>(
        self,
        field: impl FnOnce(&'static Root<C>) -> F,
    ) -> Result<Vec<(K, <F::Value as Summand>::Total)>> {
        self.compute(sum(field(root::<C>()))).await
    }

    /// Returns the [smallest](min) value of a field in each group.
    pub async fn min<F: AsField<C, Value: DeserializeOwned>>(
        self,
        field: impl FnOnce(&'static Root<C>) -> F,
    ) -> Result<Vec<(K, Option<F::Value>)>> {
        self.compute(min(field(root::<C>()))).await
    }

    /// Returns the [greatest](max) value of a field in each group.
    pub async fn max<F: AsField<C, Value: DeserializeOwned>>(
        self,
        field: impl FnOnce(&'static Root<C>) -> F,
    ) -> Result<Vec<(K, Option<F::Value>)>> {
        self.compute(max(field(root::<C>()))).await
    }

    /// Returns the [mean](average) of a field in each group.
    pub async fn average<F: AsField<C, Value: Numeric>>(
        self,
        field: impl FnOnce(&'static Root<C>) -> F,
    ) -> Result<Vec<(K, Option<f64>)>> {
        self.compute(average(field(root::<C>()))).await
    }

    /// Returns several aggregates of each group, from one pass.
    pub async fn aggregate<A: Aggregates<C>>(
        self,
        functions: impl FnOnce(&'static Root<C>) -> A,
    ) -> Result<Vec<(K, A::Output)>> {
        self.compute(functions(root::<C>())).await
    }

    /// Runs [`count`](Self::count), and returns its plan and its counters instead.
    pub async fn explain_count(self) -> Result<Explanation> {
        self.explain_aggregate(|_| count()).await
    }

    /// Runs [`aggregate`](Self::aggregate), and returns its plan and its counters instead.
    pub async fn explain_aggregate<A: Aggregates<C>>(
        mut self,
        functions: impl FnOnce(&'static Root<C>) -> A,
    ) -> Result<Explanation> {
        functions(root::<C>()).push_to(&mut self.aggregation.aggregates);
        super::aggregate::explain_async(
            &*self.find.connection,
            self.find.query,
            Some(self.aggregation),
        )
        .await
    }

    #[allow(clippy::needless_pass_by_value)] // a reference would need `Sync` in a future
    async fn compute<A: Aggregates<C>>(mut self, functions: A) -> Result<Vec<(K, A::Output)>> {
        functions.push_to(&mut self.aggregation.aggregates);
        let groups = super::aggregate::read_groups_async(
            &self.find.connection,
            self.find.query,
            self.aggregation,
        )
        .await?;
        let mut rows = Vec::with_capacity(groups.len());
        for group in groups {
            rows.push((
                (self.decode)(&values(&group.values)?)?,
                functions.decode(&mut &group.results[..])?,
            ));
        }
        Ok(rows)
    }
}
