//! The request body of an upload, in parts, and the cleanup after it.

use futures_util::future::BoxFuture;
use tokio::runtime::Handle;

use crate::handlers::{Problem, RequestContext, Result};
use crate::request_context::{BodyPart, BodySource, PART_BYTES};

/// The unread body. Only HTTP streams it.
pub struct Parts<'a> {
    source: Option<&'a dyn BodySource>,
    buffered: std::slice::Chunks<'a, u8>,
    received: u64,
    bytes_max: u64,
}

impl<'a> Parts<'a> {
    /// Fails if the headers announce too many bytes, or something else than the whole file.
    pub fn of(context: &RequestContext<'a>, bytes_max: u64) -> Result<Self> {
        let request = context.request;
        if request.is_form()
            || request
                .header("content-range")
                .or(request.header("content-encoding"))
                .is_some()
        {
            return Err(Problem::invalid(
                "the body must be the whole file: no form, no `Content-Range` and no \
                 `Content-Encoding`",
            ));
        }
        let parts = Self {
            source: context.access.body,
            buffered: request.body.chunks(PART_BYTES),
            received: 0,
            bytes_max,
        };
        let announced = request
            .header("content-length")
            .and_then(|text| text.parse().ok());
        check_size(announced.unwrap_or_default(), bytes_max)?;
        Ok(parts)
    }

    /// Returns the next part. Drop it before the next call.
    pub async fn next(&mut self) -> Result<Option<BodyPart<'a>>> {
        let part = match self.source {
            Some(source) => source.next().await?,
            None => self.buffered.next().map(|bytes| BodyPart {
                bytes: bytes.to_vec(),
                permits: Box::new(()),
            }),
        };
        self.received += part.as_ref().map_or(0, |part| part.bytes.len() as u64);
        check_size(self.received, self.bytes_max).map(|()| part)
    }
}

pub fn check_size(bytes: u64, bytes_max: u64) -> Result<()> {
    if bytes > bytes_max {
        return Err(Problem::new(
            413,
            "body-too-long",
            format!("this file may have at most {bytes_max} bytes"),
        ));
    }
    Ok(())
}

/// A task that starts when this guard is dropped, also if the client disconnects. If it fails, the upload's lease expires.
pub struct Cleanup(Option<BoxFuture<'static, ()>>);

impl Cleanup {
    pub fn new<T>(task: impl Future<Output = T> + Send + 'static) -> Self {
        Self(Some(Box::pin(async { drop(task.await) })))
    }

    pub fn cancel(mut self) {
        self.0 = None;
    }
}

impl Drop for Cleanup {
    fn drop(&mut self) {
        if let (Some(task), Ok(runtime)) = (self.0.take(), Handle::try_current()) {
            runtime.spawn(task);
        }
    }
}
