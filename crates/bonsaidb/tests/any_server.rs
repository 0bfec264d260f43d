//! Tests of `AnyServerConnection`, which runs the same code against an in-process or a remote server.

use bonsaidb::client::AsyncClient;
use bonsaidb::client::url::Url;
use bonsaidb::core::connection::{AsyncConnection, AsyncStorageConnection, HasSession};
use bonsaidb::core::keyvalue::AsyncKeyValue;
use bonsaidb::core::permissions::Permissions;
use bonsaidb::core::schema::{Collection, SerializedCollection};
use bonsaidb::local::config::Builder;
use bonsaidb::server::{NoBackend, Server, ServerConfiguration};
use bonsaidb::{AnyDatabase, AnyServerConnection};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note {
    text: String,
}

/// Returns how often the program has run.
async fn run(server: &AnyServerConnection<NoBackend>) -> u64 {
    let notes = server.create_database::<Note>("notes", true).await.unwrap();
    let text = "Water the tree".to_owned();
    let note = Note { text }.push_into_async(&notes).await.unwrap();
    assert_eq!(
        Note::get_async(&note.header.id, &notes).await.unwrap(),
        Some(note)
    );
    let runs: AnyDatabase = server.database::<Note>("notes").await.unwrap();
    let count = runs.increment_key_by("runs", 1_u64).await.unwrap();
    assert_eq!(
        notes.collection::<Note>().all().count().await.unwrap(),
        count
    );
    let mut stream = Note::all_async(&notes).stream().await.unwrap();
    assert_eq!(stream.next().await.unwrap().unwrap().header.id, 1);
    assert!(
        server
            .admin()
            .await
            .storage()
            .list_databases()
            .await
            .unwrap()
            .len()
            >= 2
    );
    count
}

/// Starts a WebSocket listener, and returns its URL.
pub async fn listen(server: &Server) -> String {
    let (server, address) = (server.clone(), bonsaidb_testkit::ports::free_address());
    let listening =
        tokio::spawn(async move { server.listen_for_websockets_on(address, false).await });
    while tokio::net::TcpStream::connect(address).await.is_err() {
        assert!(!listening.is_finished(), "{:?}", listening.await);
        tokio::task::yield_now().await;
    }
    format!("ws://{address}")
}

#[tokio::test]
async fn the_same_code_runs_in_process_and_remotely() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = ServerConfiguration::new(folder.path().join("server"))
        .default_permissions(Permissions::allow_all())
        .with_schema::<Note>()
        .unwrap();
    let server = Server::open(configuration).await.unwrap();
    let url = Url::parse(&listen(&server).await).unwrap();
    let here = AnyServerConnection::Local(server);
    let elsewhere = AnyServerConnection::Networked(AsyncClient::new(url).unwrap());
    assert_eq!(run(&here).await, 1);
    assert_eq!(run(&elsewhere).await, 2);
    assert!(here.session().is_none() && elsewhere.session().is_some());
}
