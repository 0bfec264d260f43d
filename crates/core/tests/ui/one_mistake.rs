//! A compile-fail case: one invalid derive argument gives one error, without cascading errors at each use.

use bonsaidb_core::connection::Connection;
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, Schema, SerializedCollection, View, ViewMapResult, ViewSchema,
};
use serde::{Deserialize, Serialize};

#[derive(Collection, Serialize, Deserialize)]
#[collection(nmae = "notes", views = [ByLength])]
struct Note(String);

#[derive(Clone, View, ViewSchema)]
#[view(collection = Note, key = u64, nmae = "by-length")]
#[view_schema(polcy = Unique)]
struct ByLength;

impl CollectionMapReduce for ByLength {
    fn map<'doc>(&self, note: CollectionDocument<Note>) -> ViewMapResult<'doc, Self> {
        note.header.emit_key(note.contents.0.len() as u64)
    }
}

#[derive(Schema)]
#[schema(name = "all", collection = [Note])]
struct All;

fn use_them(connection: &impl Connection) {
    let _ = All::schematic();
    let _ = Note(String::new()).push_into(connection);
    let _ = Note::all(connection).query();
    let _ = connection.view::<ByLength>().with_key(&3).query();
}

fn main() {}
