//! The generator of `crates/bonsaidb/tests/published/server.txt`: the backup of a server of the published BonsaiDb 0.5, with a
//! certificate, a user, documents and files.
//!
//! It prints a line for each file of the backup: its path, a tab, and its bytes in hexadecimal. The line `certificate` has the
//! certificate that clients pin.

use std::error::Error;
use std::fs;
use std::path::Path;

use bonsaidb::core::connection::{SensitiveString, StorageConnection};
use bonsaidb::core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb::files::{FileConfig, FilesSchema, Truncate};
use bonsaidb::local::Storage;
use bonsaidb::local::config::Builder;
use bonsaidb::server::{Server, ServerConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note {
    text: String,
}

#[derive(FileConfig)]
#[file_config(metadata = String, block_size = 8)]
struct Attachments;

#[derive(Debug, Schema)]
#[schema(name = "office", collections = [Note], include = [FilesSchema<Attachments>])]
struct Office;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let (folder, backup) = (tempfile::tempdir()?, tempfile::tempdir()?);
    let configuration = ServerConfiguration::new(folder.path()).server_name("db.example.com");
    let server = Server::open(configuration.with_schema::<Office>()?).await?;
    server.install_self_signed_certificate(false).await?;
    let certificate = server
        .certificate_chain()
        .await?
        .into_end_entity_certificate();
    println!("certificate\t{}", hex(certificate.as_ref()));

    let storage = server.to_blocking();
    fill(&storage)?;
    storage.backup(&backup.path().to_owned())?;
    print_files(backup.path(), backup.path())
}

fn fill(storage: &Storage) -> Result<(), Box<dyn Error>> {
    storage.create_user("ada")?;
    storage.set_user_password("ada", SensitiveString::from("correct horse"))?;
    let database = storage.create_database::<Office>("office", false)?;
    let text = "Water the tree".to_owned();
    Note { text }.push_into(&database)?;

    let create = |path: &str, contents: &[u8]| {
        let file = Attachments::build_with_metadata(path, format!("about {path}"));
        file.contents(contents).create(&database)
    };
    let report = create("/2023/q1/report.txt", b"twenty bytes of text")?;
    create("deleted.txt", b"gone")?.delete()?;
    create("empty.txt", b"")?;
    let log = create("/log.txt", b"dropped.kept....")?;
    // The blocks of two files interleave, and one in the middle is short.
    report.append(b", and more")?;
    log.append(b"last")?;
    log.truncate(12, Truncate::RemovingStart)?;
    Ok(())
}

fn print_files(root: &Path, folder: &Path) -> Result<(), Box<dyn Error>> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder)? {
        paths.push(entry?.path());
    }
    paths.sort();
    for path in paths {
        if path.is_dir() {
            print_files(root, &path)?;
        } else {
            let name = path.strip_prefix(root)?.display();
            println!("{name}\t{}", hex(&fs::read(&path)?));
        }
    }
    Ok(())
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
