//! Lets redb read and write through a [`Backing`], keeps the mark that a file is open, and has pages
//! [checked](super::pages).
//!
//! redb marks a file when it opens it, and takes the mark away when it closes it: five syncs for a file to
//! which nothing was written. It needs the mark only for files whose last commit did not save which
//! pages are free, and all of ours do. To us it says that the log may have more than the file. So here the
//! mark is written when there is going to be more in the log, and removed together with the last commit.

use std::io;
use std::ops::Bound;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use super::gap::{Gap, Search};
use super::identity::Identity;
use super::layout::{HEADER_BYTES, LEAF, Root, slots};
use super::page_file::PageFile;
use super::pages::{Pages, make_unreadable};
use crate::folder::{Backing, Deferred};
use crate::reading::read::Direction;
use crate::sync::lock;

/// Where redb's header has its flags: which of two roots counts, and whether the file is open, or was
/// when the process ended.
const FLAGS_OFFSET: usize = 9;
const ROOT_FLAG: u8 = 1;
pub(super) const OPEN_FLAG: u8 = 2;
/// The header is written as a whole, and lies in one sector.
const HEADER_BYTES_MAX: usize = 512;

fn flags(file: &dyn Backing) -> io::Result<u8> {
    let mut flags = [0];
    file.read(FLAGS_OFFSET as u64, &mut flags)?;
    Ok(flags[0])
}

/// Whether a file was closed with everything in it, so that nothing of it is in the log alone.
pub(crate) fn was_closed(file: &dyn Backing) -> io::Result<bool> {
    Ok(flags(file)? & OPEN_FLAG == 0)
}

/// What redb reads and writes. Clones are the same file.
///
/// redb writes to a file once more when it is dropped, and does not tell what goes wrong then. So the first
/// error is kept here. A file that is *abandoned* is not written any more: it stays as a crash would leave it.
/// That the disk is full is no error here: what it has no room for is [deferred](Deferred).
#[derive(Clone, Debug)]
pub(super) struct Backend(Arc<State>);

#[derive(Debug)]
struct State {
    file: Deferred,
    failure: Mutex<Option<io::Error>>,
    is_abandoned: AtomicBool,
    /// Whether the next commit is the last.
    is_ending: AtomicBool,
    /// Whether there is a header in `held`.
    is_held: AtomicBool,
    /// The header of a file that is not marked, as it is to be written before anything else is.
    held: Mutex<Option<Vec<u8>>>,
    /// The header as it was read or written last.
    header: Mutex<[u8; HEADER_BYTES]>,
    /// Nothing in a file that is made here.
    pages: Option<Pages>,
    /// Whether damaged pages with rows look like leaves, which lead to no others.
    are_leaves: AtomicBool,
    identity: Arc<Identity>,
}

impl Backend {
    pub(super) fn new(file: Arc<dyn Backing>, identity: Arc<Identity>) -> io::Result<Self> {
        // A file that is made here is marked from the beginning.
        let length = file.length()?;
        let has_flags = length > FLAGS_OFFSET as u64;
        let is_closed = has_flags && was_closed(&*file)?;
        let pages = if length > HEADER_BYTES as u64 {
            let mut header = [0; HEADER_BYTES];
            file.read(0, &mut header)?;
            Pages::new(&header, length, file.is_encrypted())
        } else {
            None
        };
        Ok(Self(Arc::new(State {
            file: Deferred::new(file),
            failure: Mutex::default(),
            is_abandoned: AtomicBool::new(false),
            is_ending: AtomicBool::new(false),
            is_held: AtomicBool::new(is_closed),
            held: Mutex::new(is_closed.then(Vec::new)),
            header: Mutex::new([0; HEADER_BYTES]),
            pages,
            are_leaves: AtomicBool::new(false),
            identity,
        })))
    }

    pub(super) fn take_failure(&self) -> Option<io::Error> {
        lock(&self.0.failure).take()
    }

    pub(super) fn abandon(&self) {
        self.0.is_abandoned.store(true, Ordering::Release);
    }

    /// Whether the file is marked as open, as far as others can see.
    pub(super) fn is_marked(&self) -> bool {
        !self.0.is_held.load(Ordering::Acquire)
    }

    /// Marks the file as open, durably.
    pub(super) fn mark(&self) -> io::Result<()> {
        if self.is_marked() {
            return Ok(());
        }
        let mut held = lock(&self.0.held);
        self.check_kept()?;
        if let Some(header) = &*held {
            // At once or not at all. Nothing is deferred yet: it would come after this.
            let file = self.0.file.base();
            file.write(0, header)?;
            file.sync()?;
        }
        *held = None;
        self.0.is_held.store(false, Ordering::Release);
        Ok(())
    }

    /// Whether the disk had no room for something that was written since [`catch_up`](Self::catch_up).
    pub(super) fn is_behind(&self) -> bool {
        self.0.file.is_behind()
    }

    /// Writes what the disk had no room for. Returns whether it has by now.
    pub(super) fn catch_up(&self) -> io::Result<bool> {
        self.check_kept()?;
        self.note(self.0.file.catch_up())
    }

