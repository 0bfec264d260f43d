//! The client's receiver of an RPC response that arrives in batches (pages). Consuming a page returns flow-control
//! credit to the server, so a slow reader delays only its own response.

use std::sync::Arc;

use bonsaidb_wire::Connection as Protocol;
use tokio::sync::mpsc::{self, UnboundedReceiver};

use super::{ConnectionGuard, Failure, Waiter};

/// A page of a response.
#[derive(Debug)]
pub(super) enum Part {
    More(Vec<u8>),
    Last(Vec<u8>),
}

/// The rest of a response. Dropping it cancels the request.
#[derive(Debug)]
pub(crate) struct ResponseStream {
    /// `None` after the last page.
    parts: Option<UnboundedReceiver<Result<Part, Failure>>>,
    id: u32,
    connection: Arc<ConnectionGuard>,
}

impl ResponseStream {
    /// Sends a request, and returns the first page with the stream of the others.
    pub async fn begin(
        connection: Arc<ConnectionGuard>,
        request: Vec<u8>,
    ) -> Result<(Option<Vec<u8>>, Self), Failure> {
        let (sender, parts) = mpsc::unbounded_channel();
        let id = connection.send(request, Waiter::Streamed(sender)).await?;
        let mut response_stream = Self {
            parts: Some(parts),
            id,
            connection,
        };
        Ok((response_stream.next().await?, response_stream))
    }

    /// Returns the next page, or `None` after the last one.
    pub async fn next(&mut self) -> Result<Option<Vec<u8>>, Failure> {
        let Some(parts) = &mut self.parts else {
            return Ok(None);
        };
        let part = parts.recv().await.unwrap_or(Err(Failure::Lost));
        if let Ok(Part::More(page)) = part {
            let credit = |connection: &mut Protocol| connection.return_credit(self.id, page.len());
            self.connection.driver.with(credit);
            return Ok(Some(page));
        }
        self.parts = None;
        match part? {
            Part::More(page) | Part::Last(page) => Ok(Some(page)),
        }
    }
}

impl Drop for ResponseStream {
    fn drop(&mut self) {
        if self.parts.is_some() {
            self.connection.cancel(self.id);
        }
    }
}
