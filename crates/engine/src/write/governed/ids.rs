//! The ids that a restricted session may give to new documents.

use bonsaidb_core as core;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::rules::Rules;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::serialization::Value;
use bonsaidb_store::Plan;

use super::checks::{Checks, built, refused};
use crate::documents::Collection;
use crate::redact::id_taken;
use crate::tables::has_row;
use crate::write::constraints::{Constraints, Link};
use crate::{Result, user_code};

/// The bound of a chosen integer id. It raises the counter of all scopes, whose ids must stay exact in JavaScript.
const CHOSEN_ID_END: u128 = 1 << 52;
/// The longest id of a parent. The queries of other users hold thousands of them.
const PARENT_ID_BYTES_MAX: usize = 256;

impl Checks<'_> {
    /// Checks an id that the session has chosen.
    pub fn check_chosen_id(&self, collection: &Collection, id: &DocumentId) -> Result<()> {
        let (name, schematic) = (&collection.name, &self.writer.context.schematic);
        let Some(rules) = self.rights.rules(name) else {
            return Ok(());
        };
        let definition = schematic.collection(name)?;
        // A validator would take it for the id of another document.
        let is_canonical = || Ok::<_, core::Error>(definition.is_canonical_id(id));
        if !user_code::call("decoding an id", is_canonical)? {
            return Err(refused(
                name,
                "$id",
                "is not the canonical encoding of its key",
            ));
        }
        let is_child = |other| self.is_child(other, name);
        if id.len() > PARENT_ID_BYTES_MAX && schematic.collections().any(is_child) {
            return Err(refused(
                name,
                "$id",
                format!("may have at most {PARENT_ID_BYTES_MAX} bytes"),
            ));
        }

        let is_restricted = |found: &Constraints| found.incoming.iter().any(Link::restricts);
        // That would be an update without its rule: the documents of the scope, or those that restrict the deletion, would stay.
        if self.deleted.contains(&(name.clone(), id.clone()))
            && (is_id_scope(rules) && rules.members.is_some()
                || self.writer.constraints.get(name).is_some_and(is_restricted))
        {
            return Err(refused(
                name,
                "$id",
                "was deleted by this transaction: update the document instead",
            ));
        }

        let is_counted = !collection.generates_ids && definition.natural_id.is_none();
        let is_far = |value: Value| match value {
            Value::Unsigned(number) => number >= CHOSEN_ID_END && !collection.ids.has_reached(id),
            Value::Negative(number) => {
                number.unsigned_abs() >= CHOSEN_ID_END && !collection.ids.has_reached(id)
            }
            _ => false,
        };
        if is_counted
            && !self.has_user_ids(rules)
            && definition.layout.decode(id).is_ok_and(is_far)
            && collection.ids.is_sequential(id)
        {
            return Err(refused(
                name,
                "$id",
                "must be less than 2^52: let the database assign it",
            ));
        }
        Ok(())
    }

    fn is_child(&self, child: &CollectionName, parent: &CollectionName) -> bool {
        let found = self.rights.rules(child).and_then(Rules::parent);
        found.is_some_and(|(_, found)| found == parent)
    }

    /// Whether the id of a document is that of its user.
    fn has_user_ids(&self, rules: &Rules) -> bool {
        self.rights.actor.creates_profile || rules.members.is_none() && is_id_scope(rules)
    }

    /// Fails if a new document would gain the children or attachments of a former one. A salvage can leave those, and so can a
    /// deletion by a release without their collection.
    pub fn check_no_orphans(
        &self,
        plan: &mut Plan<'_>,
        name: &CollectionName,
        id: &DocumentId,
    ) -> Result<()> {
        let rules = self
            .rights
            .rules(name)
            .filter(|rules| !self.has_user_ids(rules));
        let Some(constraints) = rules.and(self.writer.constraints.get(name)) else {
            return Ok(());
        };
        let context = &self.writer.context;
        for link in &constraints.incoming {
            let source = link.source();
            if (self.is_child(source, name) || context.schematic.holds_attachments(source))
                && !has_row(plan, context.collection(name)?.documents, id)?
                && !link.referrers(plan, id, 1)?.is_empty()
            {
                return Err(id_taken(name, id));
            }
        }
        Ok(())
    }

    /// Fails if an outsider founds a scope under an id that documents still have, as after the deletion of a team without a cascade.
    pub fn check_new_scope(
        &self,
        plan: &mut Plan<'_>,
        collection: &CollectionName,
        id: &DocumentId,
        is_chosen: bool,
    ) -> Result<()> {
        let Some(Rules {
            scope: Some(scope),
            members: Some(members),
            ..
        }) = self.rights.rules(collection)
        else {
            return Ok(());
        };
        if scope.index.is_some()
            || self
                .rights
                .has_membership(plan, members, id.to_vec(), &|_| true)?
        {
            return Ok(());
        }
        let context = &self.writer.context;
        // Such documents may be on other shards.
        if is_chosen && context.options.id_filter.is_some() {
            return Err(refused(
                collection,
                "$id",
                "of a new scope cannot be chosen in a sharded database",
            ));
        }
        let scoped = context.schematic.collections().filter_map(|name| {
            let rules = self
                .rights
                .rules(name)
                .filter(|rules| rules.members.as_ref() == Some(members))?;
            Some((name, rules.scope.as_ref()?))
        });
        let memberships = context
            .schematic
            .membership(members)
            .map(|definition| (members, &definition.scope));
        for (name, scope) in scoped.chain(memberships) {
            let is_taken = match scope
                .index
                .as_ref()
                .and_then(|index| self.writer.views.get(index))
            {
                Some(index) => !built(index)?
                    .documents_with_key(plan, &scope.column.key_of_id(id), 1)?
                    .is_empty(),
                None => has_row(plan, context.collection(name)?.documents, id)?,
            };
            if is_taken {
                return Err(id_taken(collection, id));
            }
        }
        Ok(())
    }
}

fn is_id_scope(rules: &Rules) -> bool {
    rules
        .scope
        .as_ref()
        .is_some_and(|scope| scope.index.is_none())
}
