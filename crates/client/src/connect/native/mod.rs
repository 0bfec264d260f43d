//! The transports outside of browsers: QUIC, WebSockets and Unix sockets.

mod quic;
mod tls;
#[cfg(unix)]
mod unix;
#[cfg(feature = "websockets")]
mod websocket;

use std::future::Future;
use std::net::SocketAddr;
use std::sync::Arc;

use bonsaidb_wire::tls::Certificate;
use url::Url;

use super::{Connect, Stream, race};
use crate::{Error, Result};

/// A pinned certificate, which replaces the system's trust store.
pub(crate) type PinnedCertificate = Certificate;

/// Returns the connector for a URL.
pub(crate) fn connector(url: &Url, pinned: Option<&PinnedCertificate>) -> Result<Arc<dyn Connect>> {
    match url.scheme() {
        "bonsaidb" => Ok(Arc::new(quic::Quic::new(url, pinned)?)),
        #[cfg(feature = "websockets")]
        "ws" | "wss" => Ok(Arc::new(websocket::WebSocket::new(url)?)),
        #[cfg(unix)]
        "bonsaidb+unix" => Ok(Arc::new(unix::Unix::new(url)?)),
        #[cfg(not(unix))]
        "bonsaidb+unix" => Err(Error::InvalidUrl(format!(
            "{url} needs Unix sockets: on this system, use `bonsaidb://` or `ws://`"
        ))),
        scheme => {
            let known = if cfg!(feature = "websockets") {
                "`bonsaidb://`, `bonsaidb+unix://`, `ws://` or `wss://`"
            } else {
                "`bonsaidb://` or `bonsaidb+unix://`, and without the feature `websockets` no other"
            };
            let text = format!("{url} begins with `{scheme}:` instead of {known}");
            Err(Error::InvalidUrl(text))
        }
    }
}

/// Connects to the first address of a host that responds.
async fn connect_to_host<T, A>(
    host: &str,
    port: u16,
    connect: impl Fn(SocketAddr) -> A,
) -> Result<T>
where
    A: Future<Output = Result<T>>,
{
    let addresses = tokio::net::lookup_host((host, port)).await;
    let unknown =
        |error: &dyn std::fmt::Display| Error::transport("host", format!("{host}: {error}"));
    let addresses = addresses.map_err(|error| unknown(&error))?;
    let no_address = unknown(&"it has no address");
    race::first(addresses.map(connect), no_address, race::FALLBACK_TIMEOUT).await
}

/// Returns the host of a URL, or fails if it has none.
fn host(url: &Url) -> Result<String> {
    let host = url.host_str().filter(|host| !host.is_empty());
    let host = host.ok_or_else(|| Error::InvalidUrl(format!("{url} names no host")))?;
    let bare = host
        .strip_prefix('[')
        .and_then(|host| host.strip_suffix(']'));
    Ok(bare.unwrap_or(host).to_owned())
}
