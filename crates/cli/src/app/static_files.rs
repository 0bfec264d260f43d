//! The static files of an application, from a folder or embedded in its binary.

use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hasher};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use futures_util::StreamExt;
use percent_encoding::percent_decode_str;
use tower_http::services::ServeDir;

/// A longer file in a folder is not hashed for each request, but known by its length and its time.
const HASHED_BYTES_MAX: u64 = 16 << 20;

/// Returns [`StaticFiles`](crate::app::StaticFiles) that are compiled into the program: all below a folder, as in `embed!("../dist")`.
///
/// The folder is relative to the calling source file. Names that begin with a dot are left out, except for `.well-known`. Cargo
/// compiles the program again when one of the files changes, but not when one is only added.
#[macro_export]
macro_rules! embed {
    ($folder:literal) => {
        $crate::app::StaticFiles::embedded($crate::app::embed_folder!($folder))
    };
}

/// Files that are served at their paths. A path that ends with `/` means its `index.html`.
///
/// The extension decides the media type. Browsers cache the files, and revalidate them before each use.
#[derive(Clone, Debug)]
pub struct StaticFiles(Arc<Source>);

#[derive(Debug)]
enum Source {
    Folder(PathBuf),
    Embedded(HashMap<String, EmbeddedFile>),
}

#[derive(Debug)]
struct EmbeddedFile {
    contents: &'static [u8],
    etag: String,
}

impl StaticFiles {
    /// Returns the files in a folder, which are read for each request. Symbolic links are followed. Names that begin with
    /// a dot are not served, except for `.well-known`.
    ///
    /// `serve` fails if the folder is missing, or contains the storage.
    pub fn folder(path: impl Into<PathBuf>) -> Self {
        Self(Arc::new(Source::Folder(path.into())))
    }

    /// Returns files from their paths and contents. [`embed!`](crate::app::embed) is a short form.
    pub fn embedded<'a>(files: impl IntoIterator<Item = (&'a str, &'static [u8])>) -> Self {
        let files = files.into_iter().map(|(name, contents)| {
            // The hasher has no random key, so the nodes of a cluster agree.
            let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(contents);
            let etag = format!("\"{hash:x}\"");
            let path = format!("/{}", name.trim_start_matches('/'));
            (path, EmbeddedFile { contents, etag })
        });
        Self(Arc::new(Source::Embedded(files.collect())))
    }

    /// Fails if the folder cannot be read, or would publish files of the `storage`.
    pub(super) fn check(&self, storage: &Path) -> io::Result<()> {
        let Source::Folder(folder) = &*self.0 else {
            return Ok(());
        };
        let public = folder.read_dir().and_then(|_| folder.canonicalize());
        let reason = match (public, storage.canonicalize()) {
            (Err(error), _) => error.to_string(),
            (Ok(public), Ok(storage)) if storage.starts_with(&public) => {
                "it contains the storage: give the files a folder of their own".to_owned()
            }
            _ => return Ok(()),
        };
        let text = format!("cannot serve the folder {}: {reason}", folder.display());
        Err(io::Error::other(text))
    }

    /// Returns a router that serves these files, and passes other requests to `router`.
    pub(super) fn before(&self, router: Router) -> Router {
        let outer = Router::new().fallback_service(router);
        outer.layer(from_fn_with_state(self.clone(), Self::respond))
    }

    async fn respond(State(files): State<Self>, request: Request, next: Next) -> Response {
        let (head, body) = request.into_parts();
        match files.find(&head).await {
            Some(file) => ([(header::CACHE_CONTROL, "no-cache")], file).into_response(),
            None => next.run(Request::from_parts(head, body)).await,
        }
    }

    async fn find(&self, head: &Parts) -> Option<Response> {
        if !matches!(head.method, Method::GET | Method::HEAD) {
            return None;
        }
        let mut path = percent_decode_str(head.uri.path()).decode_utf8().ok()?;
        match &*self.0 {
            Source::Folder(_) if !is_public(&path) => None,
            Source::Folder(folder) => match from_folder(folder, head).await {
                Ok(file) if file.status() == StatusCode::NOT_FOUND => None,
                Ok(file) => Some(file),
                Err(error) if is_missing(&error) => None,
                Err(error) => {
                    tracing::error!(%error, ?path, "failed to read a static file");
                    Some(StatusCode::INTERNAL_SERVER_ERROR.into_response())
                }
            },
            Source::Embedded(files) => {
                if path.ends_with('/') {
                    path += "index.html";
                }
                let cached = head.headers.get(header::IF_NONE_MATCH);
                Some(files.get(&*path)?.respond(&path, cached))
            }
        }
    }
}

