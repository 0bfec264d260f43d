//! One HTTP client's subscription to a live query: the response body that streams each new result as a server-sent
//! event.

use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_core::connection::HasSession;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_local::AsyncStorage;
use tokio::sync::watch;
use tokio::time::sleep;

use super::group::{Evaluation, Latest};
use super::source::Source;
use super::{Live, PATCHES, QueryKey};
use crate::message::{BodyStream, Request, Response};
use crate::problem::{Problem, Result};
use crate::query::Query;
use crate::server_sent::{COMMENT, HEARTBEAT_INTERVAL};

const CHUNK_BYTES: usize = 64 << 10;

/// Starts a live query. `pattern` is the path pattern of its route.
pub async fn listen(
    live: Option<&Live>,
    storage: &AsyncStorage,
    request: &Request,
    pattern: &str,
    params: &[String],
) -> Result<Response> {
    let missing = |detail| Problem::new(406, "not-live", detail);
    let source = Source::of(pattern, params);
    let source = source.ok_or_else(|| missing("this route does not support live queries"))?;

    let live = live.ok_or_else(|| missing("live queries need a server"))?;
    let parameters = Query::parse(request.target.split_once('?').unwrap_or_default().1)?;
    let mut listener = Listener {
        live: live.clone(),
        storage: storage.clone(),
        is_assumed: parameters.has_any(&["as_user"]),
        source: source.with_parameters(parameters),
        key: QueryKey {
            target: request.target.as_str().into(),
            permissions: permissions(storage),
            session: None,
        },
        latest: watch::channel(None).1,
        last_id: request.header("last-event-id").map(str::to_owned),
        is_finished: false,
        takes_patches: request.header(PATCHES).is_some(),
        sending: None,
    };
    let (mut result, is_new) = listener.join().await?;
    if result.problem.is_some() && !is_new {
        // The error may predate a write that came before this request. The next result cannot.
        result = listener.join().await?.0;
    }
    match &result.problem {
        Some(problem) => Err(problem.clone()),
        None => Ok(Response::event_stream(listener)),
    }
}

/// Returns the current permissions of a handle.
fn permissions(storage: &AsyncStorage) -> Option<Permissions> {
    let session = storage.session();
    session.map(|session| session.permissions.clone())
}

struct Listener {
    live: Live,
    /// The client's handle, whose permissions are checked before each event.
    storage: AsyncStorage,
    /// Whether that handle comes from `as_user`.
    is_assumed: bool,
    source: Source,
    key: QueryKey,
    latest: watch::Receiver<Latest>,
    /// The id of the client's last event.
    last_id: Option<String>,
    is_finished: bool,
    takes_patches: bool,
    /// The result being sent, and the offset reached. Listeners share it, so a slow one holds no copy.
    sending: Option<(Arc<Evaluation>, usize)>,
}

impl Listener {
    /// Joins the query's group, and waits for a result. Also returns whether its evaluation started after this call.
    async fn join(&mut self) -> Result<(Arc<Evaluation>, bool)> {
        let is_personal = self.is_assumed || self.source.restricts(&self.storage).await;
        let session = self.storage.session().filter(|_| is_personal);
        self.key.session =
            session.and_then(|session| Some((session.identity()?.clone(), session.id)));
        let (latest, is_new) = self.live.join(&self.key, &self.source, &self.storage)?;
        self.latest = latest;
        let closed = || Problem::new(503, "closed", "the storage is closed");
        let result = self.latest.wait_for(Option::is_some).await;
        let result = result.ok().and_then(|result| result.clone());
        Ok((result.ok_or_else(closed)?, is_new))
    }

    /// Starts sending the latest result, unless the client has it.
    fn take(&mut self) -> Option<Vec<u8>> {
        let result = self.latest.borrow_and_update().clone()?;
        if self.last_id.as_ref() == Some(&result.id) {
            return None;
        }
        let former = self.last_id.replace(result.id.clone());
        if let Some((base, patch)) = &result.patch
            && self.takes_patches
            && former.as_ref() == Some(base)
            && patch.len() <= CHUNK_BYTES
        {
            return Some(patch.clone());
        }
        // A denial ends the stream. A 404 does not, since the document may be created again.
        let is_refusal = |problem: &Problem| matches!(problem.status, 401 | 403);
        self.is_finished = result.problem.as_ref().is_some_and(is_refusal);
        self.sending = Some((result, 0));
        self.next_chunk()
    }

    fn next_chunk(&mut self) -> Option<Vec<u8>> {
        let (result, sent) = self.sending.take()?;
        let end = result.event.len().min(sent + CHUNK_BYTES);
        let chunk = result.event[sent..end].to_vec();
        self.sending = (end < result.event.len()).then_some((result, end));
        Some(chunk)
    }
}

#[async_trait]
impl BodyStream for Listener {
    fn is_endless(&self) -> bool {
        true
    }

    async fn next(&mut self) -> Result<Option<Vec<u8>>, Error> {
        if let Some(chunk) = self.next_chunk() {
            return Ok(Some(chunk));
        }
        while !self.is_finished {
            let permissions = permissions(&self.storage);
            if permissions != self.key.permissions {
                self.key.permissions = permissions;
                if let Err(problem) = self.join().await {
                    return Err(Error::internal(problem.detail));
                }
                continue;
            }
            if let Some(event) = self.take() {
                return Ok(Some(event));
            }
            tokio::select! {
                changed = self.latest.changed() => if changed.is_err() {
                    return Ok(None);
                },
                () = sleep(HEARTBEAT_INTERVAL) => return Ok(Some(COMMENT.to_vec())),
            }
        }
        Ok(None)
    }
}
