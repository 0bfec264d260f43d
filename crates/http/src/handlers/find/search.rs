//! The parameters of a full-text search, and the scores and snippets of its hits.

use bonsaidb_core::Error;
use bonsaidb_core::connection::HasSchema;
use bonsaidb_core::internal::request::page::Page;
use bonsaidb_core::internal::request::query::Projection;
use bonsaidb_core::internal::request::query::SearchQuery;
use bonsaidb_core::search::Snippet;

use super::CollectionQuery;
use crate::handlers::lists::Pages;
use crate::handlers::{Problem, Query, Result};
use crate::lookup::short_name;

impl CollectionQuery {
    /// Takes `search` and its flags.
    pub(super) fn take_search(&mut self, parameters: &mut Query) -> Result<()> {
        let as_you_type = parameters.take_flag("as_you_type")?;
        let exclusions = parameters.take_flag("exclusions")?;
        let name = &self.collection.name;
        self.query.search = parameters.take_with("search", |text| {
            if self.database.schematic().search_definition(name).is_none() {
                return Err(Problem::invalid(format!(
                    "`{}` has no full-text index: add `#[search(..)]` to its type",
                    short_name(name)
                )));
            }
            let mut search = SearchQuery::new(text);
            search.as_you_type = as_you_type;
            search.has_exclusions = exclusions;
            Ok(Box::new(search))
        })?;
        if self.query.search.is_none()
            && (as_you_type || exclusions || parameters.has_any(&["snippets"]))
        {
            return Err(Problem::invalid(
                "`as_you_type`, `exclusions` and `snippets` need `search`",
            ));
        }
        Ok(())
    }

    /// Returns the [`warning`] for an aggregate, whose result does not have it.
    pub(super) async fn search_warning(&self) -> Result<Option<String>> {
        if self.query.search.is_none() {
            return Ok(None);
        }
        let mut query = self.query.clone();
        (query.skip, query.limit) = (0, Some(0));
        let pages = Pages::start(&self.database, query.select(Projection::Headers)).await?;
        Ok(pages.peek().and_then(warning))
    }
}

/// Returns the warning for a search whose text exceeds a limit.
pub fn warning(page: &Page) -> Option<String> {
    let text = "the search text has too many words or prefixes, so its end was ignored";
    page.search.as_ref()?.is_truncated.then(|| text.to_owned())
}

/// Returns the names of the flags that are set for a page of hits.
pub fn flags(page: &Page) -> impl Iterator<Item = &'static str> {
    let all = page.search.iter().flat_map(|results| {
        [
            ("truncated", results.is_truncated),
            ("snapshot_lost", results.is_snapshot_lost),
        ]
    });
    all.filter_map(|(name, is_set)| is_set.then_some(name))
}

/// Adds `score` and `snippets` to the item of a row, if it is a hit.
pub fn extend(page: &Page, row: usize, item: &mut Vec<u8>) -> Result<(), Error> {
    let Some(results) = &page.search else {
        return Ok(());
    };
    let hit = results.hits.get(row);
    let hit = hit.ok_or_else(|| Error::protocol("a hit has no score"))?;
    item.pop();
    item.extend_from_slice(br#","score":"#);
    serde_json::to_writer(&mut *item, &hit.score).map_err(Error::internal)?;
    if !hit.snippets.is_empty() {
        let snippets: Vec<_> = hit.snippets.iter().map(Snippet::portable).collect();
        item.extend_from_slice(br#","snippets":"#);
        serde_json::to_writer(&mut *item, &snippets).map_err(Error::internal)?;
    }
    item.push(b'}');
    Ok(())
}
