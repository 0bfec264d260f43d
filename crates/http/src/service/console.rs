//! The static files of the admin console, embedded in the binary.

use hyper::header::{self, HeaderValue};
use hyper::{Request, Response, StatusCode};

use super::body::{HttpBody, RequestBody};
use super::empty;

/// The content security policy: only same-origin resources, and no framing.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
                      connect-src 'self'; media-src 'self'; base-uri 'none'; form-action 'none'; \
                      frame-ancestors 'none'";

macro_rules! files {
    ($($name:literal)*) => {
        /// The files.
        const FILES: &[(&str, &[u8])] =
            &[$(($name, include_bytes!(concat!("../../console/", $name)))),*];
    };
}

files! {
    "access.js"
    "api.js"
    "collections.js"
    "columns.js"
    "combobox.js"
    "copy.js"
    "data.js"
    "diff.js"
    "document.js"
    "dom.js"
    "fields.js"
    "files.js"
    "filter.js"
    "form.js"
    "format.js"
    "groups.js"
    "icon.svg"
    "index.html"
    "inputs.js"
    "json.js"
    "kv.js"
    "links.js"
    "list.js"
    "listing.js"
    "live.js"
    "login.js"
    "main.js"
    "named.js"
    "operations.js"
    "people.js"
    "permissions.js"
    "plan.js"
    "reference.js"
    "report.js"
    "router.js"
    "rows.js"
    "schema.js"
    "search.js"
    "selection.js"
    "shape.js"
    "sidebar.js"
    "style.css"
    "times.js"
    "tokens.js"
    "transfer.js"
    "users.js"
    "viewer.js"
    "views.js"
}

fn kind(name: &str) -> &'static str {
    match name.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("svg") => "image/svg+xml",
        _ => "application/octet-stream",
    }
}

/// Redirects to a path relative to that of the request.
pub(super) fn redirect(path: &'static str) -> Response<HttpBody> {
    let mut response = empty(StatusCode::TEMPORARY_REDIRECT);
    let path = HeaderValue::from_static(path);
    response.headers_mut().insert(header::LOCATION, path);
    response
}

/// Responds with a file.
pub(super) fn respond(path: &str, request: &Request<RequestBody>) -> Response<HttpBody> {
    if !matches!(*request.method(), hyper::Method::GET | hyper::Method::HEAD) {
        return empty(StatusCode::METHOD_NOT_ALLOWED);
    }
    let name = match path.strip_prefix("/admin") {
        Some("") => return redirect("admin/"),
        Some("/") => "index.html",
        Some(path) => path.trim_start_matches('/'),
        None => "",
    };
    let Some((_, contents)) = FILES.iter().find(|(file, _)| *file == name) else {
        return empty(StatusCode::NOT_FOUND);
    };
    file(name, contents)
}

/// Returns an embedded file, with the headers that protect a page.
pub(super) fn file(name: &str, contents: &'static [u8]) -> Response<HttpBody> {
    let mut response = Response::new(HttpBody::whole(contents));
    let headers = response.headers_mut();
    let mut set = |name, value| headers.insert(name, HeaderValue::from_static(value));
    set(header::CONTENT_TYPE, kind(name));
    set(header::CONTENT_SECURITY_POLICY, POLICY);
    set(header::REFERRER_POLICY, "no-referrer");
    // The files change with each version of the program.
    set(header::CACHE_CONTROL, "no-cache");
    response
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use super::*;

    #[test]
    fn all_files_of_the_console_are_served() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("console");
        let files = fs::read_dir(folder)
            .unwrap()
            .map(|file| file.unwrap().file_name());
        let mut files = files
            .map(|name| name.into_string().unwrap())
            .collect::<Vec<_>>();
        files.sort();
        let served = FILES.iter().map(|(name, _)| *name).collect::<Vec<_>>();
        assert_eq!(served, files);
    }
}
