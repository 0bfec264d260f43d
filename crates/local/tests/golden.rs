//! Golden-file tests: storages of each format open, keep their data, and accept writes.
//!
//! One was closed cleanly, and one has WAL records to replay.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::{Duration, SystemTime};

use bonsaidb_core::Error;
use bonsaidb_core::admin::{PermissionGroup, Role, User};
use bonsaidb_core::connection::{Connection, IdentityReference, StorageConnection};
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_core::keyvalue::{AppliedWithKeys, KeyTransaction, KeyValue, Output, Value};
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, NamedCollection, ReduceResult, Schema, SerializedCollection,
    View, ViewMapResult, ViewMappedValue, ViewSchema,
};
use bonsaidb_core::transaction::{Operation, OperationResult, Transaction};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use bonsaidb_testkit::golden::{archives, contents, pack, unpack};
use serde::{Deserialize, Serialize};

const LIST: BonsaiAction = BonsaiAction::Server(ServerAction::ListDatabases);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "item", views = [AmountByOwner, ByOwnerAtOnce, ByName])]
struct Item {
    owner: String,
    name: String,
    amount: u64,
}

/// Lazy, with a sum.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Item, key = String, value = u64, name = "amount-by-owner")]
struct AmountByOwner;

impl CollectionMapReduce for AmountByOwner {
    fn map<'doc>(&self, item: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
        let Item { owner, amount, .. } = item.contents;
        item.header.emit_key_and_value(owner, amount)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(mappings.iter().map(|mapping| mapping.value).sum())
    }
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Item, key = String, value = u64, name = "by-owner-at-once")]
#[view_schema(policy = Eager)]
struct ByOwnerAtOnce;

impl CollectionMapReduce for ByOwnerAtOnce {
    fn map<'doc>(&self, item: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
        let Item { owner, amount, .. } = item.contents;
        item.header.emit_key_and_value(owner, amount)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(mappings.iter().map(|mapping| mapping.value).sum())
    }
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Item, key = String, name = "by-name")]
#[view_schema(policy = Unique)]
struct ByName;

impl CollectionMapReduce for ByName {
    fn map<'doc>(&self, item: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
        item.header.emit_key(item.contents.name)
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "note", primary_key = String)]
struct Note(String);

#[derive(Debug, Schema)]
#[schema(name = "shop", collections = [Item, Note])]
struct Shop;

#[derive(Debug, Schema)]
#[schema(name = "notes", collections = [Note])]
struct Notes;

fn configuration(folder: &Path) -> StorageConfiguration {
    StorageConfiguration::new(folder)
        .with_schema::<Shop>()
        .unwrap()
        .with_schema::<Notes>()
        .unwrap()
}

fn item(number: u64) -> Item {
    Item {
        owner: ["ada", "bo", "cy"][usize::try_from(number % 3).unwrap()].to_owned(),
        name: format!("item {number}"),
        amount: number * number,
    }
}

/// The items as `fill` leaves them, by id.
fn items() -> BTreeMap<u64, Item> {
    let all = (0..60).map(|number| {
        let mut item = item(number);
        if number % 10 == 0 {
            item.amount += 1_000;
        }
        (number, item)
    });
    all.filter(|(number, _)| number % 7 != 3).collect()
}

fn long_note() -> String {
    "a line of a long note\n".repeat(400)
}

fn insert(shop: &Database, numbers: std::ops::Range<u64>) {
    for number in numbers {
        Item::insert(&number, item(number), shop).into_result();
    }
}

fn change(shop: &Database, numbers: std::ops::Range<u64>) {
    for number in numbers {
        if number % 10 == 0 {
            let mut document = Item::get(&number, shop).unwrap().unwrap();
            document.contents.amount += 1_000;
            document.update(shop).unwrap();
        }
        if number % 7 == 3 {
            let document = Item::get(&number, shop).unwrap().unwrap();
            document.delete(shop).unwrap();
        }
    }
}

trait IntoResult {
    fn into_result(self);
}

impl<T, E: std::fmt::Debug> IntoResult for Result<T, E> {
    fn into_result(self) {
        assert!(self.is_ok(), "{:?}", self.err());
    }
}

