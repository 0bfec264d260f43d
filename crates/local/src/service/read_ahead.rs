//! Read-ahead for long scans in the blocking API: a background thread fetches the next batches of results while the
//! application decodes the current one.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, sync_channel};
use std::thread::{self, JoinHandle};

use bonsaidb_core as core;
use bonsaidb_core::internal::request::PAGE_BYTES;
use bonsaidb_core::internal::request::page::{Page, Pages};
use bonsaidb_engine::Cursor;
use bonsaidb_engine::limits::PageCapacity;

use crate::{Database, Error, Result};

/// The number of pages after which the read-ahead thread starts.
const READ_AHEAD_AFTER: usize = 64;
/// The page size during read-ahead. Longer pages wake the threads less often.
const LONG_PAGE_BYTES: usize = 4 * PAGE_BYTES;

pub(super) struct ReadAhead {
    /// `None` once the thread has it.
    cursor: Option<Cursor>,
    page_bytes: usize,
    count: usize,
    reader: Option<Reader>,
    /// Dropped after the snapshot and the thread: the last handle closes the storage.
    database: Database,
}

struct Reader {
    pages: Receiver<Result<Page>>,
    thread: JoinHandle<()>,
}

impl ReadAhead {
    pub fn new(database: &Database, cursor: Cursor, page_bytes: usize) -> Self {
        Self {
            cursor: Some(cursor),
            page_bytes,
            count: 0,
            reader: None,
            database: database.clone(),
        }
    }

    fn read(&mut self, capacity: PageCapacity) -> Result<Option<Page>> {
        crate::span::enter_operation!("next_page", self.database);
        if let Some(cursor) = &mut self.cursor {
            return cursor.next(&self.database.state, capacity);
        }
        self.database.state.store.check_process()?;
        match self.reader.as_ref().map(|reader| reader.pages.recv()) {
            Some(Ok(page)) => page.map(Some),
            _ => self.stop().map(|()| None),
        }
    }

    /// Passes the cursor to a new thread. If none can be spawned, it stays here.
    fn start(&mut self) {
        let ((handoff, received), (sender, pages)) = (sync_channel::<Cursor>(1), sync_channel(1));
        let engine = Arc::clone(&self.database.state.engine);
        let read = move || {
            let Ok(mut cursor) = received.recv() else {
                return;
            };
            while let Some(page) = cursor
                .next(&engine, PageCapacity::flat(LONG_PAGE_BYTES, true))
                .transpose()
                && sender.send(page).is_ok()
            {}
        };
        let builder = thread::Builder::new().name("bonsaidb-read".to_owned());
        if let Ok(thread) = builder.spawn(read)
            && let Some(cursor) = self.cursor.take()
        {
            self.cursor = handoff.send(cursor).err().map(|unsent| unsent.0);
            self.reader = Some(Reader { pages, thread });
        }
    }

    fn stop(&mut self) -> Result<()> {
        let Some(Reader { pages, thread }) = self.reader.take() else {
            return Ok(());
        };
        // A child of `fork` has no such thread.
        self.database.state.store.check_process()?;
        drop(pages);
        thread.join().map_err(|_| Error::InternalCommunication)
    }
}

impl Pages for ReadAhead {
    fn next_page(&mut self) -> core::Result<Option<Page>> {
        Ok(self.read(PageCapacity::of(self.page_bytes))?)
    }

    fn next_flat_page(&mut self) -> core::Result<Option<Page>> {
        let page = self.read(PageCapacity::flat(
            self.page_bytes,
            self.count >= READ_AHEAD_AFTER,
        ))?;
        self.count += 1;
        // Several long documents would take too much memory.
        if self.count == READ_AHEAD_AFTER
            && page.as_ref().is_some_and(|page| page.flat.count() > 1)
            && self.database.state.options.parallelization > 1
        {
            self.start();
        }
        Ok(page)
    }
}

impl Drop for ReadAhead {
    fn drop(&mut self) {
        let _ = self.stop();
    }
}
