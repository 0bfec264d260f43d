//! Salvage tests: damage each kind of page in several ways, and count the recovered rows.

use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

use bonsaidb_testkit::seeds::effort;
use proptest::prelude::*;
use proptest::sample::Index;

use super::*;
use crate::btree::scan::page_map::PageLocation;
use crate::fs::DATA_FILE;
use crate::fs::{MemoryFolder, OpenMode};
use crate::ids::Scope;
use crate::rows::ALL_KEYS;
use crate::{Direction, Plan, Read, Store};

const DATABASE: &str = "damaged";
/// There is no such table.
const MARK: Mark<'_> = Mark {
    table: "marks",
    key: b"",
};

/// The entries of all tables by their names.
type Entries = BTreeMap<(String, Vec<u8>), Vec<u8>>;

const ROUNDS: u64 = 6;

/// Returns a file with every kind of page, after several rounds of updates and deletions.
fn filled() -> (Vec<u8>, Entries) {
    after_rounds(ROUNDS)
}

fn after_rounds(rounds: u64) -> (Vec<u8>, Entries) {
    let folder: Arc<dyn Folder> = Arc::new(MemoryFolder::new());
    for round in 0..rounds {
        let store = Store::open(
            Arc::clone(&folder),
            Options::default().packed_tables(|name| name == "node"),
        )
        .unwrap();
        let database = store.database(DATABASE).unwrap();
        database.transact(|plan| fill(plan, round)).unwrap();
        store.close().unwrap();
    }
    (read(&folder), entries(&folder))
}

fn fill(plan: &mut Plan<'_>, round: u64) -> Result<(), Error> {
    let small = plan.table("small", Scope::Replicated)?;
    let long = plan.table("long", Scope::Replicated)?;
    let node = plan.table("node", Scope::Node)?;
    for key in 0..3_000_u64 {
        let row_key = key.to_be_bytes().to_vec();
        // Some rows are unchanged, some updated and some deleted.
        if round == 0 || (key / 50) % 6 == round {
            let value = format!("{key} in round {round} ").repeat(8).into_bytes();
            plan.put(small, row_key.clone(), value.clone());
            plan.put(node, row_key.clone(), value);
        }
        if round > 0 && (key / 10) % 17 == round {
            plan.delete(small, row_key);
        }
    }
    for key in 0..8_u8 {
        // The rest of their pages holds stale bytes.
        let value = vec![u8::try_from(round).unwrap(); 5_000 + 9_000 * usize::from(key)];
        plan.put(long, vec![key], value);
    }
    if let Some(former) = plan.find_table("former", Scope::Replicated) {
        plan.drop_table(former)?;
    }
    let former = plan.table("former", Scope::Replicated)?;
    for key in 0..100 {
        plan.put(former, vec![key], format!("{round}").into_bytes());
    }
    Ok(())
}

fn path() -> String {
    format!("{DATABASE}/{DATA_FILE}")
}

fn read(folder: &Arc<dyn Folder>) -> Vec<u8> {
    let file = folder.open(&path(), OpenMode::Read).unwrap();
    let mut bytes = vec![0; usize::try_from(file.length().unwrap()).unwrap()];
    file.read(0, &mut bytes).unwrap();
    bytes
}

fn folder_with(bytes: &[u8]) -> Arc<dyn Folder> {
    let folder: Arc<dyn Folder> = Arc::new(MemoryFolder::new());
    folder.create_folder(DATABASE).unwrap();
    let file = folder.open(&path(), OpenMode::Create).unwrap();
    file.resize(bytes.len() as u64).unwrap();
    file.write(0, bytes).unwrap();
    folder
}

/// Returns all entries, after checking that the database opens, verifies and is usable.
fn entries(folder: &Arc<dyn Folder>) -> Entries {
    let store = Store::open(Arc::clone(folder), Options::default()).unwrap();
    let database = store.database(DATABASE).unwrap();
    let verification = database.verify().unwrap();
    assert!(verification.is_sound(), "{:?}", verification.problems);
    let snapshot = database.snapshot().unwrap();
    let all = ALL_KEYS;
    let mut entries = Entries::new();
    for (name, table) in snapshot.tables() {
        for row in snapshot.range(table, all, Direction::Ascending).unwrap() {
            let (key, value) = row.unwrap();
            entries.insert((name.to_owned(), key), value);
        }
    }
    drop(snapshot);
    let table = database.table("new").unwrap();
    let put = |plan: &mut Plan<'_>| {
        plan.append(table, &[], b"entry".to_vec());
        Ok::<_, Error>(())
    };
    database.transact(put).unwrap();
    store.close().unwrap();
    entries
}

fn salvaged(bytes: &[u8]) -> (Salvaged, Entries) {
    let folder = folder_with(bytes);
    let salvaged = salvage(&folder, DATABASE, &Options::default(), &|_, _| false, MARK).unwrap();
    let kept = folder.exists(&format!("{DATABASE}/data.btree.damaged"));
    assert!(kept.unwrap());
    (salvaged, entries(&folder))
}

