//! A later program indexes the skipped documents that it can read.

use super::*;

/// The same collection in a later program, which decodes more documents.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
struct LaterNote<const POLICY: u8>(u64);

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Stored {
    Number(u64),
    Text(String),
}

/// How many notes the later programs read, by the policies of their views.
static READ: [AtomicUsize; 7] = [const { AtomicUsize::new(0) }; 7];

impl<const POLICY: u8> From<Stored> for LaterNote<POLICY> {
    fn from(stored: Stored) -> Self {
        READ[usize::from(POLICY)].fetch_add(1, Ordering::Relaxed);
        Self(match stored {
            Stored::Number(number) => number,
            Stored::Text(text) => text.len() as u64,
        })
    }
}

impl<const POLICY: u8> From<LaterNote<POLICY>> for Stored {
    fn from(note: LaterNote<POLICY>) -> Self {
        Self::Number(note.0)
    }
}

impl<const POLICY: u8> Collection for LaterNote<POLICY> {
    type PrimaryKey = u64;

    fn collection_name() -> CollectionName {
        Plain::collection_name()
    }

    fn define_views(schema: &mut Schematic) -> Result<(), Error> {
        schema.define_view(LaterNumbers::<POLICY>)
    }
}

impl<const POLICY: u8> DefaultSerialization for LaterNote<POLICY> {}

#[derive(Clone, Debug)]
struct LaterNumbers<const POLICY: u8>;

impl<const POLICY: u8> View for LaterNumbers<POLICY> {
    type Collection = LaterNote<POLICY>;
    type Key = u64;
    type Value = u64;

    fn name(&self) -> Name {
        Name::new("numbers")
    }
}

impl<const POLICY: u8> DefaultViewSerialization for LaterNumbers<POLICY> {}

impl<const POLICY: u8> ViewSchema for LaterNumbers<POLICY> {
    type MappedKey<'doc> = u64;
    type View = Self;

    fn update_policy(&self) -> ViewUpdatePolicy {
        Numbers::<POLICY>.update_policy()
    }
}

impl<const POLICY: u8> CollectionMapReduce for LaterNumbers<POLICY> {
    fn map<'doc>(&self, note: CollectionDocument<LaterNote<POLICY>>) -> ViewMapResult<'doc, Self> {
        note.header.emit_key_and_value(note.contents.0, 1)
    }

    fn reduce(&self, counts: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(counts.iter().map(|count| count.value).sum())
    }
}

fn later_numbers<const POLICY: u8>(db: &Database) -> Vec<u64> {
    let mappings = db
        .view::<LaterNumbers<POLICY>>()
        .skip_unreadable()
        .query()
        .unwrap();
    mappings.iter().map(|mapping| mapping.key).collect()
}

/// Regression: opening scanned all emitted keys, ran user deserializers while other threads waited, and retried only a
/// thousand documents.
fn check_reindexing<const POLICY: u8>() {
    const UNREADABLE: u64 = 1_100;
    let read = || READ[usize::from(POLICY)].load(Ordering::Relaxed);
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Plain>(&folder);
    write_notes(&db, 3, 2);
    for id in 0..UNREADABLE {
        write(&db, 10 + id, b"?").unwrap();
    }
    write(&db, 5_000, &text(700)).unwrap();
    drop(db);
    let db = open::<Note<POLICY>>(&folder);
    assert_eq!(numbers::<POLICY>(&db), [1, 3]);
    assert_eq!(skipped(&db).len() as u64, UNREADABLE + 2);
    assert_eq!(
        db.view::<Numbers<POLICY>>()
            .skip_unreadable()
            .reduce()
            .unwrap(),
        2
    );
    drop(db);

    let db = open::<LaterNote<POLICY>>(&folder);
    assert_eq!(read(), 0);
    assert_eq!(later_numbers::<POLICY>(&db), [1, 3, 700]);
    assert_eq!(
        db.view::<LaterNumbers<POLICY>>()
            .skip_unreadable()
            .reduce()
            .unwrap(),
        3
    );
    // The sample that checks the index has read the others.
    let once = read();
    assert!(once < 9, "{once}");
    assert_eq!(skipped(&db).len() as u64, UNREADABLE + 1);
    drop(db);
    // Reopening does not rebuild the index.
    let db = open::<LaterNote<POLICY>>(&folder);
    assert_eq!(later_numbers::<POLICY>(&db), [1, 3, 700]);
    assert!(read() < once + 9);
}

