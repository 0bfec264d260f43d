//! The methods of a query by filter that return aggregates, of all its documents or of groups.

use bonsaidb_macros::twin;
use serde::de::DeserializeOwned;

#[cfg(feature = "async")]
use super::AsyncFind;
use super::functions::{Aggregates, average, count, max, min, mismatch, sum};
use super::select::only_first;
use super::{Explanation, Find};
use crate::Result;
use crate::expr::syntax::Path;
use crate::request::Request;
use crate::request::query::{Aggregate, Aggregation, Group, Query, values};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncLowLevelConnection;
use crate::typed::connection::LowLevelConnection;
use crate::typed::field::{AsField, Columns, Numeric, Root, root};
use crate::typed::schema::reductions::Summand;
use crate::value::serialization::Value;

/// Aggregates cover the documents that [`documents`](Self::documents) would return. They take O(log n) if one index answers the
/// whole filter, and has the reduction. Every index can count.
#[twin(optional)]
#[allow(clippy::missing_errors_doc)] // listed at the type
impl<'a, Cn: AsyncLowLevelConnection, C: 'static> AsyncFind<'a, Cn, C> {
    /// Returns whether there is a document. It stops at the first.
    pub async fn exists(mut self) -> Result<bool> {
        self.query = self.query.map(only_first);
        Ok(self.count().await? > 0)
    }

    /// Returns the number of documents.
    pub async fn count(self) -> Result<u64> {
        self.compute(count()).await
    }

    /// Returns the [`sum`] of a field.
    pub async fn sum<F: AsField<C, Value: Numeric + Summand>>(
        self,
        field: impl FnOnce(&'static Root<C>) -> F,
    ) -> Result<<F::Value as Summand>::Total> {
        self.compute(sum(field(root::<C>()))).await
    }

    /// Returns the [smallest](min) value of a field.
    pub async fn min<F: AsField<C, Value: DeserializeOwned>>(
        self,
        field: impl FnOnce(&'static Root<C>) -> F,
    ) -> Result<Option<F::Value>> {
        self.compute(min(field(root::<C>()))).await
    }

    /// Returns the [greatest](max) value of a field.
    pub async fn max<F: AsField<C, Value: DeserializeOwned>>(
        self,
        field: impl FnOnce(&'static Root<C>) -> F,
    ) -> Result<Option<F::Value>> {
        self.compute(max(field(root::<C>()))).await
    }

    /// Returns the [mean](average) of a field.
    pub async fn average<F: AsField<C, Value: Numeric>>(
        self,
        field: impl FnOnce(&'static Root<C>) -> F,
    ) -> Result<Option<f64>> {
        self.compute(average(field(root::<C>()))).await
    }

    /// Returns several aggregates from one pass: `.aggregate(|b| (count(), sum(b.votes)))`.
    pub async fn aggregate<A: Aggregates<C>>(
        self,
        functions: impl FnOnce(&'static Root<C>) -> A,
    ) -> Result<A::Output> {
        self.compute(functions(root::<C>())).await
    }

    /// Runs [`count`](Self::count), and returns its plan and its counters instead.
    pub async fn explain_count(self) -> Result<Explanation> {
        explain_async(
            &*self.connection,
            self.query?,
            Some(Aggregate::Count.into()),
        )
        .await
    }

    /// Runs [`aggregate`](Self::aggregate), and returns its plan and its counters instead.
    pub async fn explain_aggregate<A: Aggregates<C>>(
        self,
        functions: impl FnOnce(&'static Root<C>) -> A,
    ) -> Result<Explanation> {
        let (group_by, aggregates) = (Vec::new(), functions(root::<C>()).aggregates());
        explain_async(
            &*self.connection,
            self.query?,
            Some(Aggregation {
                group_by,
                aggregates,
            }),
        )
        .await
    }

    /// Groups the documents by a field, or by a tuple of fields. A limit applies to the documents, not to the groups.
    ///
    /// The groups follow the first sort keys, as far as these are fields of the groups. Other keys concern only the documents, so one
    /// query can give a sorted list and its facets.
    pub fn group_by<S: Columns<C>>(
        self,
        fields: impl FnOnce(&'static Root<C>) -> S,
    ) -> AsyncGrouped<'a, Cn, C, S::Output> {
        AsyncGrouped {
            find: self,
            fields: fields(root::<C>()).paths(),
            decode: S::decode,
        }
    }

    #[allow(clippy::needless_pass_by_value)] // a reference would need `Sync` in a future
    async fn compute<A: Aggregates<C>>(self, functions: A) -> Result<A::Output> {
        let aggregates = functions.aggregates();
        let groups =
            read_groups_async(&*self.connection, self.query?, Vec::new(), aggregates).await?;
        functions.decode(&groups.first().ok_or_else(mismatch)?.results)
    }
}

/// A query with groups, from [`AsyncFind::group_by`]. It has the errors of that type.
///
/// Each method returns the groups that have a document, by their key `K`, which ascends unless the query has another order. They must fit into a quarter of the memory budget.
#[must_use]
#[twin(optional)]
pub struct AsyncGrouped<'a, Cn, C, K> {
    find: AsyncFind<'a, Cn, C>,
    fields: Vec<Path>,
    decode: fn(&[Value]) -> Result<K>,
}

#[twin(optional)]
#[allow(clippy::missing_errors_doc, clippy::type_complexity)] // see the type
impl<Cn: AsyncLowLevelConnection, C: 'static, K> AsyncGrouped<'_, Cn, C, K> {
    /// Returns the distinct keys.
    pub async fn keys(self) -> Result<Vec<K>> {
        let groups = read_groups_async(
            &*self.find.connection,
            self.find.query?,
            self.fields,
            Vec::new(),
        )
        .await?;
        groups
            .iter()
            .map(|group| (self.decode)(&values(&group.values)?))
            .collect()
    }

    /// Returns the number of documents in each group.
    pub async fn count(self) -> Result<Vec<(K, u64)>> {
        self.compute(count()).await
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
        self,
        functions: impl FnOnce(&'static Root<C>) -> A,
    ) -> Result<Explanation> {
        let (group_by, aggregates) = (self.fields, functions(root::<C>()).aggregates());
        explain_async(
            &*self.find.connection,
            self.find.query?,
            Some(Aggregation {
                group_by,
                aggregates,
            }),
        )
        .await
    }

    #[allow(clippy::needless_pass_by_value)] // a reference would need `Sync` in a future
    async fn compute<A: Aggregates<C>>(self, functions: A) -> Result<Vec<(K, A::Output)>> {
        let aggregates = functions.aggregates();
        let groups = read_groups_async(
            &*self.find.connection,
            self.find.query?,
            self.fields,
            aggregates,
        )
        .await?;
        groups
            .iter()
            .map(|group| {
                Ok((
                    (self.decode)(&values(&group.values)?)?,
                    functions.decode(&group.results)?,
                ))
            })
            .collect()
    }
}

#[twin(optional)]
async fn read_groups_async(
    connection: &impl AsyncLowLevelConnection,
    query: Query,
    group_by: Vec<Path>,
    aggregates: Vec<Aggregate>,
) -> Result<Vec<Group>> {
    let request = Request::Aggregate(
        Box::new(query),
        Aggregation {
            group_by,
            aggregates,
        },
    );
    connection.execute_request(request).await?.try_into()
}

#[twin(optional)]
pub(super) async fn explain_async(
    connection: &impl AsyncLowLevelConnection,
    query: Query,
    aggregation: Option<Aggregation>,
) -> Result<Explanation> {
    connection
        .execute_request(Request::Explain(Box::new(query), aggregation))
        .await?
        .try_into()
}
