//! The limits of a node on peers that are not members.

use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::select_all;

use super::{Identity, Mesh, STRANGERS_MAX};
use crate::Member;

fn node() -> (Arc<Mesh>, Member) {
    let identity = Identity::make().unwrap();
    let mesh = Arc::new(Mesh::listen(&identity, "127.0.0.1:0".parse().unwrap()).unwrap());
    let member = Member {
        address: mesh.endpoint.local_addr().unwrap().to_string(),
        certificate: identity.certificate(),
    };
    tokio::spawn(Arc::clone(&mesh).serve(|_, _, _| {}));
    (mesh, member)
}

#[tokio::test]
async fn a_stranger_has_one_stream_until_it_is_a_member() {
    let ((host, known), (stranger, new)) = (node(), node());
    stranger.set_members([(1, known)].into());
    let connection = stranger.connect(1).await.unwrap();
    let _first = connection.open_bi().await.unwrap();
    assert!(connection.open_bi().now_or_never().is_none());
    host.set_members([(2, new)].into());
    connection.open_bi().await.unwrap();
}

#[tokio::test]
async fn the_oldest_stranger_makes_room_for_a_new_one() {
    let ((_host, known), (stranger, _)) = (node(), node());
    stranger.set_members([(1, known)].into());
    let mut connections = Vec::new();
    for _ in 0..=STRANGERS_MAX {
        connections.push(stranger.connect(1).await.unwrap());
    }
    let (_, closed, _) = select_all(connections.iter().map(|one| one.closed().boxed())).await;
    assert!(closed < STRANGERS_MAX / 2, "{closed}");
    assert!(connections[STRANGERS_MAX].close_reason().is_none());
}
