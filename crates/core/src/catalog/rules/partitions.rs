//! The partitions of a search index under rules in which more than the scope decides who reads.
//!
//! The documents of a partition have the same readers, so the statistics of a search come from visible documents only. Its key has the
//! set of conditions that hold, the scope or the parent, and the users that grants name. It omits what makes no difference: all
//! public documents share a partition.

use std::sync::Arc;

use super::{Grant, Group, Rules};
use crate::catalog::Schematic;
use crate::catalog::implicit_index::ImplicitIndex;
use crate::expr::evaluate::Column;
use crate::expr::syntax::Segment;
use crate::value::append_sort_key;
use crate::value::key::{KeyDescription, KeyEncoding};
use crate::value::names::{CollectionName, Name, ViewName};

/// Returns the partition of the document whose fields `key` reads.
pub fn partition_of<E>(
    rules: &Rules,
    mut key: impl FnMut(&Column) -> Result<Vec<u8>, E>,
) -> Result<Vec<u8>, E> {
    let mut set = 0;
    for (bit, grant) in conditional(rules).enumerate() {
        let mut holds = true;
        for (column, wanted) in &grant.when {
            holds &= key(column)? == *wanted;
        }
        set |= u8::from(holds) << bit;
    }
    let mut partition = vec![set];
    if is_public(rules, set) {
        return Ok(partition);
    }
    if let Some(field) = rules.anchor() {
        let anchor = key(&field.column)?;
        append_sort_key(&mut partition, &anchor, false);
        if rules.requires_membership()
            && holding(rules, set).any(|grant| matches!(grant.group, Group::Member))
        {
            return Ok(partition);
        }
    }
    for column in holding(rules, set).filter_map(Grant::user) {
        append_sort_key(&mut partition, &key(column)?, false);
    }
    Ok(partition)
}

/// Returns the name of the index that leads from a named user to partitions. Its keys have the user's id, and then the partition without
/// the document's id.
pub fn readers_index(collection: &CollectionName) -> ViewName {
    ViewName {
        collection: collection.clone(),
        name: Name::new("_readers"),
    }
}

pub(super) fn add_readers_index(
    schematic: &mut Schematic,
    collection: &CollectionName,
    rules: Rules,
    version: u64,
) -> crate::Result<()> {
    let source = Arc::clone(&schematic.collection(collection)?.source);
    let keys = move |contents: &[u8]| {
        let key = |column: &Column| match column.path() {
            [Segment::Id] => Ok(Vec::new()),
            _ => source.field_key(column, contents),
        };
        let (partition, mut keys) = (partition_of(&rules, key)?, Vec::new());
        for column in holding(&rules, partition[0]).filter_map(Grant::user) {
            keys.extend(
                column
                    .bare_key(&key(column)?)
                    .map(|user| [user, &partition].concat()),
            );
        }
        Ok(keys)
    };
    schematic.add_untyped_view(Box::new(ImplicitIndex {
        name: readers_index(collection),
        version,
        key: KeyDescription::for_key::<Vec<u8>>(),
        layout: <Vec<u8> as KeyEncoding>::layout(),
        keys: Box::new(keys),
        definition: None,
    }))
}

/// Returns the grants of `read` that have conditions.
pub fn conditional(rules: &Rules) -> impl Iterator<Item = &Grant> {
    rules.read.iter().filter(|grant| !grant.when.is_empty())
}

/// Returns the grants whose conditions hold. `set` has a bit for each one that has any.
pub fn holding(rules: &Rules, set: u8) -> impl Iterator<Item = &Grant> {
    let chosen = conditional(rules)
        .enumerate()
        .filter(move |(bit, _)| set >> bit & 1 == 1);
    rules
        .read
        .iter()
        .filter(|grant| grant.when.is_empty())
        .chain(chosen.map(|(_, grant)| grant))
}

/// Whether one of those grants includes the readers of all others. Those of a parent may be anonymous.
pub fn is_public(rules: &Rules, set: u8) -> bool {
    holding(rules, set).any(|grant| {
        matches!(
            (&grant.group, &rules.parent),
            (Group::Anyone, _) | (Group::Users, None)
        )
    })
}
