//! Tests of the HTTP routes that start and monitor background maintenance tasks.

use std::time::Duration;

use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_http::internal::gateway::{Access, Body, Method, Request, Tasks, respond};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{AsyncStorage, IncrementalBackups};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tempfile::TempDir;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note(u32);

struct Fixture {
    folder: TempDir,
    storage: AsyncStorage,
    tasks: Tasks,
}

impl Fixture {
    async fn new(notes: u32) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let configuration = StorageConfiguration::new(folder.path().join("storage"));
        let configuration = configuration.with_schema::<Note>().unwrap();
        let storage = AsyncStorage::open(configuration).await.unwrap();
        let home = storage
            .create_database::<Note>("home", false)
            .await
            .unwrap();
        Note::push_all_async((0..notes).map(Note), &home)
            .await
            .unwrap();
        let tasks = Tasks::default();
        Self {
            folder,
            storage,
            tasks,
        }
    }

    async fn send(&self, method: Method, target: &str, body: Value) -> (u16, Value) {
        let mut request = Request::new(method, []);
        target.clone_into(&mut request.target);
        let access = Access {
            is_local: true,
            tasks: Some(&self.tasks),
            ..Access::default()
        };
        let response = respond(&self.storage, access, request.with_body(body.to_string())).await;
        let Body::Whole(body) = response.body else {
            panic!("{target} has a complete body");
        };
        (
            response.status,
            serde_json::from_slice(&body).unwrap_or_default(),
        )
    }

    /// Starts a task, and returns its result.
    async fn run(&self, order: Value) -> Value {
        let (status, started) = self.send(Method::Post, "/tasks", order).await;
        assert_eq!(status, 202, "{started}");
        self.wait_for_end(&started["id"]).await
    }

    async fn wait_for_end(&self, id: &Value) -> Value {
        loop {
            let (_, tasks) = self.send(Method::Get, "/tasks", Value::Null).await;
            let mut tasks = tasks.as_array().unwrap().iter();
            let task = tasks.find(|task| task["id"] == *id).unwrap();
            if task["state"] != "running" {
                return task.clone();
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn compaction_and_verification_run_in_the_background() {
    let fixture = Fixture::new(10).await;
    for order in [
        json!({"name": "compact"}),
        json!({"name": "compact", "database": "home"}),
        json!({"name": "verify", "database": "home"}),
    ] {
        let task = fixture.run(order.clone()).await;
        let found = (&task["name"], &task["state"], &task["progress"]);
        assert_eq!(
            found,
            (&order["name"], &json!("done"), &json!(1.0)),
            "{task}"
        );
    }
    let verified = fixture.run(json!({"name": "verify"})).await;
    assert_eq!(verified["problems"], json!([]));

    for (order, status) in [
        (json!({"name": "verify", "database": "elsewhere"}), 404),
        (json!({"name": "verify", "path": "a"}), 400),
        (json!({"name": "backup"}), 400),
        (json!({"name": "dance"}), 422),
        (json!({"name": "compact", "database": null}), 422),
    ] {
        assert_eq!(fixture.send(Method::Post, "/tasks", order).await.0, status);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_goes_to_its_path_or_to_the_scheduled_ones() {
    let fixture = Fixture::new(10).await;
    let path = fixture.folder.path().join("copy");
    let copied = fixture.run(json!({"name": "backup", "path": path})).await;
    assert!(copied["state"] == "done" && path.exists(), "{copied}");

    let incremental = fixture.folder.path().join("series");
    fixture.tasks.set_backup_location(incremental.clone());
    assert_eq!(
        fixture.run(json!({"name": "backup"})).await["state"],
        "done"
    );
    let incremental = IncrementalBackups::new(fixture.storage.as_blocking(), incremental);
    assert_eq!(incremental.list().unwrap().len(), 1);
    // A backup into the storage's own folder is rejected.
    let path = fixture.folder.path().join("storage");
    let failed = fixture.run(json!({"name": "backup", "path": path})).await;
    assert_eq!(failed["state"], "failed");
    assert!(
        failed["detail"]
            .as_str()
            .unwrap()
            .contains("name another one")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn tasks_are_cancelled_and_removed() {
    let fixture = Fixture::new(20_000).await;
    let path = fixture.folder.path().join("copy");
    let order = json!({"name": "backup", "path": path});
    let list = async || fixture.send(Method::Get, "/tasks", Value::Null).await.1;
    // On a busy machine, a backup may be complete before its cancellation arrives.
    for _ in 0..20 {
        let (_, started) = fixture.send(Method::Post, "/tasks", order.clone()).await;
        let target = format!("/tasks/{}", started["id"].as_str().unwrap());
        let delete = async || fixture.send(Method::Delete, &target, Value::Null).await.0;
        assert_eq!(delete().await, 204);
        if list().await == json!([]) {
            continue;
        }
        let ended = fixture.wait_for_end(&started["id"]).await;
        assert_eq!(delete().await, 204);
        assert_eq!(list().await, json!([]));
        assert_eq!(delete().await, 404);
        if ended["state"] != "done" {
            return assert_eq!(ended["state"], "cancelled");
        }
    }
    panic!("no backup was cancelled");
}
