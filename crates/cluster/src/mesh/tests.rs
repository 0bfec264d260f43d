//! What a node grants to those that are no members.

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
async fn one_stranger_too_many_is_disconnected() {
    let ((host, known), (stranger, _)) = (node(), node());
    host.strangers.forget_permits(STRANGERS_MAX - 1);
    stranger.set_members([(1, known)].into());
    let both = [
        stranger.connect(1).await.unwrap(),
        stranger.connect(1).await.unwrap(),
    ];
    select_all(both.iter().map(|one| one.closed().boxed())).await;
    assert!(both.iter().any(|one| one.close_reason().is_none()));
    assert_eq!(host.strangers.available_permits(), 0);
}
