//! Tests of the `bonsaidb` binary.

#[cfg(feature = "cluster")]
mod cluster;
mod custom_commands;

use std::io::Write;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use bonsaidb::core::admin::AuthenticationToken;
use bonsaidb::core::api::Api;
use bonsaidb::core::async_trait::async_trait;
use bonsaidb::core::connection::{AsyncStorageConnection, Connection, StorageConnection};
use bonsaidb::core::permissions::Permissions;
use bonsaidb::http::HttpExt;
use bonsaidb::local::config::Builder;
use bonsaidb::server::api::{Handler, HandlerResult, HandlerSession};
use bonsaidb::server::{NoBackend, Server, ServerConfiguration};
use serde::{Deserialize, Serialize};

use crate::any_server::listen;

/// Runs the binary in a folder, with some input.
pub fn run(folder: &Path, arguments: &[&str], input: &str) -> Output {
    let mut process = Command::new(env!("CARGO_BIN_EXE_bonsaidb"))
        .args(arguments)
        .current_dir(folder)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdin = process.stdin.take().unwrap();
    let _ = stdin.write_all(input.as_bytes()); // It may have ended already.
    drop(stdin);
    process.wait_with_output().unwrap()
}

/// Returns what it prints, in lines.
pub fn lines(folder: &Path, arguments: &[&str], input: &str) -> Vec<String> {
    let output = run(folder, arguments, input);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{arguments:?}: {errors}");
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines().map(str::to_owned).collect()
}

/// Returns the error, which has one line.
pub fn error(folder: &Path, arguments: &[&str], input: &str) -> String {
    let output = run(folder, arguments, input);
    // 3 means not found, and 4 a conflict.
    assert!(
        matches!(output.status.code(), Some(1 | 3 | 4)),
        "{arguments:?}"
    );
    assert!(output.stdout.is_empty());
    let text = String::from_utf8(output.stderr).unwrap();
    assert_eq!(text.lines().count(), 1, "{text}");
    text.trim_end().to_owned()
}

#[test]
fn users_are_managed_and_backed_up() {
    let (folder, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (folder, other) = (folder.path(), other.path());
    let create = ["admin", "user", "create", "ada", "--password"];
    assert_eq!(
        lines(folder, &create, "secret\n"),
        ["created user `ada` with the password; its id is 1"]
    );
    assert_eq!(
        lines(folder, &["admin", "user", "create", "ben"], ""),
        ["created user `ben`; its id is 2"]
    );
    assert_eq!(
        lines(folder, &["admin", "user", "set-password", "ben"], "other\n"),
        ["user `ben` has a new password"]
    );
    // Without a password nothing is done.
    let create = ["admin", "user", "create", "cleo", "--password"];
    assert_eq!(
        error(folder, &create, ""),
        "error: password: no password was entered"
    );
    let add = ["admin", "user", "add-role", "ada", "unknown"];
    assert_eq!(error(folder, &add, ""), "error: there is no role `unknown`");

    let backup = folder.join("backup");
    let backup = backup.to_str().unwrap();
    assert_eq!(lines(folder, &["backup", "path", backup], ""), [""; 0]);
    assert_eq!(lines(other, &["restore", "path", backup], ""), [""; 0]);
    let create = ["admin", "user", "create", "ada"];
    assert!(error(other, &create, "").contains("ada"));
}

#[test]
fn a_folder_is_searched_without_its_types() {
    use bonsaidb::core::schema::{Collection, SerializedCollection};
    use bonsaidb::local::Database;
    use bonsaidb::local::config::StorageConfiguration;

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "memos")]
    #[search(text, language = english, within = team)]
    struct Memo {
        team: u8,
        #[serde(rename = "Text")]
        text: String,
    }

    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path().join("db.bonsaidb"));
    let db = Database::open::<Memo>(configuration).unwrap();
    for (team, text) in [(1, "Watered trees"), (2, "A tree"), (1, "A saw")] {
        let text = text.to_owned();
        Memo { team, text }.push_into(&db).unwrap();
    }
    drop(db);
    let search = |rest: &[&str]| {
        lines(
            folder.path(),
            &[&["search", "memos", "tree"], rest].concat(),
            "",
        )
    };
    assert_eq!(search(&["--count"]), ["2"]);
    let found = search(&["--where", "team == 1", "--table"]);
    assert!(
        found.len() == 2 && found[1].ends_with(": Watered [trees]"),
        "{found:?}"
    );
}

