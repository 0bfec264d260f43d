//! The adapter for BonsaiDb, with default settings.

use std::hint::black_box;
use std::path::Path;

use bonsaidb::core::search::Snippet;
use bonsaidb::core::transaction::Transaction;
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

use super::{Engine, Hit, Layout};
use crate::Result;
use crate::corpus::Entry;
use crate::query::{Filter, Query};

/// Declares the same collection with another index.
macro_rules! collection {
    ($(#[$index:meta])? $name:ident) => {
        #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
        #[collection(name = "entries")]
        $(#[$index])?
        struct $name {
            team: u32,
            title: String,
            body: String,
        }
    };
}

collection! { Unindexed }
collection! { #[search(title ^ 3, body, language = english)] Whole }
collection! { #[search(title ^ 3, body, language = english, within = team)] Teams }

macro_rules! top_ten {
    ($collection:ident, $database:expr, $query:expr) => {{
        let search = $collection::search($database, &$query.text()).limit(10);
        let search = match $query.filter {
            Filter::None => search,
            Filter::TeamBelow(team) => search.filter(|entry| entry.team.lt(team)),
            Filter::Team(team) => search.filter(|entry| entry.team.eq(team)),
        };
        let search = search.snippets(if $query.has_snippets { 20 } else { 0 });
        let hits = search.hits()?.into_iter().map(|hit| {
            black_box(
                hit.snippets
                    .iter()
                    .map(Snippet::to_html)
                    .collect::<Vec<_>>(),
            );
            let id = hit.document.header.id.try_into()?;
            let $collection { team, title, body } = hit.document.contents;
            Ok(Hit {
                entry: Entry {
                    id,
                    team,
                    title,
                    body,
                },
                score: hit.score.into(),
            })
        });
        hits.collect()
    }};
}

struct Bonsai {
    database: Database,
    layout: Layout,
}

pub fn open(folder: &Path, layout: Layout) -> Result<Box<dyn Engine>> {
    let configuration = StorageConfiguration::new(folder);
    let database = match layout {
        Layout::Unindexed => Database::open::<Unindexed>(configuration),
        Layout::Whole => Database::open::<Whole>(configuration),
        Layout::Teams => Database::open::<Teams>(configuration),
    }?;
    Ok(Box::new(Bonsai { database, layout }))
}

impl Engine for Bonsai {
    fn insert(&mut self, entries: &[Entry]) -> Result {
        let mut transaction = Transaction::new();
        for Entry {
            id,
            team,
            title,
            body,
        } in entries.iter().cloned()
        {
            Whole { team, title, body }.insert_in_transaction(&u64::from(id), &mut transaction)?;
        }
        transaction.apply(&self.database)?;
        Ok(())
    }

    fn update(&mut self, entries: &[Entry]) -> Result {
        let mut transaction = Transaction::new();
        for Entry {
            id,
            team,
            title,
            body,
        } in entries.iter().cloned()
        {
            Whole { team, title, body }
                .overwrite_in_transaction(&u64::from(id), &mut transaction)?;
        }
        transaction.apply(&self.database)?;
        Ok(())
    }

    fn compact(&mut self) -> Result {
        Ok(self.database.compact()?)
    }

    fn search(&self, query: &Query) -> Result<Vec<Hit>> {
        if self.layout == Layout::Teams {
            top_ten!(Teams, &self.database, query)
        } else {
            top_ten!(Whole, &self.database, query)
        }
    }

    fn count(&self, query: &Query) -> Result<u64> {
        Ok(Whole::search(&self.database, &query.text()).count()?)
    }

    fn close(self: Box<Self>) -> Result {
        Ok(self.database.storage().close()?)
    }
}
