//! Tests of the `bonsaidb` binary on the storages of programs whose types it lacks.

use bonsaidb::core::admin::AuthenticationToken;
use bonsaidb::core::connection::{Connection, StorageConnection};
use bonsaidb::local::Storage;
use bonsaidb::local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

use crate::command_line::{error, lines, run};

/// The binary can back up a storage without having its types.
#[test]
fn a_storage_of_another_program_is_backed_up() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path();
    let configuration = StorageConfiguration::new(path.join("theirs"));
    let storage = Storage::open(configuration.with_schema::<()>().unwrap()).unwrap();
    storage.create_database::<()>("theirs", false).unwrap();
    storage.close().unwrap();
    assert_eq!(
        lines(path, &["theirs", "backup", "path", "copy"], ""),
        [""; 0]
    );
    assert!(path.join("copy").is_dir());
    let restore = ["restore", "path", "copy"];
    assert!(error(path, &restore, "").contains("the one that has its types"));
}

/// Regression: these commands added `_hosted` and a vault, and the program no longer opened its folder.
#[test]
fn commands_do_not_turn_an_embedded_folder_into_that_of_a_server() {
    let folder = tempfile::tempdir().unwrap();
    let (path, theirs) = (folder.path(), folder.path().join("theirs"));
    let configuration = StorageConfiguration::new(&theirs);
    let storage = Storage::open(configuration.with_schema::<()>().unwrap()).unwrap();
    storage.create_database::<()>("theirs", false).unwrap();
    storage.close().unwrap();
    let before = bonsaidb_testkit::golden::contents(&theirs);
    for command in ["add", "list", "verify"] {
        lines(path, &["theirs", "backup", command, "copy"], "");
    }
    assert!(bonsaidb_testkit::golden::contents(&theirs) == before);

    let restore = ["theirs", "backup", "restore", "copy"];
    assert!(error(path, &restore, "").contains("the one that has its types"));
    lines(path, &["theirs", "admin", "user", "create", "ada"], "");
    assert!(!theirs.join("_hosted").exists());

    // A program without the feature `encryption` leaves no such file.
    std::fs::remove_file(theirs.join("master-keys")).unwrap();
    let refused = run(path, &restore, "");
    assert_eq!(refused.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("use that program"));
    assert!(!theirs.join("master-keys").exists());
}

#[test]
fn the_binary_queries_documents_without_their_types() {
    use bonsaidb::core::key::time::TimestampAsMilliseconds;
    use bonsaidb::core::schema::{Collection, SerializedCollection};

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "people")]
    #[index(name)]
    struct Person {
        name: String,
        joined: TimestampAsMilliseconds,
    }

    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path().join("db.bonsaidb"));
    let storage = Storage::open(configuration.with_schema::<Person>().unwrap()).unwrap();
    let database = storage.create_database::<Person>("theirs", false).unwrap();
    let people = ["Ana", "Ben"].map(|name| Person {
        name: name.to_owned(),
        joined: TimestampAsMilliseconds::now(),
    });
    Person::push_all(people, &database).unwrap();
    storage.close().unwrap();
    let count = |filter| ["list", "people", "--count", "--where", filter];
    assert_eq!(lines(folder.path(), &count("name == 'Ana'"), ""), ["1"]);
    assert_eq!(lines(folder.path(), &count("name == 'Eve'"), ""), ["0"]);
    for filter in ["nmae == 'Ana'", "joined > '2020-01-01'"] {
        let output = run(folder.path(), &count(filter), "");
        assert!(
            output.status.code() == Some(2)
                && String::from_utf8_lossy(&output.stderr).contains("no document has"),
            "{output:?}"
        );
    }
}

#[test]
fn the_binary_exports_documents_and_files_without_their_types() {
    use bonsaidb::files::{BonsaiFiles, FileConfig, FilesSchema};
    use bonsaidb::local::Database;
    use bonsaidb::transfer::import::{Import, SqliteFile};

    let folder = tempfile::tempdir().unwrap();
    let open = |name| {
        Database::open::<FilesSchema>(StorageConfiguration::new(folder.path().join(name))).unwrap()
    };
    let contents = (0..=255).cycle().take(200_000).collect::<Vec<u8>>();
    BonsaiFiles::build("/photos/tree.raw")
        .contents(&contents)
        .create(&open("theirs"))
        .unwrap();
    lines(
        folder.path(),
        &["theirs", "export", "--sqlite", "files.db"],
        "",
    );

    let (file, copy) = (
        SqliteFile::open(folder.path().join("files.db")).unwrap(),
        open("copy"),
    );
    assert!(
        file.import(&Import::new(), &copy)
            .unwrap()
            .left_out
            .is_empty()
    );
    let photo = BonsaiFiles::load("/photos/tree.raw", &copy)
        .unwrap()
        .unwrap();
    assert!(photo.contents().unwrap().into_vec().unwrap() == contents);
}

#[test]
fn a_list_tells_what_it_could_not_know_or_read() {
    use bonsaidb::core::schema::Collection;
    use bonsaidb::core::serialization::to_vec;

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "jobs")]
    struct Job {
        error: u8,
    }

    let folder = tempfile::tempdir().unwrap();
    let path = folder.path();
    let configuration = StorageConfiguration::new(path.join("db.bonsaidb"));
    let storage = Storage::open(configuration.with_schema::<Job>().unwrap()).unwrap();
    let database = storage.create_database::<Job>("theirs", false).unwrap();
    for job in [serde_json::json!({"error": 1}), serde_json::json!({})] {
        database
            .collection::<Job>()
            .push_bytes(to_vec(&job).unwrap())
            .unwrap();
    }
    // The binary has the type of this collection, which has no eager view.
    let admin = storage.admin();
    admin
        .collection::<AuthenticationToken>()
        .insert_bytes(&1, to_vec(&1).unwrap())
        .unwrap();
    storage.close().unwrap();

    let tokens = AuthenticationToken::collection_name().to_string();
    let list = ["list", &tokens, "--database", "_admin", "--skip-unreadable"];
    assert_eq!(lines(path, &list, "").len(), 1);
    for (arguments, status, part) in [
        (&list[..4], 1, "--skip-unreadable"),
        (
            &["list", "jobs", "--where", "error == 1"],
            0,
            "warning: `error` is absent from 1 ",
        ),
    ] {
        let output = run(path, arguments, "");
        assert_eq!(output.status.code(), Some(status), "{output:?}");
        assert!(
            !output.stdout.is_empty() && String::from_utf8_lossy(&output.stderr).contains(part),
            "{output:?}"
        );
    }
}
