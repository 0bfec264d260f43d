//! An example of a static website served from the database, with HTTP range requests and entity tags.
//!
//! `cargo run -p small-examples --features network --bin static-files -- FOLDER [ADDRESS]` imports a folder and serves
//! it until it is stopped. Without a folder, it serves two sample pages, sends three requests, and exits.
use std::io::{self, Read, SeekFrom, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::http::header::{self, HeaderMap, HeaderName};
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use bonsaidb::files::direct::{Async, Contents};
use bonsaidb::files::{BonsaiFiles, FileConfig, FilesSchema};
use bonsaidb::local::config::{Builder, StorageConfiguration};
use bonsaidb::local::{AsyncDatabase, Database};
use futures_util::{TryStreamExt, stream};
use tokio::io::AsyncSeekExt;
use tokio::net::TcpListener;

type Outcome<T = ()> = Result<T, Box<dyn std::error::Error + Send + Sync>>;
type Reader = Contents<Async<AsyncDatabase>, BonsaiFiles>;

async fn serve(State(db): State<AsyncDatabase>, uri: Uri, requested: HeaderMap) -> Response {
    let reply = reply(&db, uri.path(), &requested).await;
    reply.unwrap_or_else(|error| {
        eprintln!("{uri}: {error}");
        StatusCode::INTERNAL_SERVER_ERROR.into_response()
    })
}

async fn reply(db: &AsyncDatabase, request_path: &str, requested: &HeaderMap) -> Outcome<Response> {
    let path = percent_encoding::percent_decode_str(request_path).decode_utf8_lossy();
    let index = if path.ends_with('/') {
        "index.html"
    } else {
        ""
    };
    let path = format!("{path}{index}");
    let Some(file) = BonsaiFiles::load_async(&path, db).await? else {
        let index = format!("{path}/index.html");
        return Ok(match BonsaiFiles::load_async(&index, db).await? {
            // The trailing slash makes relative links work.
            Some(_) => Redirect::permanent(&format!("{request_path}/")).into_response(),
            None => (StatusCode::NOT_FOUND, "There is no such page.\n").into_response(),
        });
    };
    let mut contents = file.contents().await?;
    let length = contents.len();
    // One of these changes whenever the file is replaced, grows or shrinks.
    let appended_at = contents.last_appended_at().map(|at| at.representation());
    let tag = format!(
        "\"{:x}-{length:x}-{:x}\"",
        file.id(),
        appended_at.unwrap_or(0)
    );
    let text = |name: HeaderName| requested.get(name).and_then(|value| value.to_str().ok());

    let known = text(header::IF_NONE_MATCH).unwrap_or_default();
    let mut known = known
        .split(',')
        .map(|known| known.trim().trim_start_matches("W/"));
    if known.any(|known| known == tag || known == "*") {
        return Ok((StatusCode::NOT_MODIFIED, [(header::ETAG, tag)]).into_response());
    }
    let is_current = text(header::IF_RANGE).is_none_or(|known| known == tag);
    let range = text(header::RANGE).filter(|_| is_current);
    let (status, start, end) = match range.map_or(RequestedRange::All, |range| parse(range, length))
    {
        RequestedRange::All => (StatusCode::OK, 0, length),
        RequestedRange::Part(start, end) => (StatusCode::PARTIAL_CONTENT, start, end),
        RequestedRange::Nothing => {
            let all = [(header::CONTENT_RANGE, format!("bytes */{length}"))];
            return Ok((StatusCode::RANGE_NOT_SATISFIABLE, all).into_response());
        }
    };
    contents.seek(SeekFrom::Start(start)).await?;
    let headers = [
        (header::CONTENT_TYPE, content_type(&path).to_owned()),
        (header::CONTENT_LENGTH, (end - start).to_string()),
        (header::ACCEPT_RANGES, "bytes".to_owned()),
        (header::ETAG, tag),
    ];
    let mut response = (status, headers, body(contents, end - start)).into_response();
    if status == StatusCode::PARTIAL_CONTENT {
        let range = format!("bytes {start}-{}/{length}", end - 1);
        response
            .headers_mut()
            .insert(header::CONTENT_RANGE, range.parse()?);
    }
    Ok(response)
}

/// Streams a file block by block, in constant memory.
fn body(contents: Reader, length: u64) -> Body {
    let blocks = stream::try_unfold((contents, length), |(mut contents, left)| async move {
        if left == 0 {
            return Ok(None);
        }
        let Some(mut block) = contents.try_next().await? else {
            return Ok(None);
        };
        block.truncate(usize::try_from(left).unwrap_or(usize::MAX));
        let left = left - block.len() as u64;
        Ok::<_, io::Error>(Some((block, (contents, left))))
    });
    Body::from_stream(blocks)
}

/// The requested byte range, with an exclusive end.
enum RequestedRange {
    All,
    Part(u64, u64),
    Nothing,
}

/// `bytes=0-99`, `bytes=100-` or `bytes=-100`. A request for several ranges gets the whole file, as the standard allows.
fn parse(range: &str, length: u64) -> RequestedRange {
    let bounds = range
        .strip_prefix("bytes=")
        .and_then(|range| range.split_once('-'));
    let Some((first, last)) = bounds else {
        return RequestedRange::All;
    };
    let (start, end) = match (first.trim().parse(), last.trim().parse::<u64>()) {
        (Ok(first), Ok(last)) if first <= last => (first, length.min(last.saturating_add(1))),
        (Ok(first), _) if last.trim().is_empty() => (first, length),
        (_, Ok(last)) if first.trim().is_empty() => (length.saturating_sub(last), length),
        _ => return RequestedRange::All,
    };
    if start < end {
        RequestedRange::Part(start, end)
    } else {
        RequestedRange::Nothing
    }
}

fn content_type(path: &str) -> &'static str {
    match path.rsplit_once('.').map_or("", |(_, extension)| extension) {
        "css" => "text/css; charset=utf-8",
        "gif" => "image/gif",
        "html" => "text/html; charset=utf-8",
        "jpg" | "jpeg" => "image/jpeg",
        "js" => "text/javascript; charset=utf-8",
        "json" => "application/json",
        "mp4" => "video/mp4",
        "png" => "image/png",
        "svg" => "image/svg+xml",
        "txt" => "text/plain; charset=utf-8",
        "wasm" => "application/wasm",
        _ => "application/octet-stream",
    }
}

