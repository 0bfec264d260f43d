//! A regression test: the change feed of an idle database must outlast the client's request timeout.

use std::time::Duration;

use crate::remote::{TestTransport, permissive_configuration, start_listener};
use bonsaidb_core::Error;
use bonsaidb_core::connection::{AsyncConnection, AsyncStorageConnection, ChangesError};
use bonsaidb_core::networking;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::config::Builder as _;
use bonsaidb_server::Server;
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note {
    text: String,
}

#[tokio::test]
async fn the_change_feed_outlasts_the_request_timeout() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = permissive_configuration(&folder).memory_only();
    let configuration = configuration.with_schema::<Note>().unwrap();
    let server = Server::open(configuration).await.unwrap();
    server
        .create_database::<Note>("notes", false)
        .await
        .unwrap();
    let client = start_listener(&server, TestTransport::WebSocket).await;
    let mut client = client.build().unwrap();
    let notes = client.database::<Note>("notes").await.unwrap();
    let last_id = notes.last_transaction_id().await.unwrap();
    // Only the feed has the short timeout, which any other request may exceed.
    client.set_request_timeout(Duration::from_millis(50));
    let hasty = client.database::<Note>("notes").await.unwrap();

    let mut changes = hasty.changes_after(last_id.unwrap_or(0));
    let write = async {
        sleep(Duration::from_millis(300)).await;
        let text = "late".to_owned();
        let local = server.database::<Note>("notes").await.unwrap();
        Note { text }.push_into_async(&local).await.unwrap();
    };
    let (change, ()) = tokio::join!(changes.next_change(), write);
    assert_eq!(
        Some(change.unwrap().id),
        notes.last_transaction_id().await.unwrap()
    );

    // A server shutdown must end the wait.
    let stop = async {
        sleep(Duration::from_millis(100)).await;
        server.shutdown(None).await.unwrap();
    };
    let (change, ()) = tokio::join!(changes.next_change(), stop);
    let Err(ChangesError::Connection(error)) = change else {
        panic!("{change:?} without a server");
    };
    assert!(
        matches!(
            &error,
            Error::Networking(networking::Error::RequestTimeout | networking::Error::Disconnected)
        ) || error.to_string().contains("ebsocket"),
        "{error:?}"
    );
}
