//! [`Scan`]: a guest's stream of pages, which continues with the next owner if it can.
//!
//! The snapshot ends with its owner. The guest then repeats the selection, and compares the pages that it has returned. If they are
//! the same, the whole stream is that of the new snapshot.

use std::sync::Arc;

use bonsaidb_core::internal::request::page::{Page, Pages, Selection};
use bonsaidb_core::internal::request::{Request, Response};
use bonsaidb_core::{Error, Result};
use bonsaidb_wire::{decode, encode};

use super::RemoteDatabase;
use super::call::{Call, Operation};
use super::peer::{Failure, Peer};
use crate::Database;

pub struct Scan {
    remote: Arc<RemoteDatabase>,
    selection: Selection,
    first: Option<Page>,
    /// The connection that has the snapshot, unless the last page has arrived.
    peer: Option<Peer>,
    /// The number and the hash of the pages that were returned.
    returned: (usize, Box<blake3::Hasher>),
    handle: Database,
}

enum Next {
    Page(Box<Page>),
    End,
    OwnerLost,
}

impl Scan {
    pub fn begin(
        remote: &Arc<RemoteDatabase>,
        handle: &Database,
        selection: Selection,
    ) -> Result<Self> {
        // Each page of an operator needs the bypass of the access rules.
        let operator = handle.as_operator();
        let (response, peer) = remote.begin(handle, Request::Select(selection.clone()))?;
        let mut scan = Self {
            remote: Arc::clone(remote),
            selection,
            first: None,
            peer: None,
            returned: Default::default(),
            handle: operator.unwrap_or_else(|| handle.clone()),
        };
        scan.first = Some(scan.received(response, peer)?);
        Ok(scan)
    }

    /// Returns all pages of one snapshot, of whichever owner lasts long enough.
    pub fn all(
        remote: &Arc<RemoteDatabase>,
        handle: &Database,
        selection: &Selection,
    ) -> Result<Vec<Page>> {
        loop {
            let (mut scan, mut pages) =
                (Self::begin(remote, handle, selection.clone())?, Vec::new());
            loop {
                match scan.fetch()? {
                    Next::Page(page) => pages.push(*page),
                    Next::End => return Ok(pages),
                    Next::OwnerLost => break,
                }
            }
        }
    }

    fn fetch(&mut self) -> Result<Next> {
        if let Some(first) = self.first.take() {
            return Ok(Next::Page(Box::new(first)));
        }
        let Some(mut peer) = self.peer.take() else {
            return Ok(Next::End);
        };
        self.remote.link.check_open()?;
        // The owner has the session as it was at the beginning.
        self.handle.check(self.selection.needs())?;
        match peer.call(&Call::new(Operation::NextPage, None)) {
            Ok(body) => Ok(Next::Page(Box::new(self.received(decode(&body)?, peer)?))),
            Err(Failure::Lost { .. }) => Ok(Next::OwnerLost),
            Err(Failure::Fault(fault)) => Err(fault.into()),
            Err(Failure::Timeout) => Err(self.remote.link.timeout(&peer.owner)),
        }
    }

    fn received(&mut self, response: Response, peer: Peer) -> Result<Page> {
        let page = Page::try_from(response)?;
        self.handle.check_page(&self.selection, &page)?;
        if page.has_more {
            self.peer = Some(peer);
        } else {
            self.remote.link.release(peer);
        }
        Ok(page)
    }

    fn record(&mut self, page: &mut Page) -> Result<()> {
        let snapshot = std::mem::take(&mut page.snapshot);
        self.returned.0 += 1;
        self.returned.1.update(&encode(page)?);
        page.snapshot = snapshot;
        Ok(())
    }

    /// Moves to the same place in a snapshot of the next owner.
    fn resume(&mut self) -> Result<()> {
        let begin = || Self::begin(&self.remote, &self.handle, self.selection.clone());
        let mut scan = begin()?;
        while scan.returned.0 < self.returned.0 {
            match scan.fetch()? {
                Next::Page(mut page) => scan.record(&mut page)?,
                Next::End => break,
                Next::OwnerLost => scan = begin()?,
            }
        }
        if scan.returned.1.finalize() != self.returned.1.finalize() {
            return Err(Error::expired(
                "the stream has lost its snapshot when another process took over the folder, and \
                 rows that it has returned have changed: start it again",
            ));
        }
        *self = scan;
        Ok(())
    }
}

impl Pages for Scan {
    fn next_page(&mut self) -> Result<Option<Page>> {
        loop {
            match self.fetch()? {
                Next::Page(mut page) if page.has_more => {
                    return self.record(&mut page).map(|()| Some(*page));
                }
                Next::Page(last) => return Ok(Some(*last)),
                Next::End => return Ok(None),
                Next::OwnerLost => self.resume()?,
            }
        }
    }
}