/// Responds with a file, whose tag is its hash. In a reproducible image, a new page may have the length and the time of the old one.
async fn from_folder(folder: &Path, head: &Parts) -> io::Result<Response> {
    let serve = async |head| {
        let file = ServeDir::new(folder)
            .try_call(Request::from_parts(head, Body::empty()))
            .await;
        file.map(IntoResponse::into_response)
    };
    let (mut plain, mut head) = (head.clone(), head.clone());
    (plain.method, plain.headers) = (Method::GET, HeaderMap::new());
    let whole = serve(plain).await?;
    let length = whole
        .headers()
        .get(header::CONTENT_LENGTH)
        .and_then(|text| text.to_str().ok()?.parse::<u64>().ok());
    if whole.status() != StatusCode::OK {
        return Ok(whole);
    } else if length > Some(HASHED_BYTES_MAX) {
        let etag = whole.headers().get(header::ETAG);
        apply_if_range(&mut head.headers, etag.map(HeaderValue::as_bytes));
        return serve(head).await;
    }
    let (mut chunks, mut hasher) = (whole.into_body().into_data_stream(), DefaultHasher::new());
    while let Some(chunk) = chunks.next().await {
        hasher.write(&chunk.map_err(io::Error::other)?);
    }
    let etag = format!("\"{:x}\"", hasher.finish());
    apply_if_range(&mut head.headers, Some(etag.as_bytes()));
    let required = head.headers.get(header::IF_MATCH);
    if lists_tag(required, &etag) && !lists_tag(required, &format!("W/{etag}")) {
        head.headers.remove(header::IF_MATCH); // `ServeDir` would compare it with its own tag.
    }
    head.headers.remove(header::IF_MODIFIED_SINCE);
    let cached = head.headers.remove(header::IF_NONE_MATCH);
    let mut file = if lists_tag(cached.as_ref(), &etag) {
        StatusCode::NOT_MODIFIED.into_response()
    } else {
        serve(head).await?
    };
    file.headers_mut().remove(header::LAST_MODIFIED);
    Ok(([(header::ETAG, etag)], file).into_response())
}

/// Asks for the whole file if `If-Range` has anything but its strong tag. `ServeDir` ignores that header.
fn apply_if_range(request: &mut HeaderMap, etag: Option<&[u8]>) {
    let known = request.remove(header::IF_RANGE);
    if known.is_some_and(|known| Some(known.as_bytes()) != etag) {
        request.remove(header::RANGE);
    }
}

/// Whether a header lists a tag, weak or strong.
fn lists_tag(tags: Option<&HeaderValue>, etag: &str) -> bool {
    tags.is_some_and(|tags| tags.to_str().is_ok_and(|tags| tags.contains(etag)))
}

fn is_public(path: &str) -> bool {
    let is_hidden = |name: &str| name.starts_with('.') && name != ".well-known";
    // The redirect from the folder `//name` to `//name/` would lead to another host.
    !path.starts_with("//") && !path.contains('\\') && !path.split('/').any(is_hidden)
}

fn is_missing(error: &io::Error) -> bool {
    use io::ErrorKind::{InvalidFilename, InvalidInput, NotADirectory, NotFound};
    [InvalidFilename, InvalidInput, NotADirectory, NotFound].contains(&error.kind())
}

impl EmbeddedFile {
    fn respond(&self, path: &str, cached: Option<&HeaderValue>) -> Response {
        let etag = [(header::ETAG, self.etag.as_str())];
        if lists_tag(cached, &self.etag) {
            return (StatusCode::NOT_MODIFIED, etag).into_response();
        }
        let media_type = mime_guess::from_path(path).first_or_octet_stream();
        let media_type = [(header::CONTENT_TYPE, media_type.as_ref())];
        (etag, media_type, self.contents).into_response()
    }
}
