//! Bounds on the number of calls of a reduce function.

use super::*;

/// Twenty numbers in a row.
#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "blocks", views = [Numbers])]
struct Block {
    start: u32,
    value: i64,
}

/// How often [`Numbers`] was called, and with how many values.
static CALLS: AtomicUsize = AtomicUsize::new(0);
static VALUES: AtomicUsize = AtomicUsize::new(0);

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Block, key = u32, value = i64)]
struct Numbers;

impl CollectionMapReduce for Numbers {
    fn map<'doc>(&self, document: CollectionDocument<Block>) -> ViewMapResult<'doc, Self> {
        let Block { start, value } = document.contents;
        (start..start + 20)
            .map(|number| document.header.emit_key_and_value(number, value))
            .collect()
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        CALLS.fetch_add(1, Ordering::Relaxed);
        VALUES.fetch_add(mappings.len(), Ordering::Relaxed);
        Ok(mappings.iter().map(|mapping| mapping.value).sum())
    }
}

/// Reducing 100,000 mappings takes a few hundred calls, and so does a reduce after twenty changes. Node sizes are
/// random, so the bounds are generous.
#[test]
fn reduce_calls_do_not_grow_with_the_mappings() {
    const COUNT: u32 = 100_000;
    let (db, _folder) = database::<Block>();
    let mut inserts = Transaction::new();
    for start in (0..COUNT).step_by(20) {
        let block = Block { start, value: 1 };
        let contents = <Block as SerializedCollection>::serialize(&block).unwrap();
        inserts.push(Operation::insert(Block::collection_name(), None, contents));
    }
    inserts.apply(&db).unwrap();
    assert_eq!(Numbers::entries(&db).reduce().unwrap(), i64::from(COUNT));
    let called = || {
        let values = VALUES.swap(0, Ordering::Relaxed);
        (CALLS.swap(0, Ordering::Relaxed), values)
    };
    called();
    let mut random = Random::new(17);
    for round in 0..50 {
        let mut bound = || u32::try_from(random.below(COUNT as usize)).unwrap();
        let (one, other) = (bound(), bound());
        let range = one.min(other)..one.max(other);
        let length = range.end - range.start;
        let query = Numbers::entries(&db).with_key_range(range);
        assert_eq!(query.reduce().unwrap(), i64::from(length));
        let calls = called();
        assert!(
            calls.0 < 600 && calls.1 < 1_500,
            "{calls:?} in round {round}"
        );
    }
    for round in 1..20 {
        let id = 200 * round;
        let mut document = Block::get(&id, &db).unwrap().unwrap();
        document.contents.value += 1;
        document.update(&db).unwrap();
        let total = u64::from(COUNT) + 20 * round;
        let total = i64::try_from(total).unwrap();
        assert_eq!(Numbers::entries(&db).reduce().unwrap(), total);
        let calls = called();
        assert!(
            calls.0 < 900 && calls.1 < 2_000,
            "{calls:?} for change {round}"
        );
    }
    Numbers::entries(&db).reduce().unwrap();
    assert_eq!(called(), (0, 0), "nothing changed");
}
