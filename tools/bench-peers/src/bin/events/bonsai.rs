//! The BonsaiDb adapter of the events benchmark. All settings but the memory budget are the defaults.

use std::path::Path;

use bonsaidb::core::transaction::Transaction;
use bonsaidb::prelude::*;
use uuid::Uuid;

use crate::Result;
use crate::event::{Event, Events, PAGE};

pub struct Bonsai(Database);

impl Events for Bonsai {
    fn open(folder: &Path, memory: usize) -> Result<Self> {
        let configuration = StorageConfiguration::new(folder).memory_bytes(memory);
        Ok(Self(Database::open::<Event>(configuration)?))
    }

    fn close(self) -> Result {
        Ok(self.0.storage().close()?)
    }

    fn insert(&mut self, events: &[(Uuid, Event)]) -> Result {
        let mut transaction = Transaction::new();
        for (id, event) in events {
            event.insert_in_transaction(id, &mut transaction)?;
        }
        transaction.apply(&self.0)?;
        Ok(())
    }

    fn get(&mut self, id: Uuid) -> Result<Option<Event>> {
        Ok(Event::get(&id, &self.0)?.map(|document| document.contents))
    }

    fn newest(&mut self, device: u32) -> Result<Vec<Event>> {
        let page = Event::find(&self.0)
            .filter(|event| event.device.eq(device))
            .order_by(|event| event.at.desc())
            .limit(PAGE as u64)
            .documents()?;
        Ok(page.into_iter().map(|document| document.contents).collect())
    }

    fn first_time(&mut self) -> Result<Option<i64>> {
        let oldest = Event::find(&self.0).order_by(|event| event.at).first()?;
        Ok(oldest.map(|document| document.contents.at))
    }

    fn increment(&mut self, ids: &[Uuid]) -> Result {
        let mut transaction = Transaction::new();
        for mut document in Event::get_multiple(ids, &self.0)? {
            document.contents.counter += 1;
            document.update_in_transaction(&mut transaction)?;
        }
        transaction.apply(&self.0)?;
        Ok(())
    }

    fn delete_oldest(&mut self, count: u64) -> Result<u64> {
        Ok(Event::find(&self.0)
            .order_by(|event| event.at)
            .limit(count)
            .delete()?)
    }
}
