//! Tests of the transport between nodes, and the pair of meshes that they use.

mod admission;
mod hostile;
mod link;
mod reconnecting;
mod streams;

use std::time::Duration;

use bonsaidb_testkit::ports::free_address;
use futures_util::FutureExt;
use tokio::io::AsyncWriteExt;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

use self::link::Link;
use super::*;

const fn ms(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

/// A mesh whose incoming streams and requests the test serves.
struct TestNode {
    mesh: Arc<Mesh>,
    member: Member,
    streams: mpsc::UnboundedReceiver<Stream>,
    requests: mpsc::UnboundedReceiver<(Vec<u8>, Responder)>,
}

impl TestNode {
    fn new(mesh: Mesh, address: String) -> Self {
        let member = Member {
            address,
            certificate: mesh.certificate,
        };
        let (mesh, streams, requests) = (
            Arc::new(mesh),
            mpsc::unbounded_channel(),
            mpsc::unbounded_channel(),
        );
        tokio::spawn(Arc::clone(&mesh).serve(
            move |_, _, stream| _ = streams.0.send(stream),
            move |_, _, request, responder| _ = requests.0.send((request, responder)),
        ));
        Self {
            mesh,
            member,
            streams: streams.1,
            requests: requests.1,
        }
    }

    fn on_tcp(identity: &Identity, address: SocketAddr) -> Self {
        Self::new(
            Mesh::listen(identity, address).unwrap(),
            address.to_string(),
        )
    }
}

/// Two members. The server is node 1.
struct Pair {
    server: TestNode,
    client: TestNode,
    link: Link,
}

impl Pair {
    fn new() -> Self {
        Self::speaking([(1, 1); 2])
    }

    fn speaking(versions: [(u16, u16); 2]) -> Self {
        let (link, mut node) = (Link::default(), 0);
        let [server, client] = link::ends(&link).map(|end| {
            let (min, max) = versions[usize::from(node)];
            node += 1;
            let mut mesh = Mesh::new(end, [node; 32]);
            Arc::get_mut(&mut mesh.endpoint).unwrap().versions = ProtocolVersions { min, max };
            TestNode::new(mesh, String::new())
        });
        Self {
            server,
            client,
            link,
        }
        .introduced()
    }

    fn on_tcp(server: &Identity) -> Self {
        let [server, client] = [server, &Identity::generate().unwrap()]
            .map(|one| TestNode::on_tcp(one, free_address()));
        Self {
            server,
            client,
            link: Link::default(),
        }
        .introduced()
    }

    fn introduced(self) -> Self {
        self.server
            .mesh
            .set_members([(2, self.client.member.clone())].into());
        self.client
            .mesh
            .set_members([(1, self.server.member.clone())].into());
        self
    }

    /// Returns both ends of a request of this size, unless it is rejected.
    async fn send(&mut self, lane: Lane, bytes: usize) -> Option<(Call, Responder)> {
        let mut call = self.client.mesh.send(1, lane, vec![0; bytes]).await.ok()?;
        let (request, responder) = tokio::select! {
            biased;
            _ = call.receive::<()>() => return None,
            request = self.server.requests.recv() => request?,
        };
        assert_eq!(request.len(), bytes);
        Some((call, responder))
    }

    /// Returns both ends of a stream of appends.
    async fn open(&mut self) -> (Stream, Stream) {
        let near = self.client.mesh.open(1, StreamKind::Raft(1)).await.unwrap();
        near.send(Vec::new()).await.unwrap();
        let far = self.server.streams.recv().await.unwrap();
        far.receive().await.unwrap();
        (near, far)
    }
}
