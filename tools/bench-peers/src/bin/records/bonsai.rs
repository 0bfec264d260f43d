//! The BonsaiDb adapter of the typed-records benchmark, with default settings.

use std::ops::Range;
use std::path::Path;

use bonsaidb::core::connection::Connection;
use bonsaidb::core::schema::reductions::Count;
use bonsaidb::core::schema::{Collection, Schema, SerializedCollection, SerializedView};
use bonsaidb::core::transaction::Transaction;
use bonsaidb::local::config::{Builder, StorageConfiguration};

use crate::Result;
use crate::record::{Database, Group, PAGE, Record, next_status};

/// A record with the types of its indexes.
pub trait Indexed:
    Record
    + Schema
    + Collection<PrimaryKey = u64>
    + SerializedCollection<Contents = Self>
    + std::fmt::Debug
{
    type ByAuthor: SerializedView<Collection = Self, Key = (u32, i64)>;
    type ByGroup: SerializedView<Collection = Self, Key = Group, Value = Count>;
}

pub struct Bonsai(bonsaidb::local::Database);

impl<R: Indexed> Database<R> for Bonsai {
    fn open(folder: &Path, memory: Option<usize>) -> Result<Self> {
        let mut configuration = StorageConfiguration::new(folder);
        if let Some(bytes) = memory {
            configuration = configuration.memory_bytes(bytes);
        }
        Ok(Self(bonsaidb::local::Database::open::<R>(configuration)?))
    }

    fn close(self) -> Result {
        Ok(self.0.storage().close()?)
    }

    fn insert(&mut self, _: u64, records: Vec<R>) -> Result {
        R::push_all(records, &self.0)?;
        Ok(())
    }

    fn get(&mut self, id: u64) -> Result<Option<R>> {
        Ok(R::get(&id, &self.0)?.map(|document| document.contents))
    }

    fn scan(&mut self, mut each: impl FnMut(R)) -> Result {
        for document in R::all(&self.0).stream()? {
            each(document?.contents);
        }
        Ok(())
    }

    fn newest(&mut self, author: u32) -> Result<Vec<R>> {
        let page = R::ByAuthor::entries(&self.0)
            .with_first_field(&author)
            .descending()
            .limit(PAGE);
        Ok(page
            .documents()?
            .into_iter()
            .map(|document| document.contents)
            .collect())
    }

    fn advance(&mut self, ids: &[u64]) -> Result {
        let mut transaction = Transaction::new();
        for mut document in R::get_multiple(ids, &self.0)? {
            document
                .contents
                .set_status(next_status(document.contents.group().1));
            document.update_in_transaction(&mut transaction)?;
        }
        transaction.apply(&self.0)?;
        Ok(())
    }

    fn count(&mut self, groups: Range<Group>) -> Result<u64> {
        Ok(R::ByGroup::entries(&self.0)
            .with_key_range(groups)
            .count()?)
    }
}
