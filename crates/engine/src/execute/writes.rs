//! The execution of a [`Write`] on one open database, and of the reads that take the path of writes: those of closures and of keys.

use bonsaidb_core as core;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_core::internal::request::write::reads::{ClosureRead, ReadResult};
use bonsaidb_core::internal::request::write::{Applied, KeyWrite, Write};
use bonsaidb_core::internal::request::{Request, Response};
use bonsaidb_core::internal::support::one_or_many::OneOrMany;
use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_store::Snapshot;

use super::Access;
#[cfg(feature = "access")]
use super::Restricted;
use crate::cursor::{distinct, documents};
use crate::sync::WaitPolicy;
use crate::views::Reads;
use crate::write::{PendingWrite, Submission, Submitted};
use crate::{Error, Result};

/// The optimistic retries of a deletion by query: if a selected document has changed, the query runs again.
#[derive(Default)]
pub struct DeletionRetries(u32);

impl DeletionRetries {
    const MAX: u32 = 64;

    /// Counts a failed attempt, and returns whether to make another.
    pub fn allows(&mut self, error: &core::Error) -> bool {
        use core::Error::{DocumentConflict, DocumentNotFound};
        self.0 += 1;
        self.0 < Self::MAX && matches!(error, DocumentConflict(..) | DocumentNotFound(..))
    }
}

