//! The [`Scopes`] of a read: one branch for each grant of `read`, with the keys that hold for the actor.
//!
//! The keys of `parent(..)` are the visible ones among the parents that a query names. If it names none, they are listed.
//! Other users decide how many there are, so beyond a limit the query tests the parent of each child.

use std::collections::BTreeSet;
use std::ops::Bound::Unbounded;

use bonsaidb_core as core;
use bonsaidb_core::internal::catalog::rules::{Grant, Group, Rules};
use bonsaidb_core::internal::expr::evaluate::{Column, Predicate};
use bonsaidb_core::internal::expr::syntax::{Filter, Segment};
use bonsaidb_core::internal::request::query::{Branch, FieldKeys, ParentLookup, Scopes};
use bonsaidb_core::permissions::bonsai::DocumentAction;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::{Direction, Read};

use super::{Membership, Rights};
use crate::query::scope::{Reach, points_of};
use crate::tables::{ABSENT, continue_if};
use crate::views::{EntryRange, Expired};
use crate::{Error, Result, user_code};

/// The most parents that a query lists, and the part of the default scan budget that they may take.
const LISTED_MAX: usize = 10_000;
const LISTED_SHARE: usize = 100;

/// The ids of listed documents.
struct Listed {
    ids: BTreeSet<Vec<u8>>,
    limit: usize,
    is_complete: bool,
}

impl Listed {
    fn insert(&mut self, id: Vec<u8>) {
        self.ids.insert(id);
        self.is_complete &= self.ids.len() <= self.limit;
    }
}

/// Branches, each with its grant.
pub(super) type Granted<'a> = Vec<(&'a Grant, Branch)>;

impl<'a> Rights<'a> {
    /// Returns the documents that the actor may read, or `None` for all.
    pub fn scopes(&self, reader: &dyn Read, reach: Reach<'_>) -> Result<Option<Box<Scopes>>> {
        let name = reach.collection();
        let Some(rules) = self.check_read(name, DocumentAction::List)? else {
            return Ok(None);
        };
        self.check_fields(reader, (name, rules), &rules.read)?;
        if let Some(scope) = rules.scope.as_ref().filter(|_| rules.is_read_by_scope()) {
            let reads = |one: &Membership| rules.read.iter().any(|grant| one.is_in(&grant.group));
            let keys = self.scope_keys(reader, rules, &scope.column, &reads)?;
            return Ok(Some(Box::new(Scopes::any(vec![vec![keys]]))));
        }
        let (mut granted, mut scopes) = (self.own_branches(reader, rules)?, Scopes::default());
        let (filter, is_search) = match reach {
            Reach::Query(query) => (&query.filter, query.search.is_some()),
            Reach::Joined(..) => (&Filter::TRUE, false),
        };
        if let Some((column, parent)) = rules.parent() {
            let is_lookup = matches!(reach, Reach::Joined(_, fields)
                if fields.iter().all(|field| *field == column.path()));
            // A search reads a partition for each parent anyway.
            let limit = if is_search {
                self.scan_budget()
            } else {
                LISTED_MAX.min(self.scan_budget() / LISTED_SHARE)
            };
            if is_lookup || !self.add_parents(reader, (name, rules), filter, limit, &mut granted)? {
                if is_search {
                    return Err(self.too_many_partitions(name));
                }
                scopes.parent = Some(ParentLookup {
                    collection: parent.clone(),
                    path: column.path().to_vec(),
                    branches: parent_grants(rules)
                        .map(|grant| conditions(grant).collect())
                        .collect(),
                });
            }
        }
        #[cfg(feature = "search")]
        if is_search {
            scopes.partitions = Some(self.partitions(reader, (name, rules), &granted)?);
        }
        scopes.branches = granted.into_iter().map(|(_, branch)| branch).collect();
        Ok(Some(Box::new(scopes)))
    }

    /// Returns the default scan budget. That of a query must not decide how its scopes are found.
    pub(super) fn scan_budget(&self) -> usize {
        usize::try_from(self.context.options.scan_budget).unwrap_or(usize::MAX)
    }

    pub(super) fn too_many_partitions(&self, name: &CollectionName) -> Error {
        core::Error::limit_exceeded(format!(
            "the documents of `{name}` that the user sees have more parents or readers than the \
             scan budget of {} lets a search read: name a parent, or raise the storage's budget",
            self.scan_budget()
        ))
        .into()
    }

