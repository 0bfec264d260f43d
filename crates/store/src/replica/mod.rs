//! Databases whose write sets a group of nodes has to agree on.
//!
//! The agreeing itself is up to the caller, by whatever protocol: it hands entries in, on each node in the same order, and says up to
//! where they are agreed on. A node that leads admits transactions, proposes them, and has their answers when they come back as
//! entries; all others take in the rows that entries change, and run no code of users for it.
//!
//! ```text
//! leader     transact -> admitted -> proposed -> append, sync -> agreed on -> apply -> answered
//! follower                                       append, sync -> agreed on -> apply
//! ```
//!
//! What entries change in replicated tables is the same on all nodes. What a node keeps in tables of its own is up to it, and written to
//! the log when an entry is applied: that record says as well how far the node is, so that a crash leaves the state after some
//! entry.

mod copy;
mod entries;
mod entry;
mod group;
mod opening;
mod part;
mod received;

use std::sync::Arc;

pub use self::copy::{CopiedState, Copy};
pub(crate) use self::entries::Kept;
pub use self::entries::{Entries, Proposal, Step, SyncPoint};
pub use self::entry::{Content, Entry, EntryId, WriteSet};
use self::entry::{MEMBERS_KEY, TERM_KEY};
pub(crate) use self::entry::{is_catalog, set_members};
pub(crate) use self::group::Group;
pub use self::part::BlockHash;
pub use self::received::ReceivedCopy;
use crate::checkpoint;
use crate::database::Inner;
use crate::error::Error;
use crate::ids::{LogIndex, TableId};
use crate::log::Client;
use crate::pipeline::Kind;
use crate::reading::published::Published;
use crate::shared::Shared;

use crate::transaction::plan::Plan;