#[test]
fn schemas_are_listed() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    lines(folder, &["admin", "user", "create", "ada"], "");
    let schemas = lines(folder, &["schema"], "");
    assert!(
        schemas.is_sorted()
            && schemas
                .iter()
                .any(|name| name == "khonsulabs.bonsaidb-admin")
    );
    let collections = lines(folder, &["schema", "khonsulabs.bonsaidb-admin"], "");
    assert!(
        collections.iter().any(|name| name == "khonsulabs.user"),
        "{collections:?}"
    );
    let command = ["schema", "khonsulabs.bonsaidb-admin", "khonsulabs.user"];
    let views = lines(folder, &command, "");
    assert!(!views.is_empty());
    let command = ["schema", "khonsulabs.bonsaidb-admin", &views[0]];
    let view = lines(folder, &command, "");
    assert_eq!(view.len(), 2);
    assert!(view[0].starts_with("Version: ") && view[1].starts_with("Policy: "));
    assert!(error(folder, &["schema", "private.unknown"], "").contains("private.unknown"));
}

#[test]
fn certificates_are_installed_once() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let install = ["certificate", "install-self-signed"];
    let printed = lines(folder, &install, "").join("\n");
    let path = printed.strip_prefix("clients need ").unwrap();
    let first = std::fs::read(folder.join(path)).unwrap();
    error(folder, &install, "");
    lines(folder, &["certificate", "install-self-signed", "-o"], "");
    assert_ne!(std::fs::read(folder.join(path)).unwrap(), first);
    let install = ["certificate", "install", "key.pem", "chain.pem"];
    assert!(error(folder, &install, "").contains("key.pem"));
}

#[test]
fn not_found_and_conflict_have_distinct_exit_codes() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let fails = |words: &str, status: i32, expected: &str| {
        let arguments = words.split(' ').collect::<Vec<_>>();
        let output = run(folder, &arguments, "");
        let error = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(status), "{words}: {error}");
        assert!(error.contains(expected), "{words}: {error}");
    };
    fails("admin token create ada", 3, "no user `ada`");
    fails("admin can ada Database *", 3, "no user `ada`");
    fails("admin user delete ada", 3, "no user `ada`");
    fails("admin group delete readers", 3, "no group `readers`");
    fails("admin role add-group robots readers", 3, "no role `robots`");
    for kind in ["user", "group", "role"] {
        let mut create = vec!["admin", kind, "create", "ada"];
        create.extend((kind == "group").then_some("--allow-all"));
        lines(folder, &create, "");
        fails(&create.join(" "), 4, &format!("a {kind} `ada` already"));
    }
}

#[derive(Debug, Serialize, Deserialize, Api)]
#[api(name = "half", response = u64)]
struct Half(u64);

struct Halving;

