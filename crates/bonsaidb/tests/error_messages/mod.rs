//! A snapshot test of error messages: it provokes each error, and generates `docs/reference/errors.md` from them.
//!
//! After a change, run `WRITE_ERRORS=1 cargo test -p bonsaidb error_messages::`, and review the page.

mod constructed;

use std::collections::BTreeSet;
use std::error::Error as StdError;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::time::Duration;

use bonsaidb::core::Error;
use bonsaidb::core::connection::{Connection, StorageConnection};
use bonsaidb::core::document::{CollectionDocument, Emit, KeyId};
use bonsaidb::core::keyvalue::KeyValue;
use bonsaidb::core::schema::{
    Collection, CollectionMapReduce, ReduceResult, Schema, SchemaName, SerializedCollection, View,
    ViewMapResult, ViewMappedValue, ViewSchema,
};
use bonsaidb::files::{BonsaiFiles, FileConfig, FilesSchema};
use bonsaidb::local::config::{Builder, StorageConfiguration};
use bonsaidb::local::vault::LocalVaultKeyStorage;
use bonsaidb::local::{Database, RestoreOptions, Storage};
use serde::{Deserialize, Serialize};

#[derive(Debug, Schema)]
#[schema(name = "garden", collections = [Plant, Tool])]
struct Garden;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "plants", views = [ByHeight])]
#[index(name, unique)]
struct Plant {
    name: String,
    height: u32,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tools", primary_key = String)]
struct Tool {
    price: u32,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "animals")]
struct Animal;

/// `Tool` in a later program.
#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tools", primary_key = String, previous = [Tool])]
struct ToolV2 {
    cents: u32,
}

impl From<Tool> for ToolV2 {
    fn from(tool: Tool) -> Self {
        let cents = 100 * tool.price;
        Self { cents }
    }
}

/// `Animal` with ids of another type.
#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "animals", primary_key = String)]
struct NamedAnimal;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "harvests", views = [Mean])]
struct Harvest(f64);

/// The average of averages, which depends on the grouping.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Harvest, key = (), value = f64, name = "mean")]
struct Mean;

impl CollectionMapReduce for Mean {
    fn map<'doc>(&self, harvest: CollectionDocument<Harvest>) -> ViewMapResult<'doc, Self> {
        if harvest.contents.0 < 0.0 {
            return Err(Error::other("harvest", "less than nothing"));
        }
        harvest.header.emit_value(harvest.contents.0)
    }

    #[allow(clippy::cast_precision_loss)]
    fn reduce(
        &self,
        mappings: &[ViewMappedValue<'_, Self>],
        _rereduce: bool,
    ) -> ReduceResult<Self::View> {
        let sum = mappings.iter().map(|mapping| mapping.value).sum::<f64>();
        Ok(sum / mappings.len() as f64)
    }
}

/// Has no reduce function.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Plant, key = u32, name = "by-height")]
struct ByHeight;

impl CollectionMapReduce for ByHeight {
    fn map<'doc>(&self, plant: CollectionDocument<Plant>) -> ViewMapResult<'doc, Self> {
        plant.header.emit_key(plant.contents.height)
    }
}

#[allow(deprecated)] // not listed on purpose
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Plant, key = u32, name = "forgotten")]
struct Forgotten;

impl CollectionMapReduce for Forgotten {
    fn map<'doc>(&self, plant: CollectionDocument<Plant>) -> ViewMapResult<'doc, Self> {
        plant.header.emit_key(plant.contents.height)
    }
}

/// The generated error reference.
struct Page {
    text: String,
    /// Messages name the folder of the test.
    folder: String,
    /// The error variants that the page covers.
    codes: BTreeSet<u16>,
}

impl Page {
    fn section(&mut self, title: &str) {
        write!(
            self.text,
            "\n## {title}\n\n| cause | message |\n|---|---|\n"
        )
        .unwrap();
    }