    /// Has the next commit take the mark away, in the same step in which it comes to count.
    pub(super) fn end_with_next_commit(&self) {
        self.0.is_ending.store(true, Ordering::Release);
    }

    /// Takes the mark away, durably, if it is there, from a file that is abandoned.
    pub(super) fn unmark(&self) -> io::Result<()> {
        // A thread that is just marking the file comes first, and later ones are refused.
        let _held = lock(&self.0.held);
        let file = self.0.file.base();
        if !self.is_marked() || was_closed(file)? {
            return Ok(());
        }
        file.write(FLAGS_OFFSET as u64, &[flags(file)? & !OPEN_FLAG])?;
        file.sync()
    }

    /// Whether any page was found that cannot be used.
    pub(super) fn has_refused(&self) -> bool {
        let pages = self.0.pages.as_ref();
        pages.is_some_and(|pages| !pages.refused().is_empty())
    }

    /// Has damaged pages with rows look like leaves, for redb to go through all pages without reading rows.
    pub(super) fn show_as_leaves(&self, are_leaves: bool) {
        self.0.are_leaves.store(are_leaves, Ordering::Release);
    }

    /// Returns where the tables are described as of the last commit. None may be going on.
    pub(super) fn tables(&self) -> Option<Root> {
        slots(&lock(&self.0.header)).first()?.tables
    }

    /// Takes note of the header as redb has it.
    fn note_header(&self, start: &[u8]) {
        if let Some(header) = start.first_chunk() {
            *lock(&self.0.header) = *header;
        }
    }

    /// Returns the first rows from `begin` on that are in a page which was refused, as of the commit that has these `tables`.
    pub(super) fn gap(
        &self,
        tables: Root,
        begin: Bound<&[u8]>,
        direction: Direction,
    ) -> Option<Gap> {
        let pages = self.0.pages.as_ref()?;
        let geometry = pages.geometry;
        let search = Search {
            pages: PageFile {
                file: &self.0.file,
                geometry,
                count: geometry.place_at(self.0.file.length().ok()?)?,
            },
            refused: pages.refused(),
            begin,
            direction,
        };
        search.first(tables)
    }

    fn check_kept(&self) -> io::Result<()> {
        if self.0.is_abandoned.load(Ordering::Acquire) {
            return Err(io::Error::other("the file was given up"));
        }
        Ok(())
    }

    fn note<T>(&self, result: io::Result<T>) -> io::Result<T> {
        if let Err(error) = &result {
            let copy = io::Error::new(error.kind(), error.to_string());
            lock(&self.0.failure).get_or_insert(copy);
        }
        result
    }

    fn change(&self, change: impl FnOnce(&dyn Backing) -> io::Result<()>) -> io::Result<()> {
        self.check_kept()?;
        self.note(self.mark().and_then(|()| change(&self.0.file)))
    }

    /// Keeps a header instead of writing it, as long as the file is not marked.
    fn hold(&self, offset: u64, bytes: &[u8]) -> bool {
        if self.is_marked() || offset != 0 || bytes.len() > HEADER_BYTES_MAX {
            return false;
        }
        match &mut *lock(&self.0.held) {
            Some(header) => {
                bytes.clone_into(header);
                true
            }
            None => false,
        }
    }

    /// The last header of a file, without the mark: the one that makes the root of the last commit count.
    fn last_header(&self, offset: u64, bytes: &[u8]) -> io::Result<Option<Vec<u8>>> {
        if !self.0.is_ending.load(Ordering::Acquire) || offset != 0 {
            return Ok(None);
        }
        let is_last = (flags(&self.0.file)? ^ bytes[FLAGS_OFFSET]) & ROOT_FLAG != 0;
        Ok(is_last.then(|| {
            let mut header = bytes.to_vec();
            header[FLAGS_OFFSET] &= !OPEN_FLAG;
            header
        }))
    }
}

impl redb::StorageBackend for Backend {
    fn len(&self) -> io::Result<u64> {
        self.note(self.0.file.length())
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.note(self.0.file.read(offset, out))?;
        if offset == 0 {
            if let Some(header) = &*lock(&self.0.held) {
                let count = header.len().min(out.len());
                out[..count].copy_from_slice(&header[..count]);
            }
            self.note_header(out);
        } else if let Some(pages) = &self.0.pages
            && !pages.are_sound(offset, out)
        {
            self.0.identity.note_damage(offset);
            make_unreadable(out);
            if self.0.are_leaves.load(Ordering::Acquire) && pages.has_rows(offset) {
                out[0] = LEAF;
            }
        }
        Ok(())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.change(|file| file.resize(len))
    }

    fn sync_data(&self) -> io::Result<()> {
        if !self.is_marked() {
            return Ok(()); // Nothing was written.
        }
        self.change(Backing::sync)
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        if offset == 0 {
            self.note_header(data);
        }
        if self.hold(offset, data) {
            return Ok(());
        }
        if let Some(pages) = &self.0.pages {
            pages.written(offset);
        }
        self.change(|file| match self.last_header(offset, data)? {
            Some(header) => file.write(offset, &header),
            None => file.write(offset, data),
        })
    }
}