/// What a node adds to an entry in tables of its own.
pub type Own<'a> = &'a dyn Fn(&mut Plan<'_>, &Entry) -> Result<(), Error>;

/// A replicated database, for the one that has its group agree; see [`Store::replica`](crate::Store::replica). To others it is a
/// [`Database`](crate::Database) as any, which takes transactions where it leads.
#[derive(Clone)]
pub struct Replica {
    inner: Arc<Inner>,
    entries: Arc<Entries>,
    _store: Arc<Shared>,
}

impl Replica {
    pub(crate) fn new(inner: Arc<Inner>, store: Arc<Shared>) -> Option<Self> {
        Some(Self {
            entries: Arc::clone(inner.entries.get()?),
            inner,
            _store: store,
        })
    }

    fn group(&self) -> &Group {
        match self.inner.pipeline.group() {
            Some(group) => group,
            None => unreachable!("what has entries has a group"),
        }
    }

    /// The entries that this node has.
    pub fn entries(&self) -> &Entries {
        &self.entries
    }

    /// Has `propose` called with every write set that is admitted, in their order. It must be quick, and not use the database.
    pub fn on_propose(&self, propose: impl Fn(Proposal) + Send + Sync + 'static) {
        self.group().on_propose(Box::new(propose));
    }

    /// Returns the last entry that is applied.
    ///
    /// # Errors
    ///
    /// Those of reading.
    pub fn applied(&self) -> Result<EntryId, Error> {
        last_entry(&*self.inner.published()?)
    }

    /// Returns a copy as of what is applied, for a node that lacks entries which this one has given up;
    /// [`Store::receive`](crate::Store::receive) takes it.
    ///
    /// # Errors
    ///
    /// Those of reading.
    pub fn copy(&self) -> Result<Copy, Error> {
        let published = self.inner.published()?;
        let last = last_entry(&published)?;
        Ok(Copy::new(published, last, self.inner.files.is_encrypted()))
    }

    /// Returns who is in the group as of what is applied, and which entry says so.
    ///
    /// # Errors
    ///
    /// Those of reading.
    pub fn members(&self) -> Result<Option<Members>, Error> {
        members(&*self.inner.published()?)
    }

    /// Estimates the size of the database: what its file takes on the disk, and its memtables. A suspended database stays so.
    pub fn bytes(&self) -> u64 {
        let file = self.inner.files.handle();
        let stored = file.and_then(|file| file.allocated_bytes().ok());
        stored.unwrap_or(0) + self.inner.pipeline.last_published().memtable_bytes() as u64
    }

    /// Whether a reader holds a snapshot or a copy, after idle ones were asked to release theirs. A running checkpoint counts as well.
    pub fn is_read(&self) -> bool {
        if let Some(let_go) = self.inner.on_idle.get() {
            let_go();
        }
        self.inner.pipeline.is_read() || self.inner.files.open_count() > 1
    }

    /// Whether transactions are admitted.
    pub fn is_leading(&self) -> bool {
        self.group().is_leading()
    }

    /// Admits transactions, as the leader of a term. Returns false if some entry is not applied yet: what is planned has to rest on all
    /// of them.
    pub fn lead(&self, term: u64) -> bool {
        let _section = self.inner.pipeline.section();
        let last = self.inner.pipeline.last_index();
        let is_current =
            last == self.entries.last().index && last.as_u64() == self.group().committed();
        if is_current {
            self.group().lead(term);
        }
        is_current
    }

    /// Says whether this node is about to admit transactions. They wait for it then, for 3 seconds at most.
    pub fn expect_lead(&self, is_awaited: bool) {
        self.group().expect_lead(is_awaited);
    }

    /// Admits no transactions any more. What was proposed stays as it is until it is known what the group has in its place.
    pub fn follow(&self) {
        let _section = self.inner.pipeline.section();
        self.group().follow();
    }

    /// Admits no transactions any more, and answers all that wait with [`Error::Undecided`]. Their writes stay queued until the group has
    /// decided.
    pub fn abandon(&self) {
        self.group().abandon();
    }

    /// Writes what a full disk has held up. When it succeeds, all entries are durable, and more can be applied.
    ///
    /// # Errors
    ///
    /// Those of writing.
    pub fn resume(&self) -> Result<(), Error> {
        self.inner.pipeline.check_usable()?;
        self.entries.sync()?;
        if self.inner.pipeline.is_stalled() {
            checkpoint::step(&self.inner)?;
        }
        Ok(())
    }

    /// Applies the entries up to an index, on which the group has agreed. `own` adds what this node has to say to those that it has not
    /// planned itself.
    ///
    /// # Errors
    ///
    /// Those of [`transact`](crate::Database::transact), and of `own`. What was applied before stays so.
    pub fn apply(&self, up_to: LogIndex, own: Own<'_>) -> Result<(), Error> {
        let after = LogIndex::from(self.group().committed());
        let applied = self
            .entries
            .read(after, up_to)
            .iter()
            .try_for_each(|entry| {
                if !self.has_planned(entry) {
                    return self.take_in(entry, own);
                }
                self.group().commit(entry.id.index);
                Ok(())
            });
        // Waiters wake once, and find their writes published.
        self.inner.pipeline.publish();
        self.group().tell();
        self.inner.start_due_checkpoint();
        applied
    }

    /// Writes all that is applied to the file, so that it needs no log. The group must have stopped for good: what is queued is undone.
    ///
    /// # Errors
    ///
    /// Those of writing, also when the disk is full.
    pub fn complete_file(&self) -> Result<(), Error> {
        self.follow();
        let database = self.inner.name.clone();
        self.inner.pipeline.undo(
            self.group().committed(),
            &Arc::new(Error::Undecided { database }),
        );
        let _maintenance = self.inner.maintain()?;
        crate::checkpoint::flush_locked(&self.inner)
    }

    /// Whether an entry is what is queued in its place.
    fn has_planned(&self, entry: &Entry) -> bool {
        matches!(entry.content, Content::Writes(_))
            && entry.id.term == self.group().term()
            && entry.id.index <= self.inner.pipeline.last_index()
    }

    /// Applies what another node has planned.
    fn take_in(&self, entry: &Entry, own: Own<'_>) -> Result<(), Error> {
        let pipeline = &self.inner.pipeline;
        // A transaction that is admitted meanwhile would take the index of this entry.
        self.follow();
        // Making room may wait for a thread that waits for the entries before.
        self.group().tell();
        if pipeline.last_index().as_u64() > self.group().committed() {
            // Something else was to be here.
            let cause = Arc::new(Error::Displaced {
                database: self.inner.name.clone(),
            });
            pipeline.undo(self.group().committed(), &cause);
        }
        let taken_in = self
            .inner
            .submit(Kind::Followed(entry.sequence()), &mut |plan| {
                plan.follow(entry)?;
                own(plan, entry)
            });
        // It is known to be committed, so there is nothing to wait for.
        let mut pending = taken_in?;
        pending.take_result()?;
        if matches!(entry.content, Content::Writes(_)) {
            self.group().note_other();
        }
        self.group().commit(entry.id.index);
        pending.commit.wait()
    }

    /// Gives up entries up to `index`, as far as the file of the database has them. A node that lacks them needs a copy of the
    /// database from then on.
    pub fn give_up(&self, index: LogIndex) {
        self.entries.give_up(index.min(self.inner.stored_index()));
    }

    /// Lets the log remove entries that were given up, and applied ones that hold back its oldest segments. The latter stay in memory.
    /// Call it regularly, also for an idle database. One sync at most. It also removes an interrupted copy that is no longer needed.
    ///
    /// # Errors
    ///
    /// Those of [`Entries::sync`].
    pub fn trim_log(&self) -> Result<(), Error> {
        self.inner
            .discard_interrupted_copy(Some(self.entries.last()));
        let stored = self.inner.stored_index();
        let (record, index) = self.entries.overdue();
        if stored < index {
            self.inner.request_checkpoint();
        }
        self.entries.release(stored, record)
    }
}

impl Inner {
    /// The last entry that the file has.
    pub(crate) fn stored_index(&self) -> LogIndex {
        self.pipeline.last_published().stored.progress.index
    }
}

/// Who is in a group, and which entry says so.
pub type Members = (EntryId, Vec<u8>);

fn members(published: &Published) -> Result<Option<Members>, Error> {
    let row = published.row(TableId::META, MEMBERS_KEY)?;
    Ok(row.and_then(|row| {
        let (place, members) = row.split_at_checked(16)?;
        let [term, index] = *place.as_chunks::<8>().0 else {
            return None;
        };
        let id = EntryId {
            term: u64::from_be_bytes(term),
            index: LogIndex::from(u64::from_be_bytes(index)),
        };
        Some((id, members.to_vec()))
    }))
}

/// The last entry that a state has.
pub(crate) fn last_entry(published: &Published) -> Result<EntryId, Error> {
    let term = published.row(TableId::META, TERM_KEY)?;
    let term = term.and_then(|term| Some(*term.first_chunk()?));
    Ok(EntryId {
        term: term.map_or(0, u64::from_be_bytes),
        index: published.progress.index,
    })
}

impl std::fmt::Debug for Replica {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Replica")
            .field("database", &self.inner.name)
            .field("entries", &self.entries)
            .finish_non_exhaustive()
    }
}
