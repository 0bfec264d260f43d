//! Wrappers for streaming response bodies: they end with their session, and are charged to its quota.

use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_server::internal::{BearerSession, ConnectionPermit, Meter, ServerState, Unsent};

use crate::gateway::{Body, BodyStream, Response};

/// A body that checks its session before each chunk.
struct SessionBoundBody {
    state: Arc<ServerState>,
    session: BearerSession,
    parts: Box<dyn BodyStream>,
}

#[async_trait]
impl BodyStream for SessionBoundBody {
    async fn next(&mut self) -> Result<Option<Vec<u8>>, Error> {
        let part = self.parts.next().await?;
        // Check after the wait, which can take hours.
        let is_valid = self.state.sessions.is_valid(&self.session).await?;
        // A list that ends early must not look complete.
        if part.is_some() && !is_valid && !self.parts.is_endless() {
            return Err(Error::InvalidCredentials);
        }
        Ok(part.filter(|_| is_valid))
    }

    fn is_endless(&self) -> bool {
        self.parts.is_endless()
    }
}

/// Binds a streaming response to its session.
pub(super) fn with_session(
    response: Response,
    session: Option<&BearerSession>,
    state: &Arc<ServerState>,
) -> Response {
    let (session, parts) = match (session, response.body) {
        (Some(session), Body::Stream(parts)) => (session.clone(), parts),
        (_, body) => return Response { body, ..response },
    };
    let state = Arc::clone(state);
    let body = Body::Stream(Box::new(SessionBoundBody {
        state,
        session,
        parts,
    }));
    Response { body, ..response }
}

/// A body whose chunks are produced within the quota of its request.
struct MeteredBody {
    meter: Arc<Meter>,
    permit: ConnectionPermit,
    /// The charge for the last chunk, which has been sent when the next one is requested.
    unsent: Option<Unsent>,
    parts: Box<dyn BodyStream>,
}

#[async_trait]
impl BodyStream for MeteredBody {
    async fn next(&mut self) -> Result<Option<Vec<u8>>, Error> {
        self.unsent = None;
        let quota = &self.permit.0;
        let _permit = if self.parts.is_endless() {
            None
        } else {
            Some(quota.acquire_worker().await)
        };
        let mut next = self.parts.next();
        let next = std::pin::pin!(quota.with_capacity(next.as_mut()));
        let part = self.meter.run(next).await?;
        self.unsent = quota.hold(part.as_ref().map_or(0, Vec::len));
        Ok(part)
    }
}

pub(super) fn with_quota(response: Response, meter: &Arc<Meter>) -> Result<Response, Error> {
    let body = match (meter.quota(), response.body) {
        (Some(quota), Body::Stream(parts)) => Body::Stream(Box::new(MeteredBody {
            meter: Arc::clone(meter),
            permit: quota.admit_connection()?,
            unsent: None,
            parts,
        })),
        (_, body) => body,
    };
    Ok(Response { body, ..response })
}
