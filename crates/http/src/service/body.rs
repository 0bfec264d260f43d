//! Request and response bodies, with size limits and memory accounting.

use std::error::Error as StdError;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bonsaidb_server::internal::{MemoryPermit, Quota, Unsent};
use futures_util::stream;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Body, Buf, Bytes, Frame, SizeHint};
use hyper::header::{HeaderName, HeaderValue};
use hyper::{Request, Response, StatusCode};
use tokio::time::timeout;

use super::activity::RequestGuard;
use crate::gateway::{self, BODY_BYTES_MAX, BodyStream, Problem};
use crate::problem::Result;

/// The timeout for receiving a request body.
pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(30);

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
    has_ended: bool,
}

impl RequestBody {
    /// Returns whether the head of the request has ruled out a body.
    pub fn is_empty(&self) -> bool {
        self.size.exact() == Some(0)
    }

    /// Returns the next bytes, or `None` at the end.
    pub async fn next(&mut self) -> Result<Option<Bytes>> {
        while !self.has_ended {
            let frame = self.body.frame().await;
            self.has_ended = !matches!(frame, Some(Ok(_)));
            let frame = frame
                .transpose()
                .map_err(|error| Problem::invalid(format!("the body: {error}")))?;
            if let Some(Ok(bytes)) = frame.map(Frame::into_data) {
                return Ok(Some(bytes));
            }
        }
        Ok(None)
    }
}

pub(super) fn erase(body: impl Incoming) -> RequestBody {
    let size = body.size_hint();
    let body =
        body.map_frame(|frame| frame.map_data(|mut data| data.copy_to_bytes(data.remaining())));
    let body = body.map_err(Into::into).boxed_unsync();
    RequestBody {
        has_ended: size.exact() == Some(0),
        body,
        size,
    }
}

/// Bodies up to this size need no memory permit, so they never wait for large ones.
const SMALL_BYTES: usize = 64 << 10;

/// Reads a request body, and returns it with its memory permit. A client without a quota may only log in, so its body
/// must be small.
pub(super) async fn read(
    request: Request<RequestBody>,
    quota: Option<&Quota>,
) -> Result<(Vec<u8>, MemoryPermit)> {
    let limit = if quota.is_some() {
        BODY_BYTES_MAX
    } else {
        SMALL_BYTES
    };
    let mut body = request.into_body();
    if body.size.lower() > limit as u64 {
        return Err(Problem::body_too_long(limit));
    }
    let read = async {
        let mut read = Vec::new();
        let mut memory = None;
        // Reserve everything at once: partial reservations could deadlock.
        let announced = body
            .size
            .exact()
            .and_then(|length| usize::try_from(length).ok());
        while let Some(part) = body.next().await? {
            let length = read.len() + part.remaining();
            if length > limit {
                return Err(Problem::body_too_long(limit));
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
#[derive(Debug, Default)]
pub struct HttpBody {
    /// The rest of a buffered body. It is sent in chunks, so that it stays charged while a slow client reads.
    buffer: Bytes,
    unsent: Option<Unsent>,
    stream: Option<UnsyncBoxBody<Bytes, BoxError>>,
    /// Marks the connection as idle when the body has been sent.
    pub(super) guard: Option<RequestGuard>,
}

impl HttpBody {
    pub(super) fn streamed(body: UnsyncBoxBody<Bytes, BoxError>) -> Self {
        Self {
            stream: Some(body),
            ..Self::default()
        }
    }

    pub(super) fn whole(body: impl Into<Bytes>) -> Self {
        Self {
            buffer: body.into(),
            ..Self::default()
        }
    }
}

impl Body for HttpBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        let frame = if let Some(stream) = &mut self.stream {
            Pin::new(stream).poll_frame(context)
        } else {
            let length = self.buffer.len().min(SMALL_BYTES);
            let chunk = self.buffer.split_to(length);
            Poll::Ready((length > 0).then(|| Ok(Frame::data(chunk))))
        };
        if let Some(guard) = &self.guard {
            guard.set_writing(frame.is_ready());
        }
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.stream.is_none() && self.buffer.is_empty()
    }

    fn size_hint(&self) -> SizeHint {
        let buffered = SizeHint::with_exact(self.buffer.len() as u64);
        self.stream.as_ref().map_or(buffered, Body::size_hint)
    }
}

/// Converts a gateway response to HTTP.
pub(super) fn response(
    response: gateway::Response,
    quota: Option<&Arc<Quota>>,
) -> Response<HttpBody> {
    let mut body = HttpBody::default();
    match response.body {
        gateway::Body::Whole(bytes) => {
            body.unsent = quota.and_then(|quota| quota.charge_unsent(bytes.len()));
            body.buffer = bytes.into();
        }
        gateway::Body::Stream(stream) => body.stream = Some(streaming(stream)),
    }
    let mut converted = Response::new(body);
    let status = StatusCode::from_u16(response.status);
    *converted.status_mut() = status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    for (name, value) in response.headers {
        if let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::try_from(value)) {
            converted.headers_mut().append(name, value);
        }
    }
    converted
}

/// An error aborts the response, so the client sees that it is truncated.
pub(super) fn streaming(stream: Box<dyn BodyStream>) -> UnsyncBoxBody<Bytes, BoxError> {
    let frames = stream::try_unfold(stream, |mut stream| async move {
        let chunk = stream.next().await?;
        Ok(chunk.map(|chunk| (Frame::data(chunk.into()), stream)))
    });
    UnsyncBoxBody::new(StreamBody::new(frames))
}
