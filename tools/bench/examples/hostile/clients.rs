//! Raw network clients for the denial-of-service benchmark. They bind a chosen source address, and send arbitrary
//! bytes.

use std::net::Ipv4Addr;
use std::time::Duration;

use bonsaidb::core::admin::AuthenticationToken;
use bonsaidb::core::connection::{Authentication, SessionAuthentication};
use bonsaidb::core::networking::CURRENT_PROTOCOL_VERSION;

use bonsaidb_wire::{
    Connection, Control, Envelope, Event, Limits, Login, NewSession, Side, WriteNumber, decode,
    encode,
};
use futures_util::{SinkExt, StreamExt};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpSocket, TcpStream};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;

use crate::Result;

async fn connect(from: Ipv4Addr, port: u16) -> Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((from, 0).into())?;
    let stream = socket.connect((Ipv4Addr::LOCALHOST, port).into()).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

pub struct Http {
    stream: BufReader<TcpStream>,
    /// The header lines of every request.
    pub headers: String,
}

impl Http {
    pub async fn connect(from: Ipv4Addr, port: u16, token: Option<&str>) -> Result<Self> {
        let headers = token
            .map(|token| format!("authorization: Bearer {token}\r\n"))
            .unwrap_or_default();
        Ok(Self {
            stream: BufReader::new(connect(from, port).await?),
            headers,
        })
    }

    pub async fn send(&mut self, method: &str, target: &str, body: &[u8]) -> Result<()> {
        let head = format!(
            "{method} /api{target} HTTP/1.1\r\nhost: localhost\r\n{}content-length: {}\r\n\r\n",
            self.headers,
            body.len()
        );
        Ok(self
            .stream
            .write_all(&[head.as_bytes(), body].concat())
            .await?)
    }

    /// Returns the status.
    pub async fn call(&mut self, method: &str, target: &str, body: &[u8]) -> Result<u16> {
        self.send(method, target, body).await?;
        let mut head = String::new();
        while self.stream.read_line(&mut head).await? > 2 {}
        let length = head
            .lines()
            .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        self.stream
            .read_exact(&mut vec![0; length.unwrap_or(0)])
            .await?;
        Ok(head.get(9..12).ok_or("the connection has ended")?.parse()?)
    }
}

pub struct Socket {
    stream: WebSocketStream<TcpStream>,
    protocol: Connection,
    session: u64,
    writes: u64,
}

impl Socket {
    pub async fn connect(from: Ipv4Addr, port: u16) -> Result<Self> {
        let stream = connect(from, port).await?;
        let identity = u128::from(from.to_bits()) << 16 | u128::from(stream.local_addr()?.port());
        let mut request = "ws://localhost/".into_client_request()?;
        request
            .headers_mut()
            .insert("sec-websocket-protocol", CURRENT_PROTOCOL_VERSION.parse()?);
        let (stream, _) = tokio_tungstenite::client_async(request, stream).await?;
        let protocol = Connection::new(
            Side::Client,
            identity.to_le_bytes(),
            Limits::new(Side::Client),
            Duration::ZERO,
        );
        let mut socket = Self {
            stream,
            protocol,
            session: 0,
            writes: 0,
        };
        socket.event().await?;
        Ok(socket)
    }

    pub async fn send_bytes(&mut self, bytes: Vec<u8>) -> Result<()> {
        Ok(self.stream.send(Message::binary(bytes)).await?)
    }

    /// Sends as much as the flow-control credit allows.
    pub async fn flush(&mut self) -> Result<()> {
        loop {
            let mut bytes = Vec::new();
            self.protocol.transmit(&mut bytes);
            if bytes.is_empty() {
                return Ok(());
            }
            self.send_bytes(bytes).await?;
        }
    }

    pub async fn event(&mut self) -> Result<Event> {
        loop {
            if let Some(event) = self.protocol.event() {
                return Ok(event);
            }
            self.flush().await?;
            let message = self
                .stream
                .next()
                .await
                .ok_or("the connection has ended")??;
            self.protocol
                .receive(&message.into_data(), Duration::ZERO)
                .map_err(|violation| violation.0)?;
        }
    }

    /// Encodes a request of this connection's session.
    pub fn request(
        &mut self,
        database: Option<&str>,
        operation: &[u8],
        is_write: bool,
    ) -> Result<Vec<u8>> {
        self.writes += 1;
        let write = is_write.then_some(WriteNumber {
            slot: 0,
            number: self.writes,
        });
        Ok(encode(&Envelope {
            session: self.session,
            write,
            ..Envelope::new(database, operation)
        })?)
    }

    pub fn enqueue(&mut self, request: Vec<u8>) -> Result<()> {
        self.protocol
            .request(request, false)
            .map(drop)
            .map_err(|_| "the request is not taken".into())
    }

    /// Returns the response, or `None` for a fault.
    pub async fn call(&mut self, request: Vec<u8>) -> Result<Option<Vec<u8>>> {
        self.enqueue(request)?;
        match self.event().await? {
            Event::Response(_, reply) => Ok(Some(reply)),
            _ => Ok(None),
        }
    }

    pub async fn log_in(&mut self, token: &str) -> Result<NewSession> {
        let (id, secret) = AuthenticationToken::from_text(token).ok_or("no token")?;
        let mut authentication = Authentication::token(id, &secret)?;
        loop {
            let request = self.request(
                None,
                &encode(&Control::Login(Login::Authenticate(authentication)))?,
                false,
            )?;
            let started: NewSession =
                decode(&self.call(request).await?.ok_or("the login has failed")?)?;
            self.session = started.number;
            let SessionAuthentication::TokenChallenge {
                nonce,
                server_timestamp,
                ..
            } = &started.session.authentication
            else {
                return Ok(started);
            };
            let response = AuthenticationToken::compute_challenge_response_blake3(
                &secret,
                nonce,
                *server_timestamp,
            );
            authentication = Authentication::TokenChallengeResponse(response.as_bytes()[..].into());
        }
    }
}