/// Some pages of each kind, and the parts of the header.
fn page_map(bytes: &[u8]) -> Vec<PageLocation> {
    let folder = folder_with(bytes);
    let file = folder.open(&path(), OpenMode::Read).unwrap();

    let mut kinds = BTreeMap::<_, Vec<PageLocation>>::new();
    for place in Scan::new(&*file, 0).unwrap().page_map() {
        kinds.entry(place.kind).or_default().push(place);
    }
    let parts = [(0, 4_096), (0, 64), (9, 1), (64, 128), (192, 128)];
    let mut page_map = Vec::from(parts.map(|(offset, bytes)| PageLocation {
        kind: "header",
        offset,
        bytes,
    }));
    for pages in kinds.into_values() {
        let per_kind = effort(2, 12);
        let step = pages.len().div_ceil(per_kind);
        page_map.extend(pages.into_iter().step_by(step));
    }
    page_map
}

/// Returns whether the report covers a lost entry.
fn is_reported(salvaged: &Salvaged, (table, key): &(String, Vec<u8>)) -> bool {
    let place = TableKey {
        table: table.clone(),
        key: key.clone(),
    };
    salvaged.damaged.contains(&place)
        || salvaged.gaps.iter().any(|gap| {
            gap.table == *table
                && gap.start.as_ref().is_none_or(|start| start < key)
                && gap.end.as_ref().is_none_or(|end| key <= end)
        })
}

/// Returns whether the report covers all differences between two states.
fn explains(salvaged: &Salvaged, found: &Entries, expected: &Entries) -> bool {
    let lost = expected.keys().filter(|place| !found.contains_key(*place));
    let unreported = lost.filter(|place| !is_reported(salvaged, place)).count();
    salvaged.is_uncertain
        || (salvaged.orphaned_rows > 0 || unreported <= salvaged.damaged.len())
            && found
                .iter()
                .all(|(place, value)| expected.get(place) == Some(value))
}

/// Returns whether the entries are those of an earlier commit, and the report says that the last writes may be lost.
fn is_reported_rollback(salvaged: &Salvaged, found: &Entries) -> bool {
    salvaged.lacks_wal
        && (1..ROUNDS).any(|rounds| explains(salvaged, found, &after_rounds(rounds).1))
}

type Damage = fn(&mut [u8]);

const DAMAGES: [(&str, Damage); 3] = [
    ("zeros", |page| page.fill(0)),
    ("a bit", |page| page[page.len() / 2] ^= 4),
    ("the beginning", |page| {
        let count = page.len().min(64);
        page[..count].fill(0xa5);
    }),
];

#[test]
fn every_kind_of_page_may_be_damaged() {
    let (bytes, expected) = filled();
    let page_map = page_map(&bytes);
    let kinds = page_map.iter().map(|place| place.kind);
    let all = [
        "branch",
        "free list",
        "header",
        "leaf",
        "long value",
        "packed",
    ];
    assert!(kinds.collect::<BTreeSet<_>>().into_iter().eq(all));
    let mut counts = BTreeMap::<_, [usize; 3]>::new();
    let mut uncertain = BTreeSet::new();
    for place in page_map {
        for (name, damage) in DAMAGES {
            let mut damaged = bytes.clone();
            damage(&mut damaged[place.offset..][..place.bytes]);
            let (salvaged, found) = salvaged(&damaged);

            uncertain.extend(salvaged.is_uncertain.then_some(place.kind));
            for (key, value) in &found {
                let is_of_now = expected.get(key) == Some(value);
                assert!(
                    is_of_now || salvaged.is_uncertain,
                    "{place:?}, {name}: {key:?} was replaced"
                );
            }
            let lost = expected.keys().filter(|key| !found.contains_key(*key));
            let lost = lost.collect::<Vec<_>>();
            // The key of a damaged entry may be damaged as well. A table that was made by the last commit has its name in one place.
            let others = lost
                .iter()
                .filter(|key| !is_reported(&salvaged, key))
                .count();
            let orphaned_rows = usize::try_from(salvaged.orphaned_rows).unwrap();
            assert!(
                others <= salvaged.damaged.len() + orphaned_rows,
                "{place:?}, {name}: {lost:?}, {salvaged:?}"
            );
            let may_lose = match place.kind {
                "leaf" | "packed" => 100 + orphaned_rows,
                "long value" => 1,
                _ => 0,
            };
            let count = lost.len();
            assert!(count <= may_lose, "{place:?}, {name}: {count} are lost");
            let counts = counts.entry(place.kind).or_default();
            *counts = [counts[0] + 1, counts[1] + found.len(), counts[2] + count];
        }
    }
    assert_eq!(uncertain, ["branch", "leaf"].into());
    eprintln!("kind: times damaged, entries found, entries lost: {counts:#?}");
}

