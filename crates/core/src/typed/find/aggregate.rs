//! The methods of a query by filter that return aggregates of all its documents.

use bonsaidb_macros::twin;
use serde::de::DeserializeOwned;

#[cfg(feature = "async")]
use super::AsyncFind;
use super::connection_ref::ConnectionRef;
use super::functions::{Aggregates, average, count, count_distinct, max, min, mismatch, sum};
use super::select::only_first;
use super::{Explanation, Find};
use crate::Result;
use crate::request::Request;
use crate::request::query::{Aggregate, Aggregation, Group, Query};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncLowLevelConnection;
use crate::typed::connection::LowLevelConnection;
use crate::typed::field::{AsField, Numeric, Root, root};
use crate::typed::schema::reductions::Summand;

/// Aggregates cover the documents that [`documents`](Self::documents) would return. They take O(log n) if one index answers the
/// whole filter, and has the reduction. Every index can count.
#[twin(optional)]
#[allow(clippy::missing_errors_doc)] // listed at the type
impl<Cn: AsyncLowLevelConnection, C: 'static> AsyncFind<'_, Cn, C> {
    /// Returns whether there is a document. It stops at the first.
    pub async fn exists(mut self) -> Result<bool> {
        self.query = only_first(self.query);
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

    /// Returns the number of [distinct values](count_distinct) of a field.
    pub async fn count_distinct<F: AsField<C>>(
        self,
        field: impl FnOnce(&'static Root<C>) -> F,
    ) -> Result<u64> {
        self.compute(count_distinct(field(root::<C>()))).await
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
        explain_async(&*self.connection, self.query, Some(Aggregate::Count.into())).await
    }

    /// Runs [`aggregate`](Self::aggregate), and returns its plan and its counters instead.
    pub async fn explain_aggregate<A: Aggregates<C>>(
        self,
        functions: impl FnOnce(&'static Root<C>) -> A,
    ) -> Result<Explanation> {
        let mut aggregation = Aggregation::default();
        functions(root::<C>()).push_to(&mut aggregation.aggregates);
        explain_async(&*self.connection, self.query, Some(aggregation)).await
    }

    #[allow(clippy::needless_pass_by_value)] // a reference would need `Sync` in a future
    async fn compute<A: Aggregates<C>>(self, functions: A) -> Result<A::Output> {
        let mut aggregation = Aggregation::default();
        functions.push_to(&mut aggregation.aggregates);
        let groups = read_groups_async(&self.connection, self.query, aggregation).await?;
        functions.decode(&mut &groups.first().ok_or_else(mismatch)?.results[..])
    }
}

#[twin(optional)]
pub(super) async fn read_groups_async(
    connection: &ConnectionRef<'_, impl AsyncLowLevelConnection>,
    query: Query,
    aggregation: Aggregation,
) -> Result<Vec<Group>> {
    connection.record(&(&query, &aggregation));
    let request = Request::Aggregate(Box::new(query), aggregation);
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
