//! The complete list of the parts of an answer that may differ between the worlds.
//!
//! - Random numbers: the epoch of a database, the pin of a search, the version of a watch, the shard of a write without ids.
//! - Transaction ids, which count the commits of all teams: the last one, and the positions of a feed.
//! - Sequential ids, which count the documents of all teams.

use bonsaidb::core::Error;
use bonsaidb::core::internal::request::Response;
use bonsaidb::core::internal::request::page::Page;
use bonsaidb::core::internal::request::write::reads::{ReadResult, ReadValue};

pub fn describe(response: &Response) -> String {
    match response {
        Response::Page(page) => describe_page(page),
        Response::Change(feed) => format!(
            "{:?}",
            feed.executed
                .iter()
                .map(|one| &one.changes)
                .collect::<Vec<_>>()
        ),
        Response::ClosureRead(read) => describe_read(read),
        other => format!("{other:?}"),
    }
}

pub fn describe_error(error: &Error) -> String {
    format!("{error:?}")
        .replace("_2of3", "_1of3")
        .replace("_3of3", "_1of3")
}

pub fn describe_page(page: &Page) -> String {
    let mut page = Page {
        snapshot: 0.into(),
        ..page.clone()
    };
    if let Some(search) = &mut page.search {
        search.context.pin = search.context.pin.min(1);
    }
    format!("{page:?}")
}

fn describe_read(read: &ReadResult) -> String {
    let found = match &read.found {
        ReadValue::Page(page) => describe_page(page),
        ReadValue::Ids(ids) => ids.len().to_string(),
        other => format!("{other:?}"),
    };
    format!("{found} {}", read.is_confirmed)
}
