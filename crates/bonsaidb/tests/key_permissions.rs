//! Tests of the permissions `Encrypt` and `Decrypt`: each path to a collection with a key, with none, one and both.

use std::fmt::Display;
use std::path::Path;

use bonsaidb::client::AsyncClient;
use bonsaidb::core::Error;
use bonsaidb::core::admin::User;
use bonsaidb::core::connection::IdentityReference;
use bonsaidb::core::document::KeyId;
use bonsaidb::core::internal::request::change::ChangeRequest;
use bonsaidb::core::internal::request::{Request, Service};
use bonsaidb::core::permissions::bonsai::{
    encryption_key_resource_name, parse_action_name, parse_resource_name,
};
use bonsaidb::core::permissions::{Permissions, Statement};
use bonsaidb::core::transaction::Transaction;
use bonsaidb::files::{Attached, Attachments};
use bonsaidb::http::internal::gateway::{self, Access, Body, Method};
use bonsaidb::local::IncrementalBackups;
use bonsaidb::maintenance::inspect::Inspection;
use bonsaidb::prelude::*;
use bonsaidb::server::{Server, ServerConfiguration};
use bonsaidb::transfer::export::{Export, TextFormat};
use serde::{Deserialize, Serialize};

use crate::local_blocking::cluster::{Cluster, Role};

#[derive(Debug, Schema)]
#[schema(
    name = "whole",
    collections = [Secret, Label, Folder, Remark],
    include = [Attachments<Secret>]
)]
struct Whole;

/// Shards have no foreign keys.
#[derive(Debug, Schema)]
#[schema(name = "sharded", collections = [Secret, Label])]
struct Sharded;

#[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "secrets", encryption_key = Some(KeyId::Master))]
#[index(level)]
#[search(text)]
struct Secret {
    level: u32,
    text: String,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "labels")]
struct Label {
    #[references(unchecked)]
    secret: Ref<Secret>,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "folders")]
struct Folder {
    #[references(on_delete = cascade)]
    label: Ref<Label>,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "remarks", encryption_key = Some(KeyId::Master))]
struct Remark {
    #[references(on_delete = clear)]
    folder: Option<Ref<Folder>>,
}

type Actions = &'static [&'static str];
const NONE: Actions = &[];
const READ: Actions = &["Decrypt"];
const WRITE: Actions = &["Encrypt"];
const BOTH: Actions = &["Decrypt", "Encrypt"];

fn allow(resource: &str, actions: Actions) -> Statement {
    let statement = Statement::for_resource(parse_resource_name(resource).unwrap());
    actions.iter().fold(statement, |statement, name| {
        statement.allowing(&parse_action_name(name).unwrap())
    })
}

/// Returns all other permissions, and these on the master key.
fn permissions(granted: Actions) -> Permissions {
    Permissions::from(vec![
        allow("*", &["Server", "Database", "Access"]),
        allow("bonsaidb._admin", &["Database"]),
        allow("bonsaidb.vault.key.other", BOTH),
        allow("bonsaidb.vault.key._master", granted),
    ])
}

fn limited(storage: &Storage, granted: Actions) -> Storage {
    storage
        .with_effective_permissions(permissions(granted))
        .unwrap()
}

/// Asserts that an operation needs exactly these actions.
#[track_caller]
fn needs<T, E: Display>(needed: Actions, operation: impl Fn(Actions) -> Result<T, E>) {
    for granted in [NONE, READ, WRITE, BOTH] {
        let mut missing = needed.iter().filter(|action| !granted.contains(action));
        match operation(granted).map_err(|error| error.to_string()) {
            Ok(_) => assert_eq!(missing.next(), None, "allowed with {granted:?}"),
            Err(text) => assert!(
                missing.any(|action| text.contains(action)),
                "with {granted:?}: {text}"
            ),
        }
    }
}

fn configuration(path: impl AsRef<Path>) -> StorageConfiguration {
    StorageConfiguration::new(path)
        .with_schema::<Whole>()
        .unwrap()
        .with_schema::<Sharded>()
        .unwrap()
}

fn fill(db: &Database) {
    Secret::default().insert_into(&1, db).unwrap();
    Label {
        secret: Ref::new(1),
    }
    .insert_into(&1, db)
    .unwrap();
}

fn filled(configuration: StorageConfiguration) -> Storage {
    let storage = Storage::open(configuration).unwrap();
    fill(&storage.create_database::<Whole>("db", false).unwrap());
    storage
}

