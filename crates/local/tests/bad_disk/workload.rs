//! A random workload on two databases with every kind of index, and the model of what it has written.

use std::collections::BTreeMap;
use std::sync::Arc;

use bonsaidb_core::Result;
use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::document::{DocumentId, KeyId};
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::search::Searchable;
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use bonsaidb_testkit::disk::{FaultyFolder, Random};
use serde::{Deserialize, Serialize};

/// The second one is rarely written.
pub const DATABASES: [&str; 2] = ["busy", "quiet"];

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "plants")]
#[index(tag, unique)]
#[index(bed)]
#[search(kind)]
pub struct Plant {
    /// Unique to each write.
    pub tag: u64,
    pub bed: u64,
    pub kind: String,
    pub notes: String,
}

impl Plant {
    pub fn new(random: &mut Random, bytes: usize) -> Self {
        let tag = random.number();
        Self {
            tag,
            bed: tag % 7,
            kind: format!(
                "{} n{}",
                if tag.is_multiple_of(3) {
                    "fern"
                } else {
                    "moss"
                },
                tag % 1_000
            ),
            notes: format!("{tag:016x}").repeat(bytes / 16),
        }
    }
}

pub type Plants = BTreeMap<u64, Plant>;

pub struct Workload {
    pub random: Random,
    /// The acknowledged contents of each database.
    pub model: [Plants; 2],
    /// The contents if the commit with an unknown outcome has taken effect.
    pub undecided: Option<[Plants; 2]>,
    /// Ids are below this.
    pub ids: usize,
    configuration: StorageConfiguration,
}

impl Workload {
    pub fn new(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let mut configuration = StorageConfiguration::new(format!("simulated-{seed}"))
            .with_schema::<Plant>()
            .unwrap()
            .memtable_bytes([30_000, 300_000, 16 << 20][random.below(3)])
            .log_segment_bytes([16 << 10, 128 << 10, 16 << 20][random.below(3)]);
        if seed % 2 == 1 {
            configuration = configuration.default_encryption_key(KeyId::Master);
        }
        Self {
            random,
            model: Default::default(),
            undecided: None,
            ids: 60,
            configuration,
        }
    }

    pub fn configuration(&self, disk: &FaultyFolder) -> StorageConfiguration {
        self.configuration.clone().on_folder(Arc::new(disk.clone()))
    }

    pub fn open(&self, disk: &FaultyFolder) -> Result<[Database; 2]> {
        let storage = Storage::open(self.configuration(disk))?;
        let [busy, quiet] = DATABASES.map(|name| storage.create_database::<Plant>(name, true));
        Ok([busy?, quiet?])
    }

    /// Takes one random step. Its answers must be right, but it may fail.
    pub fn step(&mut self, databases: &[Database; 2]) -> Result<()> {
        let (busy, storage) = (&databases[0], databases[0].storage());
        match self.random.below(40) {
            0 => busy.compact(),
            1 => Ok(storage.change_master_key()?),
            2 => Ok(storage.change_vault_key()?),
            3 => {
                storage
                    .create_database::<Plant>("scratch", true)?
                    .set_key("key", &1)
                    .execute()?;
                storage.delete_database("scratch")
            }
            4 => busy
                .set_key("key", &self.random.number())
                .execute()
                .map(drop),
            5..=8 => check_indexes(busy, &self.model[0]),
            9 | 10 => self.write(databases, 1),
            _ => self.write(databases, 0),
        }
    }

    /// Overwrites and deletes a few documents of one database.
    pub fn write(&mut self, databases: &[Database; 2], which: usize) -> Result<()> {
        let mut changes = BTreeMap::new();
        for _ in 0..=self.random.below(5) {
            let bytes = if self.random.chance(2) { 70_000 } else { 1_400 };
            let plant = self
                .random
                .chance(85)
                .then(|| Plant::new(&mut self.random, bytes));
            changes.insert(self.random.below(self.ids) as u64, plant);
        }
        self.apply(databases, which, changes)
    }

