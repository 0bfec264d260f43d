//! Distributed aggregation: each shard reduces its own index entries. If the results cannot be
//! [combined](crate::combine), the merged entries are reduced in order instead.

use std::collections::BTreeMap;
use std::sync::Arc;

use bonsaidb_core::Result;
use bonsaidb_core::connection::Sort;
use bonsaidb_core::internal::request::page::{AsyncPages, Page};
use bonsaidb_core::internal::request::query::{GroupLevel, ViewQuery};
use bonsaidb_core::internal::request::{PAGE_BYTES, Request};
use bonsaidb_core::key::KeyLayout;
use bonsaidb_engine::Fold;
use futures_util::future::join;

use crate::Shards;
use crate::combine::{Partial, Reducer};
use crate::merge::Merge;

/// One reduction over all shards.
pub(crate) struct Reduction<'a> {
    pub shards: &'a dyn Shards,
    pub query: ViewQuery,
}

impl Reduction<'_> {
    /// Reduces each group of the selected mappings.
    pub async fn run(&self, level: GroupLevel) -> Result<Vec<Partial>> {
        match level {
            GroupLevel::None => self.total().await.map(Partial::ungrouped),
            GroupLevel::Key | GroupLevel::FirstFields(_) => self.groups(level).await,
        }
    }

    /// Reduces all selected mappings to one value.
    async fn total(&self) -> Result<Vec<u8>> {
        let query = &self.query;
        if !query.is_partial() {
            let partials = self.partials().await?;
            if let Some(total) = self.compute(|reducer| reducer.total(partials)).await? {
                return Ok(total.into_vec());
            }
        }
        let mut pages = self.mappings(query.order, query.limit).await?;
        let mut fold = Fold::new(query.order);
        while let Some(page) = pages.next_page().await? {
            let next = |reducer: Reducer| Ok(fold.push(reducer.view()?, page.mappings)?);
            fold = self.compute(next).await?;
        }
        self.compute(|reducer| Ok(fold.finish(reducer.view()?)?))
            .await
    }

    /// Reduces the mappings of each key, or of each value of its first fields.
    /// The first groups of the query are among the first ones of their shards.
    async fn groups(&self, level: GroupLevel) -> Result<Vec<Partial>> {
        let mut groups = match self.combined_groups(level).await? {
            Some(groups) => groups,
            None => self.scanned_groups(level).await?,
        };
        if matches!(self.query.order, Sort::Descending) {
            groups.reverse();
        }
        groups.truncate(self.query.limit.map_or(usize::MAX, |limit| limit as usize));
        Ok(groups)
    }

    /// Returns the result of each shard that has mappings.
    async fn partials(&self) -> Result<Vec<Partial>> {
        let calls = self
            .shards
            .all()
            .map(|number| self.partial(number))
            .collect();
        Ok(self
            .shards
            .gather(calls)
            .await?
            .into_iter()
            .flatten()
            .collect())
    }

    async fn partial(&self, number: u16) -> Result<Option<Partial>> {
        let shard = self.shards.open(number).await?;
        let first = Request::Select(self.query.clone().select(Sort::Ascending, Some(1), false));
        let reduce = || shard.call(Request::Reduce(self.query.clone(), GroupLevel::None));
        let (first, mut reduced) = join(shard.call(first), reduce()).await;
        let Some(first) = Page::try_from(first?)?.mappings.pop() else {
            return Ok(None);
        };
        if reduced.as_ref().is_err_and(|error| !error.is_unavailable()) {
            // A function may fail for no mappings, and the shard may just have got its first one.
            reduced = reduce().await;
        }
        Ok(Some(Partial {
            key: first.key,
            value: Partial::total(reduced?.try_into()?)?.into(),
        }))
    }

    async fn combined_groups(&self, level: GroupLevel) -> Result<Option<Vec<Partial>>> {
        let mut totals = BTreeMap::new();
        for batch in self.shards.batches() {
            let request = |_| Request::Reduce(self.query.clone(), level);
            let mut groups = Vec::<Partial>::new();
            for response in self.shards.scatter(batch, request).await? {
                groups.append(&mut response.try_into()?);
            }
            let group_of = self.grouping(level)?;
            let combine = move |reducer: Reducer| {
                for mut group in groups {
                    if let Some(total) = totals.get(group_of(&group.key)) {
                        group.value = reducer.combine_commutative(total, &group)?;
                    }
                    totals.insert(group_of(&group.key).to_vec(), group);
                }
                Some(totals)
            };
            match self.compute(|reducer| Ok(combine(reducer))).await? {
                Some(combined) => totals = combined,
                None => return Ok(None),
            }
        }
        Ok(Some(totals.into_values().collect()))
    }

    async fn scanned_groups(&self, level: GroupLevel) -> Result<Vec<Partial>> {
        let mut totals = Vec::<Partial>::new();
        let mut pages = self.mappings(Sort::Ascending, None).await?;
        while let Some(page) = pages.next_page().await? {
            let group_of = self.grouping(level)?;
            let add = move |reducer: Reducer| {
                for group in page.mappings.chunk_by(|one, next| one.key == next.key) {
                    let mappings = group.iter().map(|one| (&one.key[..], &one.value[..]));
                    let group = Partial {
                        key: group[0].key.clone(),
                        value: reducer.call(&mappings.collect::<Vec<_>>(), false)?,
                    };
                    match totals.last_mut() {
                        Some(last) if group_of(&last.key) == group_of(&group.key) => {
                            last.value = reducer.rereduce([&*last, &group])?;
                        }
                        _ => totals.push(group),
                    }
                }
                Ok(totals)
            };
            totals = self.compute(add).await?;
        }
        Ok(totals)
    }

    fn grouping(&self, level: GroupLevel) -> Result<impl Fn(&[u8]) -> &[u8] + use<>> {
        let layout = self
            .shards
            .schematic()
            .view_by_name(&self.query.view)?
            .key_layout();
        Ok(group_of(layout, level))
    }

    async fn mappings(&self, order: Sort, limit: Option<u32>) -> Result<Merge> {
        let selection = self.query.clone().select(order, limit, false);
        Merge::begin(self.shards, selection, PAGE_BYTES).await
    }

    async fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce(Reducer) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let reducer = Reducer {
            schematic: Arc::clone(self.shards.schematic()),
            name: self.query.view.clone(),
        };
        self.shards.compute(|| work(reducer)).await
    }
}

/// Returns the function from a key to the part that its group shares. The shards refuse a level that keys lack.
fn group_of(layout: KeyLayout, level: GroupLevel) -> impl Fn(&[u8]) -> &[u8] {
    move |key| match level {
        GroupLevel::FirstFields(count) => layout.first_fields(key, count).unwrap_or(key),
        GroupLevel::None | GroupLevel::Key => key,
    }
}
