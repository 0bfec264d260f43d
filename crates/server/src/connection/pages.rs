//! Large results leave in pages, as the client takes them. Between two pages there is a snapshot, and no thread.

use bonsaidb_core::Error;
use bonsaidb_local::{AsyncDatabase, AsyncPages};
use bonsaidb_wire::handles::ReadInPages;
use bonsaidb_wire::tables::low_level::{
    ListFromCollection, ListHeadersFromCollection, QueryByName, QueryByNameWithDocs,
};
use bonsaidb_wire::{Operation, decode, encode};
use serde::Serialize;

use super::Connection;

/// How long a page is, about: so long that others hardly wait for it.
const PAGE_BYTES: usize = 64 << 10;

impl Connection {
    /// Serves the operations whose results may be large. All pages but the last one are sent, which is returned.
    pub(super) async fn serve_in_pages(
        &self,
        id: u32,
        database: &AsyncDatabase,
        tag: u32,
        arguments: &[u8],
    ) -> Result<Option<Vec<u8>>, Error> {
        /// Decodes an operation, and sends what the database reads for it.
        macro_rules! send {
            ($operation:ident { $($field:ident),* }, |$from:ident| $read:expr) => {{
                let $operation { $($field),* } = decode(arguments)?;
                let pages = database.in_pages(move |$from| $read);
                self.send_pages(id, pages).await?
            }};
        }
        let last = match tag {
            ReadInPages::TAG => send!(ReadInPages { selection }, |database| database
                .select_in_pages(selection)),
            ListFromCollection::TAG => send!(
                ListFromCollection {
                    ids,
                    order,
                    limit,
                    collection
                },
                |database| database.list_in_pages(ids, order, limit, &collection)
            ),
            ListHeadersFromCollection::TAG => send!(
                ListHeadersFromCollection {
                    ids,
                    order,
                    limit,
                    collection
                },
                |database| database.list_headers_in_pages(ids, order, limit, &collection)
            ),
            QueryByName::TAG => send!(
                QueryByName {
                    view,
                    key,
                    order,
                    limit,
                    access_policy
                },
                |database| database.query_in_pages(&view, key, order, limit, access_policy)
            ),
            QueryByNameWithDocs::TAG => send!(
                QueryByNameWithDocs {
                    view,
                    key,
                    order,
                    limit,
                    access_policy
                },
                |database| database.query_with_docs_in_pages(
                    &view,
                    key,
                    order,
                    limit,
                    access_policy
                )
            ),
            _ => return Ok(None),
        };
        Ok(Some(last))
    }

    async fn send_pages<T: Default + Send + Serialize>(
        &self,
        id: u32,
        mut pages: AsyncPages<T>,
    ) -> Result<Vec<u8>, Error> {
        loop {
            self.await_credit(id, super::replies::STALL_TIMEOUT).await?;
            let permit = self.acquire_worker().await;
            let page = pages.next(PAGE_BYTES).await?;
            drop(permit); // The client may take its time.
            let page = encode(&page)?;
            if pages.has_ended() {
                return Ok(page);
            }
            self.push(id, page).await?;
        }
    }
}
