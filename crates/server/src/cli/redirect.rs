//! The HTTP-to-HTTPS redirect of a server with a domain.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;

use crate::{HttpService, Peer};

/// The size limit of a request head.
const HEAD_MAX: usize = 8 << 10;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Redirects to the same path over HTTPS.
#[derive(Clone, Debug)]
pub(super) struct Redirect {
    /// The host, with its port if it is not 443.
    host: Arc<str>,
}

impl Redirect {
    pub fn new(host: &str, port: u16) -> Self {
        let host = match port {
            443 => host.into(),
            port => format!("{host}:{port}").into(),
        };
        Self { host }
    }

    fn response(&self, head: &[u8]) -> String {
        let path = path(head).unwrap_or("/");
        let host = &self.host;
        format!(
            "HTTP/1.1 308 Permanent Redirect\r\nLocation: https://{host}{path}\r\nContent-Length: \
             0\r\nConnection: close\r\n\r\n"
        )
    }
}

/// Returns the path of a request.
fn path(head: &[u8]) -> Option<&str> {
    let line = head.split(|byte| *byte == b'\r').next()?;
    let path = str::from_utf8(line).ok()?.split(' ').nth(1)?;
    let is_visible = path.bytes().all(|byte| byte.is_ascii_graphic());
    (is_visible && path.starts_with('/')).then_some(path)
}

async fn read_head(stream: &mut (impl AsyncRead + Unpin)) -> std::io::Result<Vec<u8>> {
    let mut head = Vec::new();
    while head.len() < HEAD_MAX && !head.windows(4).any(|end| end == b"\r\n\r\n") {
        if stream.read_buf(&mut head).await? == 0 {
            break;
        }
    }
    Ok(head)
}

#[async_trait]
impl HttpService for Redirect {
    async fn handle_connection<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
        &self,
        mut connection: S,
        _: &Peer,
    ) -> Result<(), S> {
        let result = timeout(REQUEST_TIMEOUT, async {
            let head = read_head(&mut connection).await?;
            let response = self.response(&head);
            connection.write_all(response.as_bytes()).await?;
            connection.shutdown().await
        });
        let _ = result.await; // A slow or closed client needs no handling.
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redirect_preserves_only_the_path() {
        let redirect = Redirect::new("db.example.com", 443);
        let location = |head: &[u8]| {
            let response = redirect.response(head);
            let line = response.lines().nth(1).unwrap().to_owned();
            line.strip_prefix("Location: ").unwrap().to_owned()
        };
        let request = b"GET /notes?a=1 HTTP/1.1\r\nHost: other\r\n\r\n";
        assert_eq!(location(request), "https://db.example.com/notes?a=1");
        for strange in [
            &b""[..],
            b"GET",
            b"GET http://other/ HTTP/1.1",
            b"GET /\xff HTTP/1.1",
        ] {
            assert_eq!(location(strange), "https://db.example.com/");
        }
        let other = Redirect::new("db.example.com", 8443).response(b"");
        assert!(other.contains("https://db.example.com:8443/\r\n"));
    }
}