    fn add_error(&mut self, what: &str, error: &(dyn StdError + 'static)) {
        let core = error.downcast_ref::<Error>();
        self.codes.extend(core.map(Error::code));
        let mut message = error.to_string();
        let mut cause = error.source();
        while let Some(error) = cause {
            write!(message, ": {error}").unwrap();
            cause = error.source();
        }
        let message = message.replace(&self.folder, "/data").replace('|', "\\|");
        let program = std::env::current_exe().unwrap();
        let program = program.file_name().unwrap().to_string_lossy();
        let process = format!("process {} (`{program}`)", std::process::id());
        let message = message.replace(&process, "process 4711 (`garden`)");
        assert!(!message.contains('\n'), "more than a line: {message}");
        writeln!(self.text, "| {what} | {message} |").unwrap();
    }

    /// Adds the error of `result` to the page.
    fn record<T>(&mut self, what: &str, result: Result<T, impl Into<Error>>) {
        let error = result.err().unwrap_or_else(|| panic!("no error: {what}"));
        self.add_error(what, &error.into());
    }
}

fn plant(name: &str) -> Plant {
    let name = name.to_owned();
    Plant { name, height: 1 }
}

#[test]
fn the_error_reference_matches_the_messages() {
    let folder = tempfile::tempdir().unwrap();
    let mut page = Page {
        text: "# Errors\n\nThe error messages of BonsaiDb, by cause. A test generates this page: \
               it provokes the common errors, and constructs the rare ones.\n"
            .to_owned(),
        folder: folder.path().display().to_string(),
        codes: BTreeSet::new(),
    };
    documents(&mut page, &folder.path().join("garden"));
    functions(&mut page, &folder.path().join("harvests"));
    storages(&mut page, folder.path());
    encryption(&mut page, folder.path());
    files(&mut page, folder.path());
    stored_files(&mut page, &folder.path().join("album"));
    backups(&mut page, &folder.path().join("backups"));
    constructed::networks(&mut page);
    constructed::rare_errors(&mut page);
    constructed::clusters(&mut page);
    let all = (1..=52).collect::<BTreeSet<_>>();
    assert_eq!(
        page.codes, all,
        "errors that are not on the page, or new ones"
    );

    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/errors.md");
    if std::env::var_os("WRITE_ERRORS").is_some() {
        std::fs::write(&file, &page.text).unwrap();
    }
    let stored = std::fs::read_to_string(&file).unwrap_or_default();
    assert!(
        stored == page.text,
        "docs/reference/errors.md is out of date: run this test with WRITE_ERRORS=1, and read it"
    );
}

fn documents(page: &mut Page, path: &Path) {
    let db = Database::open::<Garden>(StorageConfiguration::new(path)).unwrap();
    page.section("Documents and views");
    let mut rose = plant("rose").push_into(&db).unwrap();
    let mut same = rose.clone();
    rose.contents.height = 2;
    rose.update(&db).unwrap();
    page.record("An update has a stale revision.", same.update(&db));
    page.record(
        "A new document gets an id that is taken.",
        plant("lily").insert_into(&1, &db),
    );
    let gone = plant("moss").push_into(&db).unwrap();
    gone.delete(&db).unwrap();
    page.record("A deletion names a missing document.", gone.delete(&db));
    page.record(
        "Two documents have the same key in a unique index.",
        plant("rose").push_into(&db),
    );
    let tool = Tool { price: 3 };
    page.record(
        "A document is pushed to a collection with text ids.",
        tool.clone().push_into(&db),
    );
    page.record(
        "An id is too long.",
        tool.insert_into(&"x".repeat(70_000), &db),
    );
    page.record("The collection is not in the schema.", Animal::get(&1, &db));
    page.record(
        "The view is not listed by its collection.",
        db.view::<Forgotten>().query(),
    );
    page.record(
        "A view without a `reduce` function is reduced.",
        db.view::<ByHeight>().reduce(),
    );
    let broken = db
        .collection::<Tool>()
        .insert_bytes("Säge", b"no tool".to_vec())
        .unwrap();
    page.record(
        "A document does not decode as its type.",
        Tool::get(&broken.id, &db),
    );
    page.record("A document was written by a later program.", {
        ToolV2 { cents: 300 }.insert_into("rake", &db).unwrap();
        Tool::get("rake", &db)
    });
    page.record(
        "A write would replace such a document.",
        Tool { price: 4 }
            .overwrite_into("rake", &db)
            .map_err(|refused| refused.error),
    );
    page.record(
        "A continuation token is invalid.",
        Plant::all(&db).after("page 2").query(),
    );
    page.record("A name is malformed.", "a.b_".parse::<SchemaName>());
    page.record(
        "A key-value entry is set to NaN.",
        db.set_numeric_key("rain", f64::NAN).execute(),
    );
    db.set_key("rain", &"none").execute().unwrap();
    page.record(
        "An incremented key does not hold a number.",
        db.increment_key_by("rain", 1_u64).execute(),
    );
    page.record(
        "A key is too long.",
        db.set_key("x".repeat(600_000), &1).execute(),
    );
}

fn functions(page: &mut Page, path: &Path) {
    let db = Database::open::<Harvest>(StorageConfiguration::new(path)).unwrap();
    Harvest(-1.0).push_into(&db).unwrap();
    page.record(
        "The `map` function of a view fails.",
        db.view::<Mean>().query(),
    );
    Harvest::get(&1, &db).unwrap().unwrap().delete(&db).unwrap();
    Harvest::push_all([1.0, 2.0, 6.0].map(Harvest), &db).unwrap();
    page.record(
        "The result of a `reduce` function depends on how mappings are grouped.",
        db.view::<Mean>().reduce(),
    );
}

fn storages(page: &mut Page, folder: &Path) {
    page.section("Storages, databases and users");
    let configuration = || StorageConfiguration::new(folder.join("storage"));
    let storage = Storage::open(configuration().with_schema::<Garden>().unwrap()).unwrap();
    storage
        .create_database::<Garden>("back-yard", false)
        .unwrap();
    page.record(
        "The database does not exist.",
        storage.database::<Garden>("front-yard"),
    );
    page.record(
        "A database is created twice.",
        storage.create_database::<Garden>("Back-Yard", false),
    );
    page.record(
        "A database name is invalid.",
        storage.create_database::<Garden>("a/b", false),
    );
    page.record(
        "A database is created for a schema that was not registered.",
        storage.create_database::<Animal>("zoo", false),
    );
    page.record("A database is opened as another schema.", {
        storage.register_schema::<Animal>().unwrap();
        storage.database::<Animal>("back-yard")
    });
    page.record(
        "A schema is registered twice.",
        storage.register_schema::<Animal>(),
    );
    storage.create_user("ana").unwrap();
    storage
        .set_user_password("ana", "a long secret".into())
        .unwrap();
    page.record(
        "A wrong password is given.",
        storage.authenticate_with_password("ana", "a guess".into()),
    );
    page.record("The user does not exist.", storage.delete_user("ben"));
    let ana = storage
        .authenticate_with_password("ana", "a long secret".into())
        .unwrap();
    page.record("A permission is missing.", ana.create_user("ben"));
    let impatient = configuration().lock_wait(Duration::ZERO);
    page.record("The folder is already open.", Storage::open(impatient));
    storage.clone().close().unwrap();
    page.record("The storage is closed.", storage.list_databases());
    drop((storage, ana));
    let storage = Storage::open(configuration().with_schema::<Garden>().unwrap().read_only());
    let storage = storage.unwrap();
    let db = storage.database::<Garden>("back-yard").unwrap();
    page.record(
        "A write goes to a read-only storage.",
        plant("rose").push_into(&db),
    );
}

/// Lost or swapped keys of an encrypted storage.
fn encryption(page: &mut Page, folder: &Path) {
    page.section("Encryption");
    let path = folder.join("encrypted");
    let keys = |name: &str| LocalVaultKeyStorage::new(folder.join(name)).unwrap();
    let open = |name| {
        let configuration = StorageConfiguration::new(&path).vault_key_storage(keys(name));
        Storage::open(configuration.default_encryption_key(KeyId::Master))
    };
    let storage = open("keys").unwrap();
    let id = storage.unique_id();
    storage.close().unwrap();
    page.record("The vault key is missing.", open("other"));
    let elsewhere = StorageConfiguration::new(folder.join("elsewhere")).unique_id(id.as_u64());
    drop(Storage::open(elsewhere.vault_key_storage(keys("wrong"))).unwrap());
    page.record("The vault key is that of another storage.", open("wrong"));
    fs::write(folder.join("wrong").join(id.to_string()), "").unwrap();
    page.record("The file of the vault key is damaged.", open("wrong"));
    let master_keys = path.join("master-keys");
    let content = fs::read(&master_keys).unwrap();
    fs::write(&master_keys, &content[1..]).unwrap();
    page.record("The file of the master keys is damaged.", open("keys"));
    fs::remove_file(&master_keys).unwrap();
    page.record("The file of the master keys is lost.", open("keys"));
    let other = folder.join("elsewhere").join("master-keys");
    fs::copy(other, &master_keys).unwrap();
    page.record("It comes from another storage.", open("keys"));
    let own = KeyId::Id("own".into());
    let configuration = StorageConfiguration::new(folder.join("own"));
    page.record(
        "The encryption key is not the master key.",
        Storage::open(configuration.default_encryption_key(own)),
    );
}

/// Missing, replaced and damaged files.
fn files(page: &mut Page, folder: &Path) {
    const FILES: [&str; 4] = [
        "storage-id",
        "master-keys",
        "_admin/data.btree",
        "garden/data.btree",
    ];
    page.section("Files");
    let storage = folder.join("storage");
    let open = |folder: &Path| {
        let configuration = StorageConfiguration::new(folder).with_schema::<Garden>()?;
        let storage = Storage::open(configuration)?;
        let garden = storage.create_database::<Garden>("garden", true)?;
        plant("rose").push_into(&garden)?;
        Ok::<_, Error>(storage)
    };
    // A copy of open files simulates a crash.
    let in_use = open(&storage).unwrap();
    let crashed = folder.join("crashed");
    let vault_key = format!("vault-keys/{}", in_use.unique_id());
    for file in FILES.into_iter().chain([vault_key.as_str()]) {
        let copy = crashed.join(file);
        fs::create_dir_all(copy.parent().unwrap()).unwrap();
        fs::copy(storage.join(file), copy).unwrap();
    }
    page.record("The WAL of a crashed storage is missing.", open(&crashed));
    fs::create_dir(crashed.join("_log")).unwrap();
    for file in fs::read_dir(storage.join("_log")).unwrap() {
        let file = file.unwrap();
        let mut bytes = fs::read(file.path()).unwrap();
        if file.file_name() == "0000000000000001.log" {
            bytes[..16].fill(b'?');
        }
        fs::write(crashed.join("_log").join(file.file_name()), bytes).unwrap();
    }
    page.record("It was damaged.", open(&crashed));
    in_use.close().unwrap();
    let garden = storage.join("garden");
    let away = folder.join("away");
    fs::rename(&garden, &away).unwrap();
    page.record("The folder of a database was removed.", open(&storage));
    fs::rename(&away, storage.join("orchard")).unwrap();
    page.record("It was given another name.", {
        let orchard = open_orchard(&storage);
        fs::rename(storage.join("orchard"), &garden).unwrap();
        orchard
    });
    let mut bytes = fs::read(garden.join("data.btree")).unwrap();
    bytes[..200].fill(b'?');
    fs::write(garden.join("data.btree"), &bytes).unwrap();
    page.record("The file of a database was overwritten.", open(&storage));
    bytes.fill(b'?');
    fs::write(garden.join("data.btree"), bytes).unwrap();
    page.record(
        "Recovery found no data in that file.",
        bonsaidb::maintenance::recover_database(StorageConfiguration::new(&storage), "garden"),
    );
    fs::rename(storage.join("_admin"), &away).unwrap();
    page.record("The list of databases was removed.", open(&storage));

    let zoo = || StorageConfiguration::new(folder.join("zoo"));
    let animals = Database::open::<Animal>(zoo()).unwrap();
    Animal.push_into(&animals).unwrap();
    drop(animals);
    page.record(
        "The type of the ids of a collection was changed.",
        Database::open::<NamedAnimal>(zoo()),
    );
    renamed_field(page, &StorageConfiguration::new(folder.join("contacts")));
}

fn renamed_field(page: &mut Page, configuration: &StorageConfiguration) {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "people")]
    struct Before {
        tel: Option<String>,
    }
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "people")]
    struct After {
        phone: Option<String>,
    }

    let before = Database::open::<Before>(configuration.clone()).unwrap();
    Before { tel: None }.push_into(&before).unwrap();
    drop(before);
    page.record(
        "A field was renamed without an alias.",
        Database::open::<After>(configuration.clone()),
    );
}

