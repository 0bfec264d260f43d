//! Lists and queries of a sharded database: the pages of its shards are taken apart, [merged](super::merge), and made pages again.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use bonsaidb_core::connection::{DamagedDocument, HasSession, Page, Selection};
#[allow(clippy::wildcard_imports)] // the names in the tables' rows
use bonsaidb_core::operations::*;

use super::Sharded;
use super::merge::{Item, merge};
use crate::Pages;
use crate::documents::packed::REVISION_BYTES;

/// The pages of each shard.
type ShardPages<T> = Vec<Pages<Vec<T>>>;

impl Sharded<'_> {
    pub fn list_headers_in_pages(
        &self,
        ids: &Range<DocumentId>,
        order: Sort,
        limit: Option<u32>,
        collection: &CollectionName,
    ) -> Result<Pages<Vec<Header>>, Error> {
        self.await_lease()?;
        let action = DatabaseAction::Document(DocumentAction::ListHeaders);
        self.check(Needs::action(action, Resource::Collection(collection)))?;
        let shards =
            self.each(|shard| shard.list_headers_in_pages(ids.clone(), order, limit, collection))?;
        Ok(merge(self.database, shards, order, limit))
    }

    pub fn select_in_pages(&self, selection: &Selection) -> Result<Pages<Page>, Error> {
        self.await_lease()?;
        match selection {
            Selection::Documents {
                collection,
                order,
                limit,
                ..
            } => {
                let action = DatabaseAction::Document(DocumentAction::List);
                self.check(Needs::action(action, Resource::Collection(collection)))?;
                let (shards, epoch) = self.select(selection, documents_of)?;
                let merged = merge(self.database, shards, *order, *limit);
                Ok(merged.and_then(move |documents| Ok(page_of(Vec::new(), documents, &epoch))))
            }
            Selection::Mappings {
                query: ViewQuery {
                    view, order, limit, ..
                },
                ..
            } => {
                let action = DatabaseAction::View(ViewAction::Query);
                self.check(Needs::action(action, Resource::View(view)))?;
                let (shards, epoch) = self.select(selection, mappings_of)?;
                let merged = merge(self.database, shards, *order, *limit);
                let (database, collection) = (self.database.clone(), view.collection.clone());
                Ok(merged.and_then(move |items| {
                    let (mut mappings, mut documents) = (Vec::new(), BTreeMap::new());
                    for Mapped {
                        mapping, document, ..
                    } in items
                    {
                        documents.extend(document.map(|found| (mapping.source.id.clone(), found)));
                        mappings.push(mapping);
                    }
                    let ids = documents.keys().cloned().collect::<Vec<_>>();
                    Needs::Documents(DocumentAction::Get, &collection, &ids)
                        .check(database.session(), &database.data.name)?;
                    Ok(page_of(
                        mappings,
                        documents.into_values().map(Arc::unwrap_or_clone),
                        &epoch,
                    ))
                }))
            }
        }
    }

    /// Returns the pages of each shard, and what gets the epoch of the first one. That stands for the database.
    fn select<T: Item>(
        &self,
        selection: &Selection,
        items: fn(Page) -> Vec<T>,
    ) -> Result<(ShardPages<T>, Epoch), Error> {
        let epoch = Epoch::default();
        let shards = self.each(|shard| {
            let epoch = Arc::clone(&epoch);
            let pages = shard.select_in_pages(selection.clone())?;
            Ok::<_, Error>(pages.and_then(move |page| {
                epoch.get_or_init(|| page.epoch);
                Ok(items(page))
            }))
        })?;
        Ok((shards, epoch))
    }
}

type Epoch = Arc<OnceLock<u64>>;

type Found = Result<OwnedDocument, DamagedDocument>;

/// A mapping, and its document if that was asked for.
struct Mapped {
    mapping: Serialized,
    document: Option<Arc<Found>>,
    /// Only the first mapping of a document in the page of its shard takes room for it.
    document_bytes: usize,
}

fn documents_of(page: Page) -> Vec<Found> {
    let mut found = page.documents.into_iter().map(Ok).collect::<Vec<_>>();
    for damaged in page.damaged.into_iter().rev() {
        found.insert(damaged.after.min(found.len()), Err(damaged));
    }
    found
}

fn mappings_of(mut page: Page) -> Vec<Mapped> {
    let mappings = std::mem::take(&mut page.mappings);
    let documents = documents_of(page)
        .into_iter()
        .map(|found| (id_of(&found).clone(), (found.bytes(), Arc::new(found))));
    let mut documents = documents.collect::<BTreeMap<_, _>>();
    let mappings = mappings.into_iter().map(|mapping| {
        let found = documents.get_mut(&mapping.source.id);
        let (bytes, document) = found
            .map(|(bytes, found)| (std::mem::take(bytes), Arc::clone(found)))
            .unzip();
        Mapped {
            mapping,
            document,
            document_bytes: bytes.unwrap_or(0),
        }
    });
    mappings.collect()
}

fn page_of(
    mappings: Vec<Serialized>,
    documents: impl IntoIterator<Item = Found>,
    epoch: &Epoch,
) -> Page {
    let mut page = Page {
        mappings,
        epoch: epoch.get().copied().unwrap_or_default(),
        ..Page::default()
    };
    for found in documents {
        let after = page.documents.len();
        match found {
            Ok(document) => page.documents.push(document),
            Err(damaged) => page.damaged.push(DamagedDocument { after, ..damaged }),
        }
    }
    page
}

const fn id_of(found: &Found) -> &DocumentId {
    match found {
        Ok(document) => &document.header.id,
        Err(damaged) => &damaged.id,
    }
}

impl Item for Header {
    fn position(&self) -> (&[u8], &[u8]) {
        (&[], &self.id)
    }

    fn bytes(&self) -> usize {
        self.id.len() + REVISION_BYTES
    }
}

impl Item for Found {
    fn position(&self) -> (&[u8], &[u8]) {
        (&[], id_of(self))
    }

    fn bytes(&self) -> usize {
        id_of(self).len()
            + REVISION_BYTES
            + self.as_ref().map_or(0, |document| document.contents.len())
    }
}

impl Item for Serialized {
    fn position(&self) -> (&[u8], &[u8]) {
        (&self.key, &self.source.id)
    }

    fn bytes(&self) -> usize {
        self.key.len() + self.value.len() + self.source.bytes()
    }
}

impl Item for Mapped {
    fn position(&self) -> (&[u8], &[u8]) {
        self.mapping.position()
    }

    fn bytes(&self) -> usize {
        self.mapping.bytes() + self.document_bytes
    }
}
