//! The HTTP client for providers. It follows no redirects, and bounds the time and the size of a response.

use std::io;
use std::time::Duration;

use futures_util::future::BoxFuture;
use http_body_util::{BodyExt, Full, Limited};
use hyper::Uri;
use hyper::body::Bytes;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use openidconnect::{AsyncHttpClient, HttpRequest, HttpResponse};
use rustls::crypto::aws_lc_rs::default_provider;

use crate::end_users::mail::is_confidential;

const TIMEOUT: Duration = Duration::from_secs(10);
const BODY_BYTES_MAX: usize = 1 << 20;

#[derive(Debug)]
pub struct Https(Client<HttpsConnector<HttpConnector>, Full<Bytes>>);

impl Https {
    pub fn new() -> io::Result<Self> {
        let connector =
            HttpsConnectorBuilder::new().with_provider_and_native_roots(default_provider())?;
        // A code works once, so a request on a connection that has died cannot be repeated.
        Ok(Self(
            Client::builder(TokioExecutor::new())
                .pool_max_idle_per_host(0)
                .build(connector.https_or_http().enable_http1().build()),
        ))
    }

    pub fn check(uri: &Uri) -> io::Result<()> {
        is_confidential(uri)
            .then_some(())
            .ok_or_else(|| io::Error::other(format!("`{uri}` needs HTTPS")))
    }

    async fn send(&self, mut request: HttpRequest) -> io::Result<HttpResponse> {
        Self::check(request.uri())?;
        request.headers_mut().insert(
            "user-agent",
            hyper::header::HeaderValue::from_static("BonsaiDb"),
        );
        let (head, body) = self
            .0
            .request(request.map(Full::from))
            .await
            .map_err(io::Error::other)?
            .into_parts();
        let body = Limited::new(body, BODY_BYTES_MAX)
            .collect()
            .await
            .map_err(io::Error::other)?;
        Ok(HttpResponse::from_parts(head, body.to_bytes().into()))
    }
}

impl<'c> AsyncHttpClient<'c> for Https {
    type Error = io::Error;
    type Future = BoxFuture<'c, io::Result<HttpResponse>>;

    fn call(&'c self, request: HttpRequest) -> Self::Future {
        Box::pin(async { tokio::time::timeout(TIMEOUT, self.send(request)).await? })
    }
}
