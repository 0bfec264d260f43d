//! The HTTPS client for ACME requests.

use std::future::Future;
use std::io;
use std::pin::Pin;

use http_body_util::Limited;
use hyper::Request;
use hyper::body::Bytes;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient};
use rustls::crypto::aws_lc_rs::default_provider;

/// The size limit of a response. Certificates take a few KiB.
const RESPONSE_BYTES_MAX: usize = 1 << 20;

/// A client that trusts the system's root certificates.
pub(super) struct Https(Client<HttpsConnector<HttpConnector>, BodyWrapper<Bytes>>);

impl Https {
    pub fn new() -> io::Result<Self> {
        let connector = HttpsConnectorBuilder::new();
        let connector = connector.with_provider_and_native_roots(default_provider())?;
        let connector = connector.https_only().enable_http1().build();
        Ok(Self(Client::builder(TokioExecutor::new()).build(connector)))
    }
}

type ResponseFuture = Pin<Box<dyn Future<Output = Result<BytesResponse, Error>> + Send>>;

impl HttpClient for Https {
    fn request(&self, request: Request<BodyWrapper<Bytes>>) -> ResponseFuture {
        let response = self.0.request(request);
        Box::pin(async move {
            let response = response.await.map_err(|error| Error::Other(error.into()))?;
            Ok(response
                .map(|body| Limited::new(body, RESPONSE_BYTES_MAX))
                .into())
        })
    }
}