/// Copies a folder recursively.
fn copy(folder: &Path, to: &str, db: &Database) -> Outcome {
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        let path = format!("{to}{}", entry.file_name().to_string_lossy());
        if entry.file_type()?.is_dir() {
            copy(&entry.path(), &format!("{path}/"), db)?;
        } else {
            let mut file = BonsaiFiles::build(&path).create(db)?;
            let mut writer = file.append_buffered();
            io::copy(&mut std::fs::File::open(entry.path())?, &mut writer)?;
            writer.flush()?;
        }
    }
    Ok(())
}

#[tokio::main]
async fn run(folder: Option<&str>, address: &str) -> Outcome {
    let storage = tempfile::tempdir()?; // a real server uses a permanent path
    let db = Database::open::<FilesSchema>(StorageConfiguration::new(storage.path()))?;
    if let Some(folder) = folder {
        copy(Path::new(folder), "/", &db)?;
    } else {
        let page = b"<h1>A calm sea</h1>\n<a href=\"log.txt\">The log</a>\n";
        BonsaiFiles::build("/index.html")
            .contents(page)
            .create(&db)?;
        let log = BonsaiFiles::build("/log.txt").create(&db)?;
        log.append(b"Monday: calm.\nTuesday: a storm.\n")?;
    }
    let statistics = BonsaiFiles::stats(&db)?;

    let db = db.into_async();
    let router = Router::new().fallback(get(serve)).with_state(db);
    let listener = TcpListener::bind(address).await?;
    let address = listener.local_addr()?;
    println!("{} files at http://{address}/", statistics.file_count);
    let serving = tokio::spawn(async move { axum::serve(listener, router).await });
    if folder.is_some() {
        return Ok(serving.await??);
    }
    tokio::task::spawn_blocking(move || visit(address)).await?
}

/// Sends a request, as a browser would.
fn visit(address: SocketAddr) -> Outcome {
    let page = fetch(address, "/", "")?;
    println!("{page}");
    assert!(page.starts_with("HTTP/1.0 200") && page.contains("A calm sea"));
    let (_, tag) = page.split_once("etag: ").ok_or("no entity tag")?;
    let tag = tag.lines().next().unwrap_or_default();
    let again = fetch(address, "/", &format!("If-None-Match: {tag}\r\n"))?;
    println!("{again}");
    assert!(again.starts_with("HTTP/1.0 304"));
    let end = fetch(address, "/log.txt", "Range: bytes=-18\r\n")?;
    println!("{end}");
    assert!(end.starts_with("HTTP/1.0 206") && end.ends_with("\r\n\r\nTuesday: a storm.\n"));
    Ok(())
}

fn fetch(address: SocketAddr, path: &str, headers: &str) -> Outcome<String> {
    let mut connection = TcpStream::connect(address)?;
    write!(connection, "GET {path} HTTP/1.0\r\n{headers}\r\n")?;
    let mut reply = String::new();
    connection.read_to_string(&mut reply)?;
    Ok(reply)
}

fn main() -> Outcome {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    let mut arguments = arguments.iter().map(String::as_str);
    run(arguments.next(), arguments.next().unwrap_or("localhost:0"))
}

#[test]
fn it_runs() {
    run(None, "localhost:0").unwrap();
}