/// Writes the data that `check` expects.
fn fill(storage: &Storage) {
    let ada = storage.create_user("ada").unwrap();
    storage.create_user("bo").unwrap();
    let admin = storage.admin();
    let statement = Statement::for_any().allowing(&LIST);
    let group = PermissionGroup::named("listers").with_group_ids([statement]);
    let group = group.push_into(&admin).unwrap().header.id;
    let role = Role::named("lister").with_group_ids([group]);
    let role = role.push_into(&admin).unwrap().header.id;
    storage.add_role_to_user(ada, role).unwrap();

    let shop = storage.create_database::<Shop>("shop", false).unwrap();
    insert(&shop, 0..30);
    let lazy = shop.view::<AmountByOwner>();
    lazy.with_key("ada").reduce().unwrap();
    change(&shop, 0..30);
    shop.view::<AmountByOwner>().reduce_grouped().unwrap();
    shop.view::<ByOwnerAtOnce>().reduce().unwrap();
    // Changes that the lazy view and the reduce trees have not indexed yet.
    insert(&shop, 30..60);
    change(&shop, 30..60);
    let notes = storage.create_database::<Notes>("notes", false).unwrap();
    for database in [&shop, &notes] {
        Note::insert(&"short".to_owned(), Note("a note".to_owned()), database).into_result();
        Note::insert(&"long".to_owned(), Note(long_note()), database).into_result();
    }
    let keys = KeyTransaction::new()
        .set("bytes", &b"a value"[..])
        .set("signed", -5_i64)
        .in_namespace("numbers")
        .set("unsigned", u64::MAX)
        .set("float", 0.25);
    let notes_and_keys = notes.apply_transaction_with_keys(Transaction::new(), keys);
    notes_and_keys.into_result();
    let year = SystemTime::UNIX_EPOCH + Duration::from_secs(8_000_000_000);
    let expiring = notes.set_numeric_key("expiring", 1_u64).expire_at(year);
    expiring.execute().into_result();
    notes.compact_key_value_store().unwrap();
    Note::insert(&"once".to_owned(), Note("before".to_owned()), &notes).into_result();
    write_once(&notes);
    let gone = storage.create_database::<Notes>("gone", false).unwrap();
    Note::insert(&"gone".to_owned(), Note(String::new()), &gone).into_result();
    storage.delete_database("gone").unwrap();
}

/// Compares everything with what `fill` made, and `more` items after that.
fn check(storage: &Storage, more: u64) {
    let databases = storage.list_databases().unwrap();
    let names: BTreeSet<_> = databases.iter().map(|one| one.name.as_str()).collect();
    assert_eq!(names, BTreeSet::from(["_admin", "notes", "shop"]));
    let admin = storage.admin();
    let ada = User::load("ada", &admin).unwrap().unwrap();
    let lister = Role::load("lister", &admin).unwrap().unwrap();
    assert_eq!(ada.contents.roles, [lister.header.id]);
    let may_list = |user: &str| {
        let reference = IdentityReference::user(user).unwrap();
        let assumed = storage.assume_identity(reference).unwrap();
        assumed.list_databases().is_ok()
    };
    assert!(may_list("ada") && !may_list("bo"));

    let shop = storage.database::<Shop>("shop").unwrap();
    let mut expected = items();
    expected.extend((1_000..1_000 + more).map(|number| (number, item(number))));
    let found = Item::all(&shop).query().unwrap();
    let found = found.into_iter().map(|document| {
        let generation = document.header.revision.id;
        let is_updated = document.header.id < 1_000 && document.header.id % 10 == 0;
        assert_eq!(generation, u32::from(is_updated));
        (document.header.id, document.contents)
    });
    assert_eq!(found.collect::<BTreeMap<_, _>>(), expected);
    check_views(&shop, &expected);
    // Items are inserted, updated and deleted, and two notes are.
    let transactions = 60 + 6 + 9 + 2 + more;
    let executed = shop.list_executed_transactions(None, Some(1_000)).unwrap();
    assert_eq!(executed.len() as u64, transactions);
    let last = executed.last().map(|transaction| transaction.id);
    assert!(shop.last_transaction_id().unwrap() >= last);
    assert_eq!(executed[0].changes.documents().unwrap().documents.len(), 1);

    let notes = storage.database::<Notes>("notes").unwrap();
    for database in [&shop, &notes] {
        let contents = |id: &str| {
            let note = Note::get(&id.to_owned(), database).unwrap();
            note.map(|note| note.contents.0)
        };
        assert_eq!(contents("short").as_deref(), Some("a note"));
        assert_eq!(contents("long"), Some(long_note()));
        assert_eq!(contents("gone"), None);
    }
}

fn check_keys(storage: &Storage) {
    let notes = storage.database::<Notes>("notes").unwrap();
    let keys = notes.list_keys("").query().unwrap();
    assert_eq!(keys, ["bytes", "expiring", "signed"]);
    let bytes = notes.get_key("bytes").query().unwrap();
    assert_eq!(bytes, Some(Value::from(&b"a value"[..])));
    assert_eq!(notes.get_key("signed").into_i64().unwrap(), Some(-5));
    let numbers = notes.with_key_namespace("numbers");
    let unsigned = numbers.get_key("unsigned").into_u64().unwrap();
    assert_eq!(unsigned, Some(u64::MAX));
    assert_eq!(numbers.get_key("float").into_f64().unwrap(), Some(0.25));
}

/// Sends an idempotent write.
fn write_once(notes: &Database) -> AppliedWithKeys {
    let token = WriteToken {
        client: [6; 16],
        slot: 1,
        number: 300,
    };
    // A retry must have the original bytes, even if this build would serialize differently.
    let id = bonsaidb_core::document::DocumentId::try_from(&b"once"[..]).unwrap();
    let overwrite = Operation::overwrite(Note::collection_name(), id, b"Pot\x01\xe5after".to_vec());
    let keys = KeyTransaction::new().get("signed");
    let applied = notes
        .with_token(token)
        .apply_transaction_with_keys(overwrite.into(), keys);
    applied.unwrap().unwrap()
}

