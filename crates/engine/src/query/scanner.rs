//! [`Scanner`]: the pages of a query's rows.

use std::mem;

use bonsaidb_core as core;
use bonsaidb_core::internal::expr::evaluate::Column;
use bonsaidb_core::internal::request::PAGE_BYTES;
use bonsaidb_core::internal::request::page::Page;
use bonsaidb_core::internal::request::query::{Projection, SortKeys};

use super::bind::{BoundAggregation, columns};
use super::groups::{Groups, Inputs};
use super::join::Includes;
use super::matches::Matches;
use super::prepared::{Execution, NO_OVERLAY, Prepared};
use super::rows::{Counters, DocumentPart, Wanted};
#[cfg(feature = "search")]
use super::search::Details;
use crate::context::Context;
use crate::documents::packed::REVISION_BYTES;
use crate::limits::PageCapacity;
use crate::tables::continue_if;
use crate::{Error, Result, user_code};

/// The unread rows of a [`Prepared`] query.
pub struct Scanner {
    matches: Matches,
    output: Output,
    includes: Option<Box<Includes>>,
    #[cfg(feature = "search")]
    details: Option<Box<Details>>,
    /// The rest of the limit.
    remaining: u64,
}

/// A bound [`Projection`].
enum Output {
    Documents,
    Headers,
    Fields(Vec<Column>),
    Group(Box<(BoundAggregation, Inputs)>),
}

impl Scanner {
    /// Starts the query. If its plan sorts, this reads all its input.
    pub fn new(context: &Context, prepared: &Prepared, projection: &Projection) -> Result<Self> {
        Self::start(&prepared.execution(context, &NO_OVERLAY)?, projection)
    }

    /// Returns the next page. Its last row may exceed the capacity.
    pub fn next_page(
        &mut self,
        context: &Context,
        prepared: &Prepared,
        capacity: &mut PageCapacity,
    ) -> Result<Page> {
        self.page(&prepared.execution(context, &NO_OVERLAY)?, capacity)
    }

    /// Passes all pages of a query to `each`.
    pub(super) fn run(
        execution: &Execution<'_>,
        projection: &Projection,
        each: &mut dyn FnMut(Page) -> Result<()>,
    ) -> Result<Counters> {
        let mut scanner = Self::start(execution, projection)?;
        loop {
            let mut capacity = PageCapacity::of(PAGE_BYTES);
            each(scanner.page(execution, &mut capacity)?)?;
            if !capacity.is_full {
                return Ok(scanner.matches.reader.counters);
            }
        }
    }

    fn start(execution: &Execution<'_>, projection: &Projection) -> Result<Self> {
        let output = user_code::call("the query", || Output::bind(execution, projection))?;
        let includes = match projection {
            Projection::Including(_, all) => Some(Includes::bind(execution, all)?),
            _ => None,
        };
        Ok(Self {
            matches: Matches::open(execution, output.wanted(includes.as_deref()))?,
            #[cfg(feature = "search")]
            details: Details::new(execution, output.wanted(includes.as_deref()).values),
            output,
            includes,
            remaining: execution.bound.query.limit.unwrap_or(u64::MAX),
        })
    }

