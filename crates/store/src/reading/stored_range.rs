//! Rows in the file of a database, read one after the other.
//!
//! redb ends a range at a page that cannot be used. A range that goes [on behind it](StoredRange::go_on) is begun anew there, and a
//! [`Lost`] stands for the rows of the page.

use std::ops::{Bound, ControlFlow};

use crate::engine::rows::{
    KeyRange, TABLE_BYTES, is_void, open_row_value, split_row_key, with_row_range,
};
use crate::engine::{Gap, RowRange};
use crate::error::{Between, Error};
use crate::ids::TableId;
use crate::reading::published::Published;
use crate::reading::read::Direction;

/// Stands for what is lost up to the end of a table. A range that begins behind it is empty.
const LAST_KEY: [u8; 64] = [u8::MAX; 64];

/// Rows of the file in key order, each checked when it is reached. Ends after the first error.
pub(crate) struct StoredRange<'a> {
    pub(crate) published: &'a Published,
    /// The table all rows belong to; without one, keys are returned with their table's number.
    table: Option<TableId>,
    range: Option<RowRange>,
    direction: Direction,
    /// Which rows were not read yet, if reading goes on behind damaged pages.
    rest: Option<Rest>,
}

/// Between which keys rows lie.
struct Rest {
    start: Bound<Vec<u8>>,
    end: Bound<Vec<u8>>,
}

impl Rest {
    fn bounds(&self) -> KeyRange<'_> {
        let [start, end] = [&self.start, &self.end].map(|bound| bound.as_ref().map(Vec::as_slice));
        (start, end)
    }

    /// Takes out a row that was read, and those before it.
    fn pass(&mut self, row_key: &[u8], direction: Direction) {
        let bound = match direction {
            Direction::Ascending => &mut self.start,
            Direction::Descending => &mut self.end,
        };
        let mut key = match std::mem::replace(bound, Bound::Unbounded) {
            Bound::Included(key) | Bound::Excluded(key) => key,
            Bound::Unbounded => Vec::new(),
        };
        key.clear();
        key.extend_from_slice(row_key);
        *bound = Bound::Excluded(key);
    }

    /// Says the same of the side where reading begins in a way that leads redb to the first row. It looks for what is behind a key in the page
    /// that may have the key, and that may be a damaged one.
    fn settle(&mut self, direction: Direction) {
        match (direction, &mut self.start, &mut self.end) {
            (Direction::Ascending, Bound::Excluded(key), _) => {
                self.start = Bound::Included(next(std::mem::take(key)));
            }
            (Direction::Descending, _, Bound::Excluded(key)) if key.last() == Some(&0) => {
                key.pop();
                self.end = Bound::Included(std::mem::take(key));
            }
            _ => {}
        }
    }
}

/// Rows of a table that cannot be read, because the page that has them is damaged.
#[derive(Clone, Debug)]
pub(crate) struct Lost {
    pub(crate) table: TableId,
    /// The key that stands for them: behind all of them in the direction of reading, and in front of what follows.
    place: Vec<u8>,
    pub(crate) keys: Between,
}

/// A row as it was found.
#[derive(Clone, Copy)]
pub(crate) enum Row<'r> {
    Whole(&'r [u8], &'r [u8]),
    Damaged {
        table: TableId,
        key: &'r [u8],
        /// The key as it is returned of a whole row.
        place: &'r [u8],
    },
    Lost(&'r Lost),
}

impl<'r> Row<'r> {
    /// The key by which rows are in order.
    pub(crate) fn place(self) -> &'r [u8] {
        match self {
            Self::Whole(key, _) => key,
            Self::Damaged { place, .. } => place,
            Self::Lost(lost) => &lost.place,
        }
    }
}

/// Why no more rows were looked at.
enum Pause {
    /// The reader has seen enough.
    Wanted,
    /// There are no more.
    End,
    Closed,
    Misplaced,
}

impl<'a> StoredRange<'a> {
    pub(crate) const fn new(
        published: &'a Published,
        table: Option<TableId>,
        range: Option<RowRange>,
        direction: Direction,
    ) -> Self {
        Self {
            published,
            table,
            range,
            direction,
            rest: None,
        }
    }

