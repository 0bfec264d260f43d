//! The run-time definitions of access rules and memberships.

mod check;
#[doc(hidden)]
pub mod partitions;

use std::any::Any;
use std::sync::Arc;

use crate::Result;
use crate::catalog::Schematic;
use crate::expr::evaluate::Column;
use crate::value::document::short_digest;
use crate::value::names::{CollectionName, ViewName};

/// The most grants with a condition in `read`. A search has a partition for each combination.
const CONDITIONAL_READS_MAX: usize = 4;

/// The arguments of `#[access(..)]`. An operation is allowed if one of its grants holds.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct Rules {
    pub scope: Option<ScopeField>,
    /// Without it, a scope is the id of a user.
    pub members: Option<CollectionName>,
    /// The field of the `parent(..)` grants. Such rules have no scope.
    pub parent: Option<ScopeField>,
    pub read: Vec<Grant>,
    pub create: Vec<Grant>,
    pub update: Vec<Grant>,
    pub delete: Vec<Grant>,
    /// Who may change the scope or the parent.
    pub moves: Vec<Grant>,
}

impl Rules {
    /// Returns the field that only a move changes.
    pub fn anchor(&self) -> Option<&ScopeField> {
        self.scope.as_ref().or(self.parent.as_ref())
    }

    /// Returns the field of the parent, and its collection.
    pub fn parent(&self) -> Option<(&Column, &CollectionName)> {
        let field = self.parent.as_ref()?;
        Some((&field.column, field.target.as_ref()?))
    }

    /// Whether `user(..)` holds only for members. A document whose scope is optional stays its user's, who has only shared it.
    pub fn requires_membership(&self) -> bool {
        self.members.is_some()
            && self
                .scope
                .as_ref()
                .is_some_and(|scope| !scope.column.is_optional())
    }

    /// Whether no field but the scope decides who reads.
    pub fn is_read_by_scope(&self) -> bool {
        self.read.iter().all(|grant| {
            grant.when.is_empty() && !matches!(grant.group, Group::User(_) | Group::ParentReaders)
        })
    }

    /// Returns the fields that decide who reads.
    pub fn read_columns(&self) -> impl Iterator<Item = &Column> {
        let of_grants = self.read.iter().flat_map(|grant| {
            grant
                .user()
                .into_iter()
                .chain(grant.when.iter().map(|(column, _)| column))
        });
        self.anchor()
            .map(|field| &field.column)
            .into_iter()
            .chain(of_grants)
    }

    /// Whether users can refer from these documents only to targets in the same team.
    pub fn confines_references_to(&self, target: &Self) -> bool {
        let is_fixed = |rules: &Self| rules.moves.is_empty() && rules.requires_membership();
        let publishes = |grant: &Grant| {
            !grant.when.is_empty() && matches!(grant.group, Group::Anyone | Group::Users)
        };
        self.members == target.members
            && is_fixed(self)
            && is_fixed(target)
            && !target.read.iter().any(publishes)
    }

    /// Returns a text that differs for other rules.
    pub fn describe(&self) -> String {
        [
            &self.read,
            &self.create,
            &self.update,
            &self.delete,
            &self.moves,
        ]
        .map(|grants| self.describe_grants(grants))
        .concat()
    }

    fn describe_grants(&self, grants: &[Grant]) -> String {
        let grants = grants.iter().map(|grant| {
            let when: Vec<_> = grant
                .when
                .iter()
                .map(|(column, key)| (column.path(), key))
                .collect();
            match &grant.group {
                Group::User(column) => format!("{:?}{when:?}", column.path()),
                other => format!("{other:?}{when:?}"),
            }
        });
        let anchor = self.anchor().map(|field| field.column.path());
        format!(
            "{anchor:?}{:?}{};",
            self.members,
            grants.collect::<String>()
        )
    }
}

/// The value that is a document's scope or parent: a key.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct ScopeField {
    /// That of the id, also for a natural id.
    pub column: Column,
    /// An eager index whose key is the scope. The id needs none.
    pub index: Option<ViewName>,
    /// The collection that it refers to, if it is a foreign key.
    pub target: Option<CollectionName>,
}

