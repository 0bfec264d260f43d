//! [`MessageLog`]: the published messages that an owner retains until its guests have read them.
//!
//! A new owner retains all for a while, so that guests miss none while they connect to it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};

use bonsaidb_core::arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};

use crate::sync::lock;

/// The longest wait of a guest's call for a message or a change. The owner notices only then that the guest has gone.
pub const WAIT_MAX: Duration = Duration::from_secs(1);
/// The time for which a new owner expects the readers of the former one.
const GRACE_PERIOD: Duration = Duration::from_secs(5);
/// The silence after which a reader counts as gone.
const READER_TIMEOUT: Duration = Duration::from_secs(60);
/// The longest delay of an owner's exit, while readers get its last messages.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(200);

/// A position among the messages of one owner.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Cursor {
    /// The random id of the log.
    pub log: [u8; 8],
    pub number: u64,
}

/// One payload for some topics of a database.
#[derive(Clone, Serialize, Deserialize)]
pub struct Publication {
    pub database: String,
    pub topics: Vec<Vec<u8>>,
    /// `None` announces the deletion of the database.
    pub payload: Option<Bytes>,
}

/// Consecutive publications, and the position of the first.
pub type Batch = (Cursor, Vec<Publication>);

pub struct MessageLog {
    id: [u8; 8],
    bytes_max: usize,
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    /// The number of the first retained publication.
    first: u64,
    retained: VecDeque<Publication>,
    bytes: usize,
    /// The next number that each reader needs, and the time of its last request.
    readers: BTreeMap<[u8; 16], (u64, Instant)>,
    /// Set until the grace period has ended.
    created_at: Option<Instant>,
    /// Whether a process has just left the folder to this one, and has not connected yet.
    awaits_reader: bool,
    is_closed: bool,
}

impl MessageLog {
    pub fn new(id: [u8; 8], bytes_max: usize, awaits_reader: bool) -> Self {
        let state = State {
            awaits_reader,
            created_at: Some(Instant::now()),
            ..State::default()
        };
        Self {
            id,
            bytes_max,
            state: Mutex::new(state),
            changed: Condvar::new(),
        }
    }

    pub fn append(&self, database: &str, topics: &[Vec<u8>], payload: Option<&Bytes>) {
        let mut state = lock(&self.state);
        if state.readers.is_empty() && state.created_at.is_none() {
            state.first += 1;
            return;
        }
        let publication = Publication {
            database: database.to_owned(),
            topics: topics.to_vec(),
            payload: payload.cloned(),
        };
        state.bytes += publication.bytes();
        state.retained.push_back(publication);
        state.trim(self.bytes_max);
        if !state.readers.is_empty() {
            self.changed.notify_all();
        }
    }

    /// Returns the retained publications from `after` on, or waits for one. Without a cursor, it returns the end.
    pub fn read(&self, reader: [u8; 16], after: Option<Cursor>, wait: Duration) -> Batch {
        let mut state = lock(&self.state);
        let next = match after {
            Some(cursor) if cursor.log == self.id => cursor.number,
            Some(_) => 0,
            None => state.end(),
        };
        state.awaits_reader = false;
        let known = state.readers.get(&reader).map_or(0, |known| known.0);
        state
            .readers
            .insert(reader, (next.max(known), Instant::now()));
        state.trim(self.bytes_max);
        self.changed.notify_all();
        let waited = self
            .changed
            .wait_timeout_while(state, wait.min(WAIT_MAX), |state| {
                state.end() <= next && !state.is_closed
            });
        let (state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        let (log, number) = (self.id, next.max(state.first));
        let skipped = usize::try_from(number - state.first).unwrap_or(usize::MAX);
        (
            Cursor { log, number },
            state.retained.iter().skip(skipped).cloned().collect(),
        )
    }

    /// Waits briefly until the active readers have all publications, and ends their waits.
    pub fn close(&self) {
        let has_unread = |state: &mut State| {
            let mut readers = state.readers.values();
            state.awaits_reader && !state.retained.is_empty()
                || readers.any(|(next, seen)| *next < state.end() && seen.elapsed() < 2 * WAIT_MAX)
        };
        let waited = self
            .changed
            .wait_timeout_while(lock(&self.state), DRAIN_TIMEOUT, has_unread);
        waited.unwrap_or_else(PoisonError::into_inner).0.is_closed = true;
        self.changed.notify_all();
    }
}

impl State {
    fn end(&self) -> u64 {
        self.first + self.retained.len() as u64
    }

    fn trim(&mut self, bytes_max: usize) {
        self.created_at
            .take_if(|time| time.elapsed() > GRACE_PERIOD);
        self.readers
            .retain(|_, (_, seen)| seen.elapsed() < READER_TIMEOUT);
        let needed = self.readers.values().map(|(next, _)| *next);
        let needed = needed
            .chain(self.created_at.map(|_| 0))
            .min()
            .unwrap_or(u64::MAX);
        while (self.first < needed || self.bytes > bytes_max && self.retained.len() > 1)
            && let Some(oldest) = self.retained.pop_front()
        {
            self.first += 1;
            self.bytes -= oldest.bytes();
        }
    }
}

impl Publication {
    /// Returns about its memory.
    fn bytes(&self) -> usize {
        let topics = self.topics.iter().map(|topic| topic.len() + 48);
        128 + self.payload.as_ref().map_or(0, |bytes| bytes.len()) + topics.sum::<usize>()
    }
}
