//! A snapshot test of error messages: it provokes each error, and generates `docs/reference/errors.md` from them.
//!
//! After a change, run `WRITE_ERRORS=1 cargo test -p bonsaidb error_messages::`, and review the page.

use std::collections::BTreeSet;
use std::error::Error as StdError;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::time::Duration;

use bonsaidb::client::BlockingClient;
use bonsaidb::client::url::Url;
use bonsaidb::core::Error;
use bonsaidb::core::connection::{Connection, StorageConnection};
use bonsaidb::core::document::DocumentId;
use bonsaidb::core::document::{CollectionDocument, Emit, KeyId};
use bonsaidb::core::key::NextValueError;
use bonsaidb::core::key::time::TimeError;
use bonsaidb::core::keyvalue::KeyValue;
use bonsaidb::core::networking;
use bonsaidb::core::schema::{
    Collection, CollectionMapReduce, Qualified, ReduceResult, Schema, SchemaName,
    SerializedCollection, View, ViewMapResult, ViewMappedValue, ViewSchema,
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
    networks(&mut page);
    rare_errors(&mut page);
    clusters(&mut page);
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
        .insert_bytes("saw", b"no tool".to_vec())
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

fn networks(page: &mut Page) {
    page.section("Clients");
    page.record("The address is not one of a server.", {
        BlockingClient::new(Url::parse("https://example.com").unwrap())
    });
    for (what, error) in [
        (
            "The server cannot be reached.",
            networking::Error::ConnectTimeout,
        ),
        (
            "The server takes too long.",
            networking::Error::RequestTimeout,
        ),
        ("The connection is lost.", networking::Error::Disconnected),
        (
            "The client cannot decode a response.",
            networking::Error::UnexpectedResponse("a number".to_owned()),
        ),
    ] {
        page.add_error(what, &Error::Networking(error));
    }
    let name = bonsaidb::core::api::ApiName::private("water");
    page.add_error(
        "A custom API is called that the server does not have.",
        &Error::ApiNotFound(name),
    );
}

/// Errors that a test cannot provoke.
#[allow(clippy::too_many_lines)] // a table
fn rare_errors(page: &mut Page) {
    use bonsaidb::local::Error as Local;
    page.section("Rare errors");
    let collection = Plant::collection_name();
    let path = || "/data/garden".into();
    let full = "a commit to database `garden` failed because the disk is full: free some space, \
                then try again";
    for (what, error) in [
        (
            "Two views of a collection have the same name.",
            Error::ViewAlreadyRegistered(ByHeight.view_name()),
        ),
        (
            "Two collections of a schema have the same name.",
            Error::CollectionAlreadyDefined,
        ),
        (
            "All ids are used up.",
            Error::DocumentPush(collection, NextValueError::WouldWrap),
        ),
        (
            "A password cannot be hashed.",
            Error::Password("too long".to_owned()),
        ),
        (
            "Bytes are not text.",
            String::from_utf8(vec![0xff])
                .map_err(Error::from)
                .unwrap_err(),
        ),
        (
            "A time does not fit into its type.",
            Error::Time(TimeError::DeltaNotRepresentable),
        ),
        (
            "A view lacks documents that do not decode.",
            Error::IncompleteView(Box::new(bonsaidb::core::IncompleteView {
                view: ByHeight.view_name(),
                count: 1,
                documents: vec![(DocumentId::from_u64(7), "missing field `height`".to_owned())],
            })),
        ),
        (
            "A closure transaction conflicts in every attempt.",
            Error::TransactionConflict {
                collection: Plant::collection_name(),
                attempts: 64,
            },
        ),
        (
            "An update changes a natural id.",
            Error::NaturalIdMismatch {
                collection: Plant::collection_name(),
                id: Box::new(DocumentId::from_u64(7)),
                natural_id: Box::new(DocumentId::from_u64(8)),
            },
        ),
        (
            "A client stores what does not decode.",
            Error::InvalidDocument {
                collection: Plant::collection_name(),
                reason: "missing field `height`".to_owned(),
            },
        ),
        (
            "A write refers to a missing document.",
            Error::ReferenceNotFound(broken_reference()),
        ),
        (
            "A foreign key restricts a deletion.",
            Error::DocumentReferenced(broken_reference()),
        ),
        ("The disk is full.", Error::DiskFull(full.to_owned())),
        (
            "A node of a cluster cannot serve a request now.",
            Error::unavailable(
                "another node is the leader of database `garden`: send writes there",
            ),
        ),
        (
            "A connection lacks an operation.",
            Error::unsupported("this connection cannot skip unreadable documents"),
        ),
        (
            "JSON does not match the type of a collection.",
            Error::invalid_json("colour: there is no such field"),
        ),
        (
            "A filter names a field that the type does not have.",
            Error::UnknownField("there is no field `colour`".to_owned()),
        ),
        (
            "A function of the program panics.",
            Error::Panicked {
                function: "the validator of `private.plants`".to_owned(),
                message: "attempt to divide by zero".to_owned(),
            },
        ),
        (
            "A step fails.",
            Error::StepFailed(Box::new(bonsaidb::core::StepFailure {
                database: "garden".to_owned(),
                step: "water".to_owned(),
                document: Some((Plant::collection_name(), DocumentId::from_u64(7))),
                cause: "it is too dry".to_owned(),
            })),
        ),
        (
            "A program names a collection that a step has renamed.",
            Error::collection_renamed(&Qualified::private("herbs"), &Plant::collection_name()),
        ),
        (
            "A stream is no longer valid.",
            Error::expired(
                "the stream has ended: it was not read for too long, or its login was revoked",
            ),
        ),
        (
            "A peer sends an unexpected message.",
            Error::protocol("the results do not belong to the transaction"),
        ),
        (
            "The handler of a custom API panics.",
            Error::internal("the handler of `water` has panicked"),
        ),
        ("Too many logins are tried.", Local::TooManyLogins.into()),
        (
            "A cluster gets more writes than it can commit.",
            Error::Overloaded {
                database: "garden".to_owned(),
                retry_after: std::time::Duration::from_millis(600),
            },
        ),
        (
            "A validator refuses a document.",
            Error::Refused(Box::new(bonsaidb::core::Refusal {
                collection: Some(bonsaidb::core::schema::Qualified::private("plants")),
                field: "name".to_owned(),
                reason: "must not be empty".to_owned(),
                operation: None,
            })),
        ),
        (
            "The folder of a database was put there by hand.",
            Local::UnlistedDatabase { path: path() }.into(),
        ),
        (
            "The catalog is rebuilt, and a database has a schema that is not registered.",
            Local::UnknownSchema { path: path() }.into(),
        ),
        (
            "The folder is one of the published BonsaiDb 0.5.",
            Local::PublishedFormat { path: path() }.into(),
        ),
        (
            "The folder is one of an earlier preview of 0.6.",
            Local::OlderFormat { path: path() }.into(),
        ),
        (
            "A view is behind in a storage that is open read-only.",
            Local::OutdatedView {
                view: ByHeight.view_name(),
            }
            .into(),
        ),
        (
            "Data is compressed, and the build lacks that feature.",
            Local::CompressionDisabled {
                what: "document 42".to_owned(),
            }
            .into(),
        ),
        (
            "A backup is made of a database in which documents are damaged.",
            Local::IncompleteBackup {
                count: 2,
                first: "document 42 of `private.plants` is damaged".to_owned(),
            }
            .into(),
        ),
        (
            "No backup has the requested state.",
            Local::StateNotInBackups {
                database: "garden".to_owned(),
                transaction: 1_203,
            }
            .into(),
        ),
        (
            "A restore would lose a collection.",
            Local::UnknownCollectionInBackup {
                database: "garden".to_owned(),
                collection: "private.seeds".parse().unwrap(),
            }
            .into(),
        ),
        (
            "A large backup is restored into an existing database.",
            Local::RestoreTooLarge {
                database: "garden".to_owned(),
            }
            .into(),
        ),
        (
            "A record on disk is damaged.",
            Local::Damaged {
                what: "the key-value store".to_owned(),
            }
            .into(),
        ),
    ] {
        page.add_error(what, &error);
    }
}

fn clusters(page: &mut Page) {
    use bonsaidb::server::cluster::NodeError;

    page.section("Clusters");
    page.add_error(
        "A cluster is changed while it has no leader.",
        &NodeError::NoLeader,
    );
    page.add_error("A removed node is started.", &NodeError::Removed);
    page.add_error(
        "A failover is forced without need.",
        &NodeError::LeaderReachable,
    );
    page.text.push_str(
        "\nSee also [the errors of an unavailable cluster](../operations/cluster.md#clients), and \
         [what shards refuse](../operations/shards.md#unsupported-operations).\n",
    );
}

fn broken_reference() -> Box<bonsaidb::core::BrokenReference> {
    Box::new(bonsaidb::core::BrokenReference {
        collection: Plant::collection_name(),
        id: Some(DocumentId::from_u64(7)),
        field: "parent".to_owned(),
        target: Plant::collection_name(),
        target_id: Some(DocumentId::from_u64(3)),
    })
}
