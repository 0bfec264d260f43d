//! A test of the authorization of every HTTP route, with a client that has no permissions.

use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_http::internal::gateway::{Access, Body, ROUTES, Tasks, respond};
use bonsaidb_local::AsyncStorage;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[index(color)]
struct Note {
    text: String,
    #[serde(default)]
    color: String,
}

/// The public routes: static descriptions, logins, and custom APIs, which do their own authorization.
const PUBLIC: &[&str] = &[
    "/actions",
    "/call/{api}",
    "/login",
    "/login/delete",
    "/login/email",
    "/login/first",
    "/login/forgot",
    "/login/password",
    "/login/reset",
    "/login/ticket",
    "/login/verify",
    "/openapi.json",
    "/sign-up",
];

#[tokio::test(flavor = "multi_thread")]
async fn without_permissions_every_route_is_forbidden() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path().join("storage"));
    let configuration = configuration.with_schema::<Note>().unwrap();
    let storage = AsyncStorage::open(configuration).await.unwrap();
    let notes = storage.create_database::<Note>("notes", false);
    let note = Note {
        text: "Water the tree".to_owned(),
        color: "green".to_owned(),
    };
    note.push_into_async(&notes.await.unwrap()).await.unwrap();
    let backup = folder.path().join("backup");
    storage.backup(backup.clone()).await.unwrap();

    let nothing = storage.with_effective_permissions(Permissions::default());
    let nothing = nothing.unwrap();
    let tasks = Tasks::default();
    let access = Access {
        is_local: true,
        tasks: Some(&tasks),
        ..Access::default()
    };
    for route in ROUTES {
        if PUBLIC.contains(&route.path) {
            continue;
        }
        let mut request = route.example();
        let body = String::from_utf8(request.body).unwrap();
        let backup = backup.to_str().unwrap();
        request.body = body.replace("/backups/notes", backup).into_bytes();
        let response = respond(&nothing, access, request.clone()).await;
        let Body::Whole(body) = response.body else {
            panic!("{request:?} is answered");
        };
        let body = String::from_utf8_lossy(&body);
        assert_eq!(response.status, 403, "{request:?}: {body}");

        // The permission is checked before anything is read.
        request.target += if request.target.contains('?') {
            "&"
        } else {
            "?"
        };
        request.target += "where=((&limit=x&%ff";
        request.body = b"{\xff".to_vec();
        let response = respond(&nothing, access, request.clone()).await;
        assert_eq!(response.status, 403, "{request:?}");
    }
}
