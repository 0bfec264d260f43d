//! The checksum of a transaction, which distinguishes a retry from the reuse of an idempotency token.
//!
//! It is stored, so it must be stable across builds. It hashes the fields directly, because Pot's output depends on the
//! addresses of field names.

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::document::{DocumentId, Revision};
use bonsaidb_core::internal::request::write::reads::Reads;
use bonsaidb_core::internal::request::write::{KeyWrite, Modification, Target, Write};
use bonsaidb_core::keyvalue::{self, KeyCheck, SetCommand, Timestamp, Value};
use bonsaidb_core::schema::{CollectionName, Qualified};
use bonsaidb_core::transaction::{Command, Operation};
use crc32fast::Hasher;

use crate::kv::Entry;

/// The CRC-32 of a write, as `docs/internals/format.md` specifies.
pub(super) fn checksum(write: &Write) -> u32 {
    let mut hasher = Hasher::new();
    if let Some(query) = &write.view_deletion {
        // Each attempt may select other documents.
        add_item(&mut hasher, &query.view.collection, (19, None, None, None));
        return hasher.finalize();
    }
    if let Some(Reads::Attempt(collection, ..) | Reads::Referrers(collection, _)) =
        write.reads.as_deref()
    {
        add_item(&mut hasher, collection, (13, None, None, None));
    }
    for (collection, id) in &write.id_counters {
        add_item(&mut hasher, collection, (15, Some(id), None, None));
    }
    for operation in &write.operations {
        add_operation(&mut hasher, operation);
    }
    for collection in &write.unchecked_references {
        add_item(&mut hasher, collection, (14, None, None, None));
    }
    if let Some(keys) = &write.keys {
        add_keys(&mut hasher, keys);
    }
    hasher.finalize()
}

fn add_operation(hasher: &mut Hasher, operation: &Operation) {
    let item = match &operation.command {
        Command::Insert { id, contents } => (0, id.as_ref(), None, Some(contents)),
        Command::Update { header, contents } => {
            (1, Some(&header.id), Some(&header.revision), Some(contents))
        }
        Command::Overwrite { id, contents } => (2, Some(id), None, Some(contents)),
        Command::Delete { header } => (3, Some(&header.id), Some(&header.revision), None),
        Command::Check { id, revision } => (4, Some(id), revision.as_ref(), None),
        Command::Save {
            id,
            revision,
            contents,
            ..
        } => (16, Some(id), revision.as_ref(), Some(contents)),
        Command::Modify(_) => (12, None, None, None),
        Command::Upsert(upsert) => {
            let kind = if upsert.replaces { 17 } else { 18 };
            (kind, upsert.id.as_ref(), None, Some(&upsert.contents))
        }
    };
    add_item(hasher, &operation.collection, item);
    if let Command::Modify(modification) = &operation.command {
        add_modification(hasher, modification);
    } else if let Command::Upsert(upsert) = &operation.command {
        hasher.update(&serde_json::to_vec(&upsert.by).expect("paths are valid JSON"));
    }
}

/// The kind of an item of a write, and its id, revision and contents.
type Item<'a> = (
    u8,
    Option<&'a DocumentId>,
    Option<&'a Revision>,
    Option<&'a Bytes>,
);

fn add_item(hasher: &mut Hasher, collection: &CollectionName, item: Item<'_>) {
    let (kind, id, revision, contents) = item;
    hasher.update(&[kind, u8::from(id.is_some()), u8::from(revision.is_some())]);
    if let Some(revision) = revision {
        hasher.update(&revision.id.to_le_bytes());
        hasher.update(&revision.sha256);
    }
    let collection = collection.encoded();
    let id = id.map_or(&[][..], |id| id);
    let contents = contents.map_or(&[][..], |contents| contents);
    add_parts(hasher, [collection.as_bytes(), id, contents]);
}

/// Omits the scan budget, which the node that receives an attempt sets.
fn add_modification(hasher: &mut Hasher, modification: &Modification) {
    let (filter, window) = match &modification.target {
        Target::Id(_) => (None, None),
        Target::Ids(_, filter) => (Some(filter), None),
        Target::Query(query) => (
            Some(&query.filter),
            Some((
                &query.order,
                &query.after,
                query.skip,
                query.limit,
                query.skip_unreadable,
            )),
        ),
    };
    for id in modification.target.ids() {
        add_parts(hasher, [id, &[], &[]]);
    }
    let parts = (
        filter,
        window,
        &modification.mutation,
        modification.returning,
        false, // A dry run has no record.
    );
    hasher.update(
        &serde_json::to_vec(&parts).expect("expression trees have no maps, and so are valid JSON"),
    );
}

