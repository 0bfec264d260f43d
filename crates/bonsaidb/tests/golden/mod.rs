//! Golden-file tests of an encrypted server: its folder after a crash, its backups, and the folder
//! of a cluster node. They cover the features that the golden files of the inner crates lack.

mod crashed_node;
mod library;
mod site;

use std::fs;
use std::path::Path;

use anyhow::Result;
use bonsaidb::core::access::{self, Audience};
use bonsaidb::core::connection::StorageConnection;
use bonsaidb::core::document::{KeyId, Revision};
use bonsaidb::core::schema::{Schema, SerializedCollection};
use bonsaidb::http::EndUsersExt;
use bonsaidb::local::config::{Builder, Compression, StorageConfiguration};
use bonsaidb::local::internal::StorageFiles;
use bonsaidb::local::vault::LocalVaultKeyStorage;
use bonsaidb::local::{IncrementalBackups, Storage};
use bonsaidb::server::cluster::Node;
use bonsaidb::server::{Server, ServerConfiguration};
use bonsaidb_testkit::disk::copy_folder;
use bonsaidb_testkit::golden::{archives, pack, unpack};
use bonsaidb_testkit::ports::free_address;
use tokio::runtime::Runtime;

use self::site::{ChangedSite, Site};
use crate::preview::backups::{
    check_accounts, check_constraints, check_documents, check_keys_and_files,
};
use crate::preview::schema::{self, Library, Loan, Visit};

const DATABASES: [&str; 3] = ["_admin", "site", "town"];

