//! Tests of the program's types in the `OpenAPI` description, and in that of a database. `.ci/clients` uses them.

use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::key::time::TimestampAsMilliseconds;
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, DocumentAction, collection_resource_name,
};
use bonsaidb_core::schema::{Collection, Ref, Schema};
use bonsaidb_http::internal::gateway::{Method, Request};
use bonsaidb_local::AsyncStorage;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::json_api::send;

/// It has the name of a built-in schema, and contains itself.
#[derive(Serialize, Deserialize, Collection, JsonSchema)]
#[collection(name = "open problems")]
struct Problem {
    #[references]
    plain: Ref<Plain>,
    cause: Option<Box<Self>>,
    #[serde(default)]
    found: TimestampAsMilliseconds,
}

#[derive(Serialize, Deserialize, Collection, JsonSchema)]
#[collection(name = "sizes")]
#[schemars(rename = "Größe/cm")]
struct Size {
    #[schemars(range(max = 10))]
    secret: u8,
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "plain")]
struct Plain;

#[derive(Schema)]
#[schema(name = "home", collections = [Problem, Size, Plain])]
struct Home;

async fn open() -> (TempDir, AsyncStorage) {
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path()).with_schema::<Home>();
    let storage = AsyncStorage::open(configuration.unwrap()).await.unwrap();
    for name in ["hidden", "home", "other"] {
        storage.create_database::<Home>(name, false).await.unwrap();
    }
    (folder, storage)
}

fn openapi() -> Request {
    Request::new(Method::Get, ["openapi.json"])
}

#[track_caller]
fn assert_self_contained(document: &Value) {
    for rest in document.to_string().split(r##""$ref":"#"##).skip(1) {
        let (pointer, _) = rest.split_once('"').unwrap();
        assert!(
            document.pointer(pointer).is_some_and(Value::is_object),
            "{pointer}"
        );
    }
}

#[tokio::test]
async fn a_type_has_a_schema_for_each_use() {
    let (_folder, storage) = open().await;
    let (_, description) = send(&storage, openapi()).await;
    assert_self_contained(&description);
    let (paths, schemas) = (&description["paths"], &description["components"]["schemas"]);
    assert!(paths["/db/{database}/docs/plain"].is_null());
    let body = &paths["/db/{database}/docs/open%20problems"]["post"]["requestBody"]["content"];
    assert_eq!(
        body["application/json"]["schema"]["$ref"],
        "#/components/schemas/ProblemInput"
    );
    let required = ["Problem2", "ProblemInput", "ProblemPatch", "Gr__e_cm"]
        .map(|name| &schemas[name]["required"]);
    assert_eq!(
        json!(required),
        json!([["plain", "cause", "found"], ["plain"], null, ["secret"]])
    );
    assert!(schemas["Problem"]["properties"]["status"].is_object());
}

#[tokio::test]
async fn a_database_describes_its_types_and_does_not_enforce_them() {
    let (_folder, storage) = open().await;
    let (_, database) = send(&storage, Request::new(Method::Get, ["db", "home"])).await;
    let [problem, plain, size] = [0, 1, 2].map(|at| &database["collections"][at]["schema"]);
    assert_self_contained(problem);
    assert_eq!(
        problem["properties"]["plain"]["x-collection"],
        "private.plain"
    );
    assert_eq!(
        problem["properties"]["found"]["x-time"],
        json!({"unit_nanos": 1_000_000, "epoch_seconds": 1_931_747_507})
    );
    assert!(plain.is_null());
    assert_eq!(size["properties"]["secret"]["maximum"], 10);
    let large =
        Request::new(Method::Post, ["db", "home", "docs", "sizes"]).with_body(r#"{"secret": 11}"#);
    assert_eq!(send(&storage, large).await.0, 201);
}

#[tokio::test]
async fn a_caller_sees_only_the_types_and_operations_that_it_may_use() {
    let (_folder, storage) = open().await;
    let get = BonsaiAction::Database(DatabaseAction::Document(DocumentAction::Get));
    let statement = Statement::for_resource(collection_resource_name(
        "home",
        &Problem::collection_name(),
    ))
    .allowing(&get);
    let reader = storage
        .with_effective_permissions(statement.into())
        .unwrap();

    let (_, description) = send(&reader, openapi().with_query("database", "home")).await;
    let text = description.to_string();
    assert!(text.contains("open problems-get") && !text.contains("Gr__e"));
    assert_eq!(text.matches("open problems-").count(), 1);
    let (_, database) = send(&reader, Request::new(Method::Get, ["db", "home"])).await;
    assert!(database.to_string().contains("cause") && !database.to_string().contains("secret"));

    for (storage, name, status) in [
        (&reader, "other", 403),
        (&reader, "missing", 403),
        (&storage, "hidden", 404),
    ] {
        assert_eq!(
            send(storage, openapi().with_query("database", name))
                .await
                .0,
            status
        );
    }
}
