//! References in an import whose targets would get new ids, or have expired.

use std::time::SystemTime;

use bonsaidb_core::schema::{Collection, Ref, Schema, SerializedCollection};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::internal::Databases;
use bonsaidb_local::{Database, Storage};
use bonsaidb_transfer::import::{Import, JsonLines, SqliteFile};
use serde::{Deserialize, Serialize};

use super::support::{File, all, database, import};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "carts")]
struct Cart {
    #[expires]
    until: Option<SystemTime>,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "items")]
struct Item {
    #[references(on_delete = cascade)]
    cart: Ref<Cart>,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bookmarks")]
struct Bookmark {
    #[references(on_delete = clear)]
    items: Vec<Ref<Item>>,
}

#[derive(Debug, Schema)]
#[schema(name = "shop", collections = [Cart, Item, Bookmark])]
struct Shop;

/// Stores two carts with an item each, and a bookmark for both items.
fn filled(shop: Database) -> Database {
    Cart::push_all([None; 2].map(|until| Cart { until }), &shop).unwrap();
    Item::push_all([1, 2].map(Ref::new).map(|cart| Item { cart }), &shop).unwrap();
    Bookmark {
        items: [1, 2].map(Ref::new).into(),
    }
    .push_into(&shop)
    .unwrap();
    shop
}

fn has_only_the_second(shop: &Database) {
    assert_eq!(
        all::<Item>(shop)
            .iter()
            .map(|(id, _)| *id)
            .collect::<Vec<_>>(),
        [2]
    );
    assert_eq!(all::<Bookmark>(shop)[0].1.items, [Ref::new(2)]);
}

#[test]
fn a_target_is_not_renumbered() {
    let shop = filled(database::<Shop>());
    let (export, renumbering) = (File::export(&shop), Import::new().renumber());
    let file = SqliteFile::open(&export.path).unwrap();
    let error = file.import(&renumbering, &shop).unwrap_err().to_string();
    assert!(
        error.contains("`renumber` is refused for `carts`"),
        "{error}"
    );
    let run = |import: &Import, name| import.run(&mut file.table(name).unwrap(), &shop, name);
    run(&renumbering, "items").unwrap_err();
    assert_eq!((all::<Cart>(&shop).len(), all::<Item>(&shop).len()), (2, 2));
    run(&renumbering, "bookmarks").unwrap();
    run(&Import::new().ignore("id"), "carts").unwrap();
    assert_eq!(all::<Cart>(&shop).len(), 4);
}

#[test]
fn an_expiry_after_the_export_cascades_and_clears() {
    let (file, copy) = (
        File::export(&filled(database::<Shop>())),
        database::<Shop>(),
    );
    file.execute("UPDATE carts SET until = '2001-01-01T00:00:00Z' WHERE id = 1");
    let report = SqliteFile::open(&file.path)
        .unwrap()
        .import(&Import::new(), &copy)
        .unwrap();
    has_only_the_second(&copy);
    assert!(!report.imported[0].1.warnings.is_empty());
    let warning = report.imported[1].1.warnings.first().unwrap();
    assert!(warning.contains("expired, the row is deleted"), "{warning}");

    file.execute("PRAGMA foreign_keys = OFF; UPDATE carts SET id = 9 WHERE id = 2");
    let error = import::<Shop>(&file.path).unwrap_err();
    assert!(error.contains("does not exist"), "{error}");
}

#[test]
fn a_target_that_is_not_imported_yet_has_not_expired() {
    let mut items = JsonLines::new("items", &br#"{"cart": 1}"#[..]);
    Import::new()
        .run(&mut items, &database::<Shop>(), "items")
        .unwrap_err();
}

#[test]
fn an_export_before_the_deletion_has_no_orphans() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = || StorageConfiguration::new(folder.path());
    let shop = filled(Database::open::<Shop>(configuration()).unwrap());
    // The deletion would follow a tenth of a second later.
    Cart {
        until: Some(SystemTime::now()),
    }
    .overwrite_into(&1, &shop)
    .unwrap();
    drop(shop);
    let file = File::export(&Database::open::<Shop>(configuration().read_only()).unwrap());
    assert_eq!(
        file.query("SELECT count(*) FROM pragma_foreign_key_check"),
        ["0"]
    );
    has_only_the_second(&file.import::<Shop>());

    let plain = Storage::open(configuration().read_only()).unwrap();
    has_only_the_second(
        &File::export(&Databases(&plain).open_local("default").unwrap()).import::<Shop>(),
    );
}
