//! Tests that the incremental backups of commit `5e431dfc` restore with all their contents.

use std::fs;
use std::path::Path;

use bonsaidb::core::Error;
use bonsaidb::core::admin::User;
use bonsaidb::core::connection::{Connection, IdentityReference, StorageConnection};
use bonsaidb::core::keyvalue::KeyValue;
use bonsaidb::core::schema::{NamedCollection, SerializedCollection};
use bonsaidb::files::{Attached, BonsaiFiles, FileConfig};
use bonsaidb::local::config::Builder;
use bonsaidb::local::vault::LocalVaultKeyStorage;
use bonsaidb::local::{Database, IncrementalBackups, RestoreOptions, Storage};
use bonsaidb::prelude::Searchable;

use super::schema::{
    DaysByTitle, FUTURE, Library, Loan, Member, Shelf, Visit, configuration, loan, member,
};
use super::unpacked;
use crate::command_line::lines;

pub const BACKUPS: &[u8] = include_bytes!("backups.golden");

fn all<C: SerializedCollection>(db: &Database) -> Vec<(C::PrimaryKey, C::Contents)> {
    let found = C::all(db).query().unwrap().into_iter();
    found.map(|one| (one.header.id, one.contents)).collect()
}

pub fn check_documents(db: &Database) {
    let members = [("ada", "Ada"), ("bo", "Bo")]
        .map(|(name, mailbox)| (name.to_owned(), member(name, mailbox)));
    assert_eq!(all::<Member>(db), members);
    // Loan 3 was deleted with its member, 5 has expired since the backup, and 6 was deleted.
    let expiring = Loan {
        until: Some(FUTURE),
        ..loan("bo", "Pruning pines", 8)
    };
    assert_eq!(
        all::<Loan>(db),
        [
            (1, loan("ada", "Moss", 32)),
            (2, loan("bo", "Moss", 2)),
            (4, expiring)
        ]
    );
    assert_eq!(Loan::get(&1, db).unwrap().unwrap().header.revision.id, 2);
    let shelf = |room: &str, floor, books| ((room.to_owned(), floor), Shelf { books });
    assert_eq!(
        all::<Shelf>(db),
        [shelf("a\0b", -2, 300), shelf("hall", 1, 7)]
    );

    assert_eq!(
        Loan::by_days(db).with_key_range(8_u64..).count().unwrap(),
        2
    );
    assert_eq!(
        db.view::<DaysByTitle>().with_key("Moss").reduce().unwrap(),
        34
    );
    assert_eq!(Loan::search(db, "pines").count().unwrap(), 1);
}

pub fn check_keys_and_files(db: &Database) {
    assert_eq!(db.list_keys("").query().unwrap(), ["theme"]);
    assert_eq!(
        db.get_key("theme").into::<String>().unwrap().unwrap(),
        "dark"
    );
    let counts = db.with_key_namespace("counts");
    assert_eq!(counts.get_key("lent").into_i64().unwrap(), Some(-7));

    let file = BonsaiFiles::load("/notes/long.txt", db).unwrap().unwrap();
    assert!(
        file.contents().unwrap().into_string().unwrap() == "a line\n".repeat(10_000) + "the end"
    );
    let attached = Attached::to::<Loan>(&2, db).unwrap();
    assert_eq!(
        attached
            .read(&attached.list(db).unwrap()[0], 0, db)
            .unwrap(),
        b"signed"
    );
}

pub fn check_accounts(storage: &Storage, token: &str) {
    let log_in = |password: &str| storage.authenticate_with_password("mira", password.into());
    log_in("correct horse").unwrap().list_databases().unwrap();
    assert!(log_in("wrong").is_err());
    let (id, secret) = token.split_once(' ').unwrap();
    let noor = storage.authenticate_with_token(id.parse().unwrap(), &secret.into());
    noor.unwrap().list_databases().unwrap();
    let otto = storage.assume_identity(IdentityReference::user("otto").unwrap());
    assert!(matches!(
        otto.unwrap().list_databases(),
        Err(Error::PermissionDenied(_))
    ));
}

