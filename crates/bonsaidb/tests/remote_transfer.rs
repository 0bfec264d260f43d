//! Imports and exports through a cluster node that is not the leader, by a client and by the binary.

use std::path::Path;
use std::process::Command;

use bonsaidb::client::BlockingClient;
use bonsaidb::client::url::Url;
use bonsaidb::core::connection::StorageConnection;
use bonsaidb::core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb::core::transaction::{Operation, Transaction};
use bonsaidb::transfer::export::Export;
use bonsaidb::transfer::import::{Import, SqliteFile};
use serde::{Deserialize, Serialize};

use crate::cluster_clients::TestNode;

/// More than a batch, and than the read-ahead of a stream.
const ROWS: u64 = 1_100;

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "hens")]
struct Hen {
    #[references(Egg)]
    origin: u64,
}

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "eggs")]
struct Egg {
    #[references(Hen)]
    origin: u64,
}

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
pub struct Note(pub String);

#[derive(Debug, Schema)]
#[schema(name = "farm", collections = [Hen, Egg, Note])]
pub struct Farm;

#[derive(Debug, Schema)]
#[schema(name = "farm", collections = [Hen, Egg])]
struct OlderFarm;

/// Runs the binary, and returns its status and its messages.
fn run(url: &Url, folder: &Path, arguments: &str) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_bonsaidb"));
    let output = command
        .args(["--url", url.as_str()])
        .args(arguments.split(' '))
        .current_dir(folder)
        .output()
        .unwrap();
    (
        output.status.code(),
        String::from_utf8(output.stderr).unwrap(),
    )
}

fn round_trip(url: &Url, folder: &Path) {
    let client = BlockingClient::new(url.clone()).unwrap();
    let [first, _, third] = ["first", "second", "third"]
        .map(|name| client.create_database::<Farm>(name, false).unwrap());
    let operations = (1..=ROWS).flat_map(|id| {
        [
            Operation::insert_serialized::<Hen>(Some(&id), &Hen { origin: id }),
            Operation::insert_serialized::<Egg>(Some(&id), &Egg { origin: id }),
            Operation::push_serialized::<Note>(&Note(format!("{id:500}"))),
        ]
    });
    Transaction {
        operations: operations.map(Result::unwrap).collect(),
    }
    .apply(&first)
    .unwrap();

    Note::get(&ROWS, &first)
        .unwrap()
        .unwrap()
        .delete(&first)
        .unwrap();

    let export = Export::new(&first).unwrap();
    assert!(export.is_one_snapshot());
    export.write_sqlite(folder.join("first.db")).unwrap();

    // Without the hens, the eggs dangle.
    let (status, messages) = run(
        url,
        folder,
        "import --database second --sqlite first.db --table eggs",
    );
    assert!(
        status == Some(4) && messages.contains("rowid 1"),
        "{messages}"
    );
    for arguments in [
        "import --database second --sqlite first.db",
        "export --database second --sqlite second.db",
    ] {
        let (status, messages) = run(url, folder, arguments);
        assert!(
            status == Some(0) && !messages.contains("warning"),
            "{messages}"
        );
    }
    drop(
        SqliteFile::open(folder.join("second.db"))
            .unwrap()
            .import(&Import::new(), &third)
            .unwrap(),
    );
    assert!(Egg::all(&third).query().unwrap() == Egg::all(&first).query().unwrap());
    assert!(Note::all(&third).query().unwrap() == Note::all(&first).query().unwrap());

    assert_eq!(
        Note(String::new()).push_into(&third).unwrap().header.id,
        ROWS + 1
    );

    // The deferred check finds an egg without a hen.
    let stray = Transaction::from(Operation::push_serialized::<Egg>(&Egg { origin: 0 }).unwrap());
    stray.apply_without_reference_checks(&third).unwrap();
    let (status, messages) = run(
        url,
        folder,
        "import --database third --sqlite second.db --resume",
    );
    assert!(
        status == Some(4)
            && messages.contains("all rows are stored, but field `origin` of document 1101"),
        "{messages}"
    );

    let error = Export::new(&client.database::<OlderFarm>("first").unwrap()).unwrap_err();
    assert!(error.to_string().contains("`notes`"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_with_a_cycle_leaves_a_cluster_and_comes_back() {
    let leader = TestNode::new(None).await;
    let (replica, folder) = (
        TestNode::new(Some(&leader)).await,
        tempfile::tempdir().unwrap(),
    );
    let url = replica.url();
    tokio::task::spawn_blocking(move || round_trip(&url, folder.path()))
        .await
        .unwrap();
}