fn add_keys(hasher: &mut Hasher, keys: &KeyWrite) {
    let mut add = |kind, setting, namespace: &Option<String>, key: &str, value: &[u8]| {
        hasher.update(&[kind, setting]);
        let namespace = namespace.as_deref().unwrap_or_default();
        add_parts(hasher, [namespace.as_bytes(), key.as_bytes(), value]);
    };
    for one in &keys.conditions {
        let value = one.value.as_ref().map(|value| encode(value, None));
        add(5, 0, &one.namespace, &one.key, &value.unwrap_or_default());
    }
    let step = |kind, amount: &keyvalue::Numeric, saturates: bool| {
        (kind, saturates.into(), encode(&amount.clone().into(), None))
    };
    for one in &keys.operations {
        let (kind, setting, value) = match &one.command {
            keyvalue::Command::Set(set) => (6, settings(set), encode(&set.value, set.expiration)),
            keyvalue::Command::SetExpiringIn(set, duration) => {
                let mut value = encode(&set.value, set.expiration);
                value.extend(duration.as_nanos().to_le_bytes());
                (11, settings(set), value)
            }
            keyvalue::Command::Get { delete } => (7, u8::from(*delete), Vec::new()),
            keyvalue::Command::Increment { amount, saturating } => step(8, amount, *saturating),
            keyvalue::Command::Decrement { amount, saturating } => step(9, amount, *saturating),
            keyvalue::Command::Delete => (10, 0, Vec::new()),
        };
        add(kind, setting, &one.namespace, &one.key, &value);
    }
}

fn settings(set: &SetCommand) -> u8 {
    let check = match set.check {
        None => 0,
        Some(KeyCheck::OnlyIfPresent) => 4,
        Some(KeyCheck::OnlyIfVacant) => 8,
    };
    u8::from(set.keep_existing_expiration) | u8::from(set.return_previous_value) << 1 | check
}

fn encode(value: &Value, expiration: Option<Timestamp>) -> Vec<u8> {
    let value = value.clone();
    Entry { value, expiration }.encode(None)
}