pub fn check_constraints(db: &Database) {
    assert_eq!(loan("ada", "Oaks", 1).push_into(db).unwrap().header.id, 7);
    let duplicate = member("eve", "ADA").push_into(db).unwrap_err().error;
    assert!(matches!(duplicate, Error::UniqueKeyViolation { .. }));
    let dangling = loan("cy", "Oaks", 1).push_into(db).unwrap_err().error;
    assert!(matches!(dangling, Error::ReferenceNotFound(_)));
    Member::get("bo", db).unwrap().unwrap().delete(db).unwrap();
    assert_eq!(Loan::all(db).count().unwrap(), 2);
}

/// Restores the backups in `folder` into its subfolder `new`.
fn restore_and_check(folder: &Path, is_encrypted: bool) {
    let text = |name| fs::read_to_string(folder.join(name)).unwrap();
    let keys = LocalVaultKeyStorage::new(folder.join("vault-keys")).unwrap();
    let storage =
        Storage::open(configuration(&folder.join("new")).vault_key_storage(keys)).unwrap();
    let backups = IncrementalBackups::new(&storage, folder.join("backups"));
    backups.restore().unwrap();
    assert!(matches!(
        storage.database::<Visit>("gone"),
        Err(Error::DatabaseNotFound(_))
    ));
    let visits = storage.database::<Visit>("visits").unwrap();
    assert!(folder.join("new/visits_2of2").is_dir());
    assert!(
        all::<Visit>(&visits)
            .into_iter()
            .eq((-19..20).map(|id| (id, Visit(id))))
    );
    assert!((-19..20).all(|id| Visit::get(&id, &visits).unwrap().is_some()));
    let db = storage.database::<Library>("town").unwrap();
    let file = fs::read(folder.join("new/town/data.btree")).unwrap();
    assert_eq!(file.starts_with(b"BonsaiEn"), is_encrypted);
    check_documents(&db);
    check_keys_and_files(&db);
    check_accounts(&storage, &text("token"));
    assert_eq!(storage.create_user("gone").unwrap(), 5);
    check_constraints(&db);
    assert!(storage.verify().unwrap().is_empty());

    // The repository can be continued, and keeps its earlier states.
    assert_eq!(backups.add().unwrap().number, 4);
    assert!(backups.verify().unwrap().is_empty());
    let options = RestoreOptions::default()
        .only("town")
        .rename("town", "first");
    backups.restore_backup(1, &options).unwrap();
    backups
        .restore_until("town", text("transaction").parse().unwrap(), "between")
        .unwrap();
    for (name, days) in [("first", [1, 2, 4]), ("between", [16, 2, 4])] {
        let db = storage.database::<Library>(name).unwrap();
        assert!(all::<Loan>(&db).iter().map(|(_, loan)| loan.days).eq(days));
        assert_eq!(db.list_keys("").query().unwrap(), ["deleted", "theme"]);
    }
}

#[test]
fn a_plain_backup_restores() {
    restore_and_check(&unpacked(BACKUPS).path().join("plain"), false);
}

#[test]
fn an_encrypted_backup_restores_with_its_vault_key() {
    let all = unpacked(BACKUPS);
    let folder = all.path().join("encrypted");
    let keyless = Storage::open(configuration(&folder.join("keyless"))).unwrap();
    IncrementalBackups::new(&keyless, folder.join("backups"))
        .restore()
        .unwrap_err();
    restore_and_check(&folder, true);
}

#[test]
fn the_backup_of_a_cluster_restores_by_the_command() {
    let all = unpacked(BACKUPS);
    lines(all.path(), &["backup", "restore", "node"], "");
    let folder = all.path().join("db.bonsaidb");
    let storage = Storage::open(configuration(&folder).read_only()).unwrap();
    assert!(User::load("mira", &storage.admin()).unwrap().is_some());
}
