//! The partitions of a search index that an actor may read.

use bonsaidb_core::internal::catalog::rules::Rules;
use bonsaidb_core::internal::catalog::rules::partitions::{
    conditional, holding, is_public, partition_of, readers_index,
};
use bonsaidb_core::internal::value::append_sort_key;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::Read;

use super::Rights;
use super::memberships::read_document;
use super::scopes::Granted;
use crate::Result;
use crate::views::EntryRange;

impl Rights<'_> {
    /// Returns the prefixes of the partitions of these branches. None begins with another.
    pub(super) fn partitions(
        &self,
        reader: &dyn Read,
        (name, rules): (&CollectionName, &Rules),
        granted: &Granted<'_>,
    ) -> Result<Vec<Vec<u8>>> {
        let mut prefixes = self.own_partitions(reader, name, rules)?;
        for (grant, branch) in granted.iter().filter(|(grant, _)| grant.user().is_none()) {
            let sets = 0..1 << conditional(rules).count();
            for set in sets.filter(|set| holding(rules, *set).any(|one| std::ptr::eq(one, *grant)))
            {
                match &branch[..branch.len() - grant.when.len()] {
                    [anchor] if !is_public(rules, set) => {
                        prefixes.extend(anchor.keys.iter().map(|key| {
                            let mut prefix = vec![set];
                            append_sort_key(&mut prefix, key, false);
                            prefix
                        }));
                    }
                    _ => prefixes.push(vec![set]),
                }
            }
        }
        prefixes.sort_unstable();
        prefixes.dedup_by(|later, kept| later.starts_with(kept));
        Ok(prefixes)
    }

    /// Returns the visible partitions that name the user, by a skip scan that reads one document of each.
    fn own_partitions(
        &self,
        reader: &dyn Read,
        name: &CollectionName,
        rules: &Rules,
    ) -> Result<Vec<Vec<u8>>> {
        let Some((view, user)) = self
            .indexes
            .listing
            .get(&readers_index(name))
            .zip(self.actor.user().map(u64::to_be_bytes))
        else {
            return Ok(Vec::new());
        };
        let (collection, has_ids) = (
            self.context.collection(name)?,
            rules.anchor().is_some_and(|field| field.index.is_none()),
        );
        let (mut found, mut key, mut next) = (
            Vec::new(),
            Vec::new(),
            Some(EntryRange::of_key(&user).start),
        );
        while let Some(start) = next
            && let Some((row, value)) = reader
                .range_from(view.tables()?.entries, &start)?
                .next()
                .transpose()?
        {
            let id = view.split_entry(&row, &value, &mut key)?;
            if !key.starts_with(&user) {
                break;
            }
            if let Some(document) = read_document(reader, collection, id)?
                && self.is_visible(reader, name, &document)?
            {
                found.extend(partition_of(rules, |column| {
                    self.key(name, column, (id, &document.contents)).ok_or(())
                }));
            }
            if found.len() > self.scan_budget() {
                return Err(self.too_many_partitions(name));
            }
            next = if has_ids {
                Some([&row[..], &[0]].concat())
            } else {
                EntryRange::of_key(&key).end
            };
        }
        Ok(found)
    }
}