fn check_requests(owner: &Database) {
    let db = |granted| {
        owner
            .with_effective_permissions(permissions(granted))
            .unwrap()
    };
    needs(NONE, |may| Label::get(&1, &db(may)));
    needs(NONE, |may| {
        Label {
            secret: Ref::new(1),
        }
        .push_into(&db(may))
    });
    needs(NONE, |may| db(may).compact_collection::<Secret>());

    needs(READ, |may| Secret::get(&1, &db(may)));
    needs(READ, |may| Secret::get_multiple(&[1, 2], &db(may)));
    needs(READ, |may| Secret::all(&db(may)).query());
    needs(READ, |may| Secret::all(&db(may)).headers());
    needs(READ, |may| Secret::all(&db(may)).count());
    needs(READ, |may| {
        Secret::find(&db(may)).filter(|s| s.level.eq(0)).documents()
    });
    needs(READ, |may| Secret::find(&db(may)).count());
    needs(READ, |may| Secret::find(&db(may)).explain());
    needs(READ, |may| Secret::find(&db(may)).watch().next().unwrap());
    needs(READ, |may| Secret::by_level(&db(may)).query());
    needs(READ, |may| Secret::by_level(&db(may)).count());
    needs(READ, |may| Secret::search(&db(may), "word").hits());
    needs(READ, |may| {
        Label::find(&db(may)).include(|l| l.secret).documents()
    });
    needs(READ, |may| {
        Export::of_collections(&db(may), &[Secret::collection_name()])?
            .write_stream(TextFormat::Csv, Vec::new())
    });

    let stored = || Secret::default().push_into(owner).unwrap();
    needs(WRITE, |may| Secret::default().push_into(&db(may)));
    needs(WRITE, |may| Secret::default().overwrite_into(&1, &db(may)));
    needs(WRITE, |may| stored().update(&db(may)));
    needs(WRITE, |may| stored().delete(&db(may)));
    needs(BOTH, |may| {
        Secret::update_fields(&1, &db(may), |s| s.level.increment(1))
    });
    assert_eq!(Secret::get(&1, owner).unwrap().unwrap().contents.level, 1);
}

fn check_unsharded_requests(owner: &Database) {
    let db = |granted| {
        owner
            .with_effective_permissions(permissions(granted))
            .unwrap()
    };
    needs(BOTH, |may| {
        Secret::find(&db(may)).update(|s| s.level.increment(1))
    });
    needs(BOTH, |may| {
        Secret::find(&db(may)).filter(|s| s.level.eq(9)).delete()
    });
    needs(BOTH, |may| {
        Secret::by_level(&db(may)).with_key(&9).delete_docs()
    });
    needs(BOTH, |may| {
        db(may).transact(|tx| Secret::find(tx).update(|s| s.level.increment(1)))
    });
    needs(READ, |may| {
        db(may).transact(|tx| Secret::get(&1, tx).map(drop))
    });
    // It cascades to folders, which clears remarks.
    needs(WRITE, |may| Label::find(&db(may)).delete());

    let feed = |collection| Request::from(ChangeRequest::transactions(0, collection));
    needs(NONE, |may| {
        db(may).call(feed(Some(Label::collection_name())))
    });
    needs(READ, |may| {
        db(may).call(feed(Some(Secret::collection_name())))
    });
    needs(READ, |may| db(may).call(feed(None)));
    needs(READ, |may| db(may).list_executed_transactions(None, None));

    let files = Attached::to::<Secret>(&1, owner).unwrap();
    needs(BOTH, |may| {
        files
            .upload("a", "text/plain", &db(may))?
            .write(b"a", &db(may))?
            .finish(&db(may))
    });
    let file = files.list(owner).unwrap().remove(0);
    needs(READ, |may| files.list(&db(may)));
    needs(READ, |may| files.read(&file, 0, &db(may)));
    needs(WRITE, |may| files.delete(&file, &db(may)));
}

#[test]
fn requests_need_the_key() {
    let db = filled(configuration("").memory_only())
        .database::<Whole>("db")
        .unwrap();
    check_requests(&db);
    check_unsharded_requests(&db);
}

#[test]
fn sharded_requests_need_the_key() {
    let storage = Storage::open(configuration("").memory_only()).unwrap();
    let db = storage
        .create_sharded_database::<Sharded>("db", 2, false)
        .unwrap();
    fill(&db);
    check_requests(&db);
}

