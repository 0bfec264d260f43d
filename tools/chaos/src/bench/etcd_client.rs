//! A minimal gRPC client for etcd's `Put` and `Range`. The messages are encoded by hand, so the build needs no
//! `protoc`.

use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Result, ensure};
use bytes::{BufMut, Bytes};
use h2::client::SendRequest;
use tokio::net::TcpStream;

use super::measure::{Client, VALUE_BYTES};
use crate::cluster::Server;

/// A connection to each known member. Requests use the first, until one fails there.
#[derive(Clone)]
pub struct EtcdClient(Vec<SendRequest<Bytes>>);

impl EtcdClient {
    pub async fn connect(servers: impl IntoIterator<Item = &Server>) -> Result<Self> {
        let mut senders = Vec::new();
        for server in servers {
            let stream = TcpStream::connect(server.address).await?;
            stream.set_nodelay(true)?;
            let (sender, connection) = h2::client::handshake(stream).await?;
            tokio::spawn(connection);
            senders.push(sender);
        }
        Ok(Self(senders))
    }

    /// Returns the length of the response.
    async fn call(&mut self, method: &str, fields: &[&[u8]]) -> Result<usize> {
        let result = self.call_first(method, fields).await;
        result.inspect_err(|_| self.0.rotate_left(1))
    }

    async fn call_first(&mut self, method: &str, fields: &[&[u8]]) -> Result<usize> {
        let request = http::Request::post(format!("http://etcd/etcdserverpb.KV/{method}"))
            .header("content-type", "application/grpc")
            .header("te", "trailers")
            .body(())?;
        std::future::poll_fn(|context| self.0[0].poll_ready(context)).await?;
        let (response, mut stream) = self.0[0].send_request(request, false)?;
        stream.send_data(encode(fields)?, true)?;
        let (head, mut body) = response.await?.into_parts();
        let mut length = 0;
        while let Some(chunk) = body.data().await.transpose()? {
            length += chunk.len();
            body.flow_control().release_capacity(chunk.len())?;
        }
        let trailers = body.trailers().await?.unwrap_or(head.headers);
        let is_ok = trailers.get("grpc-status").is_some_and(|code| code == "0");
        ensure!(is_ok, "etcd refused {method}: {trailers:?}");
        Ok(length)
    }
}

impl Client for EtcdClient {
    async fn insert(&mut self, value: Vec<u8>) -> Result<u64> {
        // Keys ascend, as the ids of documents do.
        static NEXT: AtomicU64 = AtomicU64::new(1);
        let key = NEXT.fetch_add(1, Ordering::Relaxed);
        self.call("Put", &[&key.to_be_bytes(), &value]).await?;
        Ok(key)
    }

    async fn read(&mut self, key: u64) -> Result<()> {
        let length = self.call("Range", &[&key.to_be_bytes()]).await?;
        ensure!(length > VALUE_BYTES, "a value is missing in etcd");
        Ok(())
    }
}

/// Encodes an uncompressed gRPC message of `bytes` fields, numbered from 1.
fn encode(fields: &[&[u8]]) -> Result<Bytes> {
    const LENGTH_DELIMITED: u8 = 2;
    let mut message = Vec::new();
    for (field, number) in fields.iter().zip(1_u8..) {
        message.push(number << 3 | LENGTH_DELIMITED);
        let mut length = field.len();
        while length >= 0x80 {
            message.push(u8::try_from(length & 0x7f)? | 0x80);
            length >>= 7;
        }
        message.push(u8::try_from(length)?);
        message.put_slice(field);
    }
    let mut frame = vec![0];
    frame.put_u32(u32::try_from(message.len())?);
    frame.put_slice(&message);
    Ok(frame.into())
}
