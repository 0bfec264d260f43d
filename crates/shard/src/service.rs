//! [`Sharded`]: the request router of a hash-partitioned database. It sends a request to the shard that owns its
//! document ids, or scatters it to all shards.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};

use async_trait::async_trait;
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::expr::syntax::{Join, Joined};
use bonsaidb_core::internal::request::change::{Change, Subject};
use bonsaidb_core::internal::request::migration::{MigratedBatch, MigrationStep};
use bonsaidb_core::internal::request::page::{AsyncPages, Selection};
use bonsaidb_core::internal::request::query::{Projection, Yields};
use bonsaidb_core::internal::request::write::{KeyWrite, Target, Write, checkpoint_namespace};
use bonsaidb_core::internal::request::{AsyncService, CompactionTarget, Request, Response};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::{Command, Operation};
use bonsaidb_core::{Error, Result};

use crate::include::Including;
use crate::merge::{Merge, narrow_token};
use crate::reduce::Reduction;
use crate::{Shards, find, prune, search};

/// A sharded database as a service.
pub struct Sharded<'a>(pub &'a dyn Shards);

#[async_trait]
impl AsyncService for Sharded<'_> {
    async fn call(&self, request: Request) -> Result<Response> {
        let shards = self.0;
        match request {
            Request::Write(write) => self.write(write).await,
            Request::ClosureRead(_) => Err(self.refuse_closure()),
            Request::IdCounter(_) => {
                let mut greatest = None;
                for response in shards.scatter(shards.all(), |_| request.clone()).await? {
                    greatest = greatest.max(response.try_into()?);
                }
                Ok(Response::Id(greatest))
            }
            Request::Get(_, ref id) => shards.call(id.shard(shards.count()), request).await,
            Request::GetMultiple(collection, ids) => self.get_multiple(collection, ids).await,
            Request::Select(selection) => {
                let mut pages = self.scan(selection, usize::MAX).await?;
                Ok(pages.next_page().await?.unwrap_or_default().into())
            }
            Request::Reduce(query, level) => {
                Ok(Reduction { shards, query }.run(level).await?.into())
            }
            Request::Aggregate(query, aggregation) => {
                self.refuse_joins(&(&*query, &aggregation))?;
                Ok(find::aggregate(shards, &query, &aggregation).await?.into())
            }
            Request::Explain(query, aggregation) => {
                self.refuse_joins(&(&*query, &Yields::from(aggregation.as_ref())))?;
                Ok(find::explain(shards, &query, aggregation.as_ref())
                    .await?
                    .into())
            }
            Request::PinSearch(query, pin) => {
                self.refuse_joins(&*query)?;
                Ok(search::pin_all(shards, &query, pin).await?.into())
            }
            Request::Migrate(step) => Ok(self.migrate(step).await?.into()),
            Request::CountShards => Ok(shards.count().into()),
            Request::GetKey(..)
            | Request::ListKeys(_)
            | Request::KeyExpiration(..)
            | Request::Publish(..)
            | Request::Compact(CompactionTarget::KeyValue) => shards.call(0, request).await,
            Request::Compact(_) => {
                // One at a time, since each needs room for a copy.
                for number in shards.all() {
                    shards.call(number, request.clone()).await?;
                }
                let rest = Request::Compact(CompactionTarget::KeyValue);
                shards.call(0, rest).await
            }
            Request::Change(ref change) => self.change(&change.subject, &request).await,
        }
    }

    async fn scan(&self, selection: Selection, page_bytes: usize) -> Result<Box<dyn AsyncPages>> {
        if let Selection::Find { query, projection } = &selection {
            self.refuse_joins(&(&**query, projection))?;
            if let Projection::Including(fields, includes) = projection {
                return Ok(Box::new(
                    Including::begin(self.0, query, (fields, includes), page_bytes).await?,
                ));
            }
        }
        Ok(Box::new(Merge::begin(self.0, selection, page_bytes).await?))
    }
}

