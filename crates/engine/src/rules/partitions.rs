//! The partitions of a search index under rules in which more than the scope decides who reads.
//!
//! The documents of a partition have the same readers, so the statistics of a search come from visible documents only. Its key has the
//! set of conditions that hold, the scope or the parent, and the users that grants name. It omits what makes no difference: all
//! public documents share a partition.

use bonsaidb_core as core;
use bonsaidb_core::internal::catalog::rules::{Grant, Group, Rules};
use bonsaidb_core::internal::expr::evaluate::Column;
use bonsaidb_core::internal::value::append_sort_key;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::Read;

use super::Rights;
use super::scopes::{Granted, LISTED_MAX, Listed};
use crate::Result;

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
        if rules.members.is_some()
            && field.column.bare_key(&anchor).is_some()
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

impl Rights<'_> {
    /// Returns the prefixes of the partitions of these branches. None begins with another.
    pub(super) fn partitions(
        &self,
        reader: &dyn Read,
        (name, rules): (&CollectionName, &Rules),
        granted: &Granted<'_>,
    ) -> Result<Vec<Vec<u8>>> {
        let (mut prefixes, mut ids) = (Vec::new(), Listed::new());
        let is_user_next = (rules.members.is_some() || rules.anchor().is_none())
            && rules.read.iter().filter_map(Grant::user).count() == 1;
        for (grant, branch) in granted {
            if grant.user().is_some() && !is_user_next {
                self.list_branch(reader, (name, rules), grant, branch, &mut ids)?;
                continue;
            }
            let sets = 0..1 << conditional(rules).count();
            for set in sets.filter(|set| holding(rules, *set).any(|one| std::ptr::eq(one, *grant)))
            {
                let mut own = vec![vec![set]];
                // A branch has the user before the scope.
                let tests = branch.iter().rev().skip(grant.when.len());
                for test in tests.filter(|_| !is_public(rules, set)) {
                    own = own
                        .iter()
                        .flat_map(|start| test.keys.iter().map(|key| extended(start, key)))
                        .collect();
                }
                prefixes.append(&mut own);
            }
        }
        if ids.len() > LISTED_MAX {
            return Err(core::Error::limit_exceeded(format!(
                "the rules of `{name}` let only those users search who are named in at most \
                 {LISTED_MAX} documents: give them a scope"
            ))
            .into());
        }
        for id in ids {
            if let Some(found) = self.visible(reader, name, &id)? {
                prefixes.extend(partition_of(rules, |column| {
                    self.decoded_key(name, column, (&id, &found.contents))
                        .ok_or(())
                }));
            }
        }
        prefixes.sort_unstable();
        prefixes.dedup_by(|later, kept| later.starts_with(kept));
        Ok(prefixes)
    }
}

fn conditional(rules: &Rules) -> impl Iterator<Item = &Grant> {
    rules.read.iter().filter(|grant| !grant.when.is_empty())
}

/// Returns the grants whose conditions hold. `set` has a bit for each one that has any.
fn holding(rules: &Rules, set: u8) -> impl Iterator<Item = &Grant> {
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
fn is_public(rules: &Rules, set: u8) -> bool {
    holding(rules, set).any(|grant| {
        matches!(
            (&grant.group, &rules.parent),
            (Group::Anyone, _) | (Group::Users, None)
        )
    })
}

fn extended(start: &[u8], key: &[u8]) -> Vec<u8> {
    let mut prefix = start.to_vec();
    append_sort_key(&mut prefix, key, false);
    prefix
}
