//! [`Write`]: the one request that changes documents and key-value entries, and [`Applied`], its result.

use serde::{Deserialize, Deserializer, Serialize};

use super::reads::{AttemptId, Known, Reads, Referrers};
use super::{Command, Modified, Operation, OperationResult, Target, Transaction};
use crate::expr::syntax::Joined;
use crate::request::Effect;
use crate::request::keyvalue::{KeyCondition, KeyOperation, KeyTransaction, Output};
use crate::request::query::{Query, ViewQuery};
use crate::support::one_or_many::OneOrMany;
use crate::value::document::DocumentId;
use crate::value::names::CollectionName;
use crate::{Error, Result};

/// One atomic change of a database. Any client can send any combination of the fields.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Write {
    /// The operations on documents, in order.
    #[serde(deserialize_with = "read_resolved")]
    pub operations: Vec<Operation>,
    /// The conditions and operations on key-value entries.
    pub keys: Option<KeyWrite>,
    /// The mappings whose documents are deleted. The write can have nothing else, and its result is a [count](Applied::count).
    pub view_deletion: Option<Box<ViewQuery>>,
    /// The reads that must still hold. Without anything else, the write only confirms that they are durable.
    pub reads: Option<Box<Reads>>,
    /// The id counters to raise, as if these ids had been inserted. Without operations and keys, this applies to every shard.
    pub id_counters: Vec<(CollectionName, DocumentId)>,
    /// The collections whose new references need no target yet.
    pub unchecked_references: Vec<CollectionName>,
    /// The shard, from 1, that assigns the ids of new documents and has the keys, which must be its import checkpoints.
    pub shard: Option<u16>,
    /// Whether to check all constraints and return the result, but commit nothing. The write must be one modification.
    pub dry_run: bool,
    /// Whether a write of keys alone may be acknowledged from the write-back cache, without a commit.
    pub may_buffer: bool,
    /// Whether lazy indexes need not follow this write in the background. An import in the same process builds them at its end.
    #[serde(skip)]
    pub defers_indexes: bool,
    /// If set, a blocking write with keys may return before its commit, which it adds here. Its keys stay locked until then, so a
    /// later write with a condition on them commits only after it.
    #[serde(skip)]
    pub pending: Option<super::PendingCommits>,
}

/// The part of a [`Write`] on key-value entries.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct KeyWrite {
    /// The preconditions. All are checked before the first operation.
    pub conditions: Vec<KeyCondition>,
    /// The operations, in order.
    pub operations: OneOrMany<KeyOperation>,
}

/// The result of a [`Write`] whose key-value conditions hold.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Applied {
    /// A result for each operation on documents.
    pub documents: Vec<OperationResult>,
    /// An output for each key-value operation.
    pub keys: OneOrMany<Output>,
}

impl Write {
    /// Returns the write that commits documents and key-value entries together.
    pub fn with_keys(documents: Transaction, keys: KeyTransaction) -> Self {
        Self {
            keys: Some(keys.into()),
            ..documents.into()
        }
    }

    /// Returns what is known of each operation, or nothing.
    pub fn known(&self) -> &[Known] {
        match self.reads.as_deref() {
            Some(Reads::Attempt(_, _, known)) => known,
            _ => &[],
        }
    }

    /// Returns the write that deletes the documents of these mappings.
    pub fn delete_selected(query: ViewQuery) -> Self {
        Self {
            view_deletion: Some(Box::new(query)),
            ..Self::default()
        }
    }

    #[inline]
    fn buffered(keys: KeyWrite) -> Self {
        Self {
            keys: Some(keys),
            may_buffer: true,
            ..Self::default()
        }
    }

    /// Fails if a view deletion or a dry run is combined with anything else.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidRequest`].
    #[inline]
    pub fn check_form(&self) -> Result<()> {
        if self.view_deletion.is_none() && !self.dry_run {
            return Ok(());
        }
        let is_alone = match (&self.view_deletion, &self.operations[..]) {
            (Some(_), []) => {
                !self.dry_run && self.unchecked_references.is_empty() && self.shard.is_none()
            }
            (None, [one]) => matches!(one.command, Command::Modify(_)),
            _ => false,
        };
        if is_alone && self.keys.is_none() && self.reads.is_none() && self.id_counters.is_empty() {
            return Ok(());
        }
        Err(Error::invalid_request(
            "a dry run, or a deletion through a view, must be the only operation of its write",
        ))
    }

