//! Views skip and report the documents that they cannot index.

use super::*;

#[test]
fn a_lazy_view_skips_an_unreadable_document_until_it_changes() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Note<LAZY>>(&folder);
    write_notes(&db, 5, 2);
    assert_eq!(numbers::<LAZY>(&db), [1, 3, 4, 5]);
    let view = || db.view::<Numbers<LAZY>>().skip_unreadable();
    assert_eq!(view().reduce().unwrap(), 4);
    assert_eq!(view().query_with_collection_docs().unwrap().len(), 4);
    let found = db.unreadable_documents().unwrap();
    let text = found[0].to_string();
    for part in ["document 2 ", "`private.notes`", "`private.notes.numbers`"] {
        assert!(text.contains(part), "{text}");
    }
    let problems = db.verify().unwrap();
    assert!(
        problems[0].to_string().contains("document 2 "),
        "{problems:?}"
    );
    drop(db);

    let db = open::<Note<LAZY>>(&folder);
    assert_eq!(skipped(&db), [2]);
    write(&db, 3, b"").unwrap();
    assert_eq!(numbers::<LAZY>(&db), [1, 4, 5]);
    assert_eq!(skipped(&db), [2, 3]);
    Note::<LAZY>(7).overwrite_into(&2, &db).unwrap();
    assert_eq!(skipped(&db), [3]);
    assert_eq!(numbers::<LAZY>(&db), [1, 4, 5, 7]);
    let third = db.get::<Note<LAZY>, _>(&3).unwrap().unwrap();
    db.delete::<Note<LAZY>, _>(&third).unwrap();
    assert!(skipped(&db).is_empty());
    assert_eq!(numbers::<LAZY>(&db), [1, 4, 5, 7]);
    assert_eq!(db.verify().unwrap(), []);
    assert_eq!(
        db.view::<Numbers<LAZY>>()
            .skip_unreadable()
            .delete_docs()
            .unwrap(),
        4
    );
}

#[test]
fn all_access_policies_skip_the_same_documents() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Note<LAZY>>(&folder);
    write_notes(&db, 3, 2);
    let after = db.view::<Numbers<LAZY>>().skip_unreadable();
    let after = after.with_access_policy(AccessPolicy::UpdateAfter);
    assert_eq!(after.query_with_collection_docs().unwrap().len(), 2);
    assert_eq!(numbers::<LAZY>(&db), [1, 3]);
    let view = db.view::<Numbers<LAZY>>().skip_unreadable();
    let mappings = view.with_access_policy(AccessPolicy::NoUpdate).query();
    assert_eq!(mappings.unwrap().len(), 2);
}

#[test]
fn a_map_function_that_fails_fails_the_query() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Note<LAZY>>(&folder);
    write_notes(&db, 3, 2);
    let refused = Note::<LAZY>(u64::MAX).push_into(&db).unwrap();
    let error = db
        .view::<Numbers<LAZY>>()
        .skip_unreadable()
        .query()
        .unwrap_err();
    assert!(error.to_string().contains("injected failure"), "{error}");
    refused.delete(&db).unwrap();
    assert_eq!(numbers::<LAZY>(&db), [1, 3]);
}

fn check_eager_build<const POLICY: u8>(count: u64) {
    let folder = tempfile::tempdir().unwrap();
    write_notes(&open::<Plain>(&folder), count, 2);
    let db = open::<Note<POLICY>>(&folder);
    // A unique view cannot tell whether the key is free.
    let pushed = Note::<POLICY>(count + 1)
        .push_into(&db)
        .map_err(Error::from);
    assert_eq!(
        matches!(pushed, Err(Error::IncompleteView(_))),
        POLICY == UNIQUE
    );
    let count = count + u64::from(pushed.is_ok());
    let error = write(&db, 1, b"?").unwrap_err().to_string();
    for part in ["`private.notes.numbers`", "`private.notes`", "document "] {
        assert!(error.contains(part), "{error}");
    }
    assert!(write(&db, 2, b"??").is_err());
    assert_eq!(skipped(&db), [2]);
    let mut expected = (1..=count).collect::<Vec<_>>();
    expected.remove(1);
    assert_eq!(numbers::<POLICY>(&db), expected);
    drop(db);

    let db = open::<Note<POLICY>>(&folder);
    assert_eq!(skipped(&db), [2]);
    Note::<POLICY>(2).overwrite_into(&2, &db).unwrap();
    assert!(skipped(&db).is_empty());
    assert!(numbers::<POLICY>(&db).into_iter().eq(1..=count));
    let reduced = db
        .view::<Numbers<POLICY>>()
        .skip_unreadable()
        .reduce()
        .unwrap();
    assert_eq!(reduced, count);
}

#[test]
fn an_eager_view_build_skips_unreadable_documents() {
    check_eager_build::<EAGER>(4);
    check_eager_build::<EAGER>(3_000);
}

#[test]
fn a_unique_view_build_skips_unreadable_documents() {
    check_eager_build::<UNIQUE>(4);
    check_eager_build::<UNIQUE>(3_000);
}

