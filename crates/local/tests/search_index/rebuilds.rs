//! The index under programs with another attribute, another struct, or no write access.

use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::search::Searchable;
use bonsaidb_local::config::Builder;
use bonsaidb_local::{Database, Storage};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};
use serde::{Deserialize, Deserializer, Serialize};

use super::harness::{FLUSH_DOCUMENTS, on, open, segments};
use super::model::Model;
use super::schema::{ByTeam, Global, Issue, Reordered, Reweighted, Unstemmed, Variant, Versioned};

fn indexed() -> (FaultyFolder, Model<ByTeam>) {
    let (disk, mut model) = (FaultyFolder::new(0), Model::new(0));
    let db = open::<ByTeam>(&disk);
    model.write(&db, 100, 0);
    model.check(&db);
    (disk, model)
}

#[test]
fn a_change_of_any_argument_rebuilds_the_index_once() {
    fn change<C: Variant>(disk: &FaultyFolder, mut model: Model<C>) -> Model<C> {
        let mut built = [].into();
        for is_first in [true, false] {
            let db = open::<C>(disk);
            assert_eq!(segments(&db), built);
            model.check(&db);
            assert_eq!(segments(&db) != built, is_first);
            built = segments(&db);
        }
        model
    }
    let (disk, model) = indexed();
    let model = change::<Global>(&disk, model.convert());
    let model = change::<Reweighted>(&disk, model.convert());
    let model = change::<Unstemmed>(&disk, model.convert());
    let model = change::<Versioned>(&disk, model.convert());
    let model = change::<Unstemmed>(&disk, model.convert());
    change::<Reordered>(&disk, model.convert());
}

#[test]
fn writes_of_a_program_without_the_attribute_are_found_later() {
    let (disk, mut model) = indexed();
    model.write(&open::<Issue>(&disk), 10, 30);
    model.check(&open::<ByTeam>(&disk));
}

#[test]
fn a_program_without_the_schema_keeps_the_index() {
    let (disk, mut model) = indexed();
    model.write(&open::<ByTeam>(&disk), 3, 3);
    assert_eq!(Storage::open(on(&disk)).unwrap().verify().unwrap(), []);
    let db = open::<ByTeam>(&disk);
    assert_eq!(segments(&db).len(), 1);
    model.check(&db);
}

#[test]
fn a_read_only_database_catches_up_or_builds_in_memory() {
    let (disk, mut model) = indexed();
    model.write(&open::<ByTeam>(&disk), FLUSH_DOCUMENTS, 30);
    disk.set_faults(Faults::default());
    model.check(&Database::open::<ByTeam>(on(&disk).read_only()).unwrap());
    model
        .convert::<Unstemmed>()
        .check(&Database::open::<Unstemmed>(on(&disk).read_only()).unwrap());
    assert_eq!(disk.counts().bytes, 0);
}

macro_rules! note {
    ($(#[$($outer:tt)*])* $name:ident { $($field:tt)* }) => {
        #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
        #[collection(name = "notes")]
        #[search(text)]
        $(#[$($outer)*])*
        struct $name { $($field)* }
    };
}

note!(Note {
    text: String,
    draft: String
});
note!(Renamed {
    #[serde(rename = "draft")]
    text: String
});
note!(Translated {
    #[serde(deserialize_with = "translate")]
    text: String
});
note!(
    #[collection(previous = [Note])]
    Upgraded { text: String }
);

fn translate<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    Ok(String::deserialize(deserializer)?.replace("old", "new"))
}

impl From<Note> for Upgraded {
    fn from(note: Note) -> Self {
        Self { text: note.draft }
    }
}

/// Only one of many documents differs, so a sample would miss the change.
#[test]
fn a_struct_that_reads_other_text_rebuilds_the_index() {
    let (disk, words) = (FaultyFolder::new(0), ["old", "new"]);
    let db = open::<Note>(&disk);
    let texts = (0..200).map(|number| if number == 77 { words } else { ["same"; 2] });
    Note::push_all(
        texts.map(|[text, draft]| Note {
            text: text.into(),
            draft: draft.into(),
        }),
        &db,
    )
    .unwrap();
    assert_eq!(
        words.map(|word| Note::search(&db, word).count().unwrap()),
        [1, 0]
    );
    drop(db);

    let db = open::<Renamed>(&disk.fork());
    assert_eq!(
        words.map(|word| Renamed::search(&db, word).count().unwrap()),
        [0, 1]
    );
    let db = open::<Translated>(&disk.fork());
    assert_eq!(
        words.map(|word| Translated::search(&db, word).count().unwrap()),
        [0, 1]
    );
    let db = open::<Upgraded>(&disk);
    for converted in [200, 0] {
        assert_eq!(
            words.map(|word| Upgraded::search(&db, word).count().unwrap()),
            [0, 1]
        );
        assert_eq!(Upgraded::migrate(&db).run().unwrap().converted, converted);
        assert_eq!(db.verify().unwrap(), []);
    }
}

#[test]
fn an_index_with_a_damaged_manifest_is_rebuilt() {
    let (disk, mut model) = indexed();
    let db = open::<ByTeam>(&disk);
    let before = segments(&db);
    let written = db.access().engine.store.derive(|plan| {
        let main = plan.table("search/private.issues", bonsaidb_store::Scope::Node)?;
        plan.put(main, b"manifest".to_vec(), vec![0xff]);
        Ok::<_, bonsaidb_store::Error>(())
    });
    written.unwrap();
    drop(db);
    let db = open::<ByTeam>(&disk);
    super::model::refresh::<ByTeam>(&db);
    model.check(&db);
    assert!(!before.is_empty() && before.is_disjoint(&segments(&db)));
}
