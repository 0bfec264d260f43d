//! Reduction of mappings that are read in pages, where no summary applies: a limited query, or the merged mappings of shards.

use std::collections::VecDeque;

use bonsaidb_core::connection::Sort;
use bonsaidb_core::schema::view::{self, map};

use crate::pages::{PAGE_BYTES, Pages};
use crate::{Error, user_code};

/// Returns the reduced value of all mappings in `pages`, which come in `order`. The function gets them ascending, as its law says.
pub(crate) fn fold(
    view: &dyn view::Serialized,
    mut pages: Pages<Vec<map::Serialized>>,
    order: Sort,
) -> Result<Vec<u8>, Error> {
    let name = view.view_name();
    let reduce = |mappings: &[(&[u8], &[u8])], rereduce| match mappings {
        [(_, only)] if rereduce => Ok(only.to_vec()),
        _ => user_code::call(format_args!("the reduce function of view `{name}`"), || {
            view.reduce(mappings, rereduce)
        }),
    };
    // What the pages so far come to, with its smallest key.
    let mut total: Option<(Vec<u8>, Vec<u8>)> = None;
    while !pages.has_ended() {
        let mut page = pages.take_next(PAGE_BYTES)?;
        if matches!(order, Sort::Descending) {
            page.reverse();
        }
        let mut results = VecDeque::new();
        for group in page.chunk_by(|one, next| one.key == next.key) {
            let mappings = group.iter().map(|one| (&one.key[..], &one.value[..]));
            results.push_back((
                group[0].key.to_vec(),
                reduce(&mappings.collect::<Vec<_>>(), false)?,
            ));
        }
        match (total.take(), order) {
            (Some(before), Sort::Ascending) => results.push_front(before),
            (Some(after), Sort::Descending) => results.push_back(after),
            (None, _) => {}
        }
        if let Some((first, _)) = results.front() {
            let parts = results.iter().map(|(key, value)| (&key[..], &value[..]));
            total = Some((first.clone(), reduce(&parts.collect::<Vec<_>>(), true)?));
        }
    }
    total.map_or_else(|| reduce(&[], true), |(_, value)| Ok(value))
}