#[async_trait]
impl Handler<Half> for Halving {
    async fn handle(_: HandlerSession<'_>, Half(number): Half) -> HandlerResult<Half> {
        Ok(number / 2)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn custom_apis_are_called() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().to_owned();
    let configuration = ServerConfiguration::new(path.join("data"))
        .default_permissions(Permissions::allow_all())
        .with_api::<Halving, Half>()
        .unwrap();
    let server = Server::open(configuration).await.unwrap();
    server.enable_json_api();
    let address = bonsaidb_testkit::ports::free_address();
    let listening = server.clone();
    let listening =
        tokio::spawn(async move { listening.listen_for_websockets_on(address, false).await });
    let commands = tokio::task::spawn_blocking(move || {
        let url = format!("ws://{address}");
        lines(&path, &[&url, "ping", "--wait", "30"], "");
        assert_eq!(lines(&path, &[&url, "call", "half", "42"], ""), ["21"]);
        assert_eq!(lines(&path, &[&url, "call", "half"], "8\n"), ["4"]);
        assert!(error(&path, &[&url, "call", "half", "x"], "").contains("expected"));
        assert!(error(&path, &[&url, "call", "third", "3"], "").contains("third`"));
    });
    commands.await.unwrap();
    server.shutdown(None).await.unwrap();
    listening.await.unwrap().unwrap();
}

#[test]
fn usage_errors_have_a_distinct_exit_code() {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(run(folder.path(), &["bakcup"], "").status.code(), Some(2));
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_and_clients_create_and_use_sharded_databases() {
    use bonsaidb::core::connection::AsyncConnection;
    use bonsaidb::core::schema::{Collection, SerializedCollection};

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes")]
    #[index(number)]
    struct Note {
        number: u64,
    }

    let folder = tempfile::tempdir().unwrap();
    let configuration = ServerConfiguration::new(folder.path().join("server"))
        .default_permissions(Permissions::allow_all());
    let server = Server::open(configuration.with_schema::<Note>().unwrap())
        .await
        .unwrap();
    server.enable_json_api();
    let url = listen(&server).await;
    let command = |words: &str, input: &str| {
        let arguments = ["--url", &url].into_iter().chain(words.split(' '));
        lines(folder.path(), &arguments.collect::<Vec<_>>(), input)
    };
    command("create-database two private.notes --shards 2", "");
    let client = bonsaidb::client::AsyncClient::new(url.parse().unwrap()).unwrap();
    let two = client.database::<Note>("two").await.unwrap();
    assert_eq!(two.count_shards().await.unwrap(), 2);
    for number in 0..12 {
        Note { number }.push_into_async(&two).await.unwrap();
    }
    let three = client
        .create_sharded_database::<Note>("three", 3, false)
        .await
        .unwrap();
    let exported = command("export notes -d two", "");
    command("import notes -d three", &exported.join("\n"));
    assert_eq!(command("export notes -d three", ""), exported);
    assert_eq!(Note::all_async(&three).await.unwrap().len(), 12);
    assert_eq!(
        command(
            "list notes -d three --where number>8 --reduce sum(number) --table",
            ""
        )[2]
        .trim(),
        "30"
    );
    let groups =
        "list notes -d three --group number%5 --having count>2 --order -sum(number) --limit 1";
    assert_eq!(
        command(groups, ""),
        [r#"{"key":{"number % 5":1},"value":{"count":3}}"#]
    );
    let atomic = run(
        folder.path(),
        &[&url, "delete", "notes", "-d", "two", "--all"],
        "",
    );
    assert!(
        String::from_utf8_lossy(&atomic.stderr).contains("`--non-atomic`"),
        "{atomic:?}"
    );
    command(
        "patch notes -d two --all --non-atomic",
        r#"{"$increment": {"number": 5}}"#,
    );
    assert_eq!(
        command("list notes -d two --where number>8 --count", ""),
        ["8"]
    );
    let reindexed = command("reindex -d three", "").concat();
    assert!(
        reindexed.contains("by-number") || reindexed.contains("by_number"),
        "{reindexed}"
    );
    let info = command("info -d three --json", "").concat();
    assert!(
        info.contains(r#""behind":0,"bytes":"#) && !info.contains(r#""bytes":0"#),
        "{info}"
    );
    assert!(
        command("info -d three --json", "")
            .concat()
            .contains(r#""shards":3"#)
    );
}

#[test]
#[ignore = "slow: waits for the connect timeout"]
fn a_login_to_an_unreachable_server_names_the_address() {
    // No QUIC server responds, so the command waits for its whole timeout.
    let silent = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    let url = format!("bonsaidb://{}", silent.local_addr().unwrap());
    let output = Command::new(env!("CARGO_BIN_EXE_bonsaidb"))
        .args([&url, "--token", "1", "info"])
        .env("BONSAIDB_TOKEN_SECRET", "secret")
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    let expected = format!("no server responds at {url}");
    assert!(errors.contains(&expected), "{errors}");
    assert_eq!(output.status.code(), Some(6));
}

#[test]
fn the_binary_prints_its_version() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_bonsaidb"));
    let output = command.arg("--version").output().unwrap();
    let expected = format!("bonsaidb (BonsaiDb) {}\n", env!("CARGO_PKG_VERSION"));
    assert_eq!(String::from_utf8_lossy(&output.stdout), expected);
}

#[test]
fn deleting_a_missing_database_does_not_advise_to_create_it() {
    let folder = tempfile::tempdir().unwrap();
    let error = error(folder.path(), &["delete-database", "ntoes"], "");
    assert_eq!(error, "error: there is no database `ntoes`");
}

/// Programs for 0.5 match this variant to call `execute_with`. It must carry the options that `bonsaidb-cli` adds.
#[test]
fn the_serve_command_of_the_server_crate_obeys_all_options() {
    bonsaidb_testkit::process::isolated(serve_metrics_on_a_taken_port); // It installs a logger.
}

#[tokio::main]
async fn serve_metrics_on_a_taken_port() {
    use bonsaidb::{cli, server};
    use clap::Parser;

    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = taken.local_addr().unwrap().to_string();
    let line = format!("program serve -l 127.0.0.1:0 --http 127.0.0.1:0 --metrics {taken}");
    let command = cli::Args::<NoBackend>::parse_from(line.split(' ')).command;
    let cli::Command::Server(server::cli::Command::Serve(serve)) = command else {
        panic!("{command:?}")
    };
    let folder = tempfile::tempdir().unwrap();
    let server = Server::open(ServerConfiguration::new(folder.path()))
        .await
        .unwrap();
    let error = serve.execute_with(&server, ()).await.unwrap_err();
    assert!(error.to_string().contains(&taken), "{error}");
    server.close().await.unwrap();
}

#[test]
fn an_unknown_user_or_group_is_named() {
    let folder = tempfile::tempdir().unwrap();
    lines(folder.path(), &["admin", "user", "create", "ada"], "");
    for (user, missing) in [("ada", "no group `raeders`"), ("ben", "no user `ben`")] {
        let add = ["admin", "user", "add-group", user, "raeders"];
        let error = error(folder.path(), &add, "");
        assert!(error.contains(missing), "{error}");
    }
}

#[test]
fn errors_recommend_commands_instead_of_rust_functions() {
    let folder = tempfile::tempdir().unwrap();
    lines(folder.path(), &["admin", "user", "create", "ada"], "");
    assert_eq!(
        error(folder.path(), &["list", "notes", "-d", "ntoes"], ""),
        "error: there is no database `ntoes`: `info` lists the databases, and `create-database` \
         creates one"
    );
}

/// Every `Error::Other` of a login counted as a failure to connect, and none of an `admin` command did.
#[tokio::test(flavor = "multi_thread")]
async fn only_a_server_without_a_connection_is_unreachable() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = ServerConfiguration::new(folder.path().join("db"));
    let configuration = configuration.default_permissions(Permissions::allow_all());
    let server = Server::open(configuration).await.unwrap();
    let admin = server.as_blocking().admin();
    let tokens = admin.collection::<AuthenticationToken>();
    tokens.insert_bytes(&1, b"no token".to_vec()).unwrap();
    let url = listen(&server).await;

    let output = Command::new(env!("CARGO_BIN_EXE_bonsaidb"))
        .args([&url, "--token", "1", "info"])
        .env("BONSAIDB_TOKEN_SECRET", "secret")
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(errors.contains("cannot be deserialized"), "{errors}");
    assert_eq!(output.status.code(), Some(1), "{errors}");

    let list = ["ws://localhost:1", "admin", "user", "list"];
    assert_eq!(run(folder.path(), &list, "").status.code(), Some(6));
}

/// Regression: the error advised to delete the database, and that command failed with the same error.
#[test]
fn the_servers_own_database_can_be_deleted_once_it_is_lost() {
    let folder = tempfile::tempdir().unwrap();
    let delete = |name| error(folder.path(), &["delete-database", name], "");
    assert!(delete("_hosted").contains("no database"));
    std::fs::remove_file(folder.path().join("db.bonsaidb/_hosted/data.btree")).unwrap();
    assert!(delete("other").contains("_hosted is missing"));
    lines(folder.path(), &["delete-database", "_hosted"], "");
    assert!(delete("other").contains("no database `other`"));
}
