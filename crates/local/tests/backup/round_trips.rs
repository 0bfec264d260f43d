//! Tests that a backup restores all data, and of its permissions and progress reports.

use super::*;

#[test]
fn a_restore_recovers_all_data() {
    let folder = tempfile::tempdir().unwrap();
    let backup = folder.path().join("backup");
    // The key-value store does not flush until the storage closes.
    let lazily = configuration(&folder.path().join("one"))
        .key_value_persistence(KeyValuePersistence::lazy([]));
    let storage = Storage::open(lazily).unwrap();
    let work = storage.create_database::<Office>("work", false).unwrap();
    let first = note("first").push_into(&work).unwrap();
    note("second").push_into(&work).unwrap();
    let odd = [
        "",
        ".",
        "..",
        "a/b",
        "$1",
        "Ünï",
        "\0",
        &"long/".repeat(1_000),
    ];
    for (number, id) in (0..).zip(odd) {
        Tag(number).insert_into(id, &work).unwrap();
    }
    work.set_key("unwritten", &"value").execute().unwrap();
    work.with_key_namespace("a")
        .with_key_namespace("b/c")
        .set_numeric_key("count", 7_u64)
        .execute()
        .unwrap();
    let keys = storage.create_database::<()>("keys", false).unwrap();
    keys.set_key("only", &true).execute().unwrap();
    let user = storage.create_user("mira").unwrap();
    let group = PermissionGroup::named("readers")
        .push_into(&storage.admin())
        .unwrap();
    storage
        .add_permission_group_to_user(user, group.header.id)
        .unwrap();
    storage.backup(&backup).unwrap();
    first.delete(&work).unwrap(); // This change is not in the backup.

    let restored = open(&folder.path().join("other"));
    restored.restore(&backup).unwrap();
    drop(restored);
    let restored = open(&folder.path().join("other"));
    let work = restored.database::<Office>("work").unwrap();
    assert_eq!(texts(&work), ["first", "second"]);
    assert_eq!(
        Note::get(&first.header.id, &work)
            .unwrap()
            .unwrap()
            .contents,
        first.contents
    );
    assert_eq!(note("third").push_into(&work).unwrap().header.id, 3);
    for (number, id) in (0..).zip(odd) {
        assert_eq!(
            Tag::get(id, &work).unwrap().unwrap().contents,
            Tag(number),
            "{id}"
        );
    }
    assert_eq!(
        work.get_key("unwritten").into::<String>().unwrap().unwrap(),
        "value"
    );
    let inner = work.with_key_namespace("a");
    let inner = inner.with_key_namespace("b/c");
    assert_eq!(inner.get_key("count").into_u64().unwrap(), Some(7));
    let keys = restored.database::<()>("keys").unwrap();
    assert_eq!(keys.get_key("only").into().unwrap(), Some(true));
    let user = User::load("mira", &restored.admin()).unwrap().unwrap();
    assert_eq!(user.contents.groups, [group.header.id]);
    assert_eq!(restored.list_databases().unwrap().len(), 3);
}

#[test]
fn progress_is_reported() {
    let folder = tempfile::tempdir().unwrap();
    let reports = Arc::<Mutex<Vec<_>>>::default();
    let sink = Arc::clone(&reports);
    let configuration = configuration(&folder.path().join("one"))
        .on_backup_progress(move |progress| sink.lock().unwrap().push(progress.clone()));
    let storage = Storage::open(configuration).unwrap();
    let db = storage.create_database::<Office>("work", false).unwrap();
    fill(&db);
    let backup = MemoryLocation::default();
    storage.backup(&backup).unwrap();
    let options = RestoreOptions::default()
        .only("work")
        .rename("work", "again");
    for database in ["work", "again"] {
        let reports = std::mem::take(&mut *reports.lock().unwrap());
        let about = reports
            .iter()
            .filter(|progress| progress.database == database);
        let counts = about
            .clone()
            .map(|progress| progress.copied)
            .collect::<Vec<_>>();
        assert!(counts.is_sorted() && counts.len() > 2, "{reports:?}");
        assert_eq!(counts.last(), Some(&10));
        assert_eq!(about.filter(|progress| progress.is_complete).count(), 1);
        if database == "work" {
            storage.restore_with(&backup, &options).unwrap();
        }
    }
}

#[test]
fn backup_and_restore_need_permissions() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    note("secret").push_into(&db).unwrap();
    let backup = MemoryLocation::default();
    let limited = storage
        .with_effective_permissions(Permissions::default())
        .unwrap();
    let error = limited.backup(&backup).unwrap_err();
    assert!(
        matches!(error, Error::Core(CoreError::PermissionDenied(_))),
        "{error}"
    );
    assert!(backup.objects.lock().unwrap().is_empty());
    storage.backup(&backup).unwrap();
    storage.delete_database("work").unwrap();
    let error = limited.restore(&backup).unwrap_err();
    assert!(
        matches!(error, Error::Core(CoreError::PermissionDenied(_))),
        "{error}"
    );
    let unlimited = storage
        .with_effective_permissions(Permissions::allow_all())
        .unwrap();
    unlimited
        .restore_with(&backup, &RestoreOptions::default().only("work"))
        .unwrap();
    assert_eq!(
        texts(&storage.database::<Office>("work").unwrap()),
        ["secret"]
    );
}

