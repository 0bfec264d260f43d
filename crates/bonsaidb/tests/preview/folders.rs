//! Tests that each way of opening a folder of an earlier format fails, and changes nothing.

use std::fs;
use std::path::Path;

use bonsaidb::core::document::KeyId;
use bonsaidb::local::config::Builder;
use bonsaidb::local::{Error, Storage};
use bonsaidb::maintenance::recover_database;
use bonsaidb::server::{self, BackendError, Server, ServerConfiguration};
use bonsaidb_testkit::golden::contents;

use super::schema::configuration;
use super::unpacked;
use crate::command_line::error;

const FOLDERS: &[u8] = include_bytes!("folders.golden");
const NAMES: [&str; 4] = ["plain", "encrypted", "crashed", "node"];

async fn assert_refused(folder: &Path) {
    let (before, usual) = (contents(folder), || configuration(folder));
    let served = Server::open(ServerConfiguration::new(folder)).await;
    let Err(BackendError::Server(server::Error::Database(of_server))) = served else {
        panic!("{served:?}");
    };
    for error in [
        of_server,
        Storage::open(usual()).unwrap_err(),
        Storage::open(usual().read_only()).unwrap_err(),
        Storage::open(usual().unique_id(7).accept_missing_log(true)).unwrap_err(),
        Storage::open(usual().default_encryption_key(KeyId::Master)).unwrap_err(),
        Storage::recover(usual()).unwrap_err(),
        recover_database(usual(), "_admin").unwrap_err(),
    ] {
        assert!(
            matches!(
                &error,
                Error::OlderFormat { path } if path.ends_with(folder.file_name().unwrap())
            ),
            "{error}"
        );
    }
    assert!(
        contents(folder) == before,
        "{} has changed",
        folder.display()
    );
}

#[tokio::test]
async fn the_library_refuses_them_also_if_files_are_lost() {
    let all = unpacked(FOLDERS);
    for folder in NAMES.map(|name| all.path().join(name)) {
        assert_refused(&folder).await;
        for lost in ["storage-id", "master-keys", "_admin/data.redb"] {
            fs::remove_file(folder.join(lost)).unwrap();
        }
        assert_refused(&folder).await;
    }
}

#[test]
fn commands_refuse_them_and_name_the_way_over() {
    let all = unpacked(FOLDERS);
    bonsaidb_testkit::golden::unpack(super::backups::BACKUPS, &all.path().join("saved"));
    let before = contents(all.path());
    for name in ["crashed", "node"] {
        for command in [
            "info",
            "verify",
            "compact",
            "backup add new",
            "backup restore saved/node",
            "serve --listen-on 127.0.0.1:0 --http 127.0.0.1:0",
        ] {
            let arguments = [name]
                .into_iter()
                .chain(command.split(' '))
                .collect::<Vec<_>>();
            let error = error(all.path(), &arguments, "");
            assert!(
                error.contains("make an incremental backup"),
                "{name} {command}: {error}"
            );
        }
    }
    assert!(contents(all.path()) == before);
}