    /// Whether it names documents to write or check, or raises their id counters.
    #[inline]
    pub const fn has_documents(&self) -> bool {
        !(self.operations.is_empty() && self.id_counters.is_empty())
    }

    /// Whether it has neither keys nor a view deletion. It then waits for no locked key and no index.
    #[inline]
    pub const fn is_of_documents(&self) -> bool {
        self.keys.is_none() && self.view_deletion.is_none()
    }

    /// Whether it has nothing to validate or commit.
    #[inline]
    pub const fn is_empty(&self) -> bool {
        !self.has_documents() && self.is_of_documents() && self.reads.is_none()
    }

    /// Whether it only confirms reads.
    #[inline]
    pub const fn is_confirmation(&self) -> bool {
        self.reads.is_some() && !self.has_documents() && self.is_of_documents()
    }

    /// Whether it has only keys, and may be acknowledged without a commit.
    #[inline]
    pub const fn is_buffered(&self) -> bool {
        self.may_buffer
            && self.keys.is_some()
            && self.view_deletion.is_none()
            && self.reads.is_none()
            && !self.has_documents()
            && !self.dry_run
    }

    /// Whether it is one buffered key-value operation without a condition.
    pub fn is_single_key(&self) -> bool {
        let is_single = |keys: &KeyWrite| keys.conditions.is_empty() && keys.operations.len() == 1;
        self.is_buffered() && self.keys.as_ref().is_some_and(is_single)
    }

    /// Returns the collections of its id counters and of its unchecked references.
    #[inline]
    pub fn collections_of_options(&self) -> impl Iterator<Item = &CollectionName> {
        let counted = self.id_counters.iter().map(|(collection, _)| collection);
        counted.chain(&self.unchecked_references)
    }

    /// Returns the number of queries by filter that it may execute.
    pub fn count_queries(&self) -> usize {
        let by_filter = self.operations.iter().filter(|one| {
            matches!(&one.command, Command::Modify(how)
                if matches!(how.target, Target::Query(_)) || how.has_joins())
        });
        by_filter.count() + usize::from(self.referrers().is_some())
    }

    /// Returns the number of documents, queries and keys that it names.
    pub fn count_items(&self) -> usize {
        let documents = self.operations.iter().map(|one| match &one.command {
            Command::Modify(modification) => modification.target.ids().len().max(1),
            _ => 1,
        });
        documents.sum::<usize>()
            + self.keys.as_ref().map_or(0, |keys| keys.names().count())
            + usize::from(self.view_deletion.is_some())
            + self.referrers().map_or(0, |read| read.ids.len())
            + usize::from(self.reads.is_some())
            + self.id_counters.len()
            + self.unchecked_references.len()
    }

    /// Returns the referrers that it has read.
    pub fn referrers(&self) -> Option<&Referrers> {
        match self.reads.as_deref()? {
            Reads::Referrers(_, referrers) => Some(referrers),
            Reads::Attempt(..) => None,
        }
    }

    /// Returns the attempt of the closure that it ends.
    #[inline]
    pub fn attempt(&self) -> Option<&AttemptId> {
        match self.reads.as_deref()? {
            Reads::Attempt(_, id, _) => Some(id),
            Reads::Referrers(..) => None,
        }
    }

    /// Returns its queries by filter.
    pub fn queries_mut(&mut self) -> Vec<&mut Query> {
        let mut queries = Vec::new();
        for operation in &mut self.operations {
            if let Command::Modify(modification) = &mut operation.command
                && let Target::Query(query) = &mut modification.target
            {
                queries.push(query);
            }
        }
        queries
    }