#[test]
fn a_fixed_type_reindexes_skipped_documents_without_a_new_view_version() {
    check_reindexing::<LAZY>();
    check_reindexing::<EAGER>();
    check_reindexing::<UNIQUE>();
}

#[test]
fn a_read_only_storage_skips_the_same_documents() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Note<LAZY>>(&folder);
    write_notes(&db, 3, 2);
    write(&db, 4, &text(9)).unwrap();
    assert_eq!(numbers::<LAZY>(&db), [1, 3]);
    db.storage().close().unwrap();
    let configuration = StorageConfiguration::new(folder.path()).read_only();
    let db = Database::open::<Note<LAZY>>(configuration).unwrap();
    assert_eq!(numbers::<LAZY>(&db), [1, 3]);
    assert_eq!(skipped(&db), [2, 4]);
}

/// An earlier program could not read the document, and another document has taken its key since.
#[test]
fn a_newly_readable_duplicate_violates_a_unique_view() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Plain>(&folder);
    write_notes(&db, 3, 2);
    write(&db, 4, &text(3)).unwrap();
    drop(db);
    assert_eq!(numbers::<UNIQUE>(&open::<Note<UNIQUE>>(&folder)), [1, 3]);
    let db = open::<LaterNote<{ UNCOUNTED + UNIQUE }>>(&folder);
    let error = db
        .view::<LaterNumbers<{ UNCOUNTED + UNIQUE }>>()
        .query()
        .unwrap_err();
    assert!(matches!(error, Error::UniqueKeyViolation { .. }), "{error}");
    let mut fourth = LaterNote::<{ UNCOUNTED + UNIQUE }>::get(&4, &db)
        .unwrap()
        .unwrap();
    fourth.contents.0 = 4;
    // The second note is still unreadable, and may have any key.
    assert!(matches!(fourth.update(&db), Err(Error::IncompleteView(_))));
    write(&db, 2, &text(2)).unwrap();
    fourth.update(&db).unwrap();
    assert_eq!(later_numbers::<{ UNCOUNTED + UNIQUE }>(&db), [1, 2, 3, 4]);
}

/// Cuts the power while a later program reindexes the skipped documents.
fn check_reindexing_with_power_loss<const POLICY: u8, const LATER: u8>() {
    for seed in fault_points(0..20, 3) {
        let folder = tempfile::tempdir().unwrap();
        let disk = FaultyFolder::new(seed);
        let on = |disk: &FaultyFolder| {
            let configuration = StorageConfiguration::new(folder.path());
            configuration.on_folder(Arc::new(disk.clone()))
        };
        let db = Database::open::<Plain>(on(&disk)).unwrap();
        write_notes(&db, 3, 2);
        for id in [4, 5] {
            write(&db, id, &text(usize::try_from(id).unwrap())).unwrap();
        }
        drop(db);
        let db = Database::open::<Note<POLICY>>(on(&disk)).unwrap();
        assert_eq!(numbers::<POLICY>(&db), [1, 3]);
        drop(db);
        disk.set_faults(Faults {
            power_off_at_sync: Some(1 + seed % 10),
            ..Faults::default()
        });
        if let Ok(db) = Database::open::<LaterNote<LATER>>(on(&disk)) {
            // Errors come from the power loss.
            let _ = db.view::<LaterNumbers<LATER>>().query();
            let _ = LaterNote::<LATER>(5).overwrite_into(&5, &db);
        }
        let db = Database::open::<LaterNote<LATER>>(on(&disk.restart(seed))).unwrap();
        assert_eq!(later_numbers::<LATER>(&db), [1, 3, 4, 5], "seed {seed}");
        assert_eq!(skipped(&db), [2], "seed {seed}");
    }
}

#[test]
fn reindexing_skipped_documents_survives_a_power_loss() {
    check_reindexing_with_power_loss::<LAZY, { UNCOUNTED + LAZY }>();
    check_reindexing_with_power_loss::<UNIQUE, { UNCOUNTED + UNIQUE }>();
}
