//! Creates and deletes databases. The place of a database is locked while its files and the list of databases change.

use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::schema::Schematic;

use super::{Place, Shared};
use crate::Error;
use crate::database::update_tables;
use crate::shards::{self, Part};
use crate::storage::found;
use crate::sync::lock;

impl Shared {
    /// Makes a new database, complete, then runs `list` to put it on the list of databases, while no other
    /// thread creates or deletes one of the name. Returns whether it is new.
    ///
    /// What a creation that was cut short has left under the name is removed first.
    pub fn create(
        &self,
        name: &str,
        schematic: &Arc<Schematic>,
        shards: u16,
        is_listed: impl FnOnce() -> Result<bool, Error>,
        list: impl FnOnce() -> Result<(), Error>,
    ) -> Result<bool, Error> {
        let place = self.place(name);
        let mut slot = lock(&place.slot);
        if is_listed()? {
            return Ok(false);
        }
        for part in Part::all(shards) {
            let name = part.name(name);
            self.make_way(&self.place(&name), &name)?;
            let update = |store: &_| update_tables(store, schematic);
            self.store
                .database_or_create(&name, self.protection.is_for(schematic), update)?;
        }
        // A sharded one can be opened only when the list has its shards.
        let data = (shards == 1)
            .then(|| self.open_data(name, schematic))
            .transpose()?;
        list()?;
        *slot = data;
        Ok(true)
    }

    /// Sees to it that there are no files under the name of a database that is to be created, nor shards of these.
    pub fn make_way(&self, place: &Place<'_>, name: &str) -> Result<(), Error> {
        if self.store.find_case_variant(name)?.is_some() || lock(&self.filled).contains(&place.name)
        {
            return Err(core::Error::DatabaseNameAlreadyTaken(name.to_owned()).into());
        }
        if !self.store.database_exists(name)? {
            return Ok(());
        }
        let mut parts = self.store.databases()?;
        parts.retain(|part| part != name && shards::name::plain(part) == name);
        parts.push(name.to_owned());
        for part in &parts {
            let database = self.store.database(part)?;
            if !found::is_unfinished(&database)? && found::holds_documents(&database)? {
                let path = self.path.join(part);
                return Err(Error::UnlistedDatabase { path });
            }
        }
        Ok(parts
            .iter()
            .try_for_each(|part| self.store.delete_database(part))?)
    }

    /// Deletes a database that is on the list; `forget` takes it off. One that is not is left alone.
    pub fn delete(
        &self,
        name: &str,
        is_listed: impl FnOnce() -> Result<bool, Error>,
        forget: impl FnOnce() -> Result<(), Error>,
    ) -> Result<(), Error> {
        let place = self.place(name);
        let mut slot = lock(&place.slot);
        if !is_listed()? {
            return Err(core::Error::DatabaseNotFound(name.to_owned()).into());
        }
        if self.store.database_exists(name)? {
            self.store.delete_listed_database(name, forget)?;
        } else {
            forget()?;
            self.store.discard_lost(name);
        }
        if let Some(data) = slot.take() {
            data.key_value.end();
            data.close();
            // Those who follow changes learn that there are no more.
            data.transaction_log.commits.notify();
        }
        Ok(())
    }
}