    /// Returns its name in spans and metrics, which is that of the method that sends it, and its effect.
    #[inline]
    pub(crate) fn class(&self) -> (&'static str, Effect) {
        match (&self.keys, &self.view_deletion) {
            (None, None) => ("apply_transaction", Effect::Transaction),
            // In a cluster, each attempt selects again, and is another transaction.
            (_, Some(_)) => ("delete_docs", Effect::Write),
            _ if self.is_single_key() => ("execute_key_operation", Effect::BufferedWrite),
            _ if self.is_buffered() => ("execute_key_transaction", Effect::BufferedWrite),
            _ => ("apply_transaction_with_keys", Effect::Transaction),
        }
    }
}

impl From<Transaction> for Write {
    #[inline]
    fn from(Transaction { mut operations }: Transaction) -> Self {
        operations.iter_mut().for_each(Operation::resolve_typed);
        Self {
            operations,
            ..Self::default()
        }
    }
}

/// Reads the operations of a write, which have no marks.
fn read_resolved<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Operation>, D::Error> {
    let mut operations = Vec::<Operation>::deserialize(deserializer)?;
    operations.iter_mut().for_each(Operation::resolve_typed);
    Ok(operations)
}

impl From<Operation> for Write {
    fn from(operation: Operation) -> Self {
        Transaction::from(operation).into()
    }
}

impl From<KeyOperation> for Write {
    /// Returns a buffered write.
    #[inline]
    fn from(operation: KeyOperation) -> Self {
        Self::buffered(KeyWrite {
            conditions: Vec::new(),
            operations: OneOrMany::One(operation),
        })
    }
}

impl From<KeyTransaction> for Write {
    /// Returns a buffered write.
    fn from(keys: KeyTransaction) -> Self {
        Self::buffered(keys.into())
    }
}

impl KeyWrite {
    /// Returns the namespace and the key of each condition and operation.
    pub fn names(&self) -> impl Iterator<Item = (Option<&str>, &str)> {
        let conditions = self.conditions.iter().map(|one| (&one.namespace, &one.key));
        let operations = self.operations.iter().map(|one| (&one.namespace, &one.key));
        let names = conditions.chain(operations);
        names.map(|(namespace, key)| (namespace.as_deref(), key.as_str()))
    }
}

impl From<KeyTransaction> for KeyWrite {
    fn from(keys: KeyTransaction) -> Self {
        Self {
            conditions: keys.conditions,
            operations: OneOrMany::Many(keys.operations),
        }
    }
}

impl Applied {
    /// Returns the result of a view deletion.
    pub fn deleted(count: u64) -> Self {
        let documents = Vec::new();
        let modified = Box::new(Modified { count, documents });
        Self {
            documents: vec![OperationResult::Modified(modified)],
            ..Self::default()
        }
    }

    /// Returns the number of documents that a view deletion or a modification has selected.
    pub fn count(&self) -> u64 {
        match &self.documents[..] {
            [OperationResult::Modified(modified)] => modified.count,
            results => results.len() as u64,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::query::AccessPolicy;
    use crate::request::write::{Modification, Mutation};
    use crate::value::names::{Name, Qualified, ViewName};

    #[test]
    fn a_dry_run_and_a_view_deletion_are_refused_beside_anything_else() {
        let (collection, id) = (CollectionName::private("notes"), DocumentId::from_u64(1));
        let view = ViewName {
            collection: collection.clone(),
            name: Name::new("by-tag"),
        };
        let deletion = Modification::new(Target::Id(id.clone()), Mutation::Delete);
        let deletion = Operation::modify(collection.clone(), deletion);
        let dry_run = Write {
            dry_run: true,
            ..deletion.clone().into()
        };
        let by_view = Write::delete_selected(ViewQuery::new(&view, None, AccessPolicy::NoUpdate));
        let additions: [&dyn Fn(&mut Write); 3] = [
            &|write| write.operations.push(deletion.clone()),
            &|write| write.keys = Some(KeyWrite::default()),
            &|write| write.id_counters.push((collection.clone(), id.clone())),
        ];
        for alone in [dry_run, by_view] {
            alone.check_form().unwrap();
            for add in additions {
                let mut write = alone.clone();
                add(&mut write);
                assert!(matches!(write.check_form(), Err(Error::InvalidRequest(_))));
            }
        }
    }
}
