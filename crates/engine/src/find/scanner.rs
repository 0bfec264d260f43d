//! [`Scanner`]: the pages of a query's rows.

use std::mem;

use bonsaidb_core as core;
use bonsaidb_core::connection::Page;
use bonsaidb_core::evaluate::Column;
use bonsaidb_core::find::{Projection, SortKeys};
use bonsaidb_core::request::PAGE_BYTES;

use super::bind::columns;
use super::matches::Matches;
use super::prepared::{Execution, NO_OVERLAY, Prepared};
use super::rows::{Counters, Wanted};
use crate::context::Context;
use crate::documents::packed::REVISION_BYTES;
use crate::limits::PageCapacity;
use crate::tables::continue_if;
use crate::{Error, Result, user_code};

/// The unread rows of a [`Prepared`] query.
pub struct Scanner {
    matches: Matches,
    /// The columns of a [`Projection::Fields`].
    fields: Option<Vec<Column>>,
    with_contents: bool,
    /// The rest of the limit.
    remaining: u64,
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
        let fields = match projection {
            Projection::Fields(paths) => Some(user_code::call("the query", || {
                columns(&execution.bound.evaluator, paths)
            })?),
            Projection::Documents | Projection::Headers => None,
        };
        let with_contents = matches!(projection, Projection::Documents);
        Ok(Self {
            matches: Matches::open(execution, wanted(fields.as_deref(), with_contents))?,
            fields,
            with_contents,
            remaining: execution.bound.query.limit.unwrap_or(u64::MAX),
        })
    }

    fn page(&mut self, execution: &Execution<'_>, capacity: &mut PageCapacity) -> Result<Page> {
        let expected = usize::try_from(self.remaining)
            .ok()
            .filter(|rows| *rows <= 128)
            .unwrap_or(0);
        let mut page = Page {
            documents: Vec::with_capacity(expected),
            sort_keys: SortKeys::with_capacity(expected),
            epoch: execution.context.transaction_log.epoch,
            ..Page::default()
        };
        let wanted = wanted(self.fields.as_deref(), self.with_contents);
        let visited = self
            .matches
            .visit(execution, wanted, self.remaining, &mut |id, row| {
                let Some(mut document) = row.document.take() else {
                    return Err(Error::InternalCommunication);
                };
                if self.fields.is_some() {
                    document.contents = bonsaidb_pot::to_vec(&row.values)
                        .map_err(core::Error::from)?
                        .into();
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
            _ => visited?,
        }
        page.damaged = mem::take(&mut reader.skipped);
        Ok(page)
    }
}

fn wanted(fields: Option<&[Column]>, with_contents: bool) -> Wanted<'_> {
    Wanted {
        sort_key: true,
        keys: &[],
        values: fields.unwrap_or_default(),
        document: Some(with_contents),
    }
}