impl Sharded<'_> {
    async fn write(&self, mut write: Write) -> Result<Response> {
        let shards = self.0;
        for operation in &write.operations {
            if let Command::Modify(modification) = &operation.command {
                self.refuse_joins(&**modification)?;
            }
        }
        let Some(part) = self.part_of(&write).await? else {
            let responses = shards.scatter(shards.all(), |_| Request::Write(write.clone()));
            return Ok(responses.await?.swap_remove(0));
        };
        for query in write.queries_mut() {
            narrow_token(&mut query.after, part);
        }
        shards.call(part, Request::Write(write)).await
    }

    /// Returns the part that executes a write, or `None` for all shards. Key-value entries are in part 0, except for import checkpoints.
    async fn part_of(&self, write: &Write) -> Result<Option<u16>> {
        let name = self.0.name();
        if write.view_deletion.is_some() {
            return Err(Error::unsupported(format!(
                "deleting through a view is one transaction, and the shards of database `{name}` \
                 cannot commit together: query the view, and delete the documents that it returns"
            )));
        }
        if write.reads.is_some() {
            return Err(self.refuse_closure());
        }
        if write.operations.is_empty() && write.keys.is_none() && !write.id_counters.is_empty() {
            return Ok(None);
        }
        if let Some(shard) = write.shard.filter(|shard| self.belongs_to(write, *shard)) {
            return Ok(Some(shard));
        }
        match &write.keys {
            Some(_) if write.has_documents() => Err(Error::unsupported(format!(
                "database `{name}` keeps its key-value entries apart from its shards, so they \
                 cannot commit together with documents: use two transactions"
            ))),
            Some(_) => Ok(Some(0)),
            None => self.shard_of(write).await.map(Some),
        }
    }

    /// Migrates one shard after the other.
    async fn migrate(&self, step: Box<MigrationStep>) -> Result<Box<MigratedBatch>> {
        let (shard, first) = (
            step.shard,
            MigrationStep::first(step.collection.clone(), step.version),
        );
        if !self.0.all().contains(&shard) {
            return Err(Error::invalid_request(format!("there is no shard {shard}")));
        }
        let response = self.0.call(shard, Request::Migrate(step)).await?;
        let mut batch = Box::<MigratedBatch>::try_from(response)?;
        if batch.next.is_none() && shard < self.0.count() {
            let shard = shard + 1;
            batch.next = Some(MigrationStep { shard, ..first });
        }
        Ok(batch)
    }

    /// Fails for all joins but the targets that a query includes, which are read after the merge.
    fn refuse_joins(&self, part: &dyn Joined) -> Result<()> {
        let mut joined = None;
        part.visit_joins(&mut |join| {
            if !matches!(join, Join::Documents(_)) {
                joined = Some(join.collection());
            }
        });
        joined.map_or(Ok(()), |name| {
            Err(Error::unsupported(format!(
                "the query joins `{name}`, whose documents may be on any shard of database `{}`: \
                 `include` the targets of a reference, or use a second query",
                self.0.name()
            )))
        })
    }

    fn refuse_closure(&self) -> Error {
        Error::unsupported(format!(
            "`transact` needs one order of transactions, and each shard of database `{}` has its \
             own: use `update_fields`, or a `Transaction` on documents of one shard",
            self.0.name()
        ))
    }

    /// Returns the one shard that all documents of a write belong to.
    async fn shard_of(&self, write: &Write) -> Result<u16> {
        let (count, mut numbers) = (self.0.count(), Vec::<u16>::new());
        for operation in &write.operations {
            let modification = match &operation.command {
                Command::Modify(modification) => modification,
                Command::Upsert(upsert) if !upsert.by.is_empty() => {
                    return Err(Error::unsupported(format!(
                        "an upsert by fields needs a unique index, which the sharded database \
                         `{}` cannot have: make the fields the natural id",
                        self.0.name()
                    )));
                }
                _ => {
                    numbers.extend(operation.document_id().map(|id| id.shard(count)));
                    continue;
                }
            };
            numbers.extend(modification.target.ids().iter().map(|id| id.shard(count)));
            if let Target::Query(query) = &modification.target {
                let number = prune::shard_of_query(self.0, &operation.collection, query).await?;
                numbers.extend(number);
            }
        }
        let mut numbers = numbers.into_iter();
        let Some(one) = numbers.next() else {
            return Ok(self.routing_id()?.shard(count));
        };
        numbers
            .find(|other| *other != one)
            .map_or(Ok(one), |other| {
                Err(Error::unsupported(format!(
                    "the transaction has documents of shards {one} and {other} of database `{}`, \
                     which cannot commit together: give documents that change together the same \
                     id, or apply the parts of `Transaction::split_by_shard` one by one",
                    self.0.name()
                )))
            })
    }

    /// Whether a shard can have all documents and keys of a write.
    fn belongs_to(&self, write: &Write, shard: u16) -> bool {
        let (count, checkpoints) = (self.0.count(), checkpoint_namespace(shard));
        let has_document = |operation: &Operation| match operation.document_id() {
            Some(id) => id.shard(count) == shard,
            None => matches!(operation.command, Command::Insert { .. }),
        };
        let mut keys = write.keys.iter().flat_map(KeyWrite::names);
        (1..=count).contains(&shard)
            && write.operations.iter().all(has_document)
            && keys.all(|(namespace, _)| namespace == Some(&checkpoints))
    }

    /// Returns an id that picks the shard for a transaction without ids. Only one shard records the idempotency token,
    /// so every retry must get the same id.
    fn routing_id(&self) -> Result<DocumentId> {
        let Some(token) = self.0.token() else {
            return Ok(DocumentId::from_u64(RandomState::new().hash_one(())));
        };
        let (slot, number) = (token.slot.to_be_bytes(), token.number.to_be_bytes());
        DocumentId::try_from(&[&token.client[..], &slot, &number].concat()[..])
    }

    /// Reads the position of `subject`, which is that of `request`.
    async fn change(&self, subject: &Subject, request: &Request) -> Result<Response> {
        let shards = self.0;
        match subject {
            Subject::Documents(_) | Subject::Including(..) => {
                // The sum of the shards' random versions changes with each of them.
                let mut sum = 0_u64;
                for response in shards.scatter(shards.all(), |_| request.clone()).await? {
                    sum = sum.wrapping_add(Change::try_from(response)?.position);
                }
                Ok(Change::at(sum).into())
            }
            Subject::Keys => shards.call(0, request.clone()).await,
            Subject::Database | Subject::Transactions { .. } => Err(Error::unsupported(format!(
                "database `{}` has no single order of transactions, because each shard has its \
                 own: publish a message for each change, or use a database without shards",
                shards.name()
            ))),
        }
    }

    async fn get_multiple(
        &self,
        collection: CollectionName,
        ids: Vec<DocumentId>,
    ) -> Result<Response> {
        let mut by_shard = BTreeMap::<_, Vec<_>>::new();
        if ids.is_empty() {
            by_shard.insert(0, Vec::new()); // An unknown collection is still an error.
        }
        for id in ids {
            let number = id.shard(self.0.count());
            by_shard.entry(number).or_default().push(id);
        }
        let mut documents = Vec::<OwnedDocument>::new();
        let call = |(number, ids)| {
            self.0
                .call(number, Request::GetMultiple(collection.clone(), ids))
        };
        let calls = by_shard.into_iter().map(call).collect();
        for response in self.0.gather(calls).await? {
            documents.append(&mut response.try_into()?);
        }
        documents.sort_by(|one, other| one.header.id.cmp(&other.header.id));
        Ok(documents.into())
    }
}
