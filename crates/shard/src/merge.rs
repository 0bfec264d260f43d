//! The k-way merge of sorted scan results from all shards. It buffers one batch (page) per shard.

use std::collections::{BTreeMap, VecDeque};
use std::mem;
use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core::connection::Sort;
use bonsaidb_core::document::{DocumentId, OwnedDocument, Revision};
use bonsaidb_core::internal::request::PAGE_BYTES;
use bonsaidb_core::internal::request::page::{AsyncPages, Binding, DamagedDocument, Page};
use bonsaidb_core::internal::request::page::{Selection, Token};
use bonsaidb_core::internal::request::query::Query;
use bonsaidb_core::internal::request::query::{HitDetails, SearchResults};
use bonsaidb_core::schema::view::map::Serialized;
use bonsaidb_core::{Error, Result};
use bonsaidb_engine::limits::PageCapacity;

use crate::{Shards, search};

/// The pages of a selection over all shards.
pub(crate) struct Merge {
    /// Empty after the last page, or an error.
    inputs: Vec<Input>,
    order: Sort,
    /// The rest of the limit.
    remaining: u64,
    /// The number of rows that are still to be omitted.
    skip: u64,
    /// For a query by filter, the unreadable documents that the shards have skipped since the last page.
    skipped: Option<Vec<DamagedDocument>>,
    /// For a search, the part of its results that all pages have.
    search: Option<Box<SearchResults>>,
    page_bytes: usize,
    /// The snapshot of each shard, once its first page is read.
    snapshots: Vec<u128>,
    /// The binding of the first shard, which is that of all.
    binding: Option<Binding>,
    /// Whether the order names the `#[natural_id]` field. A shard where it differs from an id has other sort keys and another binding.
    sorts_by_natural_id: bool,
}

struct Input {
    rows: VecDeque<Row>,
    pages: Box<dyn AsyncPages>,
    has_more: bool,
}

type Document = Result<OwnedDocument, DamagedDocument>;

/// An item of a page.
enum Row {
    /// A document of a list.
    Document(Document),
    /// A mapping with its document and size. Only the first mapping of a document is charged for it.
    Mapping(Serialized, Option<(Arc<Document>, usize)>),
    /// A row of a query by filter, with its sort key.
    Found(Vec<u8>, OwnedDocument, Option<HitDetails>),
    /// The sort key at which a shard has paused. The merged result is complete up to here.
    Pause(Vec<u8>),
}

impl Merge {
    /// Takes a snapshot of each shard.
    pub async fn begin(
        shards: &dyn Shards,
        mut selection: Selection,
        page_bytes: usize,
    ) -> Result<Self> {
        if let Selection::Find { query, .. } = &mut selection {
            search::add_context(shards, query).await?;
        }
        let scans = shards.all().map(|number| {
            let part = match &selection {
                Selection::Find { query, projection } => {
                    for_shard(query, number).select(projection.clone())
                }
                Selection::Mappings {
                    query,
                    with_documents,
                } => {
                    let mut query = query.clone();
                    narrow_token(&mut query.after, number);
                    Selection::Mappings {
                        query,
                        with_documents: *with_documents,
                    }
                }
            };
            async move {
                let pages = shards.open(number).await?.scan(part, PAGE_BYTES).await?;
                Ok(Input {
                    rows: VecDeque::new(),
                    pages,
                    has_more: true,
                })
            }
        });
        let inputs = shards.gather(scans.collect()).await?;
        let (order, limit, skip) = match (selection.as_list(), &selection) {
            (Some(ids), _) => (ids.order, ids.query.limit, None),
            (_, Selection::Mappings { query, .. }) => {
                (query.order, query.limit.map(u64::from), None)
            }
            (_, Selection::Find { query, .. }) => (Sort::Ascending, query.limit, Some(query.skip)),
        };
        Ok(Self {
            inputs,
            order,
            remaining: limit.unwrap_or(u64::MAX),
            skip: skip.unwrap_or(0),
            skipped: skip.map(|_| Vec::new()),
            search: None,
            page_bytes,
            snapshots: Vec::new(),
            binding: None,
            sorts_by_natural_id: sorts_by_natural_id(shards, &selection),
        })
    }

