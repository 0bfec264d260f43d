//! The partitions of a search index that an actor may read.

use bonsaidb_core as core;
use bonsaidb_core::internal::catalog::rules::partitions::{
    conditional, holding, is_public, partition_of,
};
use bonsaidb_core::internal::catalog::rules::{Grant, Rules};
use bonsaidb_core::internal::value::append_sort_key;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::Read;

use super::Rights;
use super::scopes::{Granted, LISTED_MAX, Listed};
use crate::Result;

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

fn extended(start: &[u8], key: &[u8]) -> Vec<u8> {
    let mut prefix = start.to_vec();
    append_sort_key(&mut prefix, key, false);
    prefix
}
