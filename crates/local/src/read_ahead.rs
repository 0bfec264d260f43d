//! Read-ahead for long blocking streams: another thread reads the next pages while the program decodes this one.

use std::sync::mpsc::{Receiver, sync_channel};
use std::thread::{self, JoinHandle};

use bonsaidb_core as core;
use bonsaidb_core::connection::{self, HasSession, Page};

use crate::pages::{PAGE_BYTES, Room};
use crate::{Database, Error, Pages};

/// After this many pages, a thread pays.
const SHORT_PAGES: usize = 64;
/// Longer pages wake the threads less often.
const LONG_PAGE_BYTES: usize = 4 * PAGE_BYTES;

/// The pages of a stream, with [flat](Page::flat) documents where it takes those.
pub(crate) struct ReadAhead {
    /// Until the thread has them.
    pages: Option<Pages<Page>>,
    count: usize,
    ahead: Option<Ahead>,
    /// So that the thread never has the last handle.
    database: Database,
}

struct Ahead {
    pages: Receiver<Result<Page, Error>>,
    thread: JoinHandle<()>,
}

impl ReadAhead {
    pub fn new(database: &Database, pages: Pages<Page>) -> Self {
        Self {
            pages: Some(pages),
            count: 0,
            ahead: None,
            database: database.clone(),
        }
    }

    /// Without a thread to be had, the pages stay here.
    fn start(&mut self) {
        let ((hand_over, handed), (sender, receiver)) =
            (sync_channel::<Pages<Page>>(1), sync_channel(1));
        let thread = thread::Builder::new()
            .name("bonsaidb-read".to_owned())
            .spawn(move || {
                let Ok(mut pages) = handed.recv() else { return };
                while !pages.has_ended()
                    && sender
                        .send(pages.fill(Room::flat(LONG_PAGE_BYTES, true)))
                        .is_ok()
                {}
            });
        if let Ok(thread) = thread
            && let Some(pages) = self.pages.take()
        {
            self.pages = hand_over.send(pages).err().map(|unsent| unsent.0);
            self.ahead = Some(Ahead {
                pages: receiver,
                thread,
            });
        }
    }

    fn stop(&mut self) -> Result<(), Error> {
        let Some(Ahead { pages, thread }) = self.ahead.take() else {
            return Ok(());
        };
        // A child of `fork` has no such thread.
        self.database.data.store.check_process()?;
        drop(pages);
        thread.join().map_err(|_| Error::InternalCommunication)
    }
}

impl connection::Pages for ReadAhead {
    fn next_page(&mut self) -> Result<Option<Page>, core::Error> {
        match &mut self.pages {
            Some(pages) => pages.next_page(),
            None => self.next_flat_page(),
        }
    }

    fn next_flat_page(&mut self) -> Result<Option<Page>, core::Error> {
        let Some(pages) = self.pages.as_mut().filter(|pages| !pages.has_ended()) else {
            self.database
                .data
                .store
                .check_process()
                .map_err(Error::from)?;
            let next = self
                .ahead
                .as_ref()
                .and_then(|ahead| ahead.pages.recv().ok());
            return Ok(next.map_or_else(|| self.stop().map(|()| None), |page| page.map(Some))?);
        };
        let page = {
            crate::span::enter_operation!(next_page, self.database);
            pages.fill(Room::flat(PAGE_BYTES, self.count >= SHORT_PAGES))?
        };
        self.count += 1;
        // Long documents would be in memory several at a time, and a session may lose its permission meanwhile.
        if self.count == SHORT_PAGES
            && page.flat.count() > 1
            && self.database.data.options.parallelization > 1
            && self.database.session().is_none()
        {
            self.start();
        }
        Ok(Some(page))
    }
}

impl Drop for ReadAhead {
    fn drop(&mut self) {
        let _ = self.stop();
    }
}
