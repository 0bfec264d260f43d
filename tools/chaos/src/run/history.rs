//! The history of all requests and responses, timed by one monotonic clock.

use std::fmt::Display;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

/// A kind of object. Every object holds a number, which is 0 at first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// A document. Its number is the start of its digest, which a conflict reports too.
    Document,
    /// A register in the key-value store.
    Key,
    /// A counter in the key-value store.
    Counter,
    /// A key of a unique view. Its number is the id of the document that has it.
    Claim,
    /// A key of a lazy view that sums inserted documents.
    Sum,
}

impl Kind {
    pub const ALL: [Self; 5] = [
        Self::Document,
        Self::Key,
        Self::Counter,
        Self::Claim,
        Self::Sum,
    ];
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Object {
    pub kind: Kind,
    pub key: u64,
}

/// An operation on an object. No value is written twice to one object, and each amount is a different power of two.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Call {
    Read,
    Write(u64),
    CompareAndSet { old: u64, new: u64 },
    Add(u64),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    Done,
    /// It succeeded, and the object held this number afterwards.
    Value(u64),
    /// It was refused, because the object held this number.
    Conflict(u64),
    /// It failed with this error. It may take effect at any later time, or never.
    Unknown(String),
}

#[derive(Clone, Debug)]
pub struct Event {
    /// The only node that the client knows. None for a client with all addresses.
    pub pinned: Option<usize>,
    pub object: Object,
    pub call: Call,
    pub outcome: Outcome,
    pub begin: Duration,
    pub end: Duration,
}

impl Event {
    pub fn is_unknown(&self) -> bool {
        matches!(self.outcome, Outcome::Unknown(_))
    }

    pub fn is_acknowledged_write(&self) -> bool {
        self.call != Call::Read && matches!(self.outcome, Outcome::Done | Outcome::Value(_))
    }
}

pub struct History {
    begin: Instant,
    events: Mutex<Vec<Event>>,
}

impl History {
    pub fn new() -> Self {
        Self {
            begin: Instant::now(),
            events: Mutex::default(),
        }
    }

    pub fn now(&self) -> Duration {
        self.begin.elapsed()
    }

    pub fn events(&self) -> MutexGuard<'_, Vec<Event>> {
        self.events.lock().expect("no holder of the lock panics")
    }

    /// The first acknowledgement of a write that began after `time`.
    pub fn first_write_after(&self, time: Duration) -> Option<Duration> {
        let events = self.events();
        let recent = events.iter().rev().take_while(|event| event.end > time);
        let writes = recent.filter(|event| event.begin > time && event.is_acknowledged_write());
        writes.map(|event| event.end).min()
    }

    /// Prints a line with the time.
    pub fn announce(&self, text: impl Display) {
        println!("[{:7.2} s] {text}", self.now().as_secs_f64());
    }

    pub fn save(&self, path: &Path) -> io::Result<()> {
        let mut file = BufWriter::new(File::create(path)?);
        for event in self.events().iter() {
            writeln!(file, "{event:?}")?;
        }
        file.flush()
    }
}
