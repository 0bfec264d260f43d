//! The response with a file's contents: conditional and range requests (RFC 9110), and the headers that keep an uploaded
//! file from running scripts in the server's origin.

use std::ops::Range;

use async_trait::async_trait;
use bonsaidb_core::Error;
use percent_encoding::utf8_percent_encode;

use super::{Description, INLINE_TYPES, UNKNOWN_TYPE};
use crate::handlers::{BodyStream, Problem, Request, Response};
use crate::message::{Body, ENCODED};

/// The contents of a file.
#[async_trait]
pub trait ReadAt: Send + 'static {
    /// Returns some bytes from `offset` on.
    async fn read_at(&mut self, offset: u64) -> Result<Vec<u8>, Error>;
}

#[async_trait]
impl ReadAt for Vec<u8> {
    async fn read_at(&mut self, offset: u64) -> Result<Vec<u8>, Error> {
        Ok(self
            .get(offset.try_into().unwrap_or(usize::MAX)..)
            .unwrap_or_default()
            .to_vec())
    }
}

/// The `Cache-Control` with which each use of a cached copy is authorized again.
pub const PRIVATE: &str = "private, no-cache";

/// Responds with a file. `version` changes with its contents.
pub fn respond(
    request: &Request,
    file: &Description,
    version: i64,
    caching: &str,
    contents: impl ReadAt,
) -> Response {
    let size = file.size;
    let etag = format!("\"{version:x}-{size:x}\"");
    let is_unchanged = request.header("if-range").is_none_or(|tag| tag == etag);
    let range = request.header("range").filter(|_| is_unchanged);
    let response = match range.and_then(|text| parse_range(text, size)) {
        _ if request.has_cached(&etag) => Response::not_modified(),
        None => stream(200, file, 0..size, contents),
        Some(range) if range.is_empty() => {
            let problem = Problem::new(
                416,
                "range-not-satisfiable",
                format!("the file has {size} bytes"),
            );
            return Response::from(problem).with_header("content-range", format!("bytes */{size}"));
        }
        Some(range) => {
            let text = format!("bytes {}-{}/{size}", range.start, range.end - 1);
            stream(206, file, range, contents).with_header("content-range", text)
        }
    };

    response
        .with_header("etag", etag)
        .with_header("cache-control", caching.to_owned())
}

fn stream(status: u16, file: &Description, range: Range<u64>, contents: impl ReadAt) -> Response {
    let claimed = file.media_type.split(';').next().unwrap_or_default().trim();
    let (media_type, disposition) = match INLINE_TYPES
        .iter()
        .find(|(safe, _)| safe.eq_ignore_ascii_case(claimed))
    {
        Some(("text/plain", _)) => ("text/plain; charset=utf-8", "inline"),
        Some((safe, _)) => (*safe, "inline"),
        // With its own type, it could be loaded as a script or a style sheet.
        None => (UNKNOWN_TYPE, "attachment"),
    };
    let name = utf8_percent_encode(file.name.rsplit('/').next().unwrap_or_default(), ENCODED);
    // The player in a tab fetches the file again, with the cookie.
    let policy = match media_type.split('/').next() {
        Some("audio" | "video") => {
            "sandbox allow-same-origin; default-src 'none'; media-src 'self'"
        }
        _ => "sandbox; default-src 'none'",
    };
    let length = range.end - range.start;
    Response::with_type(
        status,
        media_type,
        Body::Stream(Box::new(Download { contents, range })),
    )
    .with_header("content-length", length.to_string())
    .with_header("accept-ranges", "bytes".to_owned())
    .with_header(
        "content-disposition",
        format!("{disposition}; filename*=UTF-8''{name}"),
    )
    .with_header("content-security-policy", policy.to_owned())
}

/// Parses one range, which is empty if it cannot be satisfied. For any other header, the standard allows the whole file.
fn parse_range(header: &str, size: u64) -> Option<Range<u64>> {
    let number = |text: &str| text.parse::<u64>().ok();
    Some(match header.strip_prefix("bytes=")?.split_once('-')? {
        ("", suffix) => size.saturating_sub(number(suffix)?)..size,
        (first, "") => number(first)?..size,
        (first, last) => number(first)?..number(last)?.saturating_add(1).min(size),
    })
}

struct Download<C> {
    contents: C,
    /// The unsent bytes.
    range: Range<u64>,
}

#[async_trait]
impl<C: ReadAt> BodyStream for Download<C> {
    async fn next(&mut self) -> Result<Option<Vec<u8>>, Error> {
        if self.range.is_empty() {
            return Ok(None);
        }
        let mut bytes = self.contents.read_at(self.range.start).await?;
        if bytes.is_empty() {
            return Err(Error::damaged("a file is shorter than its recorded size"));
        }
        bytes.truncate(
            (self.range.end - self.range.start)
                .try_into()
                .unwrap_or(usize::MAX),
        );
        self.range.start += bytes.len() as u64;
        Ok(Some(bytes))
    }
}
