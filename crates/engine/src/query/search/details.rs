//! The scores and snippets of the rows that a search returns.

use std::mem;
use std::sync::Arc;

use bonsaidb_core::internal::expr::evaluate::Column;
use bonsaidb_core::internal::request::query::HitDetails;
use bonsaidb_core::search::Snippet;
use bonsaidb_search::Highlighter;

use crate::query::prepared::Execution;
use crate::query::rows::Extracted;
use crate::search::{SearchIndex, texts};

/// The part of a scanner that only a search has.
pub(in crate::query) struct Details {
    /// The values to extract from each row: those of the projection, and then those for snippets.
    pub values: Vec<Column>,
    pub hits: Hits,
}

/// The details of the current page's rows.
pub(in crate::query) struct Hits {
    index: Arc<SearchIndex>,
    /// `None` without snippets.
    highlighter: Option<Highlighter>,
    snippet_words: usize,
    /// The number of values of the projection.
    projected: usize,
    list: Vec<HitDetails>,
}

impl Details {
    /// Returns `None` unless the query is a search.
    pub fn new(execution: &Execution<'_>, projected: &[Column]) -> Option<Box<Self>> {
        let search = execution.sources.search.as_ref()?;
        let snippet_words = execution.bound.query.search.as_ref()?.snippet_words.into();
        let mut values = projected.to_vec();
        let highlighter = (snippet_words > 0).then(|| {
            values.extend_from_slice(search.index.columns().0);
            Highlighter::new(&search.index.analyzer, &search.text)
        });
        let hits = Hits {
            index: Arc::clone(&search.index),
            highlighter,
            snippet_words,
            projected: projected.len(),
            list: Vec::with_capacity(16),
        };
        Some(Box::new(Self { values, hits }))
    }
}

impl Hits {
    /// Adds the details of a row, and returns their size. It leaves the row with the values of the projection.
    pub fn push(&mut self, row: &mut Extracted) -> usize {
        let mut hit = HitDetails {
            score: f32::from_be_bytes(row.score),
            snippets: Vec::new(),
        };
        if let Some(highlighter) = &mut self.highlighter {
            let fields = self.index.definition.fields.iter().enumerate();
            for ((number, field), value) in fields.zip(row.values.drain(self.projected..)) {
                let excerpt = highlighter.excerpt(number, &texts(value), self.snippet_words);
                hit.snippets.push(Snippet {
                    field: field.name.clone(),
                    text: excerpt.text,
                    matches: excerpt.matches,
                    element: excerpt.element,
                    offset: excerpt.offset,
                    is_cut_before: excerpt.is_cut_before,
                    is_cut_after: excerpt.is_cut_after,
                });
            }
        }
        let bytes = hit.bytes();
        self.list.push(hit);
        bytes
    }

    /// Ends the page.
    pub fn take(&mut self) -> Vec<HitDetails> {
        mem::take(&mut self.list)
    }
}
