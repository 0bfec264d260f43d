//! The BonsaiDb engine, on any connection. All settings are the defaults.

mod totals;
mod transactions;

use std::mem;
use std::path::Path;

use bonsaidb::core::transaction::Transaction;
use bonsaidb::prelude::*;

use crate::Result;
use crate::consistency::WarehouseTotals;
use crate::engine::Engine;
use crate::inputs::{CustomerChoice, Input};
use crate::population::{self, Record};
use crate::random::last_name;
use crate::schema::{NewOrder, Tag, Tpcc};

/// The documents in each transaction of the load.
const BATCH: usize = 5_000;

pub struct Bonsai<C> {
    pub database: C,
    /// Closes the storage or the server, after `database` is dropped.
    pub shut_down: Box<dyn FnOnce() -> Result + Send + Sync>,
}

/// Opens the embedded database.
pub fn open(folder: &Path) -> Result<Box<dyn Engine>> {
    let database = Database::open::<Tpcc>(StorageConfiguration::new(folder))?;
    let storage = database.storage();
    Ok(Box::new(Bonsai {
        database,
        shut_down: Box::new(move || Ok(storage.close()?)),
    }))
}

impl<C: Connection> Engine for Bonsai<C> {
    fn load(&self) -> Result {
        let mut batch = Transaction::new();
        population::generate(|record| {
            if batch.operations.len() == BATCH {
                mem::replace(&mut batch, Transaction::new()).apply(&self.database)?;
            }
            insert(record, &mut batch)
        })?;
        batch.apply(&self.database)?;
        // This query waits for both indexes.
        let customer = CustomerChoice::LastName((1, 1), last_name(0));
        transactions::order_status(&customer, &self.database)?;
        Ok(())
    }

    fn execute(&self, _: usize, input: &Input, attempts: &mut u32) -> Result<i64> {
        let db = &self.database;
        match input {
            Input::NewOrder(purchase) => db.try_transact(|tx| {
                *attempts += 1;
                transactions::new_order(purchase, tx)
            }),
            Input::Payment(payment) => db.try_transact(|tx| {
                *attempts += 1;
                transactions::pay(payment, tx)
            }),
            Input::OrderStatus(customer) => db.try_transact(|tx| {
                *attempts += 1;
                transactions::order_status(customer, tx)
            }),
            Input::Delivery { warehouse, carrier } => db.try_transact(|tx| {
                *attempts += 1;
                transactions::deliver(*warehouse, *carrier, tx)
            }),
            Input::StockLevel {
                district,
                threshold,
            } => {
                *attempts += 1;
                transactions::stock_level(*district, *threshold, db)
            }
        }
    }

    fn look_up(&self, names: &[String]) -> Result<usize> {
        Ok(self.database.transact(|tx| {
            let mut inserted = 0;
            for name in names {
                let tag = Tag::find(tx).filter(|t| t.name.eq(name)).first()?;
                if tag.is_none() {
                    Tag { name: name.clone() }.push_into(tx)?;
                    inserted += 1;
                }
            }
            Ok(inserted)
        })?)
    }

    fn totals(&self, warehouse: u32) -> Result<WarehouseTotals> {
        totals::of_warehouse(warehouse, &self.database)
    }

    fn close(self: Box<Self>) -> Result {
        let Self {
            database,
            shut_down,
        } = *self;
        drop(database);
        shut_down()
    }
}

fn insert(record: Record<'_>, batch: &mut Transaction) -> Result {
    match record {
        Record::Item(id, row) => row.insert_in_transaction(&id, batch)?,
        Record::Warehouse(id, row) => row.insert_in_transaction(&id, batch)?,
        Record::Stock(id, row) => row.insert_in_transaction(&id, batch)?,
        Record::District(id, row) => row.insert_in_transaction(&id, batch)?,
        Record::Customer(id, row) => row.insert_in_transaction(&id, batch)?,
        Record::History(row) => row.push_in_transaction(batch)?,
        Record::Order(id, row) => row.insert_in_transaction(&id, batch)?,
        Record::NewOrder(id) => NewOrder {}.insert_in_transaction(&id, batch)?,
        Record::OrderLine(id, row) => row.insert_in_transaction(&id, batch)?,
    }
    Ok(())
}