    fn page(&mut self, execution: &Execution<'_>, capacity: &mut PageCapacity) -> Result<Page> {
        let expected = usize::try_from(self.remaining)
            .ok()
            .filter(|rows| *rows <= 128)
            .unwrap_or(0);
        let log = &execution.context.transaction_log;
        let mut page = Page {
            documents: Vec::with_capacity(expected),
            sort_keys: SortKeys::with_capacity(expected),
            snapshot: log.snapshot_id(&execution.sources.documents),
            binding: execution.bound.binding,
            ..Page::default()
        };
        let wanted = self.output.wanted(self.includes.as_deref());
        let mut included = self.includes.as_deref().map(Includes::begin_page);
        #[cfg(feature = "search")]
        let (wanted, mut hits) = match self.details.as_deref_mut() {
            Some(Details { values, hits }) => (Wanted { values, ..wanted }, Some(hits)),
            None => (wanted, None),
        };
        let visited = self
            .matches
            .visit(execution, wanted, self.remaining, &mut |id, row| {
                let Some(mut document) = row.document.take() else {
                    return Err(Error::InternalCommunication);
                };
                #[cfg(feature = "search")]
                if let Some(hits) = &mut hits {
                    capacity.bytes = capacity.bytes.saturating_sub(hits.push(row));
                }
                let computed = match &self.output {
                    Output::Documents | Output::Headers => None,
                    Output::Fields(_) => Some(bonsaidb_pot::to_vec(&row.values)),
                    Output::Group(bound) => {
                        let mut groups = Groups::new(execution, &bound.0)?;
                        groups.add(id, row)?;
                        Some(bonsaidb_pot::to_vec(&groups.finish()?))
                    }
                };
                if let Some(included) = &mut included {
                    capacity.bytes = capacity
                        .bytes
                        .saturating_sub(included.push(execution, &row.keys)?);
                }
                if let Some(contents) = computed {
                    document.contents = contents.map_err(core::Error::from)?.into();
                }
                let bytes =
                    id.len() + REVISION_BYTES + document.contents.len() + row.sort_key.len();
                page.documents.push(document);
                page.sort_keys.push(&row.sort_key);
                self.remaining -= 1;
                capacity.bytes = capacity.bytes.saturating_sub(bytes);
                capacity.is_full = capacity.bytes == 0 && self.remaining > 0;
                Ok(continue_if(self.remaining > 0 && !capacity.is_full))
            });
        let reader = &mut self.matches.reader;
        match &self.matches.position {
            Some(position) if reader.counters.is_over_budget => {
                page.paused_at = Some(position.clone().into());
            }
            // The includes of the row at that position are incomplete.
            Some(_)
                if visited.is_err()
                    && !page.documents.is_empty()
                    && execution.joins.is_some_and(|joins| joins.is_over_budget()) =>
            {
                page.paused_at = page.sort_keys.iter().last().map(Into::into);
            }
            _ => visited?,
        }
        page.damaged = mem::take(&mut reader.skipped);
        if let Some(included) = included {
            page.included = included.finish(page.documents.len());
        }
        #[cfg(feature = "search")]
        if let Some((hits, search)) = hits.zip(execution.sources.search.as_ref()) {
            let may_continue = self.remaining == 0 || capacity.is_full || page.paused_at.is_some();
            let results = search.results(execution.context, hits.take(), may_continue);
            page.search = Some(Box::new(results));
        }
        Ok(page)
    }
}

impl Output {
    fn bind(execution: &Execution<'_>, projection: &Projection) -> core::Result<Self> {
        let (evaluator, query) = (&execution.bound.evaluator, &execution.bound.query);
        Ok(match projection {
            Projection::Documents => Self::Documents,
            Projection::Headers => Self::Headers,
            Projection::Including(paths, _) if paths.is_empty() => Self::Documents,
            Projection::Fields(paths) | Projection::Including(paths, _) => {
                Self::Fields(columns(evaluator, paths)?)
            }
            Projection::Group(aggregation) => {
                let bound = BoundAggregation::new(evaluator, aggregation, &query.order)?;
                let inputs = Inputs::of(&bound);
                Self::Group(Box::new((bound, inputs)))
            }
        })
    }

    fn wanted<'a>(&'a self, includes: Option<&'a Includes>) -> Wanted<'a> {
        let mut parts = Wanted::default();
        match self {
            Self::Documents | Self::Headers => {}
            Self::Fields(values) => parts.values = values,
            Self::Group(bound) => parts = bound.1.wanted(),
        }
        Wanted {
            sort_key: true,
            keys: includes.map_or(parts.keys, Includes::columns),
            document: Some(match self {
                Self::Documents => DocumentPart::Whole,
                Self::Headers => DocumentPart::Header,
                Self::Fields(_) | Self::Group(..) => DocumentPart::Id,
            }),
            ..parts
        }
    }
}
