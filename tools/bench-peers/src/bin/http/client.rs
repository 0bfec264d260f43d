//! The HTTP load generator. It sends prepared requests and parses only status and length, to leave the processor to the
//! server.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::runtime::Runtime;

use crate::cells::{Cell, Outcome};
use crate::ours::database::DOCUMENTS;

/// The path of the documents on every server.
pub const PATH: &str = "/api/db/notes/docs/notes";

pub fn run_clients(
    runtime: &Runtime,
    port: &str,
    cell: Cell,
    completed: &Arc<AtomicU64>,
) -> Outcome {
    let port = port.parse::<u16>()?;
    runtime.block_on(async {
        for first in 0..cell.connections {
            let stream = TcpStream::connect(("127.0.0.1", port)).await?;
            stream.set_nodelay(true)?;
            let completed = Arc::clone(completed);
            tokio::spawn(async move {
                let result = run_connection(stream, cell.operation, first as u64, &completed).await;
                if let Err(error) = result {
                    eprintln!("{error}");
                }
            });
        }
        Ok(())
    })
}

async fn run_connection(
    mut stream: TcpStream,
    operation: &str,
    first: u64,
    completed: &AtomicU64,
) -> Outcome {
    let headers = "Host: localhost\r\nAccept: application/json\r\n";
    let body = format!(r#"{{"text":"{}"}}"#, "x".repeat(200));
    let length = body.len();
    let insert = format!(
        "POST {PATH} HTTP/1.1\r\n{headers}Content-Type: application/json\r\n\
         Content-Length: {length}\r\n\r\n{body}"
    );
    let mut response = Vec::new();
    let mut id = first;
    loop {
        id = (id + 7_919) % DOCUMENTS;
        if operation == "insert" {
            stream.write_all(insert.as_bytes()).await?;
        } else {
            let get = format!("GET {PATH}/{} HTTP/1.1\r\n{headers}\r\n", id.max(1));
            stream.write_all(get.as_bytes()).await?;
        }
        response.clear();
        while !is_complete(&response)? {
            if stream.read_buf(&mut response).await? == 0 {
                return Err("the server has closed the connection".into());
            }
        }
        completed.fetch_add(1, Ordering::Relaxed);
    }
}

/// Whether a response is complete. An unsuccessful one is an error.
fn is_complete(response: &[u8]) -> Outcome<bool> {
    let Some(end) = response.windows(4).position(|bytes| bytes == b"\r\n\r\n") else {
        return Ok(false);
    };
    let head = std::str::from_utf8(&response[..end])?;
    if !head.starts_with("HTTP/1.1 20") {
        return Err(String::from_utf8_lossy(response).into());
    }
    let mut lines = head.lines().filter_map(|line| line.split_once(": "));
    let length = lines.find(|(name, _)| name.eq_ignore_ascii_case("content-length"));
    let (_, length) = length.ok_or("an answer without a length")?;
    Ok(response.len() >= end + 4 + length.parse::<usize>()?)
}
