//! Streaming aggregation: it applies a view's reduce function to index entries batch by batch. It serves queries that
//! cannot use precomputed aggregates: those with a limit, and those merged from several databases.

use std::collections::VecDeque;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::connection::Sort;
use bonsaidb_core::schema::view::{self, map};

use crate::{Result, user_code};

/// A running reduction. The view's function gets the mappings in ascending order, as its contract requires.
pub struct Fold {
    order: Sort,
    /// The smallest key and the reduced value of the pages so far.
    total: Option<(Vec<u8>, Vec<u8>)>,
}

impl Fold {
    /// Begins a reduction of mappings that arrive in `order`.
    pub const fn new(order: Sort) -> Self {
        Self { order, total: None }
    }

    /// Adds the next page.
    pub fn push(
        mut self,
        view: &dyn view::Serialized,
        mut page: Vec<map::Serialized>,
    ) -> Result<Self> {
        if matches!(self.order, Sort::Descending) {
            page.reverse();
        }
        let mut results = VecDeque::new();
        for group in page.chunk_by(|one, next| one.key == next.key) {
            let mappings = group.iter().map(|one| (&one.key[..], &one.value[..]));
            let value = reduce(view, &mappings.collect_vec(), false)?;
            results.push_back((group[0].key.to_vec(), value));
        }
        match (self.total.take(), self.order) {
            (Some(before), Sort::Ascending) => results.push_front(before),
            (Some(after), Sort::Descending) => results.push_back(after),
            (None, _) => {}
        }
        if let Some((first, _)) = results.front() {
            let parts = results.iter().map(|(key, value)| (&key[..], &value[..]));
            let value = reduce(view, &parts.collect_vec(), true)?;
            self.total = Some((first.clone(), value));
        }
        Ok(self)
    }

    /// Returns the reduced value of all pages.
    pub fn finish(self, view: &dyn view::Serialized) -> Result<Vec<u8>> {
        self.total
            .map_or_else(|| reduce(view, &[], true), |(_, value)| Ok(value))
    }
}

fn reduce(
    view: &dyn view::Serialized,
    mappings: &[(&[u8], &[u8])],
    rereduce: bool,
) -> Result<Vec<u8>> {
    let name = view.view_name();
    match mappings {
        [(_, only)] if rereduce => Ok(only.to_vec()),
        _ => user_code::call(format_args!("the reduce function of view `{name}`"), || {
            view.reduce(mappings, rereduce)
        }),
    }
}