#[test]
fn forwarded_requests_need_the_key() {
    let (folder, cluster) = (tempfile::tempdir().unwrap(), Cluster::new(Role::Elsewhere));
    let storage = cluster
        .empty_storage(|name| Storage::open(configuration(folder.path().join(name))).unwrap());
    let db = storage.create_database::<Whole>("db", false).unwrap();
    fill(&db);
    check_requests(&db);
    check_unsharded_requests(&db);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_may_only_encrypt_reads_nothing_back() {
    let folder = tempfile::tempdir().unwrap();
    let configuration =
        ServerConfiguration::new(folder.path()).default_permissions(permissions(WRITE));
    let server = Server::open(configuration.with_schema::<Secret>().unwrap())
        .await
        .unwrap();
    let client =
        AsyncClient::new(crate::any_server::listen(&server).await.parse().unwrap()).unwrap();
    let db = client.create_database::<Secret>("db", false).await.unwrap();
    let stored = Secret::default().insert_into_async(&1, &db).await.unwrap();
    let Err(Error::PermissionDenied(denied)) = Secret::get_async(&1, &db).await else {
        panic!("not denied");
    };
    assert_eq!(
        denied.resource,
        encryption_key_resource_name(&KeyId::Master)
    );
    let conflict = Secret::default()
        .insert_into_async(&1, &db)
        .await
        .unwrap_err()
        .error;
    assert!(matches!(
        conflict,
        Error::DocumentConflict(_, header) if header.revision != stored.header.revision
    ));
}

#[tokio::main(flavor = "current_thread")]
async fn respond(storage: Storage, method: Method, path: &str, body: &str) -> Result<(), String> {
    let mut request = gateway::Request::new(method, ["db", "db"]).with_body(body);
    request.target += path;
    let response = gateway::respond(&storage.into_async(), Access::default(), request).await;
    match (response.status, response.body) {
        (200..300, _) => Ok(()),
        (403, Body::Whole(problem)) => Err(String::from_utf8(problem).unwrap()),
        (status, _) => panic!("{path}: {status}"),
    }
}

#[test]
fn http_routes_need_the_key() {
    let storage = filled(configuration("").memory_only());
    for (needed, method, path, body) in [
        (NONE, Method::Get, "", ""),
        (NONE, Method::Get, "/docs/labels", ""),
        (NONE, Method::Get, "/events?changes=labels&after=0", ""),
        (READ, Method::Get, "/docs/secrets", ""),
        (READ, Method::Get, "/docs/secrets/1", ""),
        (READ, Method::Get, "/docs/secrets?where=level%3E0", ""),
        (READ, Method::Get, "/docs/secrets?search=word", ""),
        (READ, Method::Get, "/docs/remarks?include=folder", ""),
        (READ, Method::Get, "/views/secrets/by-level", ""),
        (READ, Method::Get, "/events?changes=secrets", ""),
        (READ, Method::Get, "/export", ""),
        (
            WRITE,
            Method::Post,
            "/docs/secrets",
            r#"{"level": 1, "text": ""}"#,
        ),
        (BOTH, Method::Patch, "/docs/secrets/1", r#"{"level": 2}"#),
        (BOTH, Method::Put, "/docs/secrets/1/files/a", "a"),
        (READ, Method::Get, "/docs/secrets/1/files", ""),
        (READ, Method::Get, "/docs/secrets/1/files/a", ""),
        (BOTH, Method::Delete, "/docs/secrets/1/files/a", ""),
    ] {
        println!("{method:?} {path}");
        needs(needed, |may| {
            respond(limited(&storage, may), method, path, body)
        });
    }
}

#[test]
fn backups_and_restores_need_the_key() {
    let folder = tempfile::tempdir().unwrap();
    let (full, incremental) = (
        folder.path().join("full"),
        folder.path().join("incremental"),
    );
    let storage = filled(configuration("").memory_only());
    needs(READ, |may| limited(&storage, may).backup(&full));
    needs(READ, |may| {
        IncrementalBackups::new(&limited(&storage, may), incremental.clone()).add()
    });
    let empty = |may| {
        limited(
            &Storage::open(configuration("").memory_only()).unwrap(),
            may,
        )
    };
    needs(WRITE, |may| empty(may).restore(&full));
    needs(WRITE, |may| {
        IncrementalBackups::new(&empty(may), incremental.clone()).restore()
    });
}

#[test]
fn a_program_without_the_type_checks_the_key() {
    #[derive(Debug, Schema)]
    #[schema(name = "whole", collections = [Label])]
    struct Older;

    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("data");
    let check_inspection = |storage: &Storage| {
        for (needed, name) in [
            (READ, Secret::collection_name()),
            (NONE, Label::collection_name()),
        ] {
            let all = std::ops::Bound::Unbounded;
            needs(needed, |may| {
                Inspection::new(&limited(storage, may), "db")?.documents(&name, all, 1)
            });
        }
        let view = "private.secrets.by-level".parse().unwrap();
        needs(READ, |may| {
            Inspection::new(&limited(storage, may), "db")?.mappings(
                &view,
                std::ops::Bound::Unbounded,
                1,
            )
        });
    };
    check_inspection(&filled(configuration(&path)));

    let untyped = Storage::open(StorageConfiguration::new(&path).read_only()).unwrap();
    check_inspection(&untyped);
    needs(READ, |may| {
        respond(limited(&untyped, may), Method::Get, "/docs/secrets/1", "")
    });
    needs(NONE, |may| {
        respond(limited(&untyped, may), Method::Get, "/docs/labels/1", "")
    });
    drop(untyped);

    let older = Storage::open(
        StorageConfiguration::new(&path)
            .with_schema::<Older>()
            .unwrap(),
    )
    .unwrap();
    needs(READ, |may| {
        limited(&older, may).backup(&folder.path().join("backup"))
    });
}

#[test]
fn access_rules_grant_the_key_except_to_operators() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "diary", encryption_key = Some(KeyId::Master))]
    #[access(scope = user, read = owner, write = owner)]
    struct Entry {
        user: u64,
    }

    let users = Permissions::from(allow("bonsaidb.db", &["Database"]));
    let configuration = configuration("")
        .memory_only()
        .authenticated_permissions(users);
    let storage = Storage::open(configuration.with_schema::<Entry>().unwrap()).unwrap();
    let owner = storage.create_database::<Entry>("db", false).unwrap();
    let user = storage.create_user("ada").unwrap();
    let session = storage
        .assume_identity(IdentityReference::user(user).unwrap())
        .unwrap();
    let db = session.database::<Entry>("db").unwrap();
    Entry { user: user + 1 }.push_into(&owner).unwrap();
    assert!(Entry { user: user + 1 }.push_into(&db).is_err());
    Entry { user }.push_into(&db).unwrap();
    assert_eq!(Entry::all(&db).query().unwrap().len(), 1);

    let operator = |granted| {
        owner
            .with_effective_permissions(permissions(granted))
            .unwrap()
    };
    needs(READ, |may| Entry::all(&operator(may)).query());
    needs(WRITE, |may| Entry { user }.push_into(&operator(may)));
    needs(READ, |may| {
        respond(limited(&storage, may), Method::Get, "/docs/diary", "")
    });
    needs(READ, |may| {
        respond(limited(&storage, may), Method::Get, "/docs/diary/1", "")
    });
}

