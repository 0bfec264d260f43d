//! The table catalog of one database, which maps table names to the numeric ids that prefix their keys.
//!
//! Invariants, for the tables of each scope:
//! 1. `live` holds exactly the numbers in `names`, sorted, each once.
//! 2. Every number, live or dropped, is in the scope's `assigned` range.
//! 3. No dropped number is live.

use std::collections::BTreeSet;
use std::ops::Range;

use bonsaidb_collections::{IteratorExt, LiteMap};

use crate::ids::{Scope, TableId};
use crate::write_set::{Effect, Writes};

/// Row of a meta table with the number of the next table: 4 bytes, big-endian.
pub(crate) const NEXT_TABLE_KEY: &[u8] = b"next-table";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Catalog {
    /// Indexed by [`Scope`].
    scopes: [Tables; 2],
    /// Dropped tables which still have rows.
    dropped: BTreeSet<TableId>,
}

/// The tables of one scope.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Tables {
    names: LiteMap<String, TableId>,
    live: Vec<TableId>,
    /// The numbers assigned so far. Its end is the next one.
    assigned: Range<TableId>,
}

impl Tables {
    pub(crate) fn new(
        scope: Scope,
        names: LiteMap<String, TableId>,
        next: Option<TableId>,
    ) -> Self {
        let mut live = names.values().copied().collect_vec();
        live.sort_unstable();
        let first = scope.first_table();
        Self {
            names,
            live,
            assigned: first..next.unwrap_or(first),
        }
    }

    fn check(&self) -> Result<(), String> {
        let mut numbers = self.names.values().copied().collect_vec();
        numbers.sort_unstable();
        if numbers != self.live || numbers.windows(2).any(|pair| pair[0] == pair[1]) {
            return Err("the catalog has a duplicate table number".to_owned());
        }
        match self.live.iter().find(|id| !self.assigned.contains(id)) {
            Some(id) => Err(format!("table number {id} was never assigned")),
            None => Ok(()),
        }
    }
}

impl Default for Catalog {
    fn default() -> Self {
        let empty = |scope| Tables::new(scope, LiteMap::new(), None);
        Self {
            scopes: [Scope::Replicated, Scope::Node].map(empty),
            dropped: BTreeSet::new(),
        }
    }
}

impl Catalog {
    /// Builds and validates a catalog read from disk.
    pub(crate) fn load(scopes: [Tables; 2], dropped: BTreeSet<TableId>) -> Result<Self, String> {
        let catalog = Self { scopes, dropped };
        catalog.check()?;
        Ok(catalog)
    }

    pub(crate) fn find(&self, name: &str, scope: Scope) -> Option<TableId> {
        self.scopes[scope as usize].names.get(name).copied()
    }

