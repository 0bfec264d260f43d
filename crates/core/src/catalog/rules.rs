//! The run-time definitions of access rules and memberships, and their validation against the schema.

use std::any::Any;
use std::sync::Arc;

use crate::catalog::Schematic;
use crate::catalog::foreign_key::{ForeignKey, OnDelete};
use crate::expr::evaluate::Column;
use crate::value::key::KeyEncoding;
use crate::value::names::{CollectionName, ViewName};
use crate::{Error, Result};

/// The arguments of `#[access(..)]`. An operation is allowed if one of its grants holds.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct Rules {
    pub scope: Option<ScopeField>,
    /// Without it, a scope is the id of a user.
    pub members: Option<CollectionName>,
    pub read: Vec<Grant>,
    pub create: Vec<Grant>,
    pub update: Vec<Grant>,
    pub delete: Vec<Grant>,
}

/// The value that is a document's scope: a key that is not optional.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct ScopeField {
    /// That of the id, also for a natural id.
    pub column: Column,
    /// An eager index whose key is the scope. The id needs none.
    pub index: Option<ViewName>,
}

/// A group of sessions.
#[doc(hidden)]
#[derive(Clone, Debug)]
#[allow(clippy::large_enum_variant)] // a schema has a few
pub enum Grant {
    Anyone,
    Users,
    /// The members of the scope, or its owner.
    Member,
    /// The members whose role has these key bytes.
    Role(Vec<u8>),
    /// The user whose id is in a column of `u64` or `Option<u64>`. With `members`, only a member.
    User(Column),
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
    #[inline]
    pub fn rules(&self, collection: &CollectionName) -> Option<&Rules> {
        self.policies.get(collection)?.rules.as_ref()
    }

    #[inline]
    pub fn membership(&self, collection: &CollectionName) -> Option<&MembershipDefinition> {
        self.policies.get(collection)?.membership.as_ref()
    }
}

/// Fails for rules that do not fit their memberships, or with which users could give themselves access.
pub(super) fn check(schematic: &Schematic) -> Result<()> {
    for (collection, policy) in &schematic.policies {
        let Some(rules) = &policy.rules else {
            continue;
        };
        let unguarded = policy
            .membership
            .as_ref()
            .filter(|_| !policy.validates_writes);
        let problem = scope_problem(schematic, rules)
            .or_else(|| blocking_reference(schematic, collection, rules))
            .or_else(|| escalation(schematic, rules, unguarded?));
        if let Some(problem) = problem {
            return Err(Error::invalid_request(format!(
                "`#[access]` of `{collection}` {problem}"
            )));
        }
    }
    Ok(())
}

fn scope_problem(schematic: &Schematic, rules: &Rules) -> Option<String> {
    let scope = rules.scope.as_ref()?;
    let (layout, target) = (scope.column.layout()?, scope_target(schematic, scope));
    let Some(members) = &rules.members else {
        let is_group = target
            .and_then(|target| schematic.rules(target))
            .is_some_and(|rules| rules.members.is_some());
        return (is_group || layout != <u64 as KeyEncoding>::layout()).then(|| {
            "has a scope that is not the id of a user (`u64`): name the memberships of such \
             scopes by `members = ..`"
                .to_owned()
        });
    };
    let Some(theirs) = schematic
        .membership(members)
        .map(|membership| &membership.scope)
    else {
        return Some(format!(
            "names the members `{members}`, which is not part of the schema: list it in \
             `#[schema(collections = [..])]`"
        ));
    };
    let expected = theirs.column.layout()?;
    let (found, expected): (&dyn std::fmt::Display, &dyn std::fmt::Display) =
        match target.zip(scope_target(schematic, theirs)) {
            Some((target, expected)) if target != expected => (target, expected),
            _ if layout != expected => (&layout, &expected),
            _ => return None,
        };
    Some(format!(
        "has a scope of `{found}`, and `{members}` has one of `{expected}`: give both fields \
         the same type"
    ))
}

