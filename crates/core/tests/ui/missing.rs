//! Compile-fail cases for a missing derive: the diagnostic must suggest it.
#![allow(deprecated)] // what was forgotten besides

use bonsaidb_core::connection::Connection;
use bonsaidb_core::schema::{
    Collection, Schema, Schematic, SerializedCollection, View, ViewSchema,
};
use serde::{Deserialize, Serialize};

struct Plain;

#[derive(Collection, Serialize, Deserialize)]
#[collection(name = "notes")]
struct Note;

#[derive(Clone, View, ViewSchema)]
#[view(collection = Note, key = u32)]
struct Notes;

#[derive(Schema)]
#[schema(name = "all", collections = [Plain])]
struct All;

fn use_them(connection: &impl Connection) {
    let _ = Schematic::from_schema::<Plain>();
    let _ = connection.collection::<Plain>();
    let _ = connection.view::<Plain>();
    let _ = Note::get("text", connection);
}

fn main() {}
