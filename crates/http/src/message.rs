//! The request and response types of the JSON API, independent of any transport.

use bonsaidb_core::{Error, Result};
#[doc(inline)]
pub use bonsaidb_server::internal::{Body, BodyStream};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::{Deserialize, Deserializer, Serialize};

/// The media type of newline-delimited JSON.
pub const NDJSON: &str = "application/x-ndjson";

/// The header of a response whose result may differ from that of a program with the documents' type.
pub const WARNING: &str = "bonsaidb-warning";

/// The header with a further collection that a query reads. It may be repeated, and is sent if the request accepts NDJSON.
pub const JOINED: &str = "bonsaidb-joined";

const WARNING_BYTES_MAX: usize = 2_000;

/// The media type of server-sent events.
pub const EVENT_STREAM: &str = "text/event-stream";

/// The characters to percent-encode: all but the unreserved ones of RFC 3986.
pub const ENCODED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b'~');

/// The request header that marks an evaluation of a live query.
/// In the response, it has the page token.
pub const LIVE: &str = "bonsaidb-live";

/// An HTTP method.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)] // the methods of HTTP
pub enum Method {
    Get,
    Post,
    Put,
    Patch,
    Delete,
}

/// A request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Request {
    /// The method.
    pub method: Method,
    /// The percent-encoded path and query string.
    pub target: String,
    /// The headers.
    pub headers: Vec<(String, String)>,
    /// The body: JSON, or the contents of a file.
    pub body: Vec<u8>,
}

impl Request {
    /// Returns a request for the path with these segments, which it percent-encodes.
    pub fn new<'a>(method: Method, names: impl IntoIterator<Item = &'a str>) -> Self {
        let mut target = String::new();
        for name in names {
            target.push('/');
            target.extend(utf8_percent_encode(name, ENCODED));
        }
        if target.ends_with('/') {
            target += "-?name=";
        }
        Self {
            method,
            target,
            headers: Vec::new(),
            body: Vec::new(),
        }
    }

    /// Adds a parameter to the query.
    #[must_use]
    pub fn with_query(mut self, name: &str, value: &str) -> Self {
        let separator = if self.target.contains('?') { '&' } else { '?' };
        let [name, value] = [name, value].map(|text| utf8_percent_encode(text, ENCODED));
        self.target = format!("{}{separator}{name}={value}", self.target);
        self
    }

    /// Adds a header.
    #[must_use]
    pub fn with_header(mut self, name: &str, value: impl Into<String>) -> Self {
        self.headers.push((name.to_owned(), value.into()));
        self
    }

    /// Sets the body.
    #[must_use]
    pub fn with_body(mut self, body: impl Into<Vec<u8>>) -> Self {
        self.body = body.into();
        self
    }

    /// Returns a header by its case-insensitive name.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        let mut headers = self.headers.iter();
        let found = headers.find(|(other, _)| other.eq_ignore_ascii_case(name));
        found.map(|(_, value)| &**value)
    }

    /// Whether `If-None-Match` lists this tag. Compression makes tags weak.
    pub(crate) fn has_cached(&self, etag: &str) -> bool {
        let mut tags = self.header("if-none-match").unwrap_or_default().split(',');
        tags.any(|tag| tag.trim().trim_start_matches("W/") == etag)
    }

    /// Whether the body is NDJSON.
    pub(crate) fn is_ndjson(&self) -> bool {
        self.header("content-type")
            .is_some_and(|kind| is_type(kind, NDJSON))
    }

    /// Whether the body is a form with files.
    #[cfg(feature = "files")]
    pub(crate) fn is_form(&self) -> bool {
        self.header("content-type")
            .is_some_and(|kind| is_type(kind, "multipart/form-data"))
    }

    /// Whether the client accepts NDJSON.
    pub(crate) fn accepts_ndjson(&self) -> bool {
        self.accepts(NDJSON)
    }

    /// Whether the client accepts server-sent events.
    pub(crate) fn accepts_events(&self) -> bool {
        self.accepts(EVENT_STREAM)
    }

    fn accepts(&self, wanted: &str) -> bool {
        let accepted = self.header("accept").unwrap_or_default();
        accepted.split(',').any(|kind| is_type(kind, wanted))
    }
}

/// Whether a media type is `wanted`, whatever its parameters are, such as `charset`.
fn is_type(kind: &str, wanted: &str) -> bool {
    let name = kind.split(';').next().unwrap_or_default();
    name.trim().eq_ignore_ascii_case(wanted)
}

/// A response.
#[derive(Debug)]
pub struct Response {
    /// The HTTP status code.
    pub status: u16,
    /// The headers.
    pub headers: Vec<(String, String)>,
    /// The body: JSON, or the contents of a file.
    pub body: Body,
}

impl Response {
    pub(crate) fn new(status: u16, body: impl Into<Vec<u8>>) -> Self {
        Self::with_type(status, "application/json", Body::Whole(body.into()))
    }

    pub(crate) fn with_type(status: u16, media_type: &str, body: Body) -> Self {
        Self {
            status,
            headers: vec![("content-type".to_owned(), media_type.to_owned())],
            body,
        }
    }

    pub(crate) fn json(status: u16, value: &impl Serialize) -> Result<Self> {
        let body = serde_json::to_vec(value).map_err(Error::internal)?;
        Ok(Self::new(status, body))
    }

    /// Adds the header [`WARNING`], in ASCII, and short enough for proxies.
    pub(crate) fn with_warnings(self, warnings: &[String]) -> Self {
        if warnings.is_empty() {
            return self;
        }
        let mut text = warnings.join(". ").escape_default().to_string();
        if text.len() > WARNING_BYTES_MAX {
            text.replace_range(WARNING_BYTES_MAX.., "..");
        }
        self.with_header(WARNING, text)
    }

    /// Returns 204 No Content.
    pub(crate) const fn no_content() -> Self {
        Self {
            status: 204,
            headers: Vec::new(),
            body: Body::Whole(Vec::new()),
        }
    }

    /// Returns 304 Not Modified.
    pub(crate) fn not_modified() -> Self {
        Self {
            status: 304,
            ..Self::no_content()
        }
    }

    pub(crate) fn ndjson(stream: impl BodyStream + 'static) -> Self {
        Self::streaming(NDJSON, stream)
    }

    pub(crate) fn event_stream(stream: impl BodyStream + 'static) -> Self {
        Self::streaming(EVENT_STREAM, stream).with_header("cache-control", "no-cache".to_owned())
    }

    fn streaming(media_type: &str, stream: impl BodyStream + 'static) -> Self {
        // The header disables response buffering in nginx.
        Self::with_type(200, media_type, Body::Stream(Box::new(stream)))
            .with_header("x-accel-buffering", "no".to_owned())
    }

    pub(crate) fn with_header(mut self, name: &str, value: String) -> Self {
        self.headers.push((name.to_owned(), value));
        self
    }
}

/// Deserializes an optional field, but rejects `null`, which would be silently ignored.
pub fn non_null<'de, T, D>(from: D) -> Result<Option<T>, D::Error>
where
    T: Deserialize<'de>,
    D: Deserializer<'de>,
{
    T::deserialize(from).map(Some)
}
