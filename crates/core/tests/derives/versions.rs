//! Tests of versioned collections: the stored format, and the conversion of each version.

use std::fmt::Debug;

use bonsaidb_core::Error;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transmog::{Format, OwnedDeserializer};
use serde::{Deserialize, Serialize};

fn written<C: SerializedCollection<Contents = C>>(contents: &C) -> Vec<u8> {
    C::serialize(contents).unwrap()
}

fn read<C: SerializedCollection<Contents = C>>(contents: &[u8]) -> Result<C, Error> {
    C::deserialize(contents)
}

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct NoteV1(u8);

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes", previous = [NoteV1])]
struct NoteV2(u8, u8);

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes", previous = [NoteV1, NoteV2])]
struct Note(u8, u8, #[natural_id] u8);

impl From<NoteV1> for NoteV2 {
    fn from(note: NoteV1) -> Self {
        Self(note.0, 2)
    }
}

impl From<NoteV2> for Note {
    fn from(note: NoteV2) -> Self {
        Self(note.0, note.1, 3)
    }
}

#[test]
fn previous_versions_are_converted_step_by_step() {
    let first = written(&NoteV1(1));
    let second = written(&NoteV2(1, 7));
    let third = written(&Note(1, 7, 8));
    assert_eq!(read::<Note>(&first).unwrap(), Note(1, 2, 3));
    assert_eq!(read::<Note>(&second).unwrap(), Note(1, 7, 3));
    assert_eq!(read::<Note>(&third).unwrap(), Note(1, 7, 8));
    assert_eq!(Note::version(), 3);
    assert_eq!(Note::natural_id(&Note(1, 7, 8)), Some(8));
}

#[track_caller]
fn assert_message(read: Result<impl Debug, Error>, words: &[&str]) {
    let message = read.unwrap_err().to_string();
    assert!(words.iter().all(|word| message.contains(word)), "{message}");
}

#[test]
fn newer_versions_are_rejected_even_by_an_unversioned_collection() {
    let third = written(&Note(1, 7, 8));
    for (read, known) in [
        (read::<NoteV2>(&third).map(drop), "versions up to 2"),
        (read::<NoteV1>(&third).map(drop), "versions up to 1"),
    ] {
        assert_message(read, &["newer program", "version 3", known]);
    }
}

#[test]
fn a_removed_type_keeps_its_version_number() {
    #[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
    #[collection(name = "notes", previous = [_, NoteV2])]
    struct WithoutFirst(u8);

    #[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
    #[collection(name = "notes", previous = [_, _])]
    struct WithoutAll(u8, u8, u8);

    impl From<NoteV2> for WithoutFirst {
        fn from(note: NoteV2) -> Self {
            Self(note.0)
        }
    }

    let first = written(&NoteV1(1));
    let second = written(&NoteV2(1, 7));
    let third = written(&Note(1, 7, 8));
    assert_message(read::<WithoutFirst>(&first), &["version 1", "previous"]);
    assert_eq!(read::<WithoutFirst>(&second).unwrap(), WithoutFirst(1));
    assert_message(read::<WithoutAll>(&second), &["version 2", "previous"]);
    assert_eq!(read::<WithoutAll>(&third).unwrap(), WithoutAll(1, 7, 8));
}

#[test]
fn an_error_names_the_version() {
    assert_message(read::<Note>(b"nonsense"), &["as version 1: "]);
    let mut second = written(&NoteV2(1, 7));
    second.truncate(6);
    second.extend_from_slice(b"nonsense");
    assert_message(read::<Note>(&second), &["as version 2: "]);
}

#[test]
fn versions_work_with_any_format_and_generics() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct First<T>(T);

    #[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
    #[collection(name = "a", previous = [First<T>], serialization = transmog_pot::Pot)]
    #[serde(bound(deserialize = "T: serde::de::DeserializeOwned"))]
    struct Second<T>(T, bool)
    where
        T: Serialize + serde::de::DeserializeOwned + Send + Sync;

    impl<T: Serialize + serde::de::DeserializeOwned + Send + Sync> From<First<T>> for Second<T> {
        fn from(first: First<T>) -> Self {
            Self(first.0, true)
        }
    }

    let pot = transmog_pot::Pot::default();
    let first = pot.serialize(&First(7_u8)).unwrap();
    assert_eq!(read::<Second<u8>>(&first).unwrap(), Second(7, true));
    let second = written(&Second(7_u8, false));
    assert_eq!(read::<Second<u8>>(&second).unwrap(), Second(7, false));
    // The format does the same when it is used by itself.
    let format = Second::<u8>::format();
    assert_eq!(format.serialize(&Second(7_u8, false)).unwrap(), second);
    let read: Second<u8> = format.deserialize_from(&*second).unwrap();
    assert_eq!(read, Second(7, false));
}

#[test]
fn a_collection_without_previous_versions_has_plain_contents() {
    assert_eq!(NoteV1::version(), 1);
    assert!(written(&NoteV1(1)).starts_with(b"Pot"));
}
