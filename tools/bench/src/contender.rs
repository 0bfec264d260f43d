//! The interface that each benchmarked database implements.

use std::error::Error;
use std::ops::Range;
use std::path::Path;

/// The error of a measurement.
pub type Failure = Box<dyn Error + Send + Sync>;

/// A result with any database's error.
pub type Outcome<T = ()> = Result<T, Failure>;

/// The bytes of a document.
pub type Contents = Vec<u8>;

/// A database to benchmark, and its description for the report.
#[derive(Debug, Clone)]
pub struct Contender {
    /// Its name on the command line and in reports.
    pub name: &'static str,
    /// Its version.
    pub version: &'static str,
    /// The rows that it stores for one document.
    pub row: &'static str,
    /// Its durability and cache settings.
    pub settings: &'static str,
    /// The index that serves queries by key, if any.
    pub view: Option<&'static str>,
    /// Opens the database in a folder, creating it if needed.
    pub open: fn(&Path, Rows) -> Outcome<Box<dyn Engine>>,
}

/// The kind of rows that a database is opened for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rows {
    /// Documents alone.
    Documents,
    /// Documents and a view of them.
    View,
}

/// An open database.
pub trait Engine: Send + Sync {
    /// Returns a client for one thread.
    ///
    /// # Errors
    ///
    /// Any error of the database.
    fn client(&self) -> Outcome<Box<dyn Client + '_>>;

    /// Closes the database cleanly.
    ///
    /// # Errors
    ///
    /// Any error of the database.
    fn close(self: Box<Self>) -> Outcome;
}

/// The operations of one thread on a database. A write is durable when it returns.
pub trait Client: Send {
    /// Stores a new document in a transaction of its own. Returns its id, which is `id` unless the database assigns ids.
    ///
    /// # Errors
    ///
    /// Any error of the database.
    fn insert(&mut self, id: u64, contents: Contents) -> Outcome<u64>;

    /// Stores new documents with ids from `first` on, in one transaction.
    ///
    /// # Errors
    ///
    /// Any error of the database.
    fn insert_batch(&mut self, first: u64, documents: Vec<Contents>) -> Outcome;

    /// Overwrites an existing document in its own transaction.
    ///
    /// # Errors
    ///
    /// Any error of the database.
    fn update(&mut self, id: u64, contents: Contents) -> Outcome;

    /// Passes a document to `visit`. Returns whether it exists.
    ///
    /// # Errors
    ///
    /// Any error of the database.
    fn get(&mut self, id: u64, visit: &mut dyn FnMut(&[u8])) -> Outcome<bool>;

    /// Passes the documents in an id range to `visit`, in id order.
    ///
    /// # Errors
    ///
    /// Any error of the database.
    fn list(&mut self, ids: Range<u64>, visit: &mut dyn FnMut(u64, &[u8])) -> Outcome;

    /// Builds the view from the existing documents, until it can be queried and reduced.
    ///
    /// # Errors
    ///
    /// Any error of the database, or if it has no views.
    fn build_view(&mut self) -> Outcome {
        Err("has no views".into())
    }

    /// Passes the id and value of each entry with `key` to `visit`. The result includes all earlier writes.
    ///
    /// # Errors
    ///
    /// Any error of the database, or if it has no views.
    fn query(&mut self, _key: u64, _visit: &mut dyn FnMut(u64, u64)) -> Outcome {
        Err("has no views".into())
    }

    /// Returns the sum of the values of the entries with keys in a range.
    ///
    /// # Errors
    ///
    /// Any error of the database, or if it has no views.
    fn reduce(&mut self, _keys: Range<u64>) -> Outcome<u64> {
        Err("has no views".into())
    }
}
