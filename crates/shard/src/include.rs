//! `include` over shards: the merged rows of a page, and then their targets, which may be on any shard.

use std::collections::{BTreeMap, BTreeSet};

use async_trait::async_trait;
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::error::display;
use bonsaidb_core::internal::expr::evaluate::{Column, Contents, Evaluator};
use bonsaidb_core::internal::expr::syntax::Path;
use bonsaidb_core::internal::request::page::{AsyncPages, Page};
use bonsaidb_core::internal::request::query::include::{Include, Included};
use bonsaidb_core::internal::request::query::{Projection, Query};
use bonsaidb_core::internal::request::{AsyncService, Request};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::serialization::to_vec;
use bonsaidb_core::{Error, Result};
use bonsaidb_engine::limits::Budget;
use bonsaidb_engine::user_code;

use crate::Shards;
use crate::merge::Merge;

/// The pages of a query with their targets.
pub(crate) struct Including {
    /// `None` after an error, or if the future of a page was dropped.
    rows: Option<Merge>,
    shards: Vec<Box<dyn AsyncService>>,
    shard_count: u16,
    query: Query,
    evaluator: Evaluator,
    fields: Vec<Column>,
    references: Vec<(Column, CollectionName)>,
    /// The number of references so far.
    count: u64,
}

impl Including {
    pub async fn begin(
        shards: &dyn Shards,
        query: &Query,
        (fields, includes): (&[Path], &[Include]),
        page_bytes: usize,
    ) -> Result<Self> {
        // A shard checks the request, also against the types of its caller.
        let mut empty = Query::new(query.collection.clone());
        empty.limit = Some(0);
        shards
            .call(
                1,
                Request::Select(
                    empty.select(Projection::Including(fields.to_vec(), includes.to_vec())),
                ),
            )
            .await?;
        let evaluator = shards.schematic().evaluator(&query.collection)?;
        let (fields, columns) = user_code::call("the query", || {
            let fields = fields
                .iter()
                .map(|path| evaluator.column(path))
                .collect::<Result<_>>()?;
            Include::bind(includes, shards.schematic(), &evaluator).map(|columns| (fields, columns))
        })?;
        Ok(Self {
            rows: Some(
                Merge::begin(
                    shards,
                    query.clone().select(Projection::Documents),
                    page_bytes,
                )
                .await?,
            ),
            shards: shards
                .gather(shards.all().map(|number| shards.open(number)).collect())
                .await?,
            shard_count: shards.count(),
            query: query.clone(),
            evaluator,
            fields,
            references: columns
                .into_iter()
                .zip(includes.iter().map(|one| one.collection().clone()))
                .collect(),
            count: 0,
        })
    }

    /// Adds the ids in each reference of a row to `ids`, and replaces its contents by the chosen fields. Runs user code.
    fn evaluate(
        &mut self,
        document: &mut OwnedDocument,
        ids: &mut [Vec<Vec<DocumentId>>],
    ) -> Result<()> {
        let mut row = self
            .evaluator
            .row(&document.header.id, Contents::Plain(&document.contents));
        for ((column, _), ids) in self.references.iter().zip(ids) {
            let mut key = Vec::new();
            row.key(column, &mut key)?;
            let own = Include::ids(column, &key).collect::<Vec<_>>();
            self.count += own.len() as u64;
            ids.push(own);
        }
        if !self.fields.is_empty() {
            let values = self
                .fields
                .iter()
                .map(|field| row.value(field))
                .collect::<Result<Vec<_>>>()?;
            document.contents = to_vec(&values)?.into();
        }
        match self.query.scan_budget {
            Some(budget) if self.count > budget => Err(Error::limit_exceeded(format!(
                "the query includes more references than its scan budget of {budget}: set a limit"
            ))),
            _ => Ok(()),
        }
    }
}

#[async_trait]
impl AsyncPages for Including {
    async fn next_page(&mut self) -> Result<Option<Page>> {
        let mut rows = self
            .rows
            .take()
            .ok_or(bonsaidb_engine::Error::InternalCommunication)?;
        let Some(mut page) = rows.next_page().await? else {
            self.rows = Some(rows);
            return Ok(None);
        };
        let (name, mut ids) = (
            self.query.collection.clone(),
            vec![Vec::new(); self.references.len()],
        );
        for document in &mut page.documents {
            let id = document.header.id.clone();
            user_code::call(display::Document(&name, &id), || {
                self.evaluate(document, &mut ids)
            })?;
        }
        let (mut included, mut budget) = (Vec::new(), Budget::of_query(&self.query));
        for ((_, target), ids) in self.references.iter().zip(ids) {
            let (mut by_shard, mut documents) = (BTreeMap::<_, BTreeSet<_>>::new(), Vec::new());
            for id in ids.iter().flatten() {
                by_shard
                    .entry(id.shard(self.shard_count))
                    .or_default()
                    .insert(id.clone());
            }
            for (number, ids) in by_shard {
                let request = Request::GetMultiple(target.clone(), ids.into_iter().collect());
                let response = self.shards[usize::from(number) - 1].call(request).await;
                let found: Vec<OwnedDocument> = match response {
                    // The access rules hide the whole collection. Permissions are checked above this layer.
                    Err(Error::PermissionDenied(_)) => Vec::new(),
                    response => response?.try_into()?,
                };
                budget.spend(found.iter().map(|one| one.contents.len()).sum())?;
                documents.extend(found);
            }
            let positions: BTreeMap<_, _> = documents
                .iter()
                .map(|one| &one.header.id)
                .zip(0..)
                .collect();
            let rows = ids.iter().map(|row| {
                row.iter()
                    .filter_map(|id| positions.get(id).copied())
                    .collect()
            });
            included.push(Included {
                looked_up: None,
                rows: rows.collect(),
                documents,
            });
        }
        (page.included, self.rows) = (included.into(), Some(rows));
        Ok(Some(page))
    }
}