/// A group of sessions, and the documents for which it counts.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct Grant {
    pub group: Group,
    /// Fields, each with the key that it must have.
    pub when: Vec<(Column, Vec<u8>)>,
    /// In `read`, an eager index of those fields that decide: the user, the scope or parent, and the conditions.
    pub index: Option<ViewName>,
}

impl Grant {
    /// Returns the field of `user(..)`.
    pub const fn user(&self) -> Option<&Column> {
        match &self.group {
            Group::User(column) => Some(column),
            _ => None,
        }
    }
}

/// A group of sessions.
#[doc(hidden)]
#[derive(Clone, Debug)]
#[allow(clippy::large_enum_variant)] // a schema has a few
pub enum Group {
    Anyone,
    Users,
    /// The members of the scope, or its owner.
    Member,
    /// The members whose role has these key bytes.
    Role(Vec<u8>),
    /// The user whose id is in a column of `u64` or `Option<u64>`. See [`Rules::requires_membership`].
    User(Column),
    /// Those who may read the parent.
    ParentReaders,
    /// Those who may update the parent.
    ParentWriters,
}

/// The arguments of `#[membership(..)]`.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct MembershipDefinition {
    /// An eager index of the user, the scope, and the role if there is one.
    pub index: ViewName,
    pub user: Column,
    pub scope: ScopeField,
}

/// The declarations of one collection.
#[derive(Clone, Default)]
pub(crate) struct Policy {
    pub rules: Option<Rules>,
    pub membership: Option<MembershipDefinition>,
    /// The `Validators`, whose type belongs to a higher layer.
    pub validators: Option<Arc<dyn Any + Send + Sync>>,
    pub validates_writes: bool,
}

#[doc(hidden)]
impl Schematic {
    pub(crate) fn define_rules(&mut self, collection: CollectionName, rules: Rules) {
        self.policies.entry(collection).or_default().rules = Some(rules);
        self.finish_rules = Some(finish);
    }

    #[inline]
    pub fn rules(&self, collection: &CollectionName) -> Option<&Rules> {
        self.policies.get(collection)?.rules.as_ref()
    }

    #[inline]
    pub fn membership(&self, collection: &CollectionName) -> Option<&MembershipDefinition> {
        self.policies.get(collection)?.membership.as_ref()
    }
}

/// Checks the rules of a complete schema, and extends them to its searches and attachments.
fn finish(schematic: &mut Schematic) -> Result<()> {
    check::check(schematic)?;
    partition_searches(schematic)?;
    super::attachments::protect(schematic);
    Ok(())
}

/// Whether an index is that of the scope of its collection's rules or memberships.
pub(super) fn is_index_of_scope(schematic: &Schematic, index: &ViewName) -> bool {
    let of_rules = (schematic.rules(&index.collection)).and_then(Rules::anchor);
    let of_members = (schematic.membership(&index.collection)).map(|members| &members.scope);
    (of_rules.into_iter().chain(of_members)).any(|scope| scope.index.as_ref() == Some(index))
}

/// Lets the rules replace `within` where the scope alone does not decide who reads. Their change then rebuilds the search index.
fn partition_searches(schematic: &mut Schematic) -> Result<()> {
    for (name, policy) in schematic.policies.clone() {
        if let Some(rules) = policy.rules.filter(|rules| !rules.is_read_by_scope())
            && let Some(search) = &mut schematic.collection_mut(&name)?.search
        {
            let mut inputs = rules.describe_grants(&rules.read).into_bytes();
            for column in rules.read_columns() {
                column.append_fingerprint(&mut inputs)?;
            }
            let version = short_digest(&inputs);
            (search.fingerprint, search.within) = (search.fingerprint ^ version, None);
            if rules.read.iter().any(|grant| grant.user().is_some()) {
                partitions::add_readers_index(schematic, &name, rules, version)?;
            }
        }
    }
    Ok(())
}