    /// Has reading go on behind pages that are damaged. `range` is that of the keys, of which none was read yet.
    pub(crate) fn go_on(&mut self, range: KeyRange<'_>) -> Result<(), Error> {
        let Some(table) = self.table else {
            return Ok(());
        };
        let is_at_end = range.0 == Bound::Excluded(&LAST_KEY[..]);
        if !(is_at_end && self.direction == Direction::Ascending) {
            self.rest = with_row_range(table, range, |(start, end)| Rest {
                start: start.map(<[u8]>::to_vec),
                end: end.map(<[u8]>::to_vec),
            });
        }
        self.begin()
    }

    /// Calls `look` with one row after the other, damaged or not, until it breaks. It must not panic.
    /// Returns whether it broke.
    pub(crate) fn visit(
        &mut self,
        mut look: impl FnMut(Row<'_>) -> ControlFlow<()>,
    ) -> Result<ControlFlow<()>, Error> {
        loop {
            let paused = self.read(&mut look);
            if !matches!(paused, Ok(Pause::Wanted)) {
                self.stop();
            }
            let identity = self.published.identity();
            let error = match paused {
                Ok(Pause::Wanted) => return Ok(ControlFlow::Break(())),
                Ok(Pause::End) => return Ok(ControlFlow::Continue(())),
                Ok(Pause::Closed) => return Err(identity.gone()),
                Ok(Pause::Misplaced) => {
                    return Err(identity.corrupted("a row is not where it belongs".to_owned()));
                }
                Err(error) => error,
            };
            if let Some(lost) = self.pass(error)?
                && look(Row::Lost(&lost)).is_break()
            {
                return Ok(ControlFlow::Break(()));
            }
        }
    }

    /// Goes on behind the page at which reading has failed, and returns what it had of the range. Fails with `error` if that is not known.
    #[cold]
    fn pass(&mut self, error: Error) -> Result<Option<Lost>, Error> {
        let (Some(table), Some(mut rest), Error::Corrupted { .. }) =
            (self.table, self.rest.take(), &error)
        else {
            return Err(error);
        };
        rest.settle(self.direction);
        let stored = &self.published.stored;
        let begin = match self.direction {
            Direction::Ascending => rest.bounds().0,
            Direction::Descending => rest.bounds().1,
        };
        let gap = stored.engine.gap(stored.rows()?, begin, self.direction);
        let Some(gap) = gap.filter(|gap| self.is_next(gap, &rest)) else {
            return Err(error);
        };
        if is_void(common(&gap, rest.bounds())) {
            return Ok(None);
        }
        let keys = self.neighbors(table, &gap);
        let of_table = |key: Option<&Vec<u8>>| {
            let (found, key) = split_row_key(key?)?;
            (found == table).then(|| key.to_vec())
        };
        let place = match self.direction {
            Direction::Ascending => of_table(gap.end.as_ref()).unwrap_or_else(|| LAST_KEY.to_vec()),
            Direction::Descending => of_table(gap.start.as_ref()).map_or_else(Vec::new, next),
        };
        self.rest = match self.direction {
            Direction::Ascending => gap.end.map(|last| Rest {
                start: Bound::Excluded(last),
                ..rest
            }),
            Direction::Descending => gap.start.map(|before| Rest {
                end: Bound::Included(before),
                ..rest
            }),
        };
        self.begin()?;
        Ok(Some(Lost { table, place, keys }))
    }

    /// Begins to read what is left.
    fn begin(&mut self) -> Result<(), Error> {
        self.stop();
        if let Some(rest) = &mut self.rest {
            rest.settle(self.direction);
            let bounds = rest.bounds();
            if !is_void(bounds) {
                let rows = self.published.stored.rows()?;
                let identity = self.published.identity();
                self.range = Some(identity.guarded(|| Ok(rows.range::<&[u8]>(bounds)?))?);
            }
        }
        Ok(())
    }

    /// Whether no row is left in front of a gap, so that it is the reason why reading has failed.
    fn is_next(&self, gap: &Gap, rest: &Rest) -> bool {
        let (start, end) = rest.bounds();
        let between = match self.direction {
            Direction::Ascending => match &gap.start {
                Some(before) => (start, Bound::Included(&before[..])),
                None => return true,
            },
            Direction::Descending => match &gap.end {
                Some(last) => (Bound::Excluded(&last[..]), end),
                None => return true,
            },
        };
        // From the gap on: the other way, redb would look into it.
        matches!(self.first_key(between, self.direction.reversed()), Ok(None))
    }

    /// Returns the first key of a row within a range.
    fn first_key(
        &self,
        range: KeyRange<'_>,
        direction: Direction,
    ) -> Result<Option<Vec<u8>>, Error> {
        let mut range = Rest {
            start: range.0.map(<[u8]>::to_vec),
            end: range.1.map(<[u8]>::to_vec),
        };
        range.settle(direction);
        if is_void(range.bounds()) {
            return Ok(None);
        }
        let rows = self.published.stored.rows()?;
        self.published.identity().guarded(|| {
            let mut range = rows.range::<&[u8]>(range.bounds())?;
            let row = match direction {
                Direction::Ascending => range.next(),
                Direction::Descending => range.next_back(),
            };
            Ok(row.transpose()?.map(|(key, _)| key.value().to_vec()))
        })
    }

    /// Returns the keys of a table that are beside a gap, as far as they can be read.
    fn neighbors(&self, table: TableId, gap: &Gap) -> Between {
        let all = (Bound::Unbounded, Bound::Unbounded);
        let beside = with_row_range(table, all, |(first, last)| {
            let key = |range: KeyRange<'_>, direction| {
                let row_key = self.first_key(range, direction).ok()??;
                Some(row_key.get(TABLE_BYTES..)?.to_vec())
            };
            let before = gap.start.as_deref().map(Bound::Included);
            let behind = gap.end.as_deref().map(Bound::Excluded);
            Between {
                after: before.and_then(|before| key((first, before), Direction::Descending)),
                before: behind.and_then(|behind| key((behind, last), Direction::Ascending)),
            }
        });
        beside.unwrap_or_default()
    }

