//! The check that an index lacks no document, and the error that names those it [left out](super::left_out).

use std::ops::{Bound, ControlFlow};
use std::sync::atomic::{AtomicBool, Ordering};

use bonsaidb_core as core;
use bonsaidb_core::IncompleteView;

use bonsaidb_core::document::{DocumentId, Header};

use bonsaidb_store::{Direction, Read};

use crate::Error;
use crate::database::Engine;
use crate::documents::ABSENT;
use crate::views::index::Tables;
use crate::views::{ViewIndex, ViewSnapshot, left_out};

/// How many documents an error names.
const NAMED_MAX: usize = 100;

/// Saves queries and writes the look at an empty table of left-out documents.
#[derive(Debug, Default)]
pub(super) struct Completeness {
    /// Set once the table was seen empty.
    was_empty: AtomicBool,
    /// Set before this process adds a row to it.
    has_left_out: AtomicBool,
}

impl Completeness {
    pub fn note_left_out(&self) {
        self.has_left_out.store(true, Ordering::Release);
    }

    fn is_certain(&self) -> bool {
        self.was_empty.load(Ordering::Acquire) && !self.has_left_out.load(Ordering::Acquire)
    }
}

impl ViewIndex {
    /// Fails with [`core::Error::IncompleteView`] if the index of `snapshot` lacks documents.
    pub(super) fn expect_complete_at(
        &self,
        data: &Engine,
        snapshot: &ViewSnapshot,
    ) -> Result<(), Error> {
        if self.completeness.is_certain() {
            return Ok(());
        }
        let documents = data.collection(&self.name.collection)?.documents;
        let mut is_empty = true;
        // An index that is behind may list documents that were mended since.
        self.expect_complete(
            &snapshot.index,
            self.tables_at(&snapshot.index)?,
            |header| {
                is_empty = false;
                snapshot.is_consistent
                    || left_out::is_unchanged(&snapshot.documents, documents, header)
            },
        )?;
        if is_empty {
            self.completeness.was_empty.store(true, Ordering::Release);
        }
        Ok(())
    }

    /// Does the same for any reader, and counts only the documents that pass `counts`.
    pub(super) fn expect_complete(
        &self,
        reader: &impl Read,
        tables: Tables,
        mut counts: impl FnMut(&Header) -> bool,
    ) -> Result<(), Error> {
        if self.completeness.is_certain() || tables.left_out == ABSENT {
            return Ok(());
        }
        let (mut count, mut documents) = (0, Vec::new());
        let mut rows = reader.range(
            tables.left_out,
            (Bound::Unbounded, Bound::Unbounded),
            Direction::Ascending,
        )?;
        rows.visit(|id, row| {
            let (revision, reason) = left_out::decode(&self.name, row)?;
            let header = Header {
                id: DocumentId::try_from(id)?,
                revision,
            };
            if counts(&header) {
                count += 1;
                if documents.len() < NAMED_MAX {
                    documents.push((header.id, reason));
                }
            }
            Ok::<_, Error>(ControlFlow::Continue(()))
        })?;
        if count == 0 {
            return Ok(());
        }
        let view = self.name.clone();
        Err(core::Error::IncompleteView(Box::new(IncompleteView {
            view,
            count,
            documents,
        }))
        .into())
    }

    /// Notes that a strict view is built. Transactions leave no document out, so an empty table stays empty.
    pub(super) fn note_built(&self, reader: &impl Read) -> Result<(), Error> {
        let left_out = self.tables()?.left_out;
        if left_out == ABSENT || !crate::documents::has_rows(reader, left_out)? {
            self.completeness
                .has_left_out
                .store(false, Ordering::Release);
            self.completeness.was_empty.store(true, Ordering::Release);
        }
        Ok(())
    }
}