    /// Returns the ids of the parents that the matches of a filter can have, if it names them or the matches. Some may be hidden. A hidden
    /// match has `None`.
    pub fn named_parents(
        &self,
        reader: &dyn Read,
        name: &CollectionName,
        filter: &Filter,
    ) -> Result<Option<Vec<Option<Vec<u8>>>>> {
        let Some((column, _)) = self.rules(name).and_then(Rules::parent) else {
            return Ok(None);
        };
        let predicate = self.bind(name, filter)?;
        let named = |path| points_of(&predicate, path).filter(|keys| keys.len() <= LISTED_MAX);
        if let Some(keys) = named(column.path()) {
            return Ok(Some(
                keys.iter()
                    .filter_map(|key| column.bare_key(key))
                    .map(|id| Some(id.to_vec()))
                    .collect(),
            ));
        }
        let parent = |id: &Vec<u8>| {
            let found = self.visible(reader, name, id);
            found.map(|found| self.scope_of(name, (id, &found?.contents)))
        };
        named(&[Segment::Id])
            .filter(|_| !self.has_own_writes)
            .map(|ids| ids.into_iter().map(parent).collect())
            .transpose()
    }

    /// Returns the branches that do not depend on a parent.
    fn own_branches(&self, reader: &dyn Read, rules: &'a Rules) -> Result<Granted<'a>> {
        let mut granted = Vec::new();
        for grant in &rules.read {
            let mut branch = Vec::new();
            match (&grant.group, self.actor.user(), &rules.scope) {
                (group, ..) if self.is_always_in(group) => {}
                (Group::Member | Group::Role(_), Some(_), Some(scope)) => {
                    branch.push(self.scope_keys(reader, rules, &scope.column, &|one| {
                        one.is_in(&grant.group)
                    })?);
                }
                (Group::User(column), Some(user), scope) => {
                    branch.push(FieldKeys::new(
                        column.path(),
                        vec![column.key_of_id(&user.to_be_bytes())],
                    ));
                    if let Some(scope) = scope.as_ref().filter(|_| rules.requires_membership()) {
                        branch.push(self.scope_keys(reader, rules, &scope.column, &|_| true)?);
                    }
                }
                _ => continue,
            }
            branch.extend(conditions(grant));
            granted.push((grant, branch));
        }
        Ok(granted)
    }

    /// Returns the actor's own scope, or those of its memberships that pass `test`.
    fn scope_keys(
        &self,
        reader: &dyn Read,
        rules: &Rules,
        column: &Column,
        test: &dyn Fn(&Membership) -> bool,
    ) -> Result<FieldKeys> {
        let keys = match &rules.members {
            None => Vec::from_iter(
                self.actor
                    .user()
                    .map(|user| column.key_of_id(&user.to_be_bytes())),
            ),
            Some(members) => {
                self.check_memberships(reader, members)?;
                let all = self.memberships(reader, members, None)?;
                all.iter()
                    .filter(|one| test(one))
                    .map(|one| column.key_of_id(&one.scope))
                    .collect()
            }
        };
        Ok(FieldKeys::new(column.path(), keys))
    }

    /// Adds the branches of `parent(..)`, unless the others have all matches of the filter. Returns false, and adds none, if
    /// that would list more than `limit` parents.
    fn add_parents(
        &self,
        reader: &dyn Read,
        (name, rules): (&CollectionName, &'a Rules),
        filter: &Filter,
        limit: usize,
        granted: &mut Granted<'a>,
    ) -> Result<bool> {
        let Some((column, parent)) = rules
            .parent()
            .filter(|_| parent_grants(rules).next().is_some())
        else {
            return Ok(true);
        };
        let mut listed = Listed {
            ids: BTreeSet::new(),
            limit,
            is_complete: true,
        };
        if let Some(named) = self.named_parents(reader, name, filter)? {
            listed.limit = usize::MAX;
            self.list_named(
                reader,
                parent,
                named.into_iter().flatten().map(Ok),
                &mut listed,
            )?;
        } else {
            let own = Scopes::any(granted.iter().map(|(_, branch)| branch.clone()).collect());
            if self
                .bind(name, filter)?
                .implies(&self.bind(name, &own.filter())?)
            {
                return Ok(true);
            }
            let on_parent =
                filter
                    .conjuncts()
                    .iter()
                    .filter_map(|one| match one.as_condition_on_target()? {
                        ([field @ .., Segment::Target(target)], condition)
                            if field == column.path() && **target == *parent =>
                        {
                            Some(condition)
                        }
                        _ => None,
                    });
            let on_parent = on_parent.filter(|_| !self.has_own_writes);
            self.list_visible(
                reader,
                parent,
                &Filter::And(on_parent.collect()),
                &mut listed,
            )?;
        }
        if !listed.is_complete {
            return Ok(false);
        }
        // Each branch is bound as a filter, whose size is limited. Only a search needs several.
        let mut keys = listed.ids.into_iter().map(|id| column.key_of_id(&id));
        for _ in 0..keys.len().div_ceil(LISTED_MAX).max(1) {
            let test = FieldKeys::new(column.path(), keys.by_ref().take(LISTED_MAX).collect());
            let branch = |grant| {
                [test.clone()]
                    .into_iter()
                    .chain(conditions(grant))
                    .collect()
            };
            granted.extend(parent_grants(rules).map(|grant| (grant, branch(grant))));
        }
        Ok(true)
    }

    /// Lists the visible matches of a filter, and perhaps other visible documents.
    fn list_visible(
        &self,
        reader: &dyn Read,
        name: &CollectionName,
        filter: &Filter,
        listed: &mut Listed,
    ) -> Result<()> {
        let Some(rules) = self.read_rules(name) else {
            return self.list_named(
                reader,
                name,
                keys_of(reader, self.context.collection(name)?.documents)?,
                listed,
            );
        };
        self.check_fields(reader, (name, rules), &rules.read)?;
        let mut granted = self.own_branches(reader, rules)?;
        listed.is_complete &=
            self.add_parents(reader, (name, rules), filter, listed.limit, &mut granted)?;
        let filter = self.bind(name, filter)?;
        for (_, branch) in &mut granted {
            for test in branch {
                if let Some(named) = points_of(&filter, &test.path) {
                    test.keys.retain(|key| named.binary_search(&key).is_ok());
                }
            }
        }
        for (grant, branch) in &granted {
            if filter.implies(&self.bind(name, &Scopes::any(vec![branch.clone()]).filter())?) {
                return self.list_branch(reader, (name, rules), grant, branch, listed);
            }
        }
        granted.iter().try_for_each(|(grant, branch)| {
            self.list_branch(reader, (name, rules), grant, branch, listed)
        })
    }

    /// Lists the documents of a branch, and perhaps other visible ones.
    fn list_branch(
        &self,
        reader: &dyn Read,
        (name, rules): (&CollectionName, &Rules),
        grant: &Grant,
        branch: &Branch,
        listed: &mut Listed,
    ) -> Result<()> {
        if let Some(test) = branch.iter().find(|test| test.path == [Segment::Id]) {
            return self.list_named(reader, name, test.keys.iter().cloned().map(Ok), listed);
        }
        let index = grant
            .index
            .as_ref()
            .or_else(|| rules.anchor()?.index.as_ref());
        let view = index
            .and_then(|index| self.indexes.listing.get(index))
            .ok_or(Error::InternalCommunication)?;
        let (tables, collection, mut key) =
            (view.tables()?, self.context.collection(name)?, Vec::new());
        // At most one test has several keys.
        for run in 0..branch.iter().map(|test| test.keys.len()).product() {
            if !listed.is_complete {
                break;
            }
            let fields: Vec<_> = branch
                .iter()
                .map(|test| &test.keys[run % test.keys.len()][..])
                .collect();
            let keys = view
                .definition
                .as_ref()
                .and_then(|index| index.key_range(&fields, (Unbounded, Unbounded)));
            let Some(range) = keys.map(|keys| EntryRange::of_range(&keys.map(Into::into))) else {
                continue;
            };
            reader
                .range(tables.entries, range.bounds(), Direction::Ascending)?
                .visit_all(|row, value| {
                    let id = view.split_entry(row, value?, &mut key)?;
                    if !Expired::is_expired(collection, reader, id)? {
                        listed.insert(id.to_vec());
                    }
                    Ok::<_, Error>(continue_if(listed.is_complete))
                })?;
        }
        self.list_named(reader, name, keys_of(reader, tables.skipped)?, listed)
    }

    fn list_named(
        &self,
        reader: &dyn Read,
        name: &CollectionName,
        named: impl IntoIterator<Item = Result<Vec<u8>>>,
        listed: &mut Listed,
    ) -> Result<()> {
        for id in named {
            let id = id?;
            if !listed.is_complete {
                break;
            } else if self.visible(reader, name, &id)?.is_some() {
                listed.insert(id);
            }
        }
        Ok(())
    }

    fn bind(&self, name: &CollectionName, filter: &Filter) -> Result<Predicate> {
        user_code::call("the query", || {
            self.context.schematic.evaluator(name)?.predicate(filter)
        })
    }
}

/// Returns the grants `parent(..)` of `read`.
pub fn parent_grants(rules: &Rules) -> impl Iterator<Item = &Grant> {
    rules
        .read
        .iter()
        .filter(|grant| matches!(grant.group, Group::ParentReaders))
}

fn conditions(grant: &Grant) -> impl Iterator<Item = FieldKeys> {
    grant
        .when
        .iter()
        .map(|(column, key)| FieldKeys::new(column.path(), vec![key.clone()]))
}

fn keys_of(
    reader: &dyn Read,
    table: bonsaidb_store::TableId,
) -> Result<impl Iterator<Item = Result<Vec<u8>>>> {
    let rows = (table != ABSENT)
        .then(|| reader.range_from(table, &[]))
        .transpose()?;
    Ok(rows.into_iter().flatten().map(|row| Ok(row?.0)))
}
