//! The route that streams the documents of a database, for exports.

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_local::internal::run_blocking;
use bonsaidb_transfer::export::Dump;
use futures_util::stream::{self, BoxStream, TryStreamExt};

use super::{BodyStream, Query, RequestContext, Response, Result};
use crate::lookup::Collection;

/// Streams a [`Dump`] of the given collections, or of all.
pub async fn dump(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    let database = context.database().await?;
    let names = query
        .take_all("collections")
        .into_iter()
        .map(|name| Ok(Collection::find(&database, &name)?.name));
    let (names, database) = (names.collect::<Result<Vec<_>>>()?, database.to_blocking());
    let dump = run_blocking(move || Dump::new(&database, &names)).await?;
    let chunks = stream::try_unfold(dump, |mut dump| {
        run_blocking(move || Ok(dump.next().transpose()?.map(|chunk| (chunk, dump))))
    });
    Ok(Response::ndjson(Chunks(Box::pin(chunks))))
}

struct Chunks(BoxStream<'static, Result<Vec<u8>, Error>>);

#[async_trait]
impl BodyStream for Chunks {
    async fn next(&mut self) -> Result<Option<Vec<u8>>, Error> {
        self.0.try_next().await
    }
}
