//! Tests of upgrading a BonsaiDb 0.5 server: restoring its backup, and running code written for it.
//! `tools/published-backup` generates the backup.

use std::fs;
use std::rc::Rc;
use std::sync::Mutex;

use bonsaidb::core::connection::{SensitiveString, StorageConnection};
use bonsaidb::core::internal::support::hex;
use bonsaidb::core::pubsub::{PubSub, Subscriber};
use bonsaidb::core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb::files::{FileConfig, FilesSchema};
use bonsaidb::local::Storage;
use bonsaidb::local::config::{Builder, StorageConfiguration};
use bonsaidb::server::{Backend, Server, ServerConfiguration};
use bonsaidb::{AnyDatabase, AnyServerConnection};
use serde::{Deserialize, Serialize};
use tempfile::{TempDir, tempdir};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note {
    text: String,
}

#[derive(FileConfig)]
#[file_config(metadata = String, block_size = 8)]
struct Attachments;

#[derive(Debug, Schema)]
#[schema(name = "office", collections = [Note], include = [FilesSchema<Attachments>])]
struct Office;

/// Returns a folder with the backup, and the certificate in its file `certificate`.
fn unpack() -> TempDir {
    let folder = tempdir().unwrap();
    for line in include_str!("published/server.txt").lines() {
        let (name, bytes) = line.split_once('\t').unwrap();
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, hex::decode(bytes).unwrap()).unwrap();
    }
    folder
}

fn check_contents(storage: &Storage) {
    let _session = storage
        .authenticate_with_password("ada", SensitiveString::from("correct horse"))
        .unwrap();
    let db = storage.database::<Office>("office").unwrap();
    assert_eq!(
        Note::get(&1, &db).unwrap().unwrap().contents.text,
        "Water the tree"
    );
    let load = |path| Attachments::load(path, &db).unwrap().unwrap();
    let text = |path| load(path).contents().unwrap().into_string().unwrap();
    assert_eq!(
        text("/2023/q1/report.txt"),
        "twenty bytes of text, and more"
    );
    assert_eq!(
        load("/2023/q1/report.txt").metadata(),
        "about /2023/q1/report.txt"
    );
    assert_eq!(text("/empty.txt"), "");
    load("/log.txt").append(b"!").unwrap();
    assert_eq!(text("/log.txt"), "kept....last!");
    let statistics = Attachments::stats(&db).unwrap();
    assert_eq!((statistics.file_count, statistics.total_bytes), (3, 43));
    let appended = statistics.last_appended_at.unwrap();
    assert!(load("/log.txt").created_at() < appended);
    assert!(storage.verify().unwrap().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_restores_the_certificate_users_and_files() {
    let (backup, folder) = (unpack(), tempdir().unwrap());
    let configuration = ServerConfiguration::new(folder.path()).server_name("db.example.com");
    let server = Server::open(configuration.with_schema::<Office>().unwrap())
        .await
        .unwrap();
    server.restore(backup.path().to_owned()).await.unwrap();
    let certificate = server
        .certificate_chain()
        .await
        .unwrap()
        .into_end_entity_certificate();
    assert_eq!(
        certificate.as_ref(),
        fs::read(backup.path().join("certificate")).unwrap()
    );
    tokio::task::block_in_place(|| check_contents(server.as_blocking()));
}

#[test]
fn a_storage_restores_all_but_the_certificate_also_into_a_database_that_exists() {
    let (backup, folder) = (unpack(), tempdir().unwrap());
    let configuration = StorageConfiguration::new(folder.path());
    let storage = Storage::open(configuration.with_schema::<Office>().unwrap()).unwrap();
    storage.create_database::<Office>("office", false).unwrap();
    storage.restore(&backup.path().to_owned()).unwrap();
    check_contents(&storage);
}

#[derive(Debug)]
struct NotClone(#[allow(dead_code)] Mutex<()>);

#[bonsaidb::core::actionable::async_trait]
impl Backend for NotClone {
    type ClientData = ();
    type Error = std::convert::Infallible;
}

/// It only has to compile.
#[allow(dead_code)]
fn bounds_are_those_of_the_published_version(
    any: &(AnyDatabase<NotClone>, AnyServerConnection<NotClone>),
    db: &impl PubSub,
    topic: &impl Serialize,
    _: Option<bonsaidb::client::ApiError<Rc<Mutex<()>>>>,
) -> Result<(AnyDatabase<NotClone>, AnyServerConnection<NotClone>), bonsaidb::core::Error> {
    db.publish(topic, topic)?;
    db.publish_to_all([topic], topic)?;
    db.create_subscriber()?.subscribe_to(topic)?;
    db.create_subscriber()?.unsubscribe_from(topic)?;
    Ok(any.clone())
}