/// Describes a foreign key of `collection` by which one user could forbid a deletion of another, directly or below a cascade.
fn blocking_reference(
    schematic: &Schematic,
    collection: &CollectionName,
    rules: &Rules,
) -> Option<String> {
    let is_writable = !rules.create.is_empty() || !rules.update.is_empty();
    let mut crossing = schematic
        .foreign_keys()
        .iter()
        .filter(|key| is_writable && crosses_scopes(schematic, key));
    crossing.find_map(|first| {
        let reached = match first.on_delete {
            OnDelete::Cascade => schematic.foreign_keys_reached_from(&first.index.collection),
            _ => vec![first],
        };
        let key = reached.into_iter().find(|key| {
            key.index.collection == *collection && matches!(key.on_delete, OnDelete::Restrict)
        })?;
        Some(format!(
            "lets users block deletions from `{}` by the field `{}`: choose \
             `on_delete = cascade` or `clear`",
            first.target, key.field
        ))
    })
}

/// Whether the target of a foreign key belongs to a user or a team, and others can refer to it.
fn crosses_scopes(schematic: &Schematic, key: &ForeignKey) -> bool {
    let is_owned = |rules: &&Rules| {
        rules.scope.is_some()
            || rules
                .delete
                .iter()
                .any(|grant| matches!(grant, Grant::User(_)))
    };
    let Some(target) = schematic.rules(&key.target).filter(is_owned) else {
        return false;
    };
    let Some(source) = schematic.rules(&key.index.collection) else {
        return true;
    };
    if source.members.is_some() || target.members.is_some() {
        return source.members != target.members;
    }
    let is_private = |grants: &[Grant]| grants.iter().all(|grant| matches!(grant, Grant::Member));
    let scopes = source.scope.as_ref().zip(target.scope.as_ref());
    let is_scope = scopes.is_some_and(|(own, theirs)| {
        own.index.as_ref() == Some(&key.index) && theirs.index.is_none()
    });
    !(is_private(&source.create)
        && is_private(&source.update)
        && (is_scope || is_private(&target.read)))
}

/// Whether an index is that of the scope of its collection's rules or memberships.
pub(super) fn is_index_of_scope(schematic: &Schematic, index: &ViewName) -> bool {
    let of_rules = (schematic.rules(&index.collection)).and_then(|rules| rules.scope.as_ref());
    let of_members = (schematic.membership(&index.collection)).map(|members| &members.scope);
    (of_rules.into_iter().chain(of_members)).any(|scope| scope.index.as_ref() == Some(index))
}

/// Returns the collection that a scope refers to.
fn scope_target<'a>(schematic: &'a Schematic, scope: &ScopeField) -> Option<&'a CollectionName> {
    let index = scope.index.as_ref()?;
    Some(
        &schematic
            .foreign_keys()
            .iter()
            .find(|key| key.index == *index)?
            .target,
    )
}

/// Describes a privilege escalation that the rules of a collection of memberships allow.
fn escalation(
    schematic: &Schematic,
    rules: &Rules,
    membership: &MembershipDefinition,
) -> Option<String> {
    let has_same_scope = rules
        .scope
        .as_ref()
        .is_some_and(|scope| scope.column.path() == membership.scope.column.path());
    let has_roles = schematic
        .view_by_name(&membership.index)
        .ok()?
        .index_definition()?
        .columns
        .len()
        > 2;
    let is_self_governed = rules.members.as_ref() == Some(&membership.index.collection);
    let mut first_role = None;
    let effect = rules
        .create
        .iter()
        .chain(&rules.update)
        .find_map(|grant| match grant {
            Grant::Member | Grant::User(_) if has_same_scope && is_self_governed && has_roles => {
                Some("members choose their own role")
            }
            Grant::Role(role)
                if has_same_scope
                    && is_self_governed
                    && *first_role.get_or_insert(role) != role =>
            {
                Some("one role take another")
            }
            Grant::Role(_) | Grant::Member if has_same_scope => None,
            Grant::User(_) if has_same_scope && rules.members.is_some() => None,
            _ => Some("users join any scope"),
        })?;
    Some(format!(
        "lets {effect}: use the scope of `#[membership]` and grant `create` and `update` to \
         one role, or check these writes by `#[collection(validate = ..)]`"
    ))
}
