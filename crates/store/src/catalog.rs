//! The catalog: the names and numbers of a database's tables.
//!
//! Invariants, for the tables of each scope:
//! 1. `live` holds exactly the numbers in `names`, sorted, each once.
//! 2. Every number, live or dropped, is of the scope, and less than `next`.
//! 3. No dropped number is live.

use std::collections::{BTreeMap, BTreeSet};

use crate::ids::{Scope, TableId};
use crate::transaction::writes::{Effect, Writes};

/// Row of a meta table with the number of the next table: 4 bytes, big-endian.
pub(crate) const NEXT_TABLE_KEY: &[u8] = b"next-table";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Catalog {
    replicated: Tables<{ TableId::FIRST.as_u32() }>,
    node: Tables<{ TableId::NODE_FIRST.as_u32() }>,
    /// Dropped tables which still have rows.
    dropped: BTreeSet<TableId>,
}

/// The tables of one scope.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Tables<const FIRST: u32> {
    names: BTreeMap<String, TableId>,
    live: Vec<TableId>,
    next: TableId,
}

impl<const FIRST: u32> Default for Tables<FIRST> {
    fn default() -> Self {
        Self::new(BTreeMap::new(), TableId::new(FIRST))
    }
}

impl<const FIRST: u32> Tables<FIRST> {
    pub(crate) fn new(names: BTreeMap<String, TableId>, next: TableId) -> Self {
        let mut live: Vec<_> = names.values().copied().collect();
        live.sort_unstable();
        Self { names, live, next }
    }

    /// Adds a table; `None` when all numbers are used up.
    fn create(&mut self, name: &str) -> Option<TableId> {
        let id = self.next;
        let next = TableId::new(id.as_u32().checked_add(1)?);
        if next.scope() != id.scope() {
            return None;
        }
        self.next = next;
        self.names.insert(name.to_owned(), id);
        // Numbers only grow, so the newest is the last.
        self.live.push(id);
        Some(id)
    }

    fn remove(&mut self, id: TableId) -> Option<String> {
        let mut names = self.names.iter();
        let name = names.find_map(|(name, found)| (*found == id).then(|| name.clone()))?;
        self.names.remove(&name);
        self.live.retain(|live| *live != id);
        Some(name)
    }

    fn has_given(&self, id: TableId) -> bool {
        (TableId::new(FIRST)..self.next).contains(&id)
    }

    fn check(&self) -> Result<(), String> {
        let mut numbers: Vec<_> = self.names.values().copied().collect();
        numbers.sort_unstable();
        if numbers != self.live || numbers.windows(2).any(|pair| pair[0] == pair[1]) {
            return Err("the list of tables gives one number twice".to_owned());
        }
        match self.live.iter().find(|id| !self.has_given(**id)) {
            Some(id) => Err(format!("table {id} is not among the numbers given")),
            None => Ok(()),
        }
    }
}

/// The tables of this crate that list those of a scope.
const fn listed_in(scope: Scope) -> (TableId, TableId) {
    match scope {
        Scope::Replicated => (TableId::CATALOG, TableId::META),
        Scope::Node => (TableId::NODE_CATALOG, TableId::NODE_META),
    }
}

fn number_of(id: TableId) -> Vec<u8> {
    id.as_u32().to_be_bytes().to_vec()
}

impl Catalog {
    /// Builds and validates a catalog read from disk.
    pub(crate) fn load(
        replicated: (BTreeMap<String, TableId>, Option<TableId>),
        node: (BTreeMap<String, TableId>, Option<TableId>),
        dropped: BTreeSet<TableId>,
    ) -> Result<Self, String> {
        let catalog = Self {
            replicated: Tables::new(replicated.0, replicated.1.unwrap_or(TableId::FIRST)),
            node: Tables::new(node.0, node.1.unwrap_or(TableId::NODE_FIRST)),
            dropped,
        };
        catalog.check()?;
        Ok(catalog)
    }

    pub(crate) fn find(&self, name: &str, scope: Scope) -> Option<TableId> {
        let names = match scope {
            Scope::Replicated => &self.replicated.names,
            Scope::Node => &self.node.names,
        };
        names.get(name).copied()
    }