    pub(crate) fn contains(&self, table: TableId) -> bool {
        let tables = &self.scopes[table.scope() as usize];
        tables.live.binary_search(&table).is_ok()
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = (&str, TableId)> {
        let names = self.scopes.iter().flat_map(|tables| &tables.names);
        names.map(|(name, id)| (name.as_str(), *id))
    }

    pub(crate) fn name(&self, table: TableId) -> Option<&str> {
        Some(self.names().find(|(_, id)| *id == table)?.0)
    }

    /// Returns the number that the next table of a scope gets.
    pub(crate) const fn next_table(&self, scope: Scope) -> TableId {
        self.scopes[scope as usize].assigned.end
    }

    pub(crate) fn first_dropped(&self) -> Option<TableId> {
        self.dropped.first().copied()
    }

    pub(crate) fn was_dropped(&self, table: TableId) -> bool {
        self.dropped.contains(&table)
    }

    /// Returns the table as it appears in messages.
    pub(crate) fn describe(&self, table: TableId) -> String {
        let name = self.name(table);
        name.map_or_else(|| table.to_string(), |name| format!("{name:?} ({table})"))
    }

    /// Adds a table. Returns `None` if the scope has no numbers left.
    pub(crate) fn create(
        &mut self,
        name: &str,
        scope: Scope,
        writes: &mut Writes,
    ) -> Option<TableId> {
        let id = self.scopes[scope as usize].assigned.end;
        if id.scope() != scope || TableId::new(id.as_u32().checked_add(1)?).scope() != scope {
            return None;
        }
        self.insert(name, id, writes);
        Some(id)
    }

    fn insert(&mut self, name: &str, id: TableId, writes: &mut Writes) {
        let (scope, after) = (id.scope(), TableId::new(id.as_u32().saturating_add(1)));
        let tables = &mut self.scopes[scope as usize];
        tables.names.insert(name.to_owned(), id);
        tables.live.push(id);
        tables.live.sort_unstable();
        let next = tables.assigned.end.max(after);
        tables.assigned.end = next;
        writes.put(scope.catalog_table(), name.as_bytes(), &id.to_bytes());
        writes.put(scope.meta_table(), NEXT_TABLE_KEY, &next.to_bytes());
    }

    /// Removes a table, if it exists. Its rows remain to be swept.
    pub(crate) fn drop_table(&mut self, id: TableId, writes: &mut Writes) {
        if self.unlink(id, writes).is_some() {
            self.dropped.insert(id);
            writes.put(TableId::DROPPED, &id.to_bytes(), &[]);
        }
    }

    /// Gives a table another name. A table that has this name gets the former one.
    pub(crate) fn rename(&mut self, id: TableId, name: &str, writes: &mut Writes) {
        let other = self.find(name, id.scope()).filter(|other| *other != id);
        let Some(former) = self.unlink(id, writes) else {
            return;
        };
        if let Some(other) = other {
            self.unlink(other, writes);
            self.insert(&former, other, writes);
        }
        self.insert(name, id, writes);
    }

    /// Removes the name of a table, and returns it. The caller gives it another one, or drops it.
    pub(crate) fn unlink(&mut self, id: TableId, writes: &mut Writes) -> Option<String> {
        let name = self.name(id)?.to_owned();
        let tables = &mut self.scopes[id.scope() as usize];
        tables.names.remove(&name);
        tables.live.retain(|live| *live != id);
        writes.set(id.scope().catalog_table(), name.clone(), Effect::Delete);
        Some(name)
    }

    /// Applies the leader's change of a catalog row: `None` drops the table. Returns false if the change is invalid.
    pub(crate) fn apply_foreign(
        &mut self,
        name: &str,
        id: Option<TableId>,
        writes: &mut Writes,
    ) -> bool {
        if let Some(former) = self.find(name, Scope::Replicated)
            && Some(former) != id
        {
            self.drop_table(former, writes);
        }
        let Some(id) = id else {
            return true;
        };
        if id.scope() != Scope::Replicated || self.contains(id) {
            return false;
        }
        self.insert(name, id, writes);
        true
    }

    /// Forgets a dropped table whose last row is removed by the same writes.
    pub(crate) fn finish_sweep(&mut self, id: TableId, writes: &mut Writes) {
        self.dropped.remove(&id);
        writes.set(TableId::DROPPED, id.to_bytes(), Effect::Delete);
    }

    /// Checks the invariants, and describes the first violation.
    pub(crate) fn check(&self) -> Result<(), String> {
        self.scopes.iter().try_for_each(Tables::check)?;
        for id in &self.dropped {
            if !self.scopes[id.scope() as usize].assigned.contains(id) {
                return Err(format!("table number {id} was never assigned"));
            }
            if self.contains(*id) {
                return Err(format!("table {id} is listed and dropped"));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_number_is_never_reused() {
        let mut writes = Writes::default();
        let mut catalog = Catalog::default();
        for scope in [Scope::Replicated, Scope::Node] {
            let first = catalog.create("a", scope, &mut writes).unwrap();
            assert_eq!(first.scope(), scope);
            catalog.drop_table(first, &mut writes);
            assert!(catalog.was_dropped(first));
            catalog.finish_sweep(first, &mut writes);
            let second = catalog.create("a", scope, &mut writes).unwrap();
            assert!(second > first);
            assert!(!catalog.contains(first));
            assert!(catalog.contains(second));
            assert_eq!(catalog.find("a", scope), Some(second));
            catalog.check().unwrap();
        }
    }

    #[test]
    fn a_renamed_table_keeps_its_number_and_swaps_names() {
        let (mut catalog, writes) = (Catalog::default(), &mut Writes::default());
        let [a, b] =
            ["a", "b"].map(|name| catalog.create(name, Scope::Replicated, writes).unwrap());
        catalog.rename(a, "c", writes);
        assert!(catalog.names().eq([("b", b), ("c", a)]));
        catalog.rename(a, "b", writes);
        assert!(catalog.names().eq([("b", a), ("c", b)]));
        assert_eq!(catalog.first_dropped(), None);
        catalog.check().unwrap();
    }

    #[test]
    fn replicated_numbers_end_where_those_of_the_node_begin() {
        let mut catalog = Catalog::default();
        catalog.scopes[0].assigned.end = TableId::new(TableId::NODE_FIRST.as_u32() - 2);
        let mut create = |name| catalog.create(name, Scope::Replicated, &mut Writes::default());
        assert!(create("a").is_some());
        assert!(create("b").is_none());
    }

    #[test]
    fn an_inconsistent_catalog_is_refused() {
        let load = |names: &[(&str, u32)], dropped: &[u32], next| {
            let names = names.iter();
            let names = names.map(|(name, id)| ((*name).to_owned(), TableId::new(*id)));
            Catalog::load(
                [
                    Tables::new(Scope::Replicated, names.collect(), Some(TableId::new(next))),
                    Tables::new(Scope::Node, LiteMap::new(), None),
                ],
                dropped.iter().copied().map(TableId::new).collect(),
            )
        };
        assert!(load(&[("a", 16), ("b", 17)], &[18], 19).is_ok());
        assert!(load(&[("a", 16), ("b", 16)], &[], 19).is_err());
        assert!(load(&[("a", 3)], &[], 19).is_err());
        assert!(load(&[("a", 19)], &[], 19).is_err());
        assert!(load(&[("a", 16)], &[16], 19).is_err());
        assert!(load(&[("a", 1 << 31)], &[], 19).is_err());
    }
}
