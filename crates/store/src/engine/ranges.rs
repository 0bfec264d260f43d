//! Reading and replacing key ranges of a file that is no database yet: the copy from another node.

use std::convert::Infallible;
use std::ops::{Bound, ControlFlow};

use super::rows::{KeyRange, open_row_value};
use super::{Engine, sorted};
use crate::error::Error;
use crate::import::Row;

impl Engine {
    /// Calls `look` with key and value of each row behind `after`, until it breaks.
    pub(crate) fn visit_after(
        &self,
        after: &[u8],
        mut look: impl FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), Error> {
        let rows = self.rows()?;
        self.identity.guarded(move || {
            for row in rows.range::<&[u8]>((Bound::Excluded(after), Bound::Unbounded))? {
                let (key, stored) = row?;
                let Some(value) = open_row_value(key.value(), stored.value()) else {
                    return Err(redb::Error::Corrupted(
                        "a row does not match its checksum".to_owned(),
                    ));
                };
                if look(key.value(), value).is_break() {
                    break;
                }
            }
            Ok(())
        })
    }

    /// Replaces all rows of each range by sorted ones, in one redb transaction.
    pub(crate) fn replace<'r>(
        &self,
        ranges: impl Iterator<Item = (KeyRange<'r>, impl Iterator<Item = Row<'r>>)>,
    ) -> Result<(), Error> {
        let written = self.commit_all(|table| {
            for (range, rows) in ranges {
                table.retain_in::<&[u8], _>(range, |_, _| false)?;
                let ControlFlow::<Infallible>::Continue(()) =
                    sorted::write_until(table, rows, |_, _| ControlFlow::Continue(()))?;
            }
            Ok(())
        });
        written.map(drop)
    }
}
