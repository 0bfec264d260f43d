//! The page that the links in mails open, and that asks for such links.

use hyper::{Request, Response, StatusCode};

use super::body::{HttpBody, RequestBody};
use super::{console, empty};

pub(super) const PATH: &str = "/api/account/";

pub(super) fn respond(request: &Request<RequestBody>) -> Response<HttpBody> {
    if !matches!(*request.method(), hyper::Method::GET | hyper::Method::HEAD) {
        return empty(StatusCode::METHOD_NOT_ALLOWED);
    }
    match request.uri().path().strip_prefix(PATH) {
        Some("") => console::file("index.html", include_bytes!("../../account/index.html")),
        Some(name @ "main.js") => console::file(name, include_bytes!("../../account/main.js")),
        Some(name @ "style.css") => console::file(name, include_bytes!("../../account/style.css")),
        _ => empty(StatusCode::NOT_FOUND),
    }
}
