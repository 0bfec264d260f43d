//! Tests of map/reduce results, and the views and the model that they share.

mod cost;
mod failures;
mod results;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use bonsaidb_core as core;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{
    AccessPolicy, Bound, Connection, LowLevelConnection, Range, SerializedQueryKey,
};
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, ReduceResult, Schema, SerializedCollection, SerializedView,
    View, ViewMapResult, ViewMappedValue, ViewName, ViewSchema,
};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_testkit::disk::Random;
use bonsaidb_testkit::seeds::effort;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

/// A reading of a sensor.
#[derive(Clone, Debug, Serialize, Deserialize, Collection, PartialEq)]
#[collection(
    name = "readings",
    views = [Totals, Texts, TotalsEagerly, TextsByName, Unreduced, Long]
)]
struct Reading {
    sensor: u32,
    name: String,
    value: i64,
}

/// Whether [`Totals`] fails: 1 with an error, 2 with a panic.
static FAILURE: AtomicUsize = AtomicUsize::new(0);
/// Serializes the tests that set [`FAILURE`] or depend on it.
static SERIAL: Mutex<()> = Mutex::new(());

fn serial_guard() -> MutexGuard<'static, ()> {
    SERIAL.lock().unwrap_or_else(PoisonError::into_inner)
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Reading, key = u32, value = i64)]
struct Totals;

impl CollectionMapReduce for Totals {
    fn map<'doc>(&self, document: CollectionDocument<Reading>) -> ViewMapResult<'doc, Self> {
        let Reading { sensor, value, .. } = document.contents;
        document.header.emit_key_and_value(sensor, value)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        match FAILURE.load(Ordering::Relaxed) {
            0 => Ok(mappings.iter().map(|mapping| mapping.value).sum()),
            1 => Err(core::Error::other("test", "injected failure")),
            _ => panic!("injected panic"),
        }
    }
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Reading, key = u32, value = i64)]
#[view_schema(policy = Eager)]
struct TotalsEagerly;

impl CollectionMapReduce for TotalsEagerly {
    fn map<'doc>(&self, document: CollectionDocument<Reading>) -> ViewMapResult<'doc, Self> {
        Totals.map(document)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(mappings.iter().map(|mapping| mapping.value).sum())
    }
}

fn text(reading: &Reading) -> String {
    format!("{}:{}={};", reading.sensor, reading.name, reading.value)
}

/// Concatenates all readings, which exposes wrong order and omissions.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Reading, key = u32, value = String)]
struct Texts;

impl CollectionMapReduce for Texts {
    fn map<'doc>(&self, document: CollectionDocument<Reading>) -> ViewMapResult<'doc, Self> {
        let text = text(&document.contents);
        document
            .header
            .emit_key_and_value(document.contents.sensor, text)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(mappings.iter().map(|mapping| &mapping.value[..]).collect())
    }
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Reading, key = String, value = String)]
#[view_schema(policy = Unique)]
struct TextsByName;

impl CollectionMapReduce for TextsByName {
    fn map<'doc>(&self, document: CollectionDocument<Reading>) -> ViewMapResult<'doc, Self> {
        let text = text(&document.contents);
        document
            .header
            .emit_key_and_value(document.contents.name, text)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(mappings.iter().map(|mapping| &mapping.value[..]).collect())
    }
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Reading, key = u32, value = i64)]
#[view_schema(policy = Eager)]
struct Unreduced;

impl CollectionMapReduce for Unreduced {
    fn map<'doc>(&self, document: CollectionDocument<Reading>) -> ViewMapResult<'doc, Self> {
        Totals.map(document)
    }
}

/// A view whose reductions are too long to be stored.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Reading, key = u32, value = Vec<u8>)]
struct Long;

impl CollectionMapReduce for Long {
    fn map<'doc>(&self, document: CollectionDocument<Reading>) -> ViewMapResult<'doc, Self> {
        let value = document.contents.value.to_le_bytes().repeat(30);
        document
            .header
            .emit_key_and_value(document.contents.sensor, value)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        let values = mappings.iter().flat_map(|mapping| &mapping.value);
        Ok(values.copied().collect())
    }
}

/// A database in memory, and the folder that names it.
fn database<S: Schema>() -> (Database, TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path()).memory_only();
    (Database::open::<S>(configuration).unwrap(), folder)
}

type Model = BTreeMap<u64, Reading>;

fn reading(random: &mut Random, id: u64, sensors: u64) -> Reading {
    // Most sensors have few readings, the first ones many.
    let sensor = random.number() % sensors;
    let sensor = if random.chance(30) {
        sensor % 3
    } else {
        sensor
    };
    Reading {
        sensor: u32::try_from(sensor).unwrap() * 1_000,
        name: format!("{}-{id}", random.below(50)),
        value: i64::try_from(random.below(1_000)).unwrap() - 500,
    }
}

/// Inserts, overwrites and deletes in one transaction.
fn change(db: &Database, model: &mut Model, random: &mut Random, count: usize, sensors: u64) {
    let collection = Reading::collection_name();
    let mut changes = Transaction::new();
    let mut ids = BTreeSet::new();
    for _ in 0..count {
        let id = random.number() % 600;
        if !ids.insert(id) {
            continue;
        }
        if model.contains_key(&id) && random.chance(35) {
            let document = Reading::get(&id, db).unwrap().unwrap();
            changes.push(Operation::delete(
                collection.clone(),
                core::document::HasHeader::header(&document).unwrap(),
            ));
            model.remove(&id);
        } else {
            let mut reading = reading(random, id, sensors);
            if let Some(before) = model.get(&id)
                && random.chance(30)
            {
                reading.value = before.value;
                reading.sensor = before.sensor;
            }
            let contents = contents(&reading);
            let id_bytes = core::document::DocumentId::new(&id).unwrap();
            changes.push(Operation::overwrite(collection.clone(), id_bytes, contents));
            model.insert(id, reading);
        }
    }
    changes.apply(db).unwrap();
}

