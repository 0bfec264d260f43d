//! Golden-file tests: storages of earlier formats open, keep their data, and accept writes.
//!
//! Each file in `tests/golden` is an archive of a storage folder in one format version: either closed cleanly, or with
//! WAL records to replay. This command writes the fixtures of the current build, named by `BONSAIDB_GOLDEN`:
//!
//! ```sh
//! BONSAIDB_GOLDEN=vN cargo test -p bonsaidb-local golden::the_current_format
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bonsaidb_core::Error;
use bonsaidb_core::admin::{PermissionGroup, Role, User};
use bonsaidb_core::connection::{Connection, IdentityReference, StorageConnection};
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::keyvalue::{AppliedWithKeys, KeyTransaction, KeyValue, Output, Value};
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, NamedCollection, ReduceResult, Schema, SerializedCollection,
    View, ViewMapResult, ViewMappedValue, ViewSchema,
};
use bonsaidb_core::transaction::{Operation, OperationResult, Transaction, WriteToken};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};
use bonsaidb_testkit::golden::{contents, pack, unpack};
use bonsaidb_testkit::seeds::fault_points;
use serde::{Deserialize, Serialize};

/// The versions that have fixtures.
const VERSIONS: [&str; 7] = ["v1", "v2", "v3", "v4", "v5", "v6", "v7"];
/// The versions whose fixtures have an encrypted `_admin`.
const ENCRYPTED: &[&str] = if cfg!(feature = "encryption") {
    &["v7-encrypted", "v8-encrypted", "v9-encrypted"]
} else {
    &[]
};
/// The number of early versions without key-value entries.
const WITHOUT_KEYS: usize = 4;
/// The number of early versions without idempotency records, or with checksums specific to their build.
const WITHOUT_OUTCOMES: usize = 6;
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
    let year = SystemTime::UNIX_EPOCH + Duration::from_secs(100 * 365 * 24 * 3_600);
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
        [OperationResult::DocumentUpdated { header, .. }] if header.revision == stored.header.revision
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

/// Opens a storage that this version has written, and uses it as any other.
fn check_and_use(folder: &Path, version: usize) {
    for round in 0..3 {
        let storage = Storage::open(configuration(folder)).unwrap();
        check(&storage, round);
        if version >= WITHOUT_KEYS {
            check_keys(&storage);
        }
        if version >= WITHOUT_OUTCOMES {
            check_outcomes(&storage);
        }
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

pub(crate) fn golden(name: &str) -> PathBuf {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden");
    tests.join(format!("{name}.golden"))
}

/// Creates the storages for the fixtures, and passes each to `take` with its name.
fn make(mut take: impl FnMut(&str, &Path)) {
    let folder = tempfile::tempdir().unwrap();
    let storage = Storage::open(configuration(folder.path())).unwrap();
    fill(&storage);
    drop(storage);
    take("closed", folder.path());
    let folder = tempfile::tempdir().unwrap();
    let small = configuration(folder.path()).log_segment_bytes(12_000);
    let storage = Storage::open(small).unwrap();
    fill(&storage);
    // A copy of the open storage simulates a crash.
    let copy = tempfile::tempdir().unwrap();
    bonsaidb_testkit::disk::copy_folder(folder.path(), copy.path()).unwrap();
    take("crashed", copy.path());
}

#[test]
fn storages_of_every_format_version_open_with_their_data() {
    for (number, version) in VERSIONS.iter().chain(ENCRYPTED).enumerate() {
        for state in ["closed", "crashed"] {
            let name = format!("{version}-{state}");
            let packed = fs::read(golden(&name)).unwrap();
            let folder = tempfile::tempdir().unwrap();
            unpack(&packed, folder.path());
            eprintln!("{name}");
            check_and_use(folder.path(), number);
        }
    }
}

#[test]
fn a_conversion_continues_after_a_power_loss() {
    let folder = tempfile::tempdir().unwrap();
    unpack(&fs::read(golden("v7-crashed")).unwrap(), folder.path());
    let open = |disk: &FaultyFolder| open_on(disk, folder.path());
    let convert = |storage: &Storage| storage.database::<Shop>("shop")?.compact();
    for sync in fault_points(1.., 3) {
        let disk = copy_to_disk(folder.path(), sync);
        disk.set_faults(Faults {
            power_off_at_sync: Some(sync),
            ..Faults::default()
        });
        let is_done = open(&disk).is_ok_and(|storage| convert(&storage).is_ok());
        assert!(is_done || disk.is_off());
        let disk = disk.restart(sync);
        let storage = open(&disk).unwrap();
        check(&storage, 0);
        convert(&storage).unwrap();
        check(&storage, 0);
        let file = disk.content("shop/data.redb").unwrap();
        let names = String::from_utf8_lossy(&file).matches("amount").count();
        assert!(
            names < items().len(),
            "{names} copies of a name after sync {sync}"
        );
        if is_done {
            break;
        }
    }
}

/// Regression: the first commit truncated the page that redb's header pointed to.
#[test]
fn a_conversion_whose_write_fails_loses_nothing() {
    let folder = tempfile::tempdir().unwrap();
    unpack(&fs::read(golden("v5-closed")).unwrap(), folder.path());
    for call in 1.. {
        let disk = copy_to_disk(folder.path(), call);
        disk.set_faults(Faults {
            error_at_call: Some(call),
            ..Faults::default()
        });
        drop(open_on(&disk, folder.path()).map(|storage| storage.database::<Notes>("notes")));
        let is_done = disk.failed_call().is_none();
        disk.set_faults(Faults::default());
        check(&open_on(&disk, folder.path()).unwrap(), 0);
        if is_done {
            break;
        }
    }
}

fn copy_to_disk(folder: &Path, seed: u64) -> FaultyFolder {
    let disk = FaultyFolder::new(seed);
    for (name, content) in contents(folder) {
        disk.set_content(&name, content);
    }
    disk
}

fn open_on(disk: &FaultyFolder, folder: &Path) -> Result<Storage, bonsaidb_local::Error> {
    Storage::open(configuration(folder).on_folder(Arc::new(disk.clone())))
}

/// Fixtures from this build pass the same checks, and packing them is lossless.
#[test]
fn the_current_format_has_the_expected_contents() {
    make(|name, folder| {
        let packed = pack(folder);
        assert!(packed.len() < 400_000, "{name}: {} bytes", packed.len());
        let copy = tempfile::tempdir().unwrap();
        unpack(&packed, copy.path());
        for (name, content) in contents(folder) {
            assert!(fs::read(copy.path().join(name)).unwrap() == content);
        }
        let records = contents(copy.path()).into_iter();
        let logged = records.filter(|(name, content)| {
            name.starts_with("_log/")
                && !name.ends_with("journal")
                && content[96..].iter().any(|byte| *byte != 0)
        });
        assert_eq!(logged.count() > 0, name == "crashed");
        check_and_use(copy.path(), VERSIONS.len());
        if let Ok(version) = std::env::var("BONSAIDB_GOLDEN") {
            let path = golden(&format!("{version}-{name}"));
            assert!(!path.exists(), "a fixture is never changed");
            fs::write(path, packed).unwrap();
        }
    });
}
