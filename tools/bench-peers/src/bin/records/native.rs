//! The `native_db` adapter of the typed-records benchmark, with a 128 MiB cache. It has no compound keys, so those are
//! packed into an integer.

use std::ops::Range;
use std::path::Path;

use native_db::db_type::{KeyDefinition, KeyOptions};
use native_db::{Builder, Models, ToInput};

use crate::Result;
use crate::record::{Database, Group, PAGE, Record, next_status};

/// A record with its model, which has the id as well.
pub trait Modelled: Record + Clone {
    type Model: ToInput + Clone;

    fn model(self, id: u64) -> Self::Model;
    fn record(model: Self::Model) -> Self;
    fn by_author() -> KeyDefinition<KeyOptions>;
    fn by_group() -> KeyDefinition<KeyOptions>;
}

/// Times are not negative.
pub fn author_key((author, time): (u32, i64)) -> u128 {
    u128::from(author) << 64 | u128::from(time.cast_unsigned())
}

pub fn group_key((project, status, priority): Group) -> u64 {
    u64::from(project) << 16 | u64::from(status) << 8 | u64::from(priority)
}

#[rustfmt::skip] // rustfmt indents the long attribute further on each run.
macro_rules! modelled {
    ($record:ident) => {
        #[derive(Clone, Debug, Serialize, Deserialize)]
        #[native_model(id = 1, version = 1)]
        #[native_db(
            secondary_key(author -> u128),
            secondary_key(group -> u64),
            secondary_key(reference -> String, unique)
        )]
        pub struct Stored {
            #[primary_key]
            id: u64,
            record: $record,
        }

        impl Stored {
            fn author(&self) -> u128 {
                crate::native::author_key(self.record.author_and_time())
            }

            fn group(&self) -> u64 {
                crate::native::group_key(self.record.group())
            }

            fn reference(&self) -> String {
                self.record.reference.clone()
            }
        }

        impl crate::native::Modelled for $record {
            type Model = Stored;

            fn model(self, id: u64) -> Stored {
                Stored { id, record: self }
            }

            fn record(model: Stored) -> Self {
                model.record
            }

            fn by_author() -> native_db::db_type::KeyDefinition<native_db::db_type::KeyOptions> {
                native_db::db_type::ToKeyDefinition::key_definition(&StoredKey::author)
            }

            fn by_group() -> native_db::db_type::KeyDefinition<native_db::db_type::KeyOptions> {
                native_db::db_type::ToKeyDefinition::key_definition(&StoredKey::group)
            }
        }
    };
}
pub(crate) use modelled;

pub struct Native(native_db::Database<'static>);

impl<R: Modelled> Database<R> for Native {
    fn open(folder: &Path, memory: Option<usize>) -> Result<Self> {
        let mut models = Models::new();
        models.define::<R::Model>()?;
        let mut builder = Builder::new();
        builder.set_cache_size(memory.unwrap_or(128 << 20));
        Ok(Self(builder.create(
            Box::leak(Box::new(models)),
            folder.join("records"),
        )?))
    }

    fn close(self) -> Result {
        Ok(())
    }

    fn insert(&mut self, first: u64, records: Vec<R>) -> Result {
        let transaction = self.0.rw_transaction()?;
        for (id, record) in (first..).zip(records) {
            transaction.insert(record.model(id))?;
        }
        Ok(transaction.commit()?)
    }

    fn get(&mut self, id: u64) -> Result<Option<R>> {
        Ok(self.0.r_transaction()?.get().primary(id)?.map(R::record))
    }

    fn scan(&mut self, mut each: impl FnMut(R)) -> Result {
        for model in self.0.r_transaction()?.scan().primary()?.all()? {
            each(R::record(model?));
        }
        Ok(())
    }

    fn newest(&mut self, author: u32) -> Result<Vec<R>> {
        let transaction = self.0.r_transaction()?;
        let index = transaction.scan().secondary(R::by_author())?;
        let models = index.range(author_key((author, 0))..author_key((author + 1, 0)))?;
        models
            .rev()
            .take(PAGE as usize)
            .map(|model| Ok(R::record(model?)))
            .collect()
    }

    fn advance(&mut self, ids: &[u64]) -> Result {
        let transaction = self.0.rw_transaction()?;
        for &id in ids {
            let before: R::Model = transaction
                .get()
                .primary(id)?
                .ok_or("a record is missing")?;
            let mut record = R::record(before.clone());
            record.set_status(next_status(record.group().1));
            transaction.update(before, record.model(id))?;
        }
        Ok(transaction.commit()?)
    }

    /// It has no count of a range, so the records are read.
    fn count(&mut self, groups: Range<Group>) -> Result<u64> {
        let transaction = self.0.r_transaction()?;
        let index = transaction.scan().secondary::<R::Model>(R::by_group())?;
        Ok(index
            .range(group_key(groups.start)..group_key(groups.end))?
            .count() as u64)
    }
}