fn check_outcomes(storage: &Storage) {
    let notes = storage.database::<Notes>("notes").unwrap();
    let last = notes.last_transaction_id().unwrap();
    let applied = write_once(&notes);
    assert_eq!(notes.last_transaction_id().unwrap(), last);
    assert!(matches!(
        &applied.keys[..],
        [Output::Value(Some(value))] if *value == Value::from(-5_i64)
    ));
    let stored = Note::get(&"once".to_owned(), &notes).unwrap().unwrap();
    assert_eq!(stored.header.revision.id, 1);
    assert!(matches!(
        &applied.documents[..],
        [OperationResult::DocumentUpdated { header, .. }]
            if header.revision == stored.header.revision
    ));
}

fn check_views(shop: &Database, items: &BTreeMap<u64, Item>) {
    let mut amounts = BTreeMap::<String, u64>::new();
    for item in items.values() {
        *amounts.entry(item.owner.clone()).or_default() += item.amount;
    }
    let total: u64 = amounts.values().sum();
    let grouped = shop.view::<AmountByOwner>().reduce_grouped().unwrap();
    let grouped = grouped.into_iter().map(|one| (one.key, one.value));
    assert_eq!(grouped.collect::<BTreeMap<_, _>>(), amounts);
    assert_eq!(shop.view::<AmountByOwner>().reduce().unwrap(), total);
    let grouped = shop.view::<ByOwnerAtOnce>().reduce_grouped().unwrap();
    let grouped = grouped.into_iter().map(|one| (one.key, one.value));
    assert_eq!(grouped.collect::<BTreeMap<_, _>>(), amounts);
    for mappings in [
        shop.view::<AmountByOwner>().query().unwrap().len(),
        shop.view::<ByOwnerAtOnce>().query().unwrap().len(),
        shop.view::<ByName>().query().unwrap().len(),
    ] {
        assert_eq!(mappings, items.len());
    }
    for (id, item) in items {
        let named = shop.view::<ByName>().with_key(&item.name);
        let named = named.query().unwrap();
        assert_eq!(named.len(), 1);
        assert_eq!(named[0].source.id, *id);
    }
}

/// Opens a storage, and uses it as any other.
fn check_and_use(folder: &Path) {
    for round in 0..3 {
        let storage = Storage::open(configuration(folder)).unwrap();
        if round == 0 {
            check_outcomes(&storage); // Later, housekeeping may remove the old outcome.
        }
        check(&storage, round);
        check_keys(&storage);
        let shop = storage.database::<Shop>("shop").unwrap();
        let taken = Item::insert(&5_000, item(1), &shop).unwrap_err();
        assert!(matches!(taken.error, Error::UniqueKeyViolation { .. }));
        insert(&shop, 1_000 + round..1_001 + round);
        check(&storage, round + 1);
        if round == 1 {
            shop.compact().unwrap();
        }
    }
    let read_only = configuration(folder).read_only();
    check(&Storage::open(read_only).unwrap(), 3);
}

pub(crate) fn golden(name: &str, make: impl FnOnce() -> Vec<u8>) -> Vec<Vec<u8>> {
    archives(env!("CARGO_MANIFEST_DIR"), name, make)
}

/// Returns the archive of a closed and a crashed storage.
fn make() -> Vec<u8> {
    let (folder, scratch) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    fill(&Storage::open(configuration(&folder.path().join("closed"))).unwrap());
    let storage = Storage::open(configuration(scratch.path()).log_segment_bytes(12_000)).unwrap();
    fill(&storage);
    // A copy of the open storage simulates a crash.
    bonsaidb_testkit::disk::copy_folder(scratch.path(), &folder.path().join("crashed")).unwrap();
    let (packed, copy) = (pack(folder.path()), tempfile::tempdir().unwrap());
    unpack(&packed, copy.path());
    let mut files = contents(folder.path());
    files.retain(|name, _| !name.ends_with("_log/reserve"));
    assert!(contents(copy.path()) == files);
    packed
}

fn check_archive(packed: &[u8]) {
    let folder = tempfile::tempdir().unwrap();
    unpack(packed, folder.path());
    for state in ["closed", "crashed"] {
        let storage = folder.path().join(state);
        let has_records = contents(&storage).iter().any(|(name, content)| {
            name.starts_with("_log/0") && content[96..].iter().any(|byte| *byte != 0)
        });
        assert_eq!(has_records, state == "crashed");
        check_and_use(&storage);
    }
}

#[test]
fn stored_folders_open_with_their_data() {
    for packed in golden("storages", make) {
        // The size of a new archive varies, since it has a copy of an open storage.
        assert!(packed.len() < 400_000, "{} bytes", packed.len());
        check_archive(&packed);
    }
}

#[test]
fn new_folders_pass_the_same_checks() {
    check_archive(&make());
}