    /// Returns the buffered rows of the input whose row is next in order.
    async fn front<'a>(
        &mut self,
        inputs: &'a mut [Input],
    ) -> Result<Option<&'a mut VecDeque<Row>>> {
        for (index, input) in inputs.iter_mut().enumerate() {
            while input.rows.is_empty() && input.has_more {
                let page = input.pages.next_page().await?.unwrap_or_default();
                if self.snapshots.len() == index {
                    self.snapshots.push(page.snapshot.part(0));
                }
                let binding = *self.binding.get_or_insert(page.binding);
                if self.sorts_by_natural_id
                    && ![binding, Binding::default()].contains(&page.binding)
                {
                    return Err(Error::unsupported(
                        "the shards cannot merge an order by the `#[natural_id]` field, because \
                         it differs from the id in an older document: sort by the id, or store \
                         each such document under its natural id and restart the program",
                    ));
                }
                input.has_more = page.has_more;
                input.rows = match &mut self.skipped {
                    Some(skipped) => found_rows_of(page, skipped, &mut self.search),
                    None => rows_of(page),
                };
            }
        }
        let candidates = inputs
            .iter_mut()
            .map(|input| &mut input.rows)
            .filter(|rows| !rows.is_empty());
        Ok(candidates.min_by(|one, other| match self.order {
            Sort::Ascending => one[0].position().cmp(&other[0].position()),
            Sort::Descending => other[0].position().cmp(&one[0].position()),
        }))
    }
}

#[async_trait]
impl AsyncPages for Merge {
    async fn next_page(&mut self) -> Result<Option<Page>> {
        let mut inputs = mem::take(&mut self.inputs);
        if inputs.is_empty() {
            // Otherwise the future of an earlier page was dropped with the inputs.
            let is_complete = mem::take(&mut self.remaining) == 0;
            return is_complete
                .then_some(None)
                .ok_or_else(|| bonsaidb_engine::Error::InternalCommunication.into());
        }
        let (mut capacity, mut rows) = (PageCapacity::of(self.page_bytes), Vec::new());
        // Even a limit of 0 reads the first pages, which have the snapshots and the errors.
        while (self.remaining > 0 || self.snapshots.is_empty())
            && let Some(front) = self
                .front(&mut inputs)
                .await
                .inspect_err(|_| self.remaining = 0)?
            && self.remaining > 0
            && (self.skip > 0 || capacity.take(front[0].bytes()))
        {
            let row = front.pop_front();
            if self.skip > 0 {
                self.skip -= 1;
                continue;
            }
            self.remaining = if matches!(row, Some(Row::Pause(_))) {
                0
            } else {
                self.remaining - 1
            };
            rows.extend(row);
        }
        if capacity.is_full {
            self.inputs = inputs;
        } else {
            self.remaining = 0;
        }
        let mut page = page_of(rows, self.search.clone());
        page.damaged
            .extend(self.skipped.iter_mut().flat_map(mem::take));
        Ok(Some(Page {
            snapshot: self.snapshots.iter().copied().collect(),
            binding: self.binding.unwrap_or_default(),
            has_more: capacity.is_full,
            ..page
        }))
    }
}

impl Row {
    /// The sort key: the key of a mapping, and the id of the document.
    fn position(&self) -> (&[u8], &[u8]) {
        match self {
            Self::Found(key, ..) => (key, &[]),
            Self::Pause(key) => (key, &[0]),
            Self::Document(document) => (&[], id_of(document)),
            Self::Mapping(mapping, _) => (&mapping.key, &mapping.source.id),
        }
    }

    fn bytes(&self) -> usize {
        let (key, id) = self.position();
        let rest = match self {
            Self::Pause(_) => 0,
            Self::Found(_, document, hit) => {
                document.contents.len() + hit.as_ref().map_or(0, HitDetails::bytes)
            }
            Self::Document(document) => bytes_of(document),
            Self::Mapping(mapping, document) => {
                mapping.value.len() + document.as_ref().map_or(0, |(_, bytes)| *bytes)
            }
        };
        key.len() + id.len() + size_of::<Revision>() + rest
    }
}

