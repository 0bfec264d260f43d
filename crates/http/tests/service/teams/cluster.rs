//! A test of attachments, live queries and logout on a follower.

use bonsaidb_local::Storage;
use bonsaidb_local::config::StorageConfiguration;
use bonsaidb_server::cluster::Node;
use bonsaidb_testkit::ports::free_address;

use super::live::Events;
use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_second_node_serves_attachments_under_the_same_rules() {
    let (first, folder) = (World::new().await, tempfile::tempdir().unwrap());
    first
        .server
        .init_cluster(&free_address().to_string())
        .await
        .unwrap();
    let host = first.server.node().unwrap();
    let healthy = async || {
        while host.status().await.unwrap().problem().is_some() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(TIMEOUT, healthy()).await.unwrap();
    let storage = Storage::open(StorageConfiguration::new(folder.path())).unwrap();
    Node::join(
        &storage,
        &free_address().to_string(),
        &host.address(),
        &host.invite().unwrap(),
    )
    .await
    .unwrap()
    .stop()
    .await;
    storage.close().unwrap();
    let mut second = World::serve(folder, &[]).await;
    second.tokens.clone_from(&first.tokens);
    timeout(TIMEOUT, healthy()).await.unwrap();

    let mut files = Events::open(&second, "cy", "docs/issues/1/files").await;
    files.expect("[]").await;
    let text = contents(1_200_000);
    for (user, status) in [("ada", 200), ("cy", 403), ("bob", 404)] {
        second
            .expect(status, user, &format!("PUT issues/1/files/a {text}"))
            .await;
    }
    files.expect("1200000").await;
    for node in [&first, &second] {
        assert!(node.expect(200, "cy", "GET issues/1/files/a").await.body == text.as_bytes());
    }
    second.expect(204, "ada", "DELETE teams/1").await;
    files.expect("document-not-found").await;
    second.await_count("issues-attachment-chunks", 0).await;

    let login = first
        .expect(
            200,
            "nobody",
            r#"POST /api/login {"username":"root","password":"secret"}"#,
        )
        .await
        .json();
    let status = async |node: &World, line| {
        node.request("nobody", line)
            .bearer(login["token"].as_str().unwrap())
            .send()
            .await
            .status
    };
    assert_eq!(status(&second, "GET teams").await, 200);
    assert_eq!(status(&first, "DELETE /api/login").await, 204);
    // Two nodes are in leader mode, whose replication is asynchronous.
    let logged_out = async { while status(&second, "GET teams").await != 401 {} };
    timeout(TIMEOUT, logged_out).await.unwrap();
}