    pub(crate) fn contains(&self, table: TableId) -> bool {
        let live = match table.scope() {
            Scope::Replicated => &self.replicated.live,
            Scope::Node => &self.node.live,
        };
        live.binary_search(&table).is_ok()
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = (&str, TableId)> {
        let names = self.replicated.names.iter().chain(&self.node.names);
        names.map(|(name, id)| (name.as_str(), *id))
    }

    pub(crate) fn first_dropped(&self) -> Option<TableId> {
        self.dropped.first().copied()
    }

    pub(crate) fn was_dropped(&self, table: TableId) -> bool {
        self.dropped.contains(&table)
    }

    /// The table as it appears in messages.
    pub(crate) fn describe(&self, table: TableId) -> String {
        match self.names().find(|(_, id)| *id == table) {
            Some((name, id)) => format!("{name:?} ({id})"),
            None => table.to_string(),
        }
    }

    /// Adds a table; `None` when all numbers are used up.
    pub(crate) fn create(
        &mut self,
        name: &str,
        scope: Scope,
        writes: &mut Writes,
    ) -> Option<TableId> {
        let (id, next) = match scope {
            Scope::Replicated => (self.replicated.create(name)?, self.replicated.next),
            Scope::Node => (self.node.create(name)?, self.node.next),
        };
        let (catalog, meta) = listed_in(scope);
        let name = name.as_bytes().to_vec();
        writes.set(catalog, name, Effect::Put(number_of(id).into()));
        let next = Effect::Put(number_of(next).into());
        writes.set(meta, NEXT_TABLE_KEY.to_vec(), next);
        Some(id)
    }

    /// Removes a table and returns whether there was one. Its rows remain to be swept.
    pub(crate) fn drop_table(&mut self, id: TableId, writes: &mut Writes) -> bool {
        let removed = match id.scope() {
            Scope::Replicated => self.replicated.remove(id),
            Scope::Node => self.node.remove(id),
        };
        let Some(name) = removed else {
            return false;
        };
        self.dropped.insert(id);
        let (catalog, _) = listed_in(id.scope());
        writes.set(catalog, name.into_bytes(), Effect::Delete);
        writes.set(
            TableId::DROPPED,
            number_of(id),
            Effect::Put(Vec::new().into()),
        );
        true
    }

    /// Applies the leader's change of a catalog row: `None` drops the table. Returns false if the change is invalid.
    pub(crate) fn follow(&mut self, name: &str, id: Option<TableId>, writes: &mut Writes) -> bool {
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
        let tables = &mut self.replicated;
        tables.names.insert(name.to_owned(), id);
        tables.live.push(id);
        tables.live.sort_unstable();
        tables.next = tables.next.max(TableId::new(id.as_u32().saturating_add(1)));
        writes.set(
            TableId::CATALOG,
            name.as_bytes().to_vec(),
            Effect::Put(number_of(id).into()),
        );
        let next = Effect::Put(number_of(tables.next).into());
        writes.set(TableId::META, NEXT_TABLE_KEY.to_vec(), next);
        true
    }

    /// Forgets a dropped table whose last row is removed by the same writes.
    pub(crate) fn swept(&mut self, id: TableId, writes: &mut Writes) {
        self.dropped.remove(&id);
        writes.set(TableId::DROPPED, number_of(id), Effect::Delete);
    }

    /// Tests the invariants and names the one that does not hold.
    pub(crate) fn check(&self) -> Result<(), String> {
        self.replicated.check()?;
        self.node.check()?;
        for id in &self.dropped {
            if !self.replicated.has_given(*id) && !self.node.has_given(*id) {
                return Err(format!("table {id} is not among the numbers given"));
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
    fn a_number_is_never_given_twice() {
        let mut writes = Writes::default();
        let mut catalog = Catalog::default();
        for scope in [Scope::Replicated, Scope::Node] {
            let first = catalog.create("a", scope, &mut writes).unwrap();
            assert_eq!(first.scope(), scope);
            assert!(catalog.drop_table(first, &mut writes));
            assert!(!catalog.drop_table(first, &mut writes));
            catalog.swept(first, &mut writes);
            let second = catalog.create("a", scope, &mut writes).unwrap();
            assert!(second > first);
            assert!(!catalog.contains(first));
            assert!(catalog.contains(second));
            assert_eq!(catalog.find("a", scope), Some(second));
            catalog.check().unwrap();
        }
    }

    #[test]
    fn replicated_numbers_end_where_those_of_the_node_begin() {
        let mut tables = Tables::<{ TableId::FIRST.as_u32() }>::new(
            BTreeMap::new(),
            TableId::new(TableId::NODE_FIRST.as_u32() - 2),
        );
        assert!(tables.create("a").is_some());
        assert!(tables.create("b").is_none());
    }

    #[test]
    fn what_cannot_be_true_is_refused_on_loading() {
        let load = |names: &[(&str, u32)], dropped: &[u32], next| {
            let names = names.iter();
            let names = names.map(|(name, id)| ((*name).to_owned(), TableId::new(*id)));
            Catalog::load(
                (names.collect(), Some(TableId::new(next))),
                (BTreeMap::new(), None),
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
