//! The validation of access rules against their schema.

use super::{CONDITIONAL_READS_MAX, Grant, Group, MembershipDefinition, Rules, partitions};
use crate::catalog::Schematic;
use crate::catalog::foreign_key::{ForeignKey, OnDelete};
use crate::value::key::KeyEncoding;
use crate::value::names::CollectionName;
use crate::{Error, Result};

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
            .or_else(|| parent_problem(schematic, collection, rules))
            .or_else(|| {
                (partitions::conditional(rules).count() > CONDITIONAL_READS_MAX).then(|| {
                    format!("has more than {CONDITIONAL_READS_MAX} grants with `when` in `read`")
                })
            })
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

fn parent_problem(
    schematic: &Schematic,
    collection: &CollectionName,
    rules: &Rules,
) -> Option<String> {
    let Some(parent) = &rules.parent.as_ref()?.target else {
        return Some(
            "has a parent that is no foreign key: add `#[references(on_delete = cascade)]`"
                .to_owned(),
        );
    };
    if schematic.rules(parent).is_none() {
        return Some(format!(
            "has the parent `{parent}`, which has no `#[access]`"
        ));
    }
    let ancestors = std::iter::successors(Some(parent), |name| {
        Some(schematic.rules(name)?.parent()?.1)
    });
    ancestors
        .take(schematic.policies.len())
        .any(|name| name == collection)
        .then(|| "is its own ancestor: let each document name the root of its tree".to_owned())
}

fn scope_problem(schematic: &Schematic, rules: &Rules) -> Option<String> {
    let scope = rules.scope.as_ref()?;
    let (layout, target) = (scope.column.layout()?, scope.target.as_ref());
    // The derive has given `user(..)` an index with the scope.
    let indexes = rules
        .read
        .iter()
        .filter(|grant| grant.user().is_some())
        .filter_map(|grant| {
            schematic
                .find_view(grant.index.as_ref()?)?
                .index_definition()
                .map(|index| index.columns.len() - grant.when.len())
        });
    if scope.column.is_optional() && indexes.max() > Some(1) {
        return Some("has an optional scope whose type is an alias: write `Option<..>`".to_owned());
    }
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
        match target.zip(theirs.target.as_ref()) {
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
        rules.anchor().is_some() || rules.delete.iter().any(|grant| grant.user().is_some())
    };
    let Some(target) = schematic.rules(&key.target).filter(is_owned) else {
        return false;
    };
    let Some(source) = schematic.rules(&key.index.collection) else {
        return true;
    };

    let is_private = |grants: &[Grant]| {
        grants
            .iter()
            .all(|grant| matches!(grant.group, Group::Member))
    };
    let scopes = source.scope.as_ref().zip(target.scope.as_ref());
    let is_scope = scopes.is_some_and(|(own, theirs)| {
        own.index.as_ref() == Some(&key.index) && theirs.index.is_none()
    });
    if source.members.is_some() || target.members.is_some() {
        return !(source.confines_references_to(target)
            || is_scope && source.members == target.members);
    }
    !(is_private(&source.create)
        && is_private(&source.update)
        && (is_scope || is_private(&target.read)))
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
        .find_map(|grant| match &grant.group {
            Group::Member | Group::User(_) if has_same_scope && is_self_governed && has_roles => {
                Some("members choose their own role")
            }
            Group::Role(role)
                if has_same_scope
                    && is_self_governed
                    && *first_role.get_or_insert(role) != role =>
            {
                Some("one role take another")
            }
            Group::Role(_) | Group::Member if has_same_scope => None,
            Group::User(_) if has_same_scope && rules.members.is_some() => None,
            _ => Some("users join any scope"),
        })?;
    Some(format!(
        "lets {effect}: use the scope of `#[membership]` and grant `create` and `update` to \
         one role, or check these writes by `#[collection(validate = ..)]`"
    ))
}
