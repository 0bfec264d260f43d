//! Tests of the HTTP routes for users, groups, roles, tokens and permission checks.

use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_http::internal::gateway::{Access, Body, Method, Request, respond};
use bonsaidb_local::AsyncStorage;
use bonsaidb_local::argon2::ParamsBuilder;
use bonsaidb_local::config::{ArgonParams, Builder, StorageConfiguration};
use serde_json::{Value, json};
use tempfile::TempDir;

struct Fixture {
    _folder: TempDir,
    storage: AsyncStorage,
}

async fn send(storage: &AsyncStorage, method: Method, target: &str, body: Value) -> (u16, Value) {
    let mut request = Request::new(method, []);
    target.clone_into(&mut request.target);
    let request = request.with_body(body.to_string());
    let response = respond(storage, Access::default(), request).await;
    let Body::Whole(body) = response.body else {
        panic!("{target} has a complete body");
    };
    let body = serde_json::from_slice(&body).unwrap_or_default();
    (response.status, body)
}

impl Fixture {
    async fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut configuration = StorageConfiguration::new(folder.path());
        // The cheapest hash parameters.
        let mut params = ParamsBuilder::new();
        params.m_cost(8).t_cost(1).p_cost(1);
        configuration.argon.params = ArgonParams::Params(params);
        let configuration = configuration.with_schema::<()>().unwrap();
        let storage = AsyncStorage::open(configuration).await.unwrap();
        Self {
            _folder: folder,
            storage,
        }
    }

    async fn succeeds(&self, method: Method, target: &str, body: Value) -> Value {
        let (status, reply) = send(&self.storage, method, target, body).await;
        assert!(status < 300, "{target}: {status} {reply}");
        reply
    }

    async fn get(&self, target: &str) -> Value {
        self.succeeds(Method::Get, target, Value::Null).await
    }

    async fn fails(&self, method: Method, target: &str, body: Value) -> (u16, String, String) {
        let (status, problem) = send(&self.storage, method, target, body).await;
        let text = |name: &str| problem[name].as_str().unwrap_or_default().to_owned();
        (
            status,
            text("type").replace("urn:bonsaidb:", ""),
            text("detail"),
        )
    }

    /// Has ada, a clerk, in the group `readers`.
    async fn with_ada() -> Self {
        let fixture = Self::new().await;
        let readers = json!({"statements": [
            {"resources": ["bonsaidb.shop"], "actions": ["Database.Document.Get", "Shop.Refund"]},
        ]});
        fixture
            .succeeds(Method::Put, "/groups/readers", readers)
            .await;
        let clerk = json!({"groups": ["readers"]});
        fixture.succeeds(Method::Put, "/roles/clerk", clerk).await;
        let ada = json!({"name": "ada", "password": "secret", "roles": ["clerk"]});
        fixture.succeeds(Method::Post, "/users", ada).await;
        fixture
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn user_updates_are_stored() {
    let fixture = Fixture::with_ada().await;
    let ada = json!({"name": "ada", "groups": [], "roles": ["clerk"], "password": true});
    assert_eq!(fixture.get("/users").await, json!([ada]));

    let moved = json!({"groups": ["readers"], "roles": []});
    fixture.succeeds(Method::Patch, "/users/ada", moved).await;
    let renamed = json!({"name": "ada l."});
    fixture.succeeds(Method::Patch, "/users/ada", renamed).await;
    let ada = json!({"name": "ada l.", "groups": ["readers"], "roles": [], "password": true});
    assert_eq!(fixture.get("/users").await, json!([ada]));

    let other = json!({"name": "ben"});
    fixture
        .succeeds(Method::Post, "/users", other.clone())
        .await;
    let (status, kind, detail) = fixture.fails(Method::Patch, "/users/ada%20l.", other).await;
    assert_eq!((status, &*kind), (409, "unique-key-violation"));
    assert_eq!(detail, "there is a user `ben` already");
    fixture
        .succeeds(Method::Delete, "/users/ben", Value::Null)
        .await;
    fixture
        .succeeds(Method::Delete, "/users/ada%20l.", Value::Null)
        .await;
    assert_eq!(fixture.get("/users").await, json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_404_lists_the_existing_names() {
    let fixture = Fixture::with_ada().await;
    let ben = json!({"name": "ben", "groups": ["writers"]});
    let missing = fixture.fails(Method::Post, "/users", ben).await;
    let detail = "there is no group `writers`: there are `readers`".to_owned();
    assert_eq!(missing, (404, "group-not-found".to_owned(), detail));
    // The failed requests changed nothing.
    assert_eq!(fixture.get("/users").await.as_array().unwrap().len(), 1);

    for (method, target, body, kind) in [
        (Method::Delete, "/users/ben", json!(null), "user-not-found"),
        (
            Method::Patch,
            "/users/ben",
            json!({"password": "a"}),
            "user-not-found",
        ),
        (Method::Patch, "/users/ben", json!({}), "user-not-found"),
        (
            Method::Patch,
            "/users/ada",
            json!({"roles": ["b"]}),
            "role-not-found",
        ),
        (
            Method::Delete,
            "/groups/writers",
            json!(null),
            "group-not-found",
        ),
        (
            Method::Delete,
            "/roles/writers",
            json!(null),
            "role-not-found",
        ),
        (
            Method::Post,
            "/tokens",
            json!({"role": "b"}),
            "role-not-found",
        ),
        (Method::Delete, "/tokens/1", json!(null), "token-not-found"),
        (Method::Delete, "/tokens/a", json!(null), "token-not-found"),
    ] {
        let (status, found, detail) = fixture.fails(method, target, body).await;
        assert_eq!((status, &*found), (404, kind), "{target}: {detail}");
    }

    let wrong = json!({"statements": [{"resources": ["*"], "actions": ["Database.View.Gt"]}]});
    let (status, _, detail) = fixture.fails(Method::Put, "/groups/readers", wrong).await;
    let expected =
        "statements[0].actions: `Database.View.Gt` is not an action: there are Database.View.Query";
    assert!(status == 422 && detail.starts_with(expected), "{detail}");
    let (status, _, detail) = fixture
        .fails(Method::Patch, "/users/ada", json!({"groups": null}))
        .await;
    assert!(status == 422 && detail.starts_with("groups: "), "{detail}");
}

#[tokio::test(flavor = "multi_thread")]
async fn groups_are_listed_as_they_are_put() {
    let fixture = Fixture::new().await;
    let group = json!({"statements": [
        {"resources": ["*"], "actions": "all"},
        {
            "resources": ["bonsaidb.shop", r"bonsaidb.my\.shop"],
            "actions": ["Database.Document", "Shop.Refund"],
        },
    ]});
    fixture
        .succeeds(Method::Put, "/groups/all", group.clone())
        .await;
    let mut listed = fixture.get("/groups").await;
    assert_eq!(listed[0]["name"].take(), "all");
    assert_eq!(listed[0]["statements"], group["statements"]);
    fixture
        .succeeds(Method::Put, "/groups/all", json!({"statements": []}))
        .await;
    assert_eq!(
        fixture.get("/groups").await,
        json!([{"name": "all", "statements": []}])
    );
    fixture
        .succeeds(Method::Delete, "/groups/all", Value::Null)
        .await;
    assert_eq!(fixture.get("/groups").await, json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn tokens_are_for_users_and_roles() {
    let fixture = Fixture::with_ada().await;
    let created = fixture
        .succeeds(Method::Post, "/tokens", json!({"user": "ada"}))
        .await;
    let id = created["id"].as_str().unwrap();
    let text = created["token"].as_str().unwrap();
    assert!(text.starts_with(&format!("bdb_{id}_")), "{text}");
    let listed = fixture.get("/tokens").await;
    assert_eq!(
        (&listed[0]["id"], &listed[0]["user"]),
        (&created["id"], &json!("ada"))
    );
    let time = listed[0]["created"].as_str().unwrap();
    assert!(
        time.len() > 19 && &time[10..11] == "T" && time.ends_with('Z'),
        "{time}"
    );
    assert!(!listed.to_string().contains(text));
    fixture
        .succeeds(Method::Delete, &format!("/tokens/{id}"), Value::Null)
        .await;
    assert_eq!(fixture.get("/tokens").await, json!([]));
    let both = json!({"user": "ada", "role": "clerk"});
    assert_eq!(fixture.fails(Method::Post, "/tokens", both).await.0, 400);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_permission_check_lists_its_grants() {
    let fixture = Fixture::with_ada().await;
    let can = |action: &str| format!("/can?user=ada&action={action}&resource=bonsaidb.shop.orders");
    let readers = fixture.get("/groups").await[0]["statements"][0].clone();
    let why = json!({"group": "readers", "role": "clerk", "statement": readers});
    for action in ["Database.Document.Get", "Shop.Refund"] {
        let expected = json!({"allowed": true, "by": [why]});
        assert_eq!(fixture.get(&can(action)).await, expected);
    }
    let refused = json!({"allowed": false, "by": []});
    assert_eq!(fixture.get(&can("Database.Document.Delete")).await, refused);
    let wrong = fixture
        .fails(Method::Get, &can("Database.Document.Gt"), Value::Null)
        .await;
    assert!(
        wrong.0 == 400 && wrong.2.contains("Database.Document.Get"),
        "{}",
        wrong.2
    );
    let actions = fixture.get("/actions").await;
    let names = actions.as_array().unwrap();
    for name in [
        "Server",
        "Database.Document",
        "Database.Document.Get",
        "Access.Bypass",
        "Decrypt",
    ] {
        assert!(names.contains(&json!(name)), "{name}");
    }
}

/// Setting a password needs no permission to read users.
#[tokio::test(flavor = "multi_thread")]
async fn setting_a_password_needs_only_its_own_permission() {
    let fixture = Fixture::with_ada().await;
    let setting = BonsaiAction::Server(ServerAction::SetPassword);
    let permissions = Permissions::from(Statement::for_any().allowing(&setting));
    let limited = fixture
        .storage
        .with_effective_permissions(permissions)
        .unwrap();
    let mut fields = json!({"password": "other"});
    let change = send(&limited, Method::Patch, "/users/ada", fields.clone());
    assert_eq!(change.await.0, 204);
    fields["groups"] = json!([]);
    assert_eq!(
        send(&limited, Method::Patch, "/users/ada", fields).await.0,
        403
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_oversized_password_is_a_client_error() {
    let fixture = Fixture::new().await;
    let fields = json!({"name": "ben", "password": "p".repeat(4_097)});
    let (status, problem) = send(&fixture.storage, Method::Post, "/users", fields).await;
    assert_eq!(status, 422, "{problem}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_admin_database_cannot_be_deleted() {
    let fixture = Fixture::with_ada().await;
    for (name, expected) in [("_admin", 400), ("_ADMIN", 404)] {
        let target = format!("/db/{name}?confirm={name}");
        let (status, _, detail) = fixture.fails(Method::Delete, &target, Value::Null).await;
        assert_eq!(status, expected, "{detail}");
    }
    assert_eq!(fixture.get("/users").await[0]["name"], "ada");
}