/// Errors of `bonsaidb::files`.
fn stored_files(page: &mut Page, path: &Path) {
    let db = Database::open::<FilesSchema>(StorageConfiguration::new(path)).unwrap();
    page.section("Files in a database");
    let photo = BonsaiFiles::build("/photos/sea.jpg").contents(b"..");
    let mut file = photo.clone().create(&db).unwrap();
    page.record("A file already exists at the path.", photo.create(&db));
    page.record(
        "A file name is invalid.",
        file.rename("old/sea.jpg".to_owned()),
    );
    page.record(
        "A file is moved to an invalid path.",
        file.move_to("old/sea.jpg"),
    );
    let contents = file.contents().unwrap();
    file.delete().unwrap();
    let error = contents.into_vec().unwrap_err();
    page.add_error("A file is deleted while it is read.", &error);
}

fn backups(page: &mut Page, folder: &Path) {
    page.section("Backups");
    let open = |name: &str| {
        let configuration = StorageConfiguration::new(folder.join(name));
        Storage::open(configuration.with_schema::<Garden>().unwrap()).unwrap()
    };
    let storage = open("storage");
    let garden = storage.create_database::<Garden>("garden", false).unwrap();
    plant("rose").push_into(&garden).unwrap();
    garden.set_key("rain", &true).execute().unwrap();
    let backup = folder.join("copy");
    storage.backup(&backup).unwrap();
    let convert = |result: Result<(), bonsaidb::local::Error>| result.map_err(Error::from);
    page.record(
        "The backup location is not writable.",
        convert(storage.backup(&folder.join("storage/storage-id"))),
    );
    page.record(
        "The location has no backup.",
        convert(storage.restore(&folder.join("copies"))),
    );
    page.record(
        "One is restored twice, or over documents with the same ids.",
        convert(storage.restore(&backup)),
    );
    for (what, path) in [
        ("A backup is opened as a storage.", backup.clone()),
        (
            "So is the folder of one database.",
            folder.join("storage/garden"),
        ),
    ] {
        page.record(what, Storage::open(StorageConfiguration::new(&path)));
        assert!(!path.join("storage-id").exists());
    }
    let options = RestoreOptions::default().only("gardn");
    page.record(
        "The name of a database is misspelled.",
        convert(storage.restore_with(&backup, &options)),
    );
    let reference = backup.join("bonsaidb.backups/series/backups/000001");
    fs::remove_file(&reference).unwrap();
    page.record(
        "The first backup was interrupted.",
        convert(storage.restore(&backup)),
    );
    fs::write(&reference, "none").unwrap();
    page.record(
        "A file of a backup was overwritten.",
        convert(open("other").restore(&backup)),
    );
}

fn open_orchard(folder: &Path) -> Result<Database, Error> {
    let configuration = StorageConfiguration::new(folder).with_schema::<Garden>()?;
    Storage::open(configuration)?.create_database::<Garden>("orchard", false)
}
