//! Earthquake reports: nested, with lists and options. They are those of the example, repeated with other references, authors and times.

use std::sync::LazyLock;

use bonsaidb::core::schema::Collection;
use native_db::{ToKey, native_db};
use native_model::{Model, native_model};
use rusqlite::{Row, Statement, params};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::Result;
use crate::bonsai::Indexed;
use crate::native::modelled;
use crate::record::{AUTHORS, Group, PRIORITIES, PROJECTS, Random, Record, STATUSES, reference};
use crate::sqlite::Columns;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "earthquakes")]
#[index(author, created_at)]
#[index(project, status, priority)]
#[index(reference, unique)]
pub struct Quake {
    reference: String,
    project: u32,
    author: u32,
    status: u8,
    priority: u8,
    created_at: i64,
    magnitude: Magnitude,
    place: Location,
    felt_by: Option<u32>,
    networks: Vec<String>,
    products: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Magnitude {
    value: Option<f64>,
    scale: String,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Location {
    name: String,
    coordinates: [f64; 3],
}

static REPORTS: LazyLock<Vec<Quake>> = LazyLock::new(|| {
    #[derive(Deserialize)]
    struct Feed {
        features: Vec<Feature>,
    }

    #[derive(Deserialize)]
    #[serde(from = "Value")]
    struct Feature(Quake);

    impl From<Value> for Feature {
        fn from(feature: Value) -> Self {
            let properties = &feature["properties"];
            let text = |name| properties[name].as_str().unwrap_or_default().to_owned();
            let list = |name| {
                text(name)
                    .split_terminator(',')
                    .skip(1)
                    .map(str::to_owned)
                    .collect()
            };
            let coordinates = [0, 1, 2].map(|axis| {
                feature["geometry"]["coordinates"][axis]
                    .as_f64()
                    .unwrap_or(0.)
            });
            Self(Quake {
                magnitude: Magnitude {
                    value: properties["mag"].as_f64(),
                    scale: text("magType"),
                },
                place: Location {
                    name: text("place"),
                    coordinates,
                },
                felt_by: properties["felt"]
                    .as_u64()
                    .and_then(|count| count.try_into().ok()),
                networks: list("sources"),
                products: list("types"),
                ..Quake::default()
            })
        }
    }

    let feed = include_str!("../../../../../examples/earthquakes/earthquakes.json");
    let feed: Feed = serde_json::from_str(feed).expect("the example reads it as well");
    feed.features.into_iter().map(|feature| feature.0).collect()
});

impl Record for Quake {
    fn generate(id: u64) -> Self {
        let random = &mut Random(id << 16);
        Self {
            reference: reference(id),
            project: random.below(PROJECTS),
            author: random.below(AUTHORS),
            status: random.below(STATUSES),
            priority: random.below(PRIORITIES),
            created_at: 1_517_000_000_000 + 350_000 * id.cast_signed(),
            ..REPORTS[usize::from(random.below(u16::MAX)) % REPORTS.len()].clone()
        }
    }

    fn author_and_time(&self) -> (u32, i64) {
        (self.author, self.created_at)
    }

    fn group(&self) -> Group {
        (self.project, self.status, self.priority)
    }

    fn set_status(&mut self, status: u8) {
        self.status = status;
    }
}

impl Indexed for Quake {
    type ByAuthor = QuakeByAuthorAndCreatedAt;
    type ByGroup = QuakeByProjectAndStatusAndPriority;
}

/// Nested fields have columns of their own, and lists are JSON.
impl Columns for Quake {
    const COLUMNS: &str = "reference TEXT, project INTEGER, author INTEGER, status INTEGER, priority INTEGER, created_at INTEGER, \
        magnitude REAL, scale TEXT, place TEXT, longitude REAL, latitude REAL, depth REAL, felt_by INTEGER, networks TEXT, products TEXT";

    fn insert(&self, statement: &mut Statement<'_>) -> Result {
        let [longitude, latitude, depth] = self.place.coordinates;
        statement.execute(params![
            self.reference,
            self.project,
            self.author,
            self.status,
            self.priority,
            self.created_at,
            self.magnitude.value,
            self.magnitude.scale,
            self.place.name,
            longitude,
            latitude,
            depth,
            self.felt_by,
            serde_json::to_string(&self.networks)?,
            serde_json::to_string(&self.products)?,
        ])?;
        Ok(())
    }

    fn from_row(row: &Row<'_>) -> Result<Self> {
        Ok(Self {
            reference: row.get(1)?,
            project: row.get(2)?,
            author: row.get(3)?,
            status: row.get(4)?,
            priority: row.get(5)?,
            created_at: row.get(6)?,
            magnitude: Magnitude {
                value: row.get(7)?,
                scale: row.get(8)?,
            },
            place: Location {
                name: row.get(9)?,
                coordinates: [row.get(10)?, row.get(11)?, row.get(12)?],
            },
            felt_by: row.get(13)?,
            networks: serde_json::from_str(row.get_ref(14)?.as_str()?)?,
            products: serde_json::from_str(row.get_ref(15)?.as_str()?)?,
        })
    }
}

modelled!(Quake);