fn contents(reading: &Reading) -> Vec<u8> {
    <Reading as SerializedCollection>::serialize(reading).unwrap()
}

/// A view, and the function that computes its expected results.
struct Kind {
    view: ViewName,
    key: fn(&Reading) -> Vec<u8>,
    reduced: fn(&[&Reading]) -> Vec<u8>,
}

fn by_sensor(reading: &Reading) -> Vec<u8> {
    reading.sensor.to_be_bytes().to_vec()
}

fn total(readings: &[&Reading]) -> Vec<u8> {
    let total = readings.iter().map(|reading| reading.value).sum();
    Totals::serialize(&total).unwrap()
}

fn all_texts(readings: &[&Reading]) -> Vec<u8> {
    let texts = readings.iter().map(|reading| text(reading)).collect();
    Texts::serialize(&texts).unwrap()
}

fn long(readings: &[&Reading]) -> Vec<u8> {
    let values = readings
        .iter()
        .flat_map(|reading| reading.value.to_le_bytes().repeat(30));
    Long::serialize(&values.collect()).unwrap()
}

fn kinds() -> [Kind; 5] {
    [
        Kind {
            view: Totals.view_name(),
            key: by_sensor,
            reduced: total,
        },
        Kind {
            view: TotalsEagerly.view_name(),
            key: by_sensor,
            reduced: total,
        },
        Kind {
            view: Texts.view_name(),
            key: by_sensor,
            reduced: all_texts,
        },
        Kind {
            view: TextsByName.view_name(),
            key: |reading| reading.name.clone().into_bytes(),
            reduced: all_texts,
        },
        Kind {
            view: Long.view_name(),
            key: by_sensor,
            reduced: long,
        },
    ]
}

fn queries(keys: &[Vec<u8>], random: &mut Random) -> Vec<Option<SerializedQueryKey>> {
    let some_key = |random: &mut Random| {
        if keys.is_empty() || random.chance(15) {
            Bytes::from(random.number().to_be_bytes()[..4].to_vec())
        } else {
            Bytes::from(keys[random.below(keys.len())].clone())
        }
    };
    let mut queries = vec![None];
    for _ in 0..3 {
        queries.push(Some(SerializedQueryKey::Matches(some_key(random))));
        let list = (0..random.below(5)).map(|_| some_key(random)).collect();
        queries.push(Some(SerializedQueryKey::Multiple(list)));
        let mut bound = || match random.below(5) {
            0 => Bound::Unbounded,
            1 | 2 => Bound::Included(some_key(random)),
            _ => Bound::Excluded(some_key(random)),
        };
        let (start, end) = (bound(), bound());
        queries.push(Some(SerializedQueryKey::Range(Range { start, end })));
    }
    queries
}

fn matches(query: Option<&SerializedQueryKey>, key: &[u8]) -> bool {
    match query {
        None => true,
        Some(SerializedQueryKey::Matches(wanted)) => **wanted == *key,
        Some(SerializedQueryKey::Multiple(keys)) => keys.iter().any(|wanted| **wanted == *key),
        Some(SerializedQueryKey::Range(Range { start, end })) => {
            let after_start = match start {
                Bound::Unbounded => true,
                Bound::Included(start) => key >= &***start,
                Bound::Excluded(start) => key > &***start,
            };
            let before_end = match end {
                Bound::Unbounded => true,
                Bound::Included(end) => key <= &***end,
                Bound::Excluded(end) => key < &***end,
            };
            after_start && before_end
        }
    }
}

/// Compares every kind of reduction with the model.
fn compare(
    db: &Database,
    kind: &Kind,
    model: &Model,
    policy: AccessPolicy,
    random: &mut Random,
    context: &str,
) {
    let mut by_key: BTreeMap<Vec<u8>, Vec<&Reading>> = BTreeMap::new();
    for reading in model.values() {
        by_key.entry((kind.key)(reading)).or_default().push(reading);
    }
    let keys = by_key.keys().cloned().collect::<Vec<_>>();
    for query in queries(&keys, random) {
        let context = format!("{context}: {} {query:?}", kind.view);
        let of_keys = by_key
            .iter()
            .filter(|(key, _)| matches(query.as_ref(), key));
        let all = of_keys.clone().flat_map(|(_, readings)| readings.clone());
        let expected = (kind.reduced)(&all.collect::<Vec<_>>());
        let reduced = db.reduce_by_name(&kind.view, query.clone(), policy);
        assert_eq!(reduced.unwrap(), expected, "{context}");
        let expected = of_keys.map(|(key, readings)| (key.clone(), (kind.reduced)(readings)));
        let grouped = db.reduce_grouped_by_name(&kind.view, query.clone(), policy);
        let grouped = grouped.unwrap().into_iter();
        let grouped = grouped.map(|mapping| (mapping.key.to_vec(), mapping.value.to_vec()));
        assert!(grouped.eq(expected), "{context}, grouped");
    }
}