#[test]
fn the_feed_of_another_collection_omits_hidden_changes() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "drafts")]
    #[access(scope = user, read = owner)]
    struct Draft {
        user: u64,
    }

    #[derive(Debug, Schema)]
    #[schema(name = "mixed", collections = [Secret, Draft, Label])]
    struct Mixed;

    let owner = Database::open::<Mixed>(configuration("").memory_only()).unwrap();
    let mut transaction = Transaction::new();
    Secret::default()
        .push_in_transaction(&mut transaction)
        .unwrap();
    Draft { user: 1 }
        .push_in_transaction(&mut transaction)
        .unwrap();
    Label {
        secret: Ref::new(1),
    }
    .push_in_transaction(&mut transaction)
    .unwrap();
    transaction.apply(&owner).unwrap();
    let seen = |actions| {
        let db = owner
            .with_effective_permissions(allow("*", actions).into())
            .unwrap();
        let executed = db.changes_after(0).of::<Label>().next().unwrap().unwrap();
        let changes = executed.changes.documents().unwrap().iter();
        changes
            .map(|(collection, _)| collection.name.to_string())
            .collect::<Vec<_>>()
    };
    assert_eq!(seen(&["Database"]), ["labels"]);
    assert_eq!(seen(&["Database", "Decrypt"]), ["secrets", "labels"]);
    assert_eq!(seen(&["Database", "Access"]), ["drafts", "labels"]);
}

#[test]
fn the_default_key_and_built_in_collections_need_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let storage = limited(
        &filled(configuration(&folder).default_encryption_key(KeyId::Master)),
        NONE,
    );
    let db = storage.database::<Whole>("db").unwrap();
    Label::get(&1, &db).unwrap().unwrap().update(&db).unwrap();
    let (id, admin) = (storage.create_user("ada").unwrap(), storage.admin());
    User::get(&id, &admin)
        .unwrap()
        .unwrap()
        .update(&admin)
        .unwrap();
}

#[test]
fn using_the_key_does_not_allow_rotating_it() {
    let folder = tempfile::tempdir().unwrap();
    let storage = Storage::open(configuration(&folder)).unwrap();
    let user = storage
        .with_effective_permissions(allow("*", BOTH).into())
        .unwrap();
    assert!(matches!(
        user.change_master_key().map_err(Error::from),
        Err(Error::PermissionDenied(_))
    ));
    needs(BOTH, |may| limited(&storage, may).change_master_key());
}

#[test]
fn an_option_turns_the_check_off() {
    let folder = tempfile::tempdir().unwrap();
    let storage = limited(
        &filled(configuration("").memory_only().check_key_permissions(false)),
        NONE,
    );
    let db = storage.database::<Whole>("db").unwrap();
    Secret::get(&1, &db).unwrap().unwrap().update(&db).unwrap();
    storage.backup(&folder.path().to_owned()).unwrap();
}
