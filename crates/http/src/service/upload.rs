//! The streamed request body of a file upload. Each part is charged to the client's quota, and holds a worker only after
//! it has arrived. A minimum rate replaces the timeout of other requests.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_local::AsyncStorage;
use bonsaidb_server::internal::{BearerSession, ConnectionPermit, Quota, ServerState};
use hyper::body::Bytes;
use tokio::sync::Mutex;
use tokio::time::timeout;

use super::body::{self, HttpBody, READ_TIMEOUT, RequestBody};
use crate::gateway::{Access, Method, Request, respond};
use crate::problem::{Problem, Result};
use crate::request_context::{BodyPart, BodySource, PART_BYTES};

/// The bytes that must arrive within [`READ_TIMEOUT`].
const PART_BYTES_MIN: usize = 64 << 10;
/// The time for which the rest of a refused body is read.
const LINGER: Duration = Duration::from_secs(2);

pub(super) struct UploadBody<'a> {
    /// The body, and the rest of its last frame.
    unread: Mutex<(RequestBody, Bytes)>,
    permit: ConnectionPermit,
    server: &'a ServerState,
    session: Option<&'a BearerSession>,
}

impl<'a> UploadBody<'a> {
    pub fn new(
        body: RequestBody,
        quota: &Arc<Quota>,
        server: &'a ServerState,
        session: Option<&'a BearerSession>,
    ) -> Result<Self> {
        Ok(Self {
            unread: Mutex::new((body, Bytes::new())),
            permit: quota.admit_connection()?,
            server,
            session,
        })
    }

    /// Runs the `PUT` that has this body.
    pub async fn respond(
        self,
        storage: &AsyncStorage,
        access: Access<'_>,
        target: String,
        headers: Vec<(String, String)>,
    ) -> hyper::Response<HttpBody> {
        let request = Request {
            method: Method::Put,
            target,
            headers,
            body: Vec::new(),
        };
        let response = respond(
            storage,
            Access {
                body: Some(&self),
                ..access
            },
            request,
        )
        .await;
        // A client that is still sending would see a reset instead of a refusal.
        let (mut rest, _) = self.unread.into_inner();
        let _ = timeout(LINGER, async {
            while let Ok(Some(_)) = rest.next().await {}
        })
        .await;
        body::response(response, None)
    }

    async fn fill(&self, bytes: &mut Vec<u8>) -> Result<()> {
        let (body, frame) = &mut *self.unread.lock().await;
        loop {
            bytes.extend_from_slice(&frame.split_to(frame.len().min(PART_BYTES - bytes.len())));
            if bytes.len() == PART_BYTES {
                return Ok(());
            }
            match body.next().await? {
                Some(next) => *frame = next,
                None => return Ok(()),
            }
        }
    }
}

#[async_trait]
impl BodySource for UploadBody<'_> {
    async fn next<'a>(&'a self) -> Result<Option<BodyPart<'a>>> {
        let ConnectionPermit(quota) = &self.permit;
        let memory = quota.reserve_request_memory(PART_BYTES).await;
        let mut bytes = Vec::new();
        match timeout(READ_TIMEOUT, self.fill(&mut bytes)).await {
            Ok(filled) => filled?,
            Err(_) if bytes.len() >= PART_BYTES_MIN => {}
            Err(_) => {
                return Err(Problem::new(
                    408,
                    "request-timeout",
                    "an upload must send 64 KiB in 30 seconds",
                ));
            }
        }
        if let Some(session) = self.session
            && !self.server.sessions.is_valid(session).await?
        {
            return Err(Error::InvalidCredentials.into());
        }
        if bytes.is_empty() {
            return Ok(None);
        }
        let permits = Box::new((memory, quota.acquire_worker().await));
        Ok(Some(BodyPart { bytes, permits }))
    }
}

bonsaidb_core::internal::debug_fields!(self => UploadBody<'_> { session: self.session });