impl Access<'_> {
    /// Executes a write on the calling thread. It returns when the write is durable, or buffered.
    #[inline]
    pub fn write(&self, write: &mut Write) -> Result<Option<Applied>> {
        if write.is_buffered()
            && let Some(keys) = &mut write.keys
        {
            return self.buffer(keys);
        }
        let mut retries = DeletionRetries::default();
        loop {
            match self.submit(write).and_then(PendingWrite::wait) {
                Err(Error::Core(error))
                    if write.view_deletion.is_some() && retries.allows(&error) => {}
                applied => return applied,
            }
        }
    }

    /// Plans a write, and enqueues its commit. For a view deletion, this is one attempt: see [`DeletionRetries`].
    #[inline]
    pub fn submit(&self, write: &Write) -> Result<Submitted> {
        write.check_form()?;
        if let Some(query) = &write.view_deletion {
            let deleted = self.submit_deletions(write, query)?;
            return Ok(deleted.map(|count| Some(Applied::deleted(count))));
        }
        if write.is_empty() {
            return Ok(PendingWrite::Done(Some(Some(Applied::default()))));
        }
        self.submit_operations(write)
    }

    #[inline]
    fn submit_operations(&self, write: &Write) -> Result<Submitted> {
        let submission = Submission {
            token: self.token,
            caller: self.caller,
            wait: self.wait,
            ..Submission::new(write)
        };
        self.engine.housekeeper.repairer.retry_write(self.wait, || {
            #[cfg(feature = "access")]
            if let Some(actor) = self.actor() {
                return self.engine.writer.submit_as(&actor, submission);
            }
            self.engine.writer.submit(submission)
        })
    }

    /// Executes a read of a closure. It has no commit, so its result is ready.
    pub fn submit_read(&self, read: &ClosureRead) -> Result<PendingWrite<Box<ReadResult>>> {
        let execute = || {
            #[cfg(feature = "access")]
            if let Some(actor) = self.actor() {
                return self
                    .engine
                    .writer
                    .read_as(&actor, read, self.caller, self.wait);
            }
            self.engine.writer.read(read, self.caller, self.wait)
        };
        self.engine.housekeeper.repairer.retry_write(self.wait, || {
            Ok(PendingWrite::Done(Some(Box::new(execute()?))))
        })
    }

    /// Executes a request that names key-value entries, up to its commit. The request stays intact if the wait policy refuses it.
    pub fn submit_kv(&self, request: &mut Request) -> Result<PendingWrite<Response>> {
        let kv = &self.engine.key_value;
        if let Request::Write(write) = request
            && let Some(keys) = &write.keys
            && self.wait != WaitPolicy::Block
            && !write.is_single_key()
        {
            kv.check_unlocked(keys)?;
        }
        Ok(PendingWrite::Done(Some(match request {
            Request::Write(write) if write.is_buffered() => self.write(write)?.into(),
            Request::Write(write) => return Ok(self.submit(write)?.map(Response::from)),
            Request::GetKey(namespace, key) => kv.get(namespace.as_deref(), key, self.wait)?.into(),
            Request::KeyExpiration(namespace, key) => {
                self.expiration(namespace.as_deref(), key)?.into()
            }
            _ => return Err(Error::InternalCommunication),
        })))
    }

    /// Changes the write-back cache. A single operation locks no key and allocates no list.
    #[inline]
    fn buffer(&self, keys: &mut KeyWrite) -> Result<Option<Applied>> {
        let kv = &self.engine.key_value;
        let outputs = match &mut keys.operations[..] {
            [one] if keys.conditions.is_empty() => {
                Some(OneOrMany::One(kv.execute(one, self.wait)?))
            }
            _ => kv.execute_all(keys, self.wait)?.map(OneOrMany::Many),
        };
        Ok(outputs.map(|keys| Applied {
            documents: Vec::new(),
            keys,
        }))
    }

    pub(super) fn expiration(
        &self,
        namespace: Option<&str>,
        key: &str,
    ) -> Result<Option<Timestamp>> {
        if self.engine.store.is_replicated() {
            let entry = self.engine.newest().key_value.committed(namespace, key)?;
            return Ok(entry.and_then(|entry| entry.expiration));
        }
        self.engine.key_value.expiration(namespace, key, self.wait)
    }

    #[inline(never)]
    fn submit_deletions(&self, write: &Write, query: &ViewQuery) -> Result<PendingWrite<u64>> {
        let writer = &self.engine.writer;
        #[cfg(feature = "access")]
        if self
            .actor()
            .is_some_and(|actor| writer.concerns(&actor, &query.view.collection))
        {
            let selected = Write {
                view_deletion: write.view_deletion.clone(),
                ..self.deletions(query)?.into()
            };
            if selected.operations.is_empty() {
                return writer.find_deletions(write, self.token);
            }
            let pending = self.submit_operations(&selected)?;
            return Ok(pending.map(|applied| applied.map_or(0, |applied| applied.count())));
        }
        let (ids, snapshot) = self.select_deletions(query)?;
        if ids.is_empty() {
            return writer.find_deletions(write, self.token);
        }
        writer.submit_deletions(write, self.token, &query.view.collection, &ids, &snapshot)
    }

    /// Returns the transaction that deletes the documents of a query.
    pub fn deletions(&self, query: &ViewQuery) -> Result<Transaction> {
        let ((ids, snapshot), collection) = (self.select_deletions(query)?, &query.view.collection);
        let documents = documents(self.engine, &snapshot, collection)?;
        let mut transaction = Transaction::new();
        for id in ids {
            if let Some((header, _)) = documents.header_and_size(&id)? {
                transaction.push(Operation::delete(collection.clone(), header));
            }
        }
        Ok(transaction)
    }

    /// Returns the documents of a query's mappings, if the policy allows their deletion, and their snapshot.
    fn select_deletions(&self, query: &ViewQuery) -> Result<(Vec<DocumentId>, Snapshot)> {
        if let Some(check) = self.type_check() {
            check.view(query, false)?;
        }
        #[cfg(feature = "access")]
        if let Some(actor) = self.restricted_actor() {
            Restricted::new(self, &actor)?
                .require_whole(&query.view.collection, "delete through a view of")?;
        }
        let view = self.engine.view(&query.view)?;
        view.with_snapshot(self.engine, query, Reads::Mappings, |snapshot| {
            let selected = view.select_query(self.engine, snapshot, query)?;
            let ids = distinct(view.sources(&snapshot.index, selected)?);
            self.policy.check_deletions(&view.name.collection, &ids)?;
            Ok((ids, snapshot.documents.clone()))
        })
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::document::{CollectionDocument, Emit};
    use bonsaidb_core::schema::{Collection, CollectionMapReduce, View, ViewMapResult, ViewSchema};
    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::testing::TestDatabase;
    use bonsaidb_core::connection::AccessPolicy;
    /// A release of the program without the view.
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "items", primary_key = String)]
    struct Former(u32);

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "items", primary_key = String, views = [ByNumber])]
    struct Item(u32);

    #[derive(Clone, Debug, View, ViewSchema)]
    #[view(collection = Item, key = u32)]
    #[view_schema(policy = Unique)]
    struct ByNumber;

    impl CollectionMapReduce for ByNumber {
        fn map<'doc>(&self, item: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
            item.header.emit_key(item.contents.0)
        }
    }

    /// Regression: a unique view was built while deletions were admitted but not yet durable, and indexed the deleted
    /// documents.
    #[test]
    fn an_eager_build_waits_for_admitted_deletions() {
        let db = TestDatabase::open::<Former>();
        // The ids are so long that the two deletions need separate group commits.
        let mut ids = vec!["a".to_owned(), "b".to_owned()];
        ids.extend((0..20).map(|number| format!("c{number:060000}")));
        for (number, id) in (0..).zip(&ids) {
            db.overwrite([(id.clone(), Former(u32::max(number, 1)))]);
        }

        let db = db.reopen::<Item>();
        let delete = |ids: &[String]| {
            let operations = ids
                .iter()
                .map(|id| db.deletion::<Item>(id).unwrap())
                .collect();
            db.access()
                .submit(&Transaction { operations }.into())
                .unwrap()
        };
        let (duplicate, others) = (delete(&ids[1..2]), delete(&ids[2..]));
        duplicate.wait().unwrap();
        db.keys(&ByNumber, AccessPolicy::UpdateBefore);
        others.wait().unwrap();
        assert_eq!(db.keys(&ByNumber, AccessPolicy::UpdateBefore).len(), 1);
        db.overwrite([("d".to_owned(), Item(5))]);
    }
}