fn sorts_by_natural_id(shards: &dyn Shards, selection: &Selection) -> bool {
    let Selection::Find { query, .. } = selection else {
        return false;
    };
    query.order.iter().any(|key| {
        let evaluator = shards.schematic().evaluator(&query.collection);
        evaluator.is_ok_and(|one| one.natural_id().as_ref() == Some(&key.path))
    })
}

/// Returns the query for all rows of one shard that the merge may need.
pub(crate) fn for_shard(query: &Query, number: u16) -> Query {
    let mut part = query.clone();
    (part.skip, part.limit) = (0, query.limit.map(|limit| limit.saturating_add(query.skip)));
    // A token cannot tell how many rows remain to be skipped.
    part.pauses_at_budget &= query.skip == 0;
    narrow_token(&mut part.after, number);
    part
}

/// Keeps only the snapshot of one shard in a page token. The shard refuses a malformed one.
pub(crate) fn narrow_token(text: &mut String, number: u16) {
    if let Ok(Some(mut token)) = Token::parse(text) {
        token.snapshot = token.snapshot.part(usize::from(number) - 1).into();
        *text = token.to_string();
    }
}

fn found_rows_of(
    page: Page,
    skipped: &mut Vec<DamagedDocument>,
    results: &mut Option<Box<SearchResults>>,
) -> VecDeque<Row> {
    skipped.extend(page.damaged);
    let mut hits = Vec::new().into_iter();
    if let Some(mut part) = page.search {
        hits = mem::take(&mut part.hits).into_iter();
        search::combine(results, part);
    }
    let rows = page
        .sort_keys
        .iter()
        .zip(page.documents)
        .map(|(key, document)| Row::Found(key.to_vec(), document, hits.next()));
    rows.chain(page.paused_at.map(|key| Row::Pause(key.into_vec())))
        .collect()
}

fn rows_of(page: Page) -> VecDeque<Row> {
    let mut documents = page.documents.into_iter().map(Ok).collect::<Vec<_>>();
    for damaged in page.damaged.into_iter().rev() {
        documents.insert(damaged.after.min(documents.len()), Err(damaged));
    }
    let documents = documents.into_iter();
    if page.mappings.is_empty() {
        return documents.map(Row::Document).collect();
    }
    let by_id = documents.map(|one| (id_of(&one).clone(), (bytes_of(&one), Arc::new(one))));
    let mut by_id = by_id.collect::<BTreeMap<_, _>>();
    let rows = page.mappings.into_iter().map(|mapping| {
        let source = by_id.get_mut(&mapping.source.id);
        let source = source.map(|(bytes, document)| (Arc::clone(document), mem::take(bytes)));
        Row::Mapping(mapping, source)
    });
    rows.collect()
}

fn page_of(rows: Vec<Row>, search: Option<Box<SearchResults>>) -> Page {
    let (mut page, mut documents, mut sources) = (Page::default(), Vec::new(), BTreeMap::new());
    page.search = search;
    for row in rows {
        match row {
            Row::Document(document) => documents.push(document),
            Row::Found(key, document, hit) => {
                if let Some(search) = &mut page.search {
                    search.hits.extend(hit);
                }
                page.sort_keys.push(&key);
                page.documents.push(document);
            }
            Row::Pause(key) => page.paused_at = Some(key.into()),
            Row::Mapping(mapping, source) => {
                sources.extend(source.map(|(document, _)| (mapping.source.id.clone(), document)));
                page.mappings.push(mapping);
            }
        }
    }
    documents.extend(sources.into_values().map(Arc::unwrap_or_clone));
    for document in documents {
        let after = page.documents.len();
        match document {
            Ok(document) => page.documents.push(document),
            Err(damaged) => page.damaged.push(DamagedDocument { after, ..damaged }),
        }
    }
    page
}

const fn id_of(document: &Document) -> &DocumentId {
    match document {
        Ok(document) => &document.header.id,
        Err(damaged) => &damaged.id,
    }
}

fn bytes_of(document: &Document) -> usize {
    document.as_ref().map_or(0, |whole| whole.contents.len())
}
