//! Compile-fail cases for the derives' lints: missing serde traits, and views that no collection lists.
#![deny(deprecated)]

use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::schema::{Collection, CollectionMapReduce, View, ViewMapResult, ViewSchema};
use serde::{Deserialize, Serialize};

#[derive(Collection)]
#[collection(name = "notes")]
struct WithoutSerde;

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "shapes", views = [BySides])]
struct Shape {
    sides: u32,
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Shape, key = u32)]
struct BySides;

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Shape, key = u32)]
struct NotListed;

impl CollectionMapReduce for BySides {
    fn map<'doc>(&self, shape: CollectionDocument<Shape>) -> ViewMapResult<'doc, Self> {
        shape.header.emit_key(shape.contents.sides)
    }
}

fn main() {}