#[test]
fn empty_databases_are_restored_and_deleted_ones_are_not() {
    let folder = tempfile::tempdir().unwrap();
    let backup = MemoryLocation::default();
    let storage = open(&folder.path().join("one"));
    storage.backup(&backup).unwrap();
    open(&folder.path().join("none")).restore(&backup).unwrap();

    storage.create_database::<Office>("empty", false).unwrap();
    for name in ["before", "first", "second"] {
        let db = storage.create_database::<Office>(name, false).unwrap();
        note(name).push_into(&db).unwrap();
        Tag(1).insert_into(name, &db).unwrap();
    }
    storage.backup(&backup).unwrap();
    storage.delete_database("before").unwrap();
    fill(&storage.database::<Office>("first").unwrap());
    let object = object_with(&storage, "NOTE-1-BEGINS");
    // One is deleted while it is copied, the other one before its turn.
    let handle = storage.clone();
    backup.set_hook(move |name| {
        if name == object {
            handle.delete_database("first").unwrap();
            handle.delete_database("second").unwrap();
        }
        Ok(())
    });
    storage.backup(&backup).unwrap();
    backup.clear_hook();
    let other = open(&folder.path().join("other"));
    other.restore(&backup).unwrap();
    let mut names = other.list_databases().unwrap();
    names.retain(|database| database.name != "_admin");
    assert_eq!(names.len(), 1, "{names:?}");
    assert_eq!(texts(&other.database::<Office>("empty").unwrap()).len(), 0);
}

#[cfg(feature = "encryption")]
#[test]
fn backups_are_plaintext_and_restores_follow_the_configuration() {
    use bonsaidb_core::document::KeyId;

    let folder = tempfile::tempdir().unwrap();
    let backup = folder.path().join("backup");
    let open = |name: &str| {
        let configuration = configuration(&folder.path().join(name));
        let configuration = configuration.default_encryption_key(KeyId::Master);
        #[cfg(feature = "compression")]
        let configuration =
            configuration.default_compression(bonsaidb_local::config::Compression::Lz4);
        Storage::open(configuration).unwrap()
    };
    let storage = open("one");
    let db = storage.create_database::<Office>("work", false).unwrap();
    let secret = note(&"a secret, ".repeat(100)).push_into(&db).unwrap();
    db.set_key("key", &"a secret, ".repeat(100))
        .execute()
        .unwrap();
    storage.backup(&backup).unwrap();
    // It needs no vault, and its restore is not encrypted unless the configuration says so.
    assert_eq!(restored_texts(&backup), [&*secret.contents.text]);
    let plain = self::open(&folder.path().join("plain"));
    plain.restore(&backup).unwrap();
    plain.close().unwrap();
    let stored = std::fs::read(folder.path().join("plain/work/data.btree")).unwrap();
    assert!(!stored.starts_with(b"BonsaiEn"));

    let other = open("other");
    other.restore(&backup).unwrap();
    let db = other.database::<Office>("work").unwrap();
    assert_eq!(texts(&db), [&*secret.contents.text]);
    drop(db);
    other.close().unwrap();
    let stored = std::fs::read(folder.path().join("other/work/data.btree")).unwrap();
    assert!(!stored.windows(8).any(|bytes| bytes == b"a secret"));
}

#[cfg(feature = "async")]
#[tokio::test(flavor = "multi_thread")]
async fn the_async_api_backs_up_and_restores() {
    use bonsaidb_core::connection::AsyncStorageConnection;
    use bonsaidb_local::AsyncStorage;

    let folder = tempfile::tempdir().unwrap();
    let open = |name: &str| AsyncStorage::open(configuration(&folder.path().join(name)));
    let storage = open("one").await.unwrap();
    let db = storage
        .create_database::<Office>("work", false)
        .await
        .unwrap();
    let stored = note("text").push_into_async(&db).await.unwrap();
    let backup = MemoryLocation::default();
    storage.backup(backup.clone()).await.unwrap();
    let options = RestoreOptions::default()
        .only("work")
        .rename("work", "again");
    storage.restore_with(backup.clone(), options).await.unwrap();
    let again = storage.database::<Office>("again").await.unwrap();
    let found = Note::get_async(&stored.header.id, &again).await.unwrap();
    assert_eq!(found.unwrap().contents, stored.contents);
    let other = open("other").await.unwrap();
    other.restore(backup).await.unwrap();
    let db = other.database::<Office>("work").await.unwrap();
    assert_eq!(Note::all_async(&db).count().await.unwrap(), 1);
}

/// An eager view rejects writes of such documents, but not their restore.
#[test]
fn documents_that_an_eager_view_cannot_read_are_restored() {
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes")]
    struct Plain {
        number: u64,
    }

    #[derive(Debug, Schema)]
    #[schema(name = "office", collections = [Plain, Tag])]
    struct FormerOffice;

    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("one");
    let former = StorageConfiguration::new(&path).with_schema::<FormerOffice>();
    let storage = Storage::open(former.unwrap()).unwrap();
    let db = storage
        .create_database::<FormerOffice>("work", false)
        .unwrap();
    Plain { number: 1 }.push_into(&db).unwrap();
    drop(db);
    storage.close().unwrap();
    let storage = open(&path);
    let backup = MemoryLocation::default();
    storage.backup(&backup).unwrap();
    let restored = open(&folder.path().join("other"));
    restored.restore(&backup).unwrap();
    let db = restored.database::<Office>("work").unwrap();
    assert_eq!(Note::all(&db).count().unwrap(), 1);
    Note::by_text(&db).count().unwrap_err();
    note("text").overwrite_into(&1, &db).unwrap();
    note("text").push_into(&db).unwrap_err(); // The unique constraint still holds.
}
