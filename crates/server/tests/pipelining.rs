//! Tests of flush pipelining: a response that is computed before its commit is sent only if that commit succeeds.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_client::AsyncClient;
use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::config::Builder;
use bonsaidb_server::{DefaultPermissions, Server, ServerConfiguration};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note(u32);

const DATABASES: [&str; 2] = ["one", "two"];

async fn open(folder: &Arc<FaultyFolder>, path: &Path) -> Server {
    let mut configuration = ServerConfiguration::new(path)
        .default_permissions(DefaultPermissions::AllowAll)
        .with_schema::<Note>()
        .unwrap();
    configuration.storage = configuration.storage.on_folder(Arc::clone(folder) as _);
    Server::open(configuration).await.unwrap()
}

/// Has 16 writers on one connection insert until the disk fails. Returns the acknowledged notes, and those that survive a restart.
async fn acknowledged_and_stored(faults: Faults, seed: u64) -> (Vec<u32>, Vec<u32>) {
    let (folder, path) = (Arc::new(FaultyFolder::new(0)), tempfile::tempdir().unwrap());
    let server = open(&folder, path.path()).await;
    for name in DATABASES {
        let database = server.create_database::<Note>(name, false).await.unwrap();
        // The first write to a file is never inline.
        Note(0)
            .push_into_async(&database)
            .await
            .unwrap()
            .delete_async(&database)
            .await
            .unwrap();
    }
    let address = bonsaidb_testkit::ports::free_address();
    let listening = tokio::spawn({
        let server = server.clone();
        async move { server.listen_for_websockets_on(address, false).await }
    });
    while tokio::net::TcpStream::connect(address).await.is_err() {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let client = &AsyncClient::new(format!("ws://{address}").parse().unwrap()).unwrap();
    folder.set_faults(faults);
    let writers = (0..16).map(|writer| async move {
        let database = client
            .database::<Note>(DATABASES[writer as usize % 2])
            .await
            .unwrap();
        let numbers = writer * 1_000..(writer + 1) * 1_000;
        for number in numbers.clone() {
            if Note(number).push_into_async(&database).await.is_err() {
                return numbers.start..number;
            }
        }
        panic!("no write has failed");
    });
    let acknowledged: Vec<_> = join_all(writers).await.into_iter().flatten().collect();
    assert!(!acknowledged.is_empty());
    folder.power_off();
    listening.abort();

    let copy = tempfile::tempdir().unwrap();
    bonsaidb_testkit::disk::copy_folder(path.path(), copy.path()).unwrap();
    let (server, mut stored) = (
        open(&Arc::new(folder.restart(seed)), copy.path()).await,
        Vec::new(),
    );
    for name in DATABASES {
        let notes = Note::all_async(&server.database::<Note>(name).await.unwrap())
            .await
            .unwrap();
        stored.extend(notes.iter().map(|note| note.contents.0));
    }
    stored.sort_unstable();
    (acknowledged, stored)
}

#[tokio::test]
async fn acknowledged_writes_survive_a_power_loss() {
    // The seed decides which unsynced bytes survive.
    for seed in 0..6 {
        let faults = Faults {
            power_off_at_sync: Some(3 + seed),
            ..Faults::default()
        };
        let (mut lost, stored) = acknowledged_and_stored(faults, seed).await;
        lost.retain(|number| !stored.contains(number));
        assert_eq!(lost, [0; 0]);
    }
}

#[tokio::test]
async fn on_a_full_disk_exactly_the_acknowledged_writes_are_stored() {
    let faults = Faults {
        room_bytes: Some(100_000),
        ..Faults::default()
    };
    let (acknowledged, stored) = acknowledged_and_stored(faults, 0).await;
    assert_eq!(acknowledged, stored);
}
