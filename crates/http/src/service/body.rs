//! Request and response bodies, with size limits and memory accounting.

use std::error::Error as StdError;
use std::fmt::{self, Debug};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bonsaidb_server::internal::{MemoryPermit, Progress, Quota, Shutdown, Unsent};
use futures_util::stream;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Body, Buf, Bytes, Frame, SizeHint};
use hyper::header::{HeaderName, HeaderValue};
use hyper::{Request, Response, StatusCode};
use tokio::time::timeout;

use crate::gateway::{self, BODY_BYTES_MAX, BodyStream, Problem};

/// The timeout for receiving a request body.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// The bounds on a request body.
pub trait Incoming:
    Body<Data: Send, Error: Into<Box<dyn StdError + Send + Sync>> + Send> + Send + 'static
{
}

impl<T> Incoming for T where
    T: Body<Data: Send, Error: Into<Box<dyn StdError + Send + Sync>> + Send> + Send + 'static
{
}

/// A request body of any type, with its announced size.
pub(super) struct RequestBody {
    body: UnsyncBoxBody<Bytes, BoxError>,
    size: SizeHint,
}

pub(super) fn erase(body: impl Incoming) -> RequestBody {
    let size = body.size_hint();
    let body =
        body.map_frame(|frame| frame.map_data(|mut data| data.copy_to_bytes(data.remaining())));
    let body = body.map_err(Into::into).boxed_unsync();
    RequestBody { body, size }
}

/// Bodies up to this size need no memory permit, so they never wait for large ones.
const SMALL_BYTES: usize = 64 << 10;

/// Reads a request body, and returns it with its memory permit. A client without a quota may only log in, so its body
/// must be small.
pub(super) async fn read(
    request: Request<RequestBody>,
    quota: Option<&Quota>,
) -> Result<(Vec<u8>, MemoryPermit), Problem> {
    let limit = if quota.is_some() {
        BODY_BYTES_MAX
    } else {
        SMALL_BYTES
    };
    let RequestBody { mut body, size } = request.into_body();
    let too_long = || {
        let detail = format!("the body of this request has up to {} KiB", limit >> 10);
        Problem::new(413, "body-too-long", detail)
    };
    if size.lower() > limit as u64 {
        return Err(too_long());
    }
    let read = async {
        let mut read = Vec::new();
        let mut memory = None;
        // Reserve everything at once: partial reservations could deadlock.
        let announced = size.exact().and_then(|length| usize::try_from(length).ok());
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|error| {
                let detail = format!("the body: {error}");
                Problem::new(400, "invalid-request", detail)
            })?;
            let Ok(part) = frame.into_data() else {
                continue;
            };
            let length = read.len() + part.remaining();
            if length > limit {
                return Err(too_long());
            }
            if let Some(quota) = quota.filter(|_| length > SMALL_BYTES && memory.is_none()) {
                memory = Some(
                    quota
                        .reserve_request_memory(announced.unwrap_or(limit))
                        .await,
                );
            }
            read.extend_from_slice(&part);
        }
        Ok((read, memory.unwrap_or_default()))
    };
    timeout(READ_TIMEOUT, read).await.unwrap_or_else(|_| {
        let detail = "receiving the body timed out";
        Err(Problem::new(408, "request-timeout", detail))
    })
}

type BoxError = Box<dyn StdError + Send + Sync>;

/// The body of a response.
#[derive(Default)]
pub struct HttpBody {
    body: UnsyncBoxBody<Bytes, BoxError>,
    /// Marks the connection as idle when the body has been sent.
    #[allow(dead_code)] // a drop guard
    serving: Option<RequestGuard>,
}

/// A guard for a request in flight.
pub(super) struct RequestGuard(Progress);

impl RequestGuard {
    pub fn begin(progress: &Progress) -> Self {
        progress.set_served(true);
        Self(progress.clone())
    }
}

impl Drop for RequestGuard {
    fn drop(&mut self) {
        self.0.set_served(false);
    }
}

impl HttpBody {
    pub(super) fn whole(body: impl Into<Bytes>) -> Self {
        Self::charged(body.into(), None)
    }

    /// Returns a body that is charged to a quota until it is sent.
    fn charged(left: Bytes, memory: Option<Unsent>) -> Self {
        UnsyncBoxBody::new(Whole {
            left,
            _memory: memory,
        })
        .into()
    }

    pub(super) fn with(self, serving: RequestGuard) -> Self {
        let serving = Some(serving);
        Self { serving, ..self }
    }
}

impl From<UnsyncBoxBody<Bytes, BoxError>> for HttpBody {
    fn from(body: UnsyncBoxBody<Bytes, BoxError>) -> Self {
        let serving = None;
        Self { body, serving }
    }
}

impl Body for HttpBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl Debug for HttpBody {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("HttpBody").finish_non_exhaustive()
    }
}

/// A buffered body that is sent in chunks, so that it stays charged while a slow client reads.
struct Whole {
    left: Bytes,
    _memory: Option<Unsent>,
}

impl Body for Whole {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        let length = self.left.len().min(SMALL_BYTES);
        let part = self.left.split_to(length);
        Poll::Ready((length > 0).then(|| Ok(Frame::data(part))))
    }

    fn is_end_stream(&self) -> bool {
        self.left.is_empty()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.left.len() as u64)
    }
}

/// Converts a gateway response to HTTP. A streaming body ends at shutdown.
pub(super) fn response(
    response: gateway::Response,
    quota: Option<&Arc<Quota>>,
    shutdown: Option<&Arc<Shutdown>>,
) -> Response<HttpBody> {
    let body = match response.body {
        gateway::Body::Whole(body) => {
            let unsent = quota.and_then(|quota| quota.hold(body.len()));
            HttpBody::charged(body.into(), unsent)
        }
        gateway::Body::Stream(parts) => streaming(parts, shutdown.cloned()),
    };
    let mut converted = Response::new(body);
    let status = StatusCode::from_u16(response.status);
    *converted.status_mut() = status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    for (name, value) in response.headers {
        let header = HeaderName::try_from(name)
            .ok()
            .zip(HeaderValue::try_from(value).ok());
        if let Some((name, value)) = header {
            converted.headers_mut().append(name, value);
        }
    }
    converted
}

fn streaming(parts: Box<dyn BodyStream>, shutdown: Option<Arc<Shutdown>>) -> HttpBody {
    let frames = stream::unfold(Some(parts), move |parts| {
        let shutdown = shutdown.clone();
        async move {
            let mut parts = parts?;
            let over = async {
                match shutdown {
                    Some(shutdown) => shutdown.begun().await,
                    None => std::future::pending().await,
                }
            };
            let next = tokio::select! {
                next = parts.next() => next,
                () = over => return None,
            };
            match next {
                Ok(Some(part)) => Some((Ok(Frame::data(part.into())), Some(parts))),
                Ok(None) => None,
                // An error aborts the response, so the client sees that it is truncated.
                Err(error) => Some((Err(error.into()), None)),
            }
        }
    });
    UnsyncBoxBody::new(StreamBody::new(frames)).into()
}