#[test]
fn an_intact_file_is_recovered_exactly() {
    let (bytes, expected) = filled();
    let (salvaged, found) = salvaged(&bytes);
    assert!(found == expected);
    assert_eq!(salvaged.entries, expected.len() as u64);
    assert!(salvaged.damaged.is_empty() && salvaged.gaps.is_empty());
}

/// If the record of deletions is lost, deleted rows may reappear, and the report says so.
#[test]
fn several_pages_may_be_damaged_at_once() {
    let (bytes, expected) = filled();
    let page_map = page_map(&bytes);
    let mut damaged = bytes;
    for kind in ["header", "free list", "branch"] {
        let place = page_map.iter().find(|place| place.kind == kind).unwrap();
        damaged[place.offset..][..place.bytes].fill(0);
    }
    let (salvaged, found) = salvaged(&damaged);
    assert!(salvaged.is_uncertain);
    let small = |entries: &Entries| {
        let names = entries.keys().map(|(table, _)| table);
        names.filter(|table| *table == "small").count()
    };
    assert!(small(&found) >= small(&expected));
}

#[test]
fn an_unsalvageable_file_is_left_unchanged() {
    let bytes = vec![7; 100_000];
    let folder = folder_with(&bytes);
    let result = salvage(&folder, DATABASE, &Options::default(), &|_, _| false, MARK);
    assert!(matches!(result, Err(Error::Lost { .. })), "{result:?}");
    assert_eq!(folder.list(DATABASE).unwrap(), [DATA_FILE]);
    assert_eq!(read(&folder), bytes);
}

#[test]
fn a_file_without_its_header_and_its_end_is_reported_as_outdated() {
    // The flags of a clean close, in the first 64 bytes, made an earlier commit pass for the last one.
    for kept in [0, 64] {
        let (mut bytes, expected) = filled();
        bytes[kept..8_192].fill(0); // The second block has a trace of the last commit.
        bytes.truncate(bytes.len() * 63 / 100);
        let (salvaged, found) = salvaged(&bytes);
        assert!(explains(&salvaged, &found, &expected) || is_reported_rollback(&salvaged, &found));
    }
}

/// The spare slot has the commit before the last one.
#[test]
fn a_file_with_only_the_commit_of_its_spare_slot_is_reported_as_outdated() {
    let (mut bytes, _) = after_rounds(ROUNDS - 1);
    // This is the flipped bit of the next commit. Its slot and its pages are lost.
    bytes[9] ^= 1;
    let slot = 64 + 128 * usize::from(bytes[9] & 1);
    bytes[slot..slot + 128].fill(0);
    let (salvaged, found) = salvaged(&bytes);
    assert!(is_reported_rollback(&salvaged, &found), "{salvaged:?}");
}

/// A lost write leaves a page that is intact but stale.
#[test]
fn rows_of_a_stale_page_are_uncertain() {
    let (bytes, expected) = filled();
    let page_map = page_map(&bytes);
    // The rows of a node-local table are derived, and do not count.
    let mut leaves = page_map.iter().filter(|place| place.kind == "leaf");
    let leaf = leaves.nth(1).unwrap();
    let mut damaged = bytes;
    // Flip a header bit that no row checksum covers.
    damaged[leaf.offset + 1] ^= 1;
    let (salvaged, found) = salvaged(&damaged);
    assert!(salvaged.is_uncertain && !salvaged.gaps.is_empty());
    assert!(found == expected);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(effort(16, 256)))]

    /// Salvage of arbitrary bytes yields a valid database, and no row that was never written.
    #[test]
    fn random_damage_ends_in_a_sound_database_or_an_error(
        damages in prop::collection::vec(
            (any::<Index>(), 1..9_000_usize, any::<Option<u8>>()),
            1..6,
        ),
        length in any::<Option<Index>>(),
    ) {
        static FILLED: LazyLock<(Vec<u8>, Entries)> = LazyLock::new(filled);
        let mut damaged = FILLED.0.clone();
        for (start, length, with) in damages {
            let start = start.index(damaged.len());
            let end = damaged.len().min(start + length);
            match with {
                Some(with) => damaged[start..end].fill(with),
                // A misdirected write.
                None => damaged.copy_within(..end - start, start),
            }
        }
        if let Some(length) = length {
            damaged.truncate(length.index(damaged.len()));
        }
        let folder = folder_with(&damaged);
        match salvage(&folder, DATABASE, &Options::default(), &|_, _| false, MARK) {
            Ok(salvaged) => {
                let found = entries(&folder);
                prop_assert_eq!(salvaged.entries, found.len() as u64);
                // Without its header and its end, a file may have no trace of its last commits.
                prop_assert!(
                    explains(&salvaged, &found, &FILLED.1)
                        || length.is_some() && is_reported_rollback(&salvaged, &found),
                    "{:?}",
                    salvaged
                );
            }
            Err(Error::Lost { .. }) => prop_assert_eq!(read(&folder), damaged),
            Err(error) => prop_assert!(false, "{}", error),
        }
    }
}
