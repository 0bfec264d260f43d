//! Compile-fail cases for versioned collections that lack a conversion from a previous version.

use bonsaidb_core::schema::Collection;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
struct NoteV1(u8);

#[derive(Serialize, Deserialize)]
struct NoteV2(u16);

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "notes", previous = [NoteV1, NoteV2])]
struct Note(u32);

impl From<NoteV2> for Note {
    fn from(note: NoteV2) -> Self {
        Self(note.0.into())
    }
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "letters", previous = [NoteV2])]
struct Letter(u32);

struct PageV1(u8);

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "pages", previous = [PageV1])]
struct Page(u8);

impl From<PageV1> for Page {
    fn from(page: PageV1) -> Self {
        Self(page.0)
    }
}

#[derive(Collection)]
#[collection(name = "a", previous = [NoteV1], serialization = None)]
struct ByHand;

#[derive(Collection)]
#[collection(name = "a", previous = [NoteV1], serialization = Key)]
struct OfAKey(u8);

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "a", previous = [NoteV1, _, NoteV2])]
struct WithAGap(u8);

fn main() {}
