//! Batched lookup of sorted keys in a table, for indexing: one range scan while the keys are dense, and point reads
//! otherwise.

use std::ops::Bound;

use bonsaidb_core::document::DocumentId;
use bonsaidb_store::{Direction, Read, TableId};

use crate::Result;

/// The number of rows that the scan may skip, beyond one for each key served.
const SKIPPED_MAX: usize = 16;

/// The values of `keys`, which ascend, in the same order. Scattered ones add no pages to the cache: those would be in the
/// allocator arena of a job thread, which no other thread can reuse.
pub fn values(
    reader: &impl Read,
    table: TableId,
    keys: &[DocumentId],
) -> Result<Vec<Option<Vec<u8>>>> {
    let mut values = Vec::with_capacity(keys.len());
    if let [first, .., last] = keys {
        let range = (Bound::Included(&first[..]), Bound::Included(&last[..]));
        let mut rows = reader.range(table, range, Direction::Ascending)?;
        let (mut row, mut skipped) = (rows.next().transpose()?, 0);
        while let Some(key) = keys.get(values.len())
            && skipped <= SKIPPED_MAX + values.len()
        {
            match row.take_if(|(at, _)| at[..] <= key[..]) {
                Some((at, value)) if at == key[..] => values.push(Some(value)),
                Some(_) => skipped += 1,
                None => {
                    values.push(None);
                    continue;
                }
            }
            row = rows.next().transpose()?;
        }
    }
    for key in &keys[values.len()..] {
        values.push(reader.get_uncached(table, key)?);
    }
    Ok(values)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bonsaidb_store::{MemoryFolder, Options, Store};

    use super::*;
    use crate::Error;

    fn id(number: u64) -> DocumentId {
        DocumentId::from_u64(number)
    }

    #[test]
    fn dense_and_sparse_keys_return_their_values() {
        let store = Store::open(Arc::new(MemoryFolder::new()), Options::default()).unwrap();
        let database = store.database("test").unwrap();
        let table = database.table("rows").unwrap();
        let plan = |plan: &mut bonsaidb_store::Plan<'_>| {
            for number in (0..3_000).filter(|number| number % 3 != 1) {
                plan.put(table, id(number).to_vec(), number.to_be_bytes().to_vec());
            }
            Ok::<_, Error>(())
        };
        database.transact(plan).unwrap();
        let snapshot = database.snapshot().unwrap();
        let close = (100..300).collect::<Vec<_>>();
        let overflow = (0..3_200).step_by(97).collect::<Vec<_>>();
        let both = [&close[..], &[2_999, 3_000, 4_000]].concat();
        let turning = [&close[..20], &[500, 900, 2_000, 2_001, 2_002]].concat();
        for numbers in [
            close,
            overflow,
            both,
            turning,
            vec![7],
            vec![6, 6_000],
            vec![],
        ] {
            let keys = numbers.iter().map(|number| id(*number)).collect::<Vec<_>>();
            let values = values(&snapshot, table, &keys).unwrap();
            let expected = numbers.iter().map(|number| {
                let is_there = *number < 3_000 && number % 3 != 1;
                is_there.then(|| number.to_be_bytes().to_vec())
            });
            assert!(values.into_iter().eq(expected), "{numbers:?}");
        }
    }
}
