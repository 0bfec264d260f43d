//! The operations of a database in the TPC-C benchmark.

use std::fmt::{self, Display};

use crate::Result;
use crate::consistency::WarehouseTotals;
use crate::inputs::Input;

/// An open database. Writes are durable when they return.
pub trait Engine: Sync {
    /// Stores the initial population, and brings the indexes up to date.
    fn load(&self) -> Result;

    /// Runs one transaction for the thread with the number `terminal`, and adds its attempts to `attempts`.
    ///
    /// Returns a number that is the same in all engines: the total of a new order, the balance after a payment, the sum of
    /// the figures of an order's status, the number of delivered orders, or that of the items with low stock.
    /// A new order that is rolled back fails with [`UnknownItem`].
    fn execute(&self, terminal: usize, input: &Input, attempts: &mut u32) -> Result<i64>;

    /// Looks up each tag and inserts the missing ones, in one transaction. Returns the number of inserts.
    fn look_up(&self, names: &[String]) -> Result<usize>;

    fn totals(&self, warehouse: u32) -> Result<WarehouseTotals>;

    /// Returns the processor time that other processes have used for this database, in the ticks of `/proc`.
    fn server_ticks(&self) -> Result<u32> {
        Ok(0)
    }

    fn close(self: Box<Self>) -> Result;
}

/// The error that rolls back one new order in a hundred.
#[derive(Debug)]
pub struct UnknownItem;

impl Display for UnknownItem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the item number is not valid")
    }
}

impl std::error::Error for UnknownItem {}
