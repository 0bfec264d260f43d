//! [`IdScan`]: the trivial plan of a list. It reads a range of the table of documents, and binds and evaluates nothing.

use bonsaidb_core::internal::request::page::{Binding, Page};
use bonsaidb_core::internal::request::query::{Aggregate, Group, IdRange, Partial};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::Snapshot;

use crate::Result;
use crate::context::Context;
use crate::documents::{Documents, List};
use crate::limits::PageCapacity;
use crate::views::Expired;

/// The unread documents of a list.
pub struct IdScan {
    collection: CollectionName,
    snapshot: Snapshot,
    list: List,
    binding: Binding,
}

impl IdScan {
    /// Checks the token, and takes the snapshot.
    pub fn open(context: &Context, range: IdRange<'_>) -> Result<Self> {
        let query = range.query;
        let collection = context.collection(&query.collection)?;
        let binding = Binding::of_query(query, &context.schematic);
        let ids = range.ids_after(context.check_token(&query.after, binding)?)?;
        let snapshot = context.store.snapshot()?;
        let mut list = List::new(ids, range.order, query.limit);
        if !query.lists_expired {
            list.hidden = Expired::hidden(collection, &snapshot)?;
        }
        Ok(Self {
            collection: query.collection.clone(),
            snapshot,
            list,
            binding,
        })
    }

    /// Returns the next page of documents, with or without their contents.
    pub fn next_page(
        &mut self,
        context: &Context,
        with_contents: bool,
        capacity: &mut PageCapacity,
    ) -> Result<Page> {
        let (reader, collection) = (&self.snapshot, context.collection(&self.collection)?);
        let documents = Documents { reader, collection };
        let mut page = if with_contents {
            documents.list(&mut self.list, capacity)?
        } else {
            documents.headers(&mut self.list, capacity)?
        };
        page.snapshot = context.transaction_log.snapshot_id(reader);
        page.binding = self.binding;
        Ok(page)
    }

    /// Returns the number of documents, as the only group of an aggregation.
    pub fn count(&self, context: &Context) -> Result<Vec<Group>> {
        let (reader, collection) = (&self.snapshot, context.collection(&self.collection)?);
        let count = Documents { reader, collection }.count(&self.list)?;
        let mut group = Group::empty(&[], &[], [Aggregate::Count].iter())?;
        group.results.fill(Partial::Count(count));
        Ok(vec![group])
    }
}