    /// Stores plants of one size.
    pub fn fill(
        &mut self,
        databases: &[Database; 2],
        which: usize,
        ids: std::ops::Range<u64>,
        bytes: usize,
    ) -> Result<()> {
        let changes = ids
            .map(|id| (id, Some(Plant::new(&mut self.random, bytes))))
            .collect();
        self.apply(databases, which, changes)
    }

    /// Commits changes in one transaction. It counts as refused unless its error says that the outcome is unknown.
    pub fn apply(
        &mut self,
        databases: &[Database; 2],
        which: usize,
        changes: BTreeMap<u64, Option<Plant>>,
    ) -> Result<()> {
        let mut transaction = Transaction::new();
        for (id, plant) in &changes {
            let name = Plant::collection_name();
            if let Some(plant) = plant {
                let contents = <Plant as SerializedCollection>::serialize(plant)?;
                transaction.push(Operation::overwrite(
                    name,
                    DocumentId::from_u64(*id),
                    contents,
                ));
            } else if let Some(found) = Plant::get(id, &databases[which])? {
                transaction.push(Operation::delete(name, found.header.try_into()?));
            }
        }
        let applied = transaction.apply(&databases[which]).map(drop);
        let model = match &applied {
            Ok(()) => &mut self.model,
            Err(error) if error.to_string().contains("outcome is unknown") => {
                self.undecided.insert(self.model.clone())
            }
            Err(_) => return applied,
        };
        for (id, plant) in changes {
            match plant {
                Some(plant) => model[which].insert(id, plant),
                None => model[which].remove(&id),
            };
        }
        applied
    }

    /// Reads all documents, which must be those of the model.
    pub fn check(&self, databases: &[Database; 2]) -> Result<[Plants; 2]> {
        let found = [read(&databases[0])?, read(&databases[1])?];
        assert!(
            found == self.model || Some(&found) == self.undecided.as_ref(),
            "the documents are not the acknowledged ones"
        );
        Ok(found)
    }

    /// Asserts that a folder opens, has the documents of the model, and is sound.
    pub fn assert_intact(&self, disk: &FaultyFolder) {
        let databases = self.open(disk).expect("the folder opens");
        let found = self.check(&databases).expect("the documents are readable");
        check_indexes(&databases[0], &found[0]).expect("the indexes are readable");
        assert_eq!(databases[0].storage().verify().unwrap(), []);
    }
}

pub fn read(db: &Database) -> Result<Plants> {
    let documents = Plant::all(db).query()?.into_iter();
    Ok(documents
        .map(|plant| (plant.header.id, plant.contents))
        .collect())
}

/// Asks each index. It may fail, but not give a wrong answer.
pub fn check_indexes(db: &Database, plants: &Plants) -> Result<()> {
    let mut expected = plants
        .iter()
        .map(|(id, plant)| (plant.bed, *id))
        .collect::<Vec<_>>();
    expected.sort_unstable();
    let found = Plant::by_bed(db).query()?.into_iter();
    assert!(
        found.map(|entry| (entry.key, entry.source.id)).eq(expected),
        "the lazy index is wrong"
    );

    let expected = plants
        .iter()
        .map(|(id, plant)| (plant.tag, *id))
        .collect::<BTreeMap<_, _>>();
    let found = Plant::by_tag(db).query()?.into_iter();
    assert!(
        found.map(|entry| (entry.key, entry.source.id)).eq(expected),
        "the unique index is wrong"
    );
    assert_eq!(
        [Plant::by_bed(db).count()?, Plant::by_tag(db).count()?],
        [plants.len() as u64; 2],
        "a count is wrong"
    );

    let ferns = plants
        .values()
        .filter(|plant| plant.kind.starts_with("fern"))
        .count();
    assert_eq!(
        Plant::search(db, "fern").count()?,
        ferns as u64,
        "the search index is wrong"
    );
    Ok(())
}
