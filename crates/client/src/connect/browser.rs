//! The WebSocket transport in browsers. A socket is not `Send`, so it lives in its own task, behind a pipe.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bonsaidb_core::networking::CURRENT_PROTOCOL_VERSION;
use bonsaidb_wire::runtime::{Handle, sleep};
use js_sys::{ArrayBuffer, Uint8Array};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, split};
use tokio::sync::{mpsc, oneshot};
use url::Url;
use wasm_bindgen::closure::Closure;
use wasm_bindgen::{JsCast, JsValue};
use web_sys::{BinaryType, MessageEvent};

use super::{Connect, Stream};
use crate::{Error, Result};

/// Browsers cannot pin a certificate.
pub(crate) type PinnedCertificate = Infallible;

/// The capacity of the pipe between the client and the socket's task.
const PIPE_BYTES: usize = 64 << 10;

/// The limit of the browser's send buffer. A heartbeat behind it must still arrive in time.
const UNSENT_BYTES: u32 = 1 << 20;

/// The interval for polling the send buffer, which has no event.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Returns the connector for a URL.
pub(crate) fn connector(url: &Url, _: Option<&PinnedCertificate>) -> Result<Arc<dyn Connect>> {
    if matches!(url.scheme(), "ws" | "wss") {
        return Ok(Arc::new(WebSocket { url: url.clone() }));
    }
    let scheme = url.scheme();
    let text =
        format!("{url} begins with `{scheme}:`, and browsers support only `ws://` and `wss://`");
    Err(Error::InvalidUrl(text))
}

#[derive(Debug)]
struct WebSocket {
    url: Url,
}

#[async_trait]
impl Connect for WebSocket {
    async fn connect(&self) -> Result<Box<dyn Stream>> {
        let (near, far) = tokio::io::duplex(PIPE_BYTES);
        let (mut sender, opened) = oneshot::channel();
        let url = self.url.clone();
        Handle.spawn(async move {
            let opened = tokio::select! {
                opened = Socket::open(&url) => opened,
                () = sender.closed() => return, // The attempt has timed out.
            };
            match opened {
                Ok(socket) => {
                    if sender.send(Ok(())).is_ok() {
                        socket.relay(far).await;
                    }
                }
                Err(error) => _ = sender.send(Err(error)),
            }
        });
        let opened = opened.await;
        opened.map_err(|error| Error::transport("websocket", error))??;
        Ok(Box::new(near))
    }
}

/// An event of the socket.
enum Event {
    Open,
    Message(Vec<u8>),
    Closed,
}

/// A WebSocket of the browser. It is closed when it is dropped.
struct Socket {
    socket: web_sys::WebSocket,
    /// Browsers apply no back-pressure. The protocol's credit bounds this queue.
    events: mpsc::UnboundedReceiver<Event>,
    /// They have to live as long as the browser may call them.
    _callbacks: [Closure<dyn FnMut(JsValue)>; 3],
}

impl Socket {
    async fn open(url: &Url) -> Result<Self> {
        let failed = |error: JsValue| Error::WebSocket(message_of(&error));
        let socket = web_sys::WebSocket::new_with_str(url.as_str(), CURRENT_PROTOCOL_VERSION);
        let socket = socket.map_err(failed)?;
        socket.set_binary_type(BinaryType::Arraybuffer);
        let (sender, events) = mpsc::unbounded_channel();
        let callback = |event: fn(JsValue) -> Event| {
            let sender = sender.clone();
            Closure::<dyn FnMut(JsValue)>::new(move |happened| _ = sender.send(event(happened)))
        };
        let callbacks = [
            callback(|_| Event::Open),
            callback(|event| Event::Message(content(event.unchecked_into()))),
            callback(|_| Event::Closed),
        ];
        let functions = callbacks.each_ref();
        let functions = functions.map(|callback| Some(callback.as_ref().unchecked_ref()));
        let [on_open, on_message, on_close] = functions;
        socket.set_onopen(on_open);
        socket.set_onmessage(on_message);
        socket.set_onclose(on_close);
        let mut socket = Self {
            socket,
            events,
            _callbacks: callbacks,
        };
        match socket.events.recv().await {
            Some(Event::Open) => Ok(socket),
            _ => Err(Error::WebSocket(format!(
                "{url} is unreachable, or does not support `{CURRENT_PROTOCOL_VERSION}`: browsers \
                 do not report which"
            ))),
        }
    }

    /// Copies bytes in both directions until one side closes.
    async fn relay(mut self, pipe: DuplexStream) {
        let (mut from_client, mut to_client) = split(pipe);
        let (socket, events) = (&self.socket, &mut self.events);
        let receive = async {
            while let Some(event) = events.recv().await {
                let Event::Message(bytes) = event else {
                    return;
                };
                if to_client.write_all(&bytes).await.is_err() {
                    return;
                }
            }
        };
        let send = async {
            let mut bytes = vec![0; PIPE_BYTES];
            while let Ok(length @ 1..) = from_client.read(&mut bytes).await {
                if socket.send_with_u8_array(&bytes[..length]).is_err() {
                    return;
                }
                while socket.buffered_amount() > UNSENT_BYTES {
                    sleep(POLL_INTERVAL).await;
                }
            }
        };
        tokio::select! {
            () = receive => {}
            () = send => {}
        }
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        self.socket.set_onopen(None);
        self.socket.set_onmessage(None);
        self.socket.set_onclose(None);
        let _ = self.socket.close(); // Buffered data is still delivered.
    }
}

/// Returns the bytes of a message. A text message then fails as an invalid frame.
fn content(message: MessageEvent) -> Vec<u8> {
    let data = message.data();
    match data.dyn_ref::<ArrayBuffer>() {
        Some(bytes) => Uint8Array::new(bytes).to_vec(),
        None => data.as_string().unwrap_or_default().into_bytes(),
    }
}

/// Returns the message of an exception.
fn message_of(error: &JsValue) -> String {
    let message = error.dyn_ref().map(js_sys::Error::message);
    message.map_or_else(|| format!("{error:?}"), Into::into)
}