    fn read(&mut self, mut look: impl FnMut(Row<'_>) -> ControlFlow<()>) -> Result<Pause, Error> {
        let Some(range) = self.range.as_mut() else {
            return Ok(Pause::End);
        };
        let identity = self.published.identity();
        let (direction, table) = (self.direction, self.table);
        let mut rest = self.rest.as_mut();
        identity.guarded(|| {
            while identity.is_open() {
                let next = match direction {
                    Direction::Ascending => range.next(),
                    Direction::Descending => range.next_back(),
                };
                let Some(entry) = next else {
                    return Ok(Pause::End);
                };
                let (row_key, row_value) = entry?;
                let Some(row) = examine(table, row_key.value(), row_value.value()) else {
                    return Ok(Pause::Misplaced);
                };
                if let Some(rest) = &mut rest {
                    rest.pass(row_key.value(), direction);
                }
                if look(row).is_break() {
                    return Ok(Pause::Wanted);
                }
            }
            Ok(Pause::Closed)
        })
    }

    fn stop(&mut self) {
        if let Some(range) = self.range.take() {
            self.published.identity().release(move || drop(range));
        }
    }
}

/// The least key that is greater.
fn next(mut key: Vec<u8>) -> Vec<u8> {
    key.push(0);
    key
}

/// The rows of a range that are in a gap.
fn common<'k>(gap: &'k Gap, (start, end): KeyRange<'k>) -> KeyRange<'k> {
    let start = match (start, gap.start.as_deref()) {
        (Bound::Included(key) | Bound::Excluded(key), Some(before)) if before < key => start,
        (_, Some(before)) => Bound::Excluded(before),
        (_, None) => start,
    };
    let end = match (end, gap.end.as_deref()) {
        (Bound::Included(key) | Bound::Excluded(key), Some(last)) if key <= last => end,
        (_, Some(last)) => Bound::Included(last),
        (_, None) => end,
    };
    (start, end)
}

/// Nothing when the row is not where it belongs.
fn examine<'r>(
    expected: Option<TableId>,
    row_key: &'r [u8],
    row_value: &'r [u8],
) -> Option<Row<'r>> {
    let (table, key) = split_row_key(row_key)?;
    if expected.is_some_and(|expected| expected != table) {
        return None;
    }
    let place = if expected.is_some() { key } else { row_key };
    Some(match open_row_value(row_key, row_value) {
        Some(value) => Row::Whole(place, value),
        None => Row::Damaged { table, key, place },
    })
}

impl Drop for StoredRange<'_> {
    fn drop(&mut self) {
        self.stop();
    }
}
