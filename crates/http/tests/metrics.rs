//! A test that each documented Prometheus metric of a single server is nonzero after a scripted workload.

use std::collections::BTreeMap;

use bonsaidb_core::connection::{AsyncStorageConnection, SensitiveString};
use bonsaidb_core::pubsub::{AsyncPubSub, AsyncSubscriber};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::config::Builder;
use bonsaidb_server::{DefaultPermissions, Server, ServerConfiguration};
use serde::{Deserialize, Serialize};

use crate::monitoring::get;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[index(text)]
struct Note {
    text: String,
}

/// Returns the samples whose value is not 0.
async fn moved(server: &Server) -> BTreeMap<String, String> {
    let response = get(server, "/metrics").await;
    let samples = response
        .lines()
        .filter(|line| line.starts_with("bonsaidb_"));
    let samples = samples
        .filter_map(|line| line.rsplit_once(' '))
        .filter(|(_, value)| *value != "0");
    samples
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_documented_metric_changes() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = ServerConfiguration::new(folder.path().join("db"))
        .default_permissions(DefaultPermissions::AllowAll);
    let server = Server::open(configuration.with_schema::<Note>().unwrap())
        .await
        .unwrap();
    server.install_self_signed_certificate(false).await.unwrap();
    let db = server
        .create_database::<Note>("notes", false)
        .await
        .unwrap();

    let note = Note {
        text: "a".to_owned(),
    };
    let mut first = note.clone().push_into_async(&db).await.unwrap();
    let mut stale = first.clone();
    first.contents.text.push('b');
    first.update_async(&db).await.unwrap();
    stale.update_async(&db).await.unwrap_err();

    let too_long = Note {
        text: "a".repeat(1_100_000),
    };
    too_long.push_into_async(&db).await.unwrap();
    Note::by_text_async(&db).count().await.unwrap_err();
    note.push_into_async(&db).await.unwrap();

    server.create_user("ada").await.unwrap();
    let password = SensitiveString::from("correct horse");
    server
        .set_user_password("ada", password.clone())
        .await
        .unwrap();
    let _session = server
        .authenticate_with_password("ada", password)
        .await
        .unwrap();
    server
        .authenticate_with_password("ada", SensitiveString::from("wrong"))
        .await
        .unwrap_err();

    let subscriber = db.create_subscriber().await.unwrap();
    subscriber.subscribe_to(&"chat").await.unwrap();
    while server.as_blocking().statistics().unwrap().messages_lost == 0 {
        db.publish(&"chat", &"a".repeat(1 << 20)).await.unwrap();
    }
    server.backup(folder.path().join("backup")).await.unwrap();
    get(&server, "/api/db").await;

    let moved = moved(&server).await;
    for sample in [
        r#"conflicts_total{database="notes"}"#,
        r#"logins_total{result="ok"}"#,
        r#"logins_total{result="refused"}"#,
    ] {
        assert_eq!(moved[&format!("bonsaidb_{sample}")], "1", "{sample}");
    }
    let page = include_str!("../../../docs/operations/running.md");
    let documented = page
        .lines()
        .filter_map(|line| line.strip_prefix("| `bonsaidb_")?.split(['`', '{']).next());
    // The cluster's metrics have their own test.
    let documented = documented
        .filter(|name| !name.starts_with("cluster_"))
        .collect::<Vec<_>>();
    assert!(documented.len() >= 20, "{documented:?}");
    for name in documented {
        assert!(
            moved
                .keys()
                .any(|sample| sample.starts_with(&format!("bonsaidb_{name}"))),
            "{name}"
        );
    }
}
