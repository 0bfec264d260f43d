//! The schema: one collection of earthquakes, an index, and two views.
//!
//! Queries on fields need no view. A view is for keys that are computed: its `map` turns a document into index entries, and its
//! `reduce` aggregates their values.

use bonsaidb::core::document::{CollectionDocument, Emit};
use bonsaidb::core::schema::view::map::{Mappings, ViewMappedValue};
use bonsaidb::core::schema::{
    Collection, CollectionMapReduce, ReduceResult, View, ViewMapResult, ViewSchema,
};
use serde::{Deserialize, Serialize};

use crate::calendar;

/// One earthquake report. Unknown values are absent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "earthquakes", views = [ByWholeMagnitude, ByDay])]
#[index(magnitude)]
pub struct Earthquake {
    /// The id that the network gave it. It is the document's id as well.
    #[natural_id]
    pub id: String,
    pub magnitude: Option<f64>,
    pub place: Option<String>,
    /// Longitude, latitude and depth in kilometers.
    pub coordinates: Vec<f64>,
    pub time_ms: Option<i64>,
    pub updated_ms: Option<i64>,
    /// The number of people who reported feeling it.
    pub felt: Option<u64>,
}

/// Counts earthquakes by magnitude, rounded down.
#[derive(Debug, Clone, View, ViewSchema)]
#[view(collection = Earthquake, key = i32, value = u64, name = "by-whole-magnitude")]
pub struct ByWholeMagnitude;

impl CollectionMapReduce for ByWholeMagnitude {
    fn map<'doc>(&self, document: CollectionDocument<Earthquake>) -> ViewMapResult<'doc, Self>
    where
        CollectionDocument<Earthquake>: 'doc,
    {
        match document.contents.magnitude {
            #[expect(
                clippy::cast_possible_truncation,
                reason = "no earthquake is that strong"
            )]
            Some(magnitude) => document
                .header
                .emit_key_and_value(magnitude.floor() as i32, 1),
            None => Ok(Mappings::none()),
        }
    }

    fn reduce(&self, counts: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(counts.iter().map(|count| count.value).sum())
    }
}

/// Counts earthquakes by [`calendar`] day.
#[derive(Debug, Clone, View, ViewSchema)]
#[view(collection = Earthquake, key = i64, value = u64, name = "by-day")]
pub struct ByDay;

impl CollectionMapReduce for ByDay {
    fn map<'doc>(&self, document: CollectionDocument<Earthquake>) -> ViewMapResult<'doc, Self>
    where
        CollectionDocument<Earthquake>: 'doc,
    {
        match document.contents.time_ms {
            Some(time_ms) => {
                let day = calendar::day_of(time_ms);
                document.header.emit_key_and_value(day, 1)
            }
            None => Ok(Mappings::none()),
        }
    }

    fn reduce(&self, counts: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(counts.iter().map(|count| count.value).sum())
    }
}