/// Covers the incremental update, the rescan and the rebuild.
#[test]
fn all_lazy_update_paths_skip_the_same_documents() {
    const COUNT: u64 = 10_000;
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Note<LAZY>>(&folder);
    for unreadable in [3, 9_000, 1, COUNT] {
        write_notes(&db, COUNT, unreadable);
        let mut expected = (1..=COUNT).collect::<Vec<_>>();
        expected.retain(|number| *number != unreadable);
        assert_eq!(numbers::<LAZY>(&db), expected);
        assert_eq!(skipped(&db), [unreadable]);
        assert_eq!(
            db.view::<Numbers<LAZY>>()
                .skip_unreadable()
                .reduce()
                .unwrap(),
            COUNT - 1
        );
    }
}

/// A document whose view deserializes the bytes itself.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes", views = [OwnNumbers])]
struct OwnNote(u64);

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = OwnNote, key = u64, value = u64, name = "numbers")]
struct OwnNumbers;

impl MapReduce for OwnNumbers {
    fn map<'doc>(&self, document: &'doc BorrowedDocument<'_>) -> ViewMapResult<'doc, Self> {
        let note = Document::<OwnNote>::contents(document)?;
        if note.0 == u64::MAX {
            return Err(Error::other("serialization", "injected failure"));
        }
        document.header.emit_key_and_value(note.0, 1)
    }
}

#[test]
fn a_view_that_deserializes_manually_skips_unreadable_documents() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<OwnNote>(&folder);
    write_notes(&db, 3, 2);
    let numbers = |db: &Database| {
        let mappings = db.view::<OwnNumbers>().skip_unreadable().query()?;
        Ok::<_, Error>(mappings.iter().map(|one| one.key).collect::<Vec<_>>())
    };
    assert_eq!(numbers(&db).unwrap(), [1, 3]);
    let found = db.unreadable_documents().unwrap();
    assert!(found[0].reason.contains("document 2 of "), "{found:?}");
    drop(db);
    let db = open::<OwnNote>(&folder);
    assert_eq!(numbers(&db).unwrap(), [1, 3]);
    assert_eq!(skipped(&db), [2]);
    let refused = OwnNote(u64::MAX).push_into(&db).unwrap();
    let error = numbers(&db).unwrap_err();
    assert!(error.to_string().contains("injected failure"), "{error}");
    refused.delete(&db).unwrap();
    assert_eq!(numbers(&db).unwrap(), [1, 3]);
}

/// The views of a database whose power fails at any time.
#[test]
fn after_a_power_loss_the_same_documents_are_omitted_as_before() {
    for seed in fault_points(0..60, 4) {
        let random = &mut Random::new(seed);
        let folder = tempfile::tempdir().unwrap();
        let disk = FaultyFolder::new(seed);
        let open = |disk: &FaultyFolder| {
            let configuration = StorageConfiguration::new(folder.path());
            Database::open::<Note<LAZY>>(configuration.on_folder(Arc::new(disk.clone()))).unwrap()
        };
        let db = open(&disk);
        disk.set_faults(Faults {
            power_off_at_sync: Some(1 + random.below(40) as u64),
            ..Faults::default()
        });
        while !disk.is_off() {
            let id = 1 + random.below(6) as u64;
            // Errors come from the power loss.
            let _ = if random.chance(40) {
                write(&db, id, b"?")
            } else {
                let note = Note::<LAZY>(id).overwrite_into(&id, &db);
                note.map(drop).map_err(|error| error.error)
            };
            if random.chance(40) {
                let _ = db.view::<Numbers<LAZY>>().skip_unreadable().query();
            }
        }
        drop(db);
        let db = open(&disk.restart(seed));
        let [mut readable, mut unreadable] = [const { Vec::new() }; 2];
        for id in 1..=6 {
            match db.get::<Plain, _>(&id).unwrap() {
                Some(document) if *document.contents == *b"?" => unreadable.push(id),
                Some(_) => readable.push(id),
                None => {}
            }
        }
        assert_eq!(numbers::<LAZY>(&db), readable, "seed {seed}");
        assert_eq!(skipped(&db), unreadable, "seed {seed}");
    }
}

/// With an index over text of any length.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "texts")]
#[index(text, reduce = count)]
struct Text {
    text: String,
}

#[test]
fn a_key_that_is_too_long_hides_no_other_document() {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<Text>(StorageConfiguration::new(folder.path())).unwrap();
    // Zeros take more room in a key than other bytes.
    for text in [
        "short".to_owned(),
        "x".repeat(1_100_000),
        "\0".repeat(600_000),
    ] {
        Text { text }.push_into(&db).unwrap();
    }
    assert_eq!(
        Text::by_text(&db)
            .skip_unreadable()
            .with_key("short")
            .query()
            .unwrap()
            .len(),
        1
    );
    assert_eq!(
        Text::by_text(&db).skip_unreadable().query().unwrap().len(),
        1
    );
    assert_eq!(skipped(&db), [2, 3]);
    let text = db.unreadable_documents().unwrap()[0].to_string();
    assert!(text.contains("1100000 bytes"), "{text}");
}