/// Hashes variable-length parts with length prefixes, so that their boundaries are unambiguous.
fn add_parts(hasher: &mut Hasher, parts: [&[u8]; 3]) {
    for part in parts {
        hasher.update(&(part.len() as u64).to_le_bytes());
        hasher.update(part);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use bonsaidb_core::document::Header;
    use bonsaidb_core::keyvalue::KeyTransaction;

    use super::*;

    fn checksum(operations: &[Operation], keys: Option<&KeyTransaction>) -> u32 {
        super::checksum(&Write {
            operations: operations.to_vec(),
            keys: keys.cloned().map(KeyWrite::from),
            ..Write::default()
        })
    }

    fn operations() -> [Operation; 4] {
        let collection = CollectionName::private("notes");
        let id = DocumentId::from_u64(7);
        let header = |counter, contents: &[u8]| Header {
            id: id.clone(),
            revision: Revision::with_id(counter, contents),
        };
        [
            Operation::insert(collection.clone(), None, b"a".to_vec()),
            Operation::update(collection.clone(), header(3, b"b"), b"c".to_vec()),
            Operation::check_document_id_exists(collection.clone(), id.clone()),
            Operation::delete(collection.clone(), header(4, b"c")),
        ]
    }

    fn keys() -> KeyTransaction {
        let mut keys = KeyTransaction::new()
            .only_if("a", Some(1_u64))
            .set("b", &b"bytes"[..])
            .in_namespace("space")
            .get("c")
            .increment("d", 2_i64)
            .decrement("e", 0.5)
            .insert("g", 3_u64, None)
            .delete("f");
        if let keyvalue::Command::Set(set) = &mut keys.operations[0].command {
            set.expiration = Some(Timestamp::MIN + Duration::from_secs(9));
        }
        keys
    }

    #[test]
    fn every_part_of_a_modification_but_its_budget_affects_the_checksum() {
        use bonsaidb_core::internal::expr::syntax::{Edit, Filter, Literal, Update, UpdateStep};
        use bonsaidb_core::internal::request::query::Query;
        use bonsaidb_core::internal::request::write::Mutation;

        let name = CollectionName::private("notes");
        let query = |change: fn(&mut Query)| {
            let mut query = Query::new(name.clone());
            change(&mut query);
            Target::Query(query)
        };
        let ids = |last, filter| Target::Ids([1, last].map(DocumentId::from_u64).into(), filter);
        let add = |amount: u8| {
            Mutation::Update(Update {
                changes: vec![UpdateStep::Field(
                    vec!["votes".into()],
                    Edit::Increment(Literal::of(&amount)),
                )],
            })
        };
        let sum = |target, mutation| {
            checksum(
                &[Operation::modify(
                    name.clone(),
                    Modification::new(target, mutation),
                )],
                None,
            )
        };
        let sums = [
            sum(query(|_| ()), add(1)),
            sum(query(|_| ()), add(2)),
            sum(query(|_| ()), Mutation::Delete),
            sum(query(|query| query.filter = Filter::FALSE), add(1)),
            sum(query(|query| query.limit = Some(1)), add(1)),
            sum(query(|query| query.skip = 1), add(1)),
            sum(ids(2, Filter::TRUE), add(1)),
            sum(ids(3, Filter::TRUE), add(1)),
            sum(ids(3, Filter::FALSE), add(1)),
        ];
        assert_eq!(std::collections::BTreeSet::from(sums).len(), sums.len());
        assert_eq!(
            sum(query(|query| query.restrict_budget(9)), add(1)),
            sums[0]
        );
        // A later build must compute the same.
        assert_eq!(sums[0], 0xba57_a135);
    }

    #[test]
    fn every_part_of_an_upsert_affects_the_checksum() {
        use bonsaidb_core::internal::request::write::UpsertCommand;

        let changes: [fn(&mut UpsertCommand); 5] = [
            |_| {},
            |upsert| upsert.id = Some(DocumentId::from_u64(1)),
            |upsert| upsert.by.push(vec!["name".into()]),
            |upsert| upsert.contents = b"a".to_vec().into(),
            |upsert| upsert.replaces = true,
        ];
        let sums = changes.map(|change| {
            let mut upsert = UpsertCommand::default();
            change(&mut upsert);
            let name = CollectionName::private("notes");
            checksum(&[Operation::upsert(name, upsert)], None)
        });
        assert_eq!(std::collections::BTreeSet::from(sums).len(), sums.len());
    }

    /// A later build must recognize a retry.
    #[test]
    fn checksums_match_the_documented_format() {
        assert_eq!(checksum(&operations(), None), 0xe4be_f835);
        assert_eq!(checksum(&operations(), Some(&keys())), 0x901a_d6cb);
    }

    #[test]
    fn every_part_of_a_kv_transaction_affects_the_checksum() {
        type Mutate = fn(&mut KeyTransaction);
        fn set(keys: &mut KeyTransaction) -> &mut SetCommand {
            match &mut keys.operations[0].command {
                keyvalue::Command::Set(set) => set,
                other => panic!("{other:?}"),
            }
        }
        let changes: [Mutate; 12] = [
            |_| {},
            |keys| keys.conditions.clear(),
            |keys| keys.conditions[0].value = None,
            |keys| keys.operations[0].key = "B".to_owned(),
            |keys| keys.operations[1].namespace = None,
            |keys| keys.operations[1].command = keyvalue::Command::Get { delete: true },
            |keys| keys.operations.swap(2, 3),
            |keys| set(keys).expiration = None,
            |keys| set(keys).value = b"other".as_slice().into(),
            |keys| set(keys).check = Some(KeyCheck::OnlyIfPresent),
            |keys| set(keys).keep_existing_expiration = true,
            |keys| set(keys).return_previous_value = true,
        ];
        let mut sums = Vec::from(changes.map(|change| {
            let mut keys = keys();
            change(&mut keys);
            checksum(&[], Some(&keys))
        }));
        sums.sort_unstable();
        sums.dedup();
        assert_eq!(sums.len(), changes.len());
    }
}
