//! An in-memory link between the two meshes of a test, with latency, limited bandwidth, partitions and pauses.

use std::future::pending;
use std::net::{IpAddr, Ipv4Addr};
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, duplex, join};
use tokio::sync::watch;
use tokio::time::sleep_until;

use super::*;

#[derive(Default)]
pub struct Conditions {
    /// In each direction.
    pub latency: Duration,
    /// Of each connection.
    pub time_per_byte: Duration,
    /// What is sent during a partition never arrives, as after a long retransmission back-off.
    pub is_cut: bool,
    /// New connections are accepted, but nothing is read.
    pub is_paused: bool,
    pub connects: usize,
    pub writes: usize,
}

pub type Link = watch::Sender<Conditions>;

pub struct End {
    link: Link,
    node: u8,
    peer: mpsc::UnboundedSender<Handshake>,
    incoming: tokio::sync::Mutex<mpsc::UnboundedReceiver<Handshake>>,
}

/// The sockets of the nodes 1 and 2.
pub fn ends(link: &Link) -> [End; 2] {
    let (first, second) = (mpsc::unbounded_channel(), mpsc::unbounded_channel());
    [(1, second.0, first.1), (2, first.0, second.1)].map(|(node, peer, incoming)| End {
        link: link.clone(),
        node,
        peer,
        incoming: incoming.into(),
    })
}

impl Sockets for End {
    fn connect<'a>(&'a self, _: &'a str) -> Io<'a, Handshake> {
        Box::pin(async {
            self.link.send_modify(|link| link.connects += 1);
            let round_trip = self.link.borrow().latency * 2;
            if self.link.borrow().is_cut {
                pending::<()>().await;
            }
            sleep(round_trip).await;
            let (there, back) = (pipe(self.link.clone()), pipe(self.link.clone()));
            let handshake = |socket: Box<dyn ByteStream>, peer| {
                sleep(round_trip)
                    .map(move |()| Ok((socket, [peer; 32])))
                    .boxed()
            };
            let _ = self
                .peer
                .send(handshake(Box::new(join(there.1, back.0)), self.node));
            Ok(handshake(Box::new(join(back.1, there.0)), 3 - self.node))
        })
    }

    fn accept(&self) -> Io<'_, (IpAddr, Handshake)> {
        Box::pin(async {
            let handshake = self.incoming.lock().await.recv().await;
            Ok((
                Ipv4Addr::LOCALHOST.into(),
                handshake.ok_or(ErrorKind::NotConnected)?,
            ))
        })
    }

    fn close(&self) {}
}

fn pipe(link: Link) -> (Writer, impl AsyncRead) {
    let ((sender, mut sent), (mut near, far)) = (mpsc::unbounded_channel(), duplex(1 << 20));
    let writer = Writer(link.clone(), sender);
    tokio::spawn(async move {
        loop {
            let next = sent.recv().await;
            if link.borrow().is_cut {
                pending::<()>().await;
            }
            let Some((arrival, bytes)) = next else { return };
            sleep_until(arrival).await;
            for packet in bytes.chunks(8_000) {
                let time = link
                    .subscribe()
                    .wait_for(|link| !link.is_paused)
                    .await
                    .unwrap()
                    .time_per_byte;
                sleep(time * packet.len().try_into().unwrap()).await;
                let _ = near.write_all(packet).await;
            }
        }
    });
    (writer, far)
}

struct Writer(Link, mpsc::UnboundedSender<(Instant, Vec<u8>)>);

impl AsyncWrite for Writer {
    fn poll_write(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.0.send_modify(|link| link.writes += 1);
        let _ = self
            .1
            .send((Instant::now() + self.0.borrow().latency, bytes.to_vec()));
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
