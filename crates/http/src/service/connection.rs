//! Connections of HTTP/1.1 and HTTP/2: compression, timeouts, eviction of idle ones, and graceful shutdown.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;

use bonsaidb_core::internal::boxed;
use bonsaidb_local::internal::Limiter;
use bonsaidb_server::internal::{ActivityFlag, BoxedStream, Principal, Protocol};
use hyper::header::{CONTENT_ENCODING, CONTENT_TYPE, ETAG, HeaderValue};
use hyper::http::Extensions;
use hyper::{Request, Response, Version};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use hyper_util::service::TowerToHyperService;
use tokio::sync::{Semaphore, oneshot};
use tower::{ServiceExt, service_fn};
use tower_http::compression::predicate::{Predicate, SizeAbove};
use tower_http::compression::{Compression, CompressionLevel};

use super::activity::{Activity, IDLE_TIMEOUT, RequestGuard};
use super::body::{HttpBody, RequestBody, erase};
use super::client::HttpClient;
use super::write_timeout::WriteTimeout;
use super::{Http, empty};

/// The most concurrent requests on a connection of HTTP/2, and the unread bytes of each and of all.
const STREAMS_MAX: u32 = 128;
const STREAM_WINDOW_BYTES: u32 = 256 << 10;
const CONNECTION_WINDOW_BYTES: u32 = 2 << 20;
const HEADER_BYTES_MAX: u32 = 64 << 10;
/// The types that are compressed. Endless streams are not, since each would keep the memory of a compressor.
const COMPRESSED_TYPES: [&str; 7] = [
    "application/javascript",
    "application/json",
    "application/wasm",
    "image/svg+xml",
    "text/css",
    "text/html",
    "text/javascript",
];
/// Each takes about 300 KiB until its client has read the response. Further responses are not compressed.
static COMPRESSORS: Semaphore = Semaphore::const_new(128);
/// The size of hyper's buffers, which limits unsent stream data and request headers.
pub(super) const BUFFER_BYTES: usize = 64 << 10;

impl Http {
    /// Serves a connection until it ends. With too many idle connections, the oldest is closed.
    #[doc(hidden)]
    #[boxed]
    pub async fn serve(&self, stream: BoxedStream, address: SocketAddr, is_secure: bool) {
        let (ended, end) = oneshot::channel::<()>();
        let http = self.clone();
        self.idle.begin(move |activity| async move {
            http.drive(stream, address, is_secure, activity).await;
            drop(ended);
        });
        let _ = end.await; // The sender is dropped when the task ends or is aborted.
    }

    async fn drive(
        &self,
        stream: BoxedStream,
        address: SocketAddr,
        is_secure: bool,
        activity: ActivityFlag,
    ) {
        let shutdown = Arc::clone(&self.server.state.shutdown);
        let _counted = shutdown.track_connection();
        let _connected = self.server.state.metrics.connect(Protocol::Http);
        let caller = Arc::new(HttpClient::new(self, address, is_secure));
        let activity = Activity::new(activity);
        let shared = Arc::new((self.clone(), Arc::clone(&caller), Arc::clone(&activity)));
        let service = service_fn(move |request: Request<hyper::body::Incoming>| {
            let (request, shared) = (request.map(erase), Arc::clone(&shared));
            async move {
                let (http, caller, activity) = &*shared;
                Ok::<_, Infallible>(
                    http.respond_guarded(caller, request, activity.begin())
                        .await,
                )
            }
        });
        let service = Compression::new(service)
            .quality(CompressionLevel::Precise(2))
            .compress_when(|_, _, _: &_, marks: &Extensions| marks.get::<Compress>().is_some())
            .map_response(weaken_etag);
        let builder = builder();
        let stream = TokioIo::new(WriteTimeout::new(stream, IDLE_TIMEOUT));
        let mut connection = std::pin::pin!(
            builder.serve_connection_with_upgrades(stream, TowerToHyperService::new(service))
        );
        let ended = tokio::select! {
            ended = &mut connection => ended,
            () = activity.timed_out() => Ok(()),
            () = shutdown.begun() => {
                connection.as_mut().graceful_shutdown();
                tokio::select! {
                    ended = &mut connection => ended,
                    () = shutdown.closed() => Ok(()),
                }
            }
        };
        if let Err(error) = ended {
            tracing::debug!(%address, %error, "HTTP connection closed");
        }
        caller.end(&self.server).await;
    }

    /// Returns a response that holds the resources of its request until it is sent.
    async fn respond_guarded(
        &self,
        caller: &Arc<HttpClient>,
        request: Request<RequestBody>,
        mut guard: RequestGuard,
    ) -> Response<HttpBody> {
        if request.version() == Version::HTTP_2 {
            let address =
                Principal::Address(Limiter::address_of(caller.address(request.headers())));
            guard.stream = self.server.state.quotas.of(address).admit_connection().ok();
            if guard.stream.is_none() {
                return empty(hyper::StatusCode::TOO_MANY_REQUESTS);
            }
        }
        let mut response = self.respond(caller, request).await;
        if is_compressible(&response)
            && let Ok(permit) = COMPRESSORS.try_acquire()
        {
            guard.compressor = Some(permit);
            response.extensions_mut().insert(Compress);
        }
        guard.set_writing(true);
        response.body_mut().guard = Some(guard);
        response
    }
}

/// The mark of a response that has a compressor.
#[derive(Clone)]
struct Compress;

fn is_compressible(response: &Response<HttpBody>) -> bool {
    let is_text = |kind: &[u8]| {
        COMPRESSED_TYPES
            .iter()
            .any(|text| kind.starts_with(text.as_bytes()))
    };
    SizeAbove::new(1_024).should_compress(response)
        && !response.headers().contains_key(CONTENT_ENCODING)
        && response
            .headers()
            .get(CONTENT_TYPE)
            .is_some_and(|kind| is_text(kind.as_bytes()))
}

/// Makes the tag of a compressed response weak (RFC 9110, 8.8.1). Otherwise a client could resume it with uncompressed bytes.
fn weaken_etag<B>(mut response: Response<B>) -> Response<B> {
    if response.extensions().get::<Compress>().is_some()
        && response.headers().contains_key(CONTENT_ENCODING)
        && let Some(tag) = response.headers_mut().get_mut(ETAG)
        && !tag.as_bytes().starts_with(b"W/")
        && let Ok(weak) = HeaderValue::from_bytes(&[b"W/", tag.as_bytes()].concat())
    {
        *tag = weak;
    }
    response
}

fn builder() -> auto::Builder<TokioExecutor> {
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder
        .http1()
        .timer(TokioTimer::new())
        .header_read_timeout(IDLE_TIMEOUT)
        .max_buf_size(BUFFER_BYTES);
    builder
        .http2()
        .max_concurrent_streams(STREAMS_MAX)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .max_header_list_size(HEADER_BYTES_MAX)
        .max_send_buf_size(BUFFER_BYTES);
    builder
}