#[test]
fn stored_folders_and_backups_are_read_and_continued() {
    let runtime = Runtime::new().unwrap();
    let make = || runtime.block_on(make()).unwrap();
    for packed in archives(env!("CARGO_MANIFEST_DIR"), "server", make) {
        runtime.block_on(check(&packed)).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn new_ones_pass_the_same_checks() -> Result<()> {
    check(&make().await?).await
}

fn configuration(root: &Path, name: &str) -> StorageConfiguration {
    schema::configuration(&root.join(name))
        .vault_key_storage(LocalVaultKeyStorage::new(root.join("vault-keys")).unwrap())
        .default_encryption_key(KeyId::Master)
        .default_compression(Compression::Lz4)
        .keep_history(true)
}

async fn open(root: &Path, name: &str) -> Result<(Server, Storage)> {
    let rules = access::statements(&Site::schematic()?, "site", Audience::Users);
    let mut settings = ServerConfiguration::new(root.join(name));
    settings.storage = configuration(root, name).with_schema::<Site>()?;
    let server = Server::open(settings.with_end_users().authenticated_permissions(rules)).await?;
    let storage = server.as_blocking().clone();
    Ok((server, storage))
}

/// Lists the tables of index entries. Their names have a generation, which a rebuild raises.
fn index_tables(storage: &Storage, databases: &[&str]) -> Result<String> {
    let mut names = Vec::new();
    for database in databases {
        let snapshot = StorageFiles(storage)
            .store()
            .database(database)?
            .snapshot()?;
        names.extend(snapshot.tables().map(|(name, _)| name.to_owned()));
    }
    names.retain(|name| name.starts_with("entries/"));
    Ok(names.join("\n"))
}

fn assert_not_rebuilt(root: &Path, tables: &str) -> Result<()> {
    for stored in fs::read_to_string(root.join("indexes"))?.lines() {
        assert!(
            tables.lines().any(|name| name == stored),
            "{stored} was rebuilt"
        );
    }
    Ok(())
}

async fn make() -> Result<Vec<u8>> {
    let folder = tempfile::tempdir()?;
    let root = folder.path();
    let (server, storage) = open(root, "source").await?;
    fs::write(root.join("token"), library::create_accounts(&storage)?)?;
    library::fill(&storage.create_database::<Library>("town", false)?)?;
    site::fill(&server, &storage).await?;
    IncrementalBackups::new(&storage, root.join("incremental")).add()?;
    server.close().await?;

    // These changes are only in the WAL.
    let (server, storage) = open(root, "source").await?;
    let town = storage.database::<Library>("town")?;
    fs::write(
        root.join("transaction"),
        library::change(&town)?.to_string(),
    )?;
    check_documents(&town); // Builds the lazy indexes.
    IncrementalBackups::new(&storage, root.join("incremental")).add()?;
    storage.backup(&root.join("full"))?;
    fs::write(root.join("indexes"), index_tables(&storage, &DATABASES)?)?;
    copy_folder(&root.join("source"), &root.join("crashed"))?;
    server.close().await?;
    fs::remove_dir_all(root.join("source"))?;

    let address = free_address().to_string();
    let storage = Storage::open(schema::configuration(&root.join("node")))?;
    let node = Node::bootstrap(&storage, &address).await?;
    Visit(7).insert_into(&1, &storage.create_database::<Visit>("visits", false)?)?;
    node.stop().await;
    storage.close()?;
    clear_port(&root.join("node/cluster-node"), &address)?;
    Ok(pack(root))
}

/// Sets the port of a node to 0, since its own may be taken when a later test opens it.
fn clear_port(file: &Path, address: &str) -> Result<()> {
    let mut bytes = fs::read(file)?;
    let (hash, state) = bytes["bonsaidb-node/4\n".len()..].split_at_mut(32);
    let mut windows = state.windows(address.len());
    let start = windows.position(|one| one == address.as_bytes()).unwrap();
    state[start..][address.rfind(':').unwrap() + 1..address.len()].fill(b'0');
    hash.copy_from_slice(&Revision::new(state).sha256);
    Ok(fs::write(file, bytes)?)
}

async fn check(packed: &[u8]) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let root = folder.path();
    unpack(packed, root);
    check_crashed(root).await?;
    check_backups(root).await?;
    check_node(root).await
}

async fn check_crashed(root: &Path) -> Result<()> {
    assert!(fs::read(root.join("crashed/town/data.btree"))?.starts_with(b"BonsaiEn"));
    copy_folder(&root.join("crashed"), &root.join("changed"))?;
    let changed = Storage::open(configuration(root, "changed").with_schema::<ChangedSite>()?)?;
    let refusal = changed.database::<ChangedSite>("site").unwrap_err();
    assert!(
        refusal.to_string().contains("alias = \"user\""),
        "{refusal}"
    );

    let (server, storage) = open(root, "crashed").await?;
    check_and_use(&server, &storage, root).await?;
    assert_not_rebuilt(root, &index_tables(&storage, &DATABASES)?)?;
    Ok(server.close().await?)
}

async fn check_backups(root: &Path) -> Result<()> {
    let (server, storage) = open(root, "from-full").await?;
    storage.restore(&root.join("full"))?;
    check_and_use(&server, &storage, root).await?;
    server.close().await?;

    let (server, storage) = open(root, "from-incremental").await?;
    let backups = IncrementalBackups::new(&storage, root.join("incremental"));
    backups.restore()?;
    check_and_use(&server, &storage, root).await?;
    let transaction = fs::read_to_string(root.join("transaction"))?.parse()?;
    backups.restore_until("town", transaction, "earlier")?;
    let earlier = storage.database::<Library>("earlier")?;
    assert_eq!(Loan::get(&1, &earlier)?.unwrap().contents.days, 16);
    assert_eq!(backups.add()?.number, 3);
    assert!(backups.verify()?.is_empty());
    Ok(server.close().await?)
}

async fn check_and_use(server: &Server, storage: &Storage, root: &Path) -> Result<()> {
    assert!(storage.verify()?.is_empty());
    let town = storage.database::<Library>("town")?;
    check_documents(&town);
    check_keys_and_files(&town);
    check_accounts(storage, &fs::read_to_string(root.join("token"))?);
    check_constraints(&town);
    site::check_and_use(server, storage).await?;
    assert!(storage.verify()?.is_empty());
    Ok(())
}

async fn check_node(root: &Path) -> Result<()> {
    let storage = Storage::open(schema::configuration(&root.join("node")))?;
    let node = Node::open(&storage).await?.unwrap();
    node.wait_converged().await?;
    let visits = storage.database::<Visit>("visits")?;
    assert_eq!(Visit::get(&1, &visits)?.unwrap().contents, Visit(7));
    assert_eq!(Visit(8).push_into(&visits)?.header.id, 2);
    assert!(storage.verify()?.is_empty());
    node.stop().await;
    Ok(storage.close()?)
}
