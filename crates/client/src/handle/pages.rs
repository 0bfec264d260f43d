//! The client's cursor over a remote scan: it receives batches of results under flow control.

use async_trait::async_trait;
use bonsaidb_core::Result;
use bonsaidb_core::internal::request::page::{AsyncPages, Page, Selection};
use bonsaidb_core::internal::request::{Request, Response};
use bonsaidb_wire::decode;

use super::AsyncRemoteDatabase;
use crate::connection::ResponseStream;
use crate::deadline::within;

/// The rest of a scan.
pub(super) struct RemotePages {
    first: Option<Vec<u8>>,
    rest: ResponseStream,
    /// Keeps the session alive.
    database: AsyncRemoteDatabase,
}

impl RemotePages {
    pub async fn begin(
        database: &AsyncRemoteDatabase,
        selection: Selection,
    ) -> Result<Self, crate::Error> {
        let request = Request::Select(selection);
        let call = database.prepare_request(&request)?;
        let (first, rest) = database.link.read(&call).await?;
        Ok(Self {
            first,
            rest,
            database: database.clone(),
        })
    }

    async fn next(&mut self) -> Result<Option<Vec<u8>>, crate::Error> {
        let client = &self.database.client;
        let next = async { Ok(self.rest.next().await?) };
        within(&client.link.runtime, client.timeout, next).await
    }
}

#[async_trait]
impl AsyncPages for RemotePages {
    async fn next_page(&mut self) -> Result<Option<Page>> {
        let page = match self.first.take() {
            Some(first) => Some(first),
            None => self.next().await?,
        };
        page.map(|page| decode::<Response>(&page)?.try_into())
            .transpose()
    }
}
