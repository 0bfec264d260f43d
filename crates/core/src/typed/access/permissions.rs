//! The permissions around access rules: the action that bypasses them, and the statements that they narrow.

use std::ops::ControlFlow;

use serde::{Deserialize, Serialize};

use crate::auth::builtin::DatabaseAction::{Document, View};
use crate::auth::builtin::DocumentAction::{
    Count, Delete, Get, Insert, List, ListHeaders, Overwrite, Update,
};
use crate::auth::builtin::{
    BonsaiAction, ViewAction, collection_resource_name, database_resource_name,
};
use crate::auth::login::Session;
use crate::auth::statements::{Action, ActionName, Permissions, Statement};
use crate::catalog::Schematic;
use crate::catalog::rules::{Grant, Group, Rules};

/// The configuration key that marks the [`statements`] of rules.
const UNDER_RULES: &str = "under-access-rules";

/// An action on the access rules of a database. Allowing `Database` does not include it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum AccessAction {
    /// `Access.Bypass`: rules do not apply to the session. Its other permissions and validators do.
    Bypass,
    /// The `create` grants do not apply to the session. Sign-up inserts a profile with it.
    #[doc(hidden)]
    CreateProfile,
    /// The collections of attachments are open to the session. A form inserts a document and its files with it.
    #[doc(hidden)]
    Attach,
}

impl AccessAction {
    const fn segments(self) -> [&'static str; 2] {
        match self {
            Self::Bypass => ["Access", "Bypass"],
            Self::CreateProfile => ["Access", "CreateProfile"],
            Self::Attach => ["Access", "Attach"],
        }
    }
}

impl Action for AccessAction {
    fn name(&self) -> ActionName {
        ActionName(self.segments().map(Into::into).into())
    }

    fn each_segment(&self, each: &mut dyn FnMut(&str) -> ControlFlow<()>) -> ControlFlow<()> {
        self.segments().into_iter().try_for_each(each)
    }
}

/// Returns whether a session has [`AccessAction::Bypass`] on a database.
pub fn is_operator(session: &Session, database: &str) -> bool {
    session.permissions.allowed_anywhere(&AccessAction::Bypass)
        && session.allowed_to(database_resource_name(database), &AccessAction::Bypass)
}

/// The sessions that [`statements`] are meant for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// Those without a login.
    Anonymous,
    /// Those of users.
    Users,
}

/// Returns the permissions for all that the rules can grant to an audience. Collections without rules get none.
///
/// They are safe only under the rules, so a login with [`AccessAction::Bypass`] does not get them: an operator has what its groups allow on these collections.
pub fn statements(schematic: &Schematic, database: &str, audience: Audience) -> Vec<Statement> {
    let statements = schematic.collections().filter_map(|collection| {
        let rules = schematic.rules(collection)?;
        let [read, create, update, delete] =
            [&rules.read, &rules.create, &rules.update, &rules.delete].map(
                |grants| match audience {
                    Audience::Users => !grants.is_empty(),
                    Audience::Anonymous => includes_anonymous(schematic, rules, grants),
                },
            );
        let mut statement =
            Statement::for_resource(collection_resource_name(database.to_owned(), collection))
                .with(UNDER_RULES, 1_u64);
        for (is_allowed, action) in [
            (read, Document(Get)),
            (read, Document(List)),
            (read, Document(ListHeaders)),
            (read, Document(Count)),
            (read, View(ViewAction::Query)),
            (read, View(ViewAction::Reduce)),
            (create, Document(Insert)),
            (update, Document(Update)),
            (create || update, Document(Overwrite)),
            (delete, Document(Delete)),
        ] {
            if is_allowed {
                statement.allow(&BonsaiAction::Database(action));
            }
        }
        if read && create && update && delete {
            // One name for all eight is faster to check.
            statement.allow(&ActionName(vec!["Database".into(), "Document".into()]));
        }
        (read || create || update || delete).then_some(statement)
    });
    statements.collect()
}

fn includes_anonymous(schematic: &Schematic, rules: &Rules, grants: &[Grant]) -> bool {
    let parent = rules.parent().and_then(|(_, name)| schematic.rules(name));
    grants.iter().any(|grant| match (&grant.group, parent) {
        (Group::ParentReaders, Some(parent)) => includes_anonymous(schematic, parent, &parent.read),
        (Group::ParentWriters, Some(parent)) => {
            includes_anonymous(schematic, parent, &parent.update)
        }
        (group, _) => matches!(group, Group::Anyone),
    })
}

/// Removes the [`statements`] of rules from the databases in which the others allow bypassing those rules.
pub(crate) fn remove_bypassed(statements: &mut [Statement]) {
    let is_marked = |one: &Statement| {
        one.configuration
            .as_ref()
            .is_some_and(|keys| keys.contains_key(UNDER_RULES))
    };
    if statements.iter().any(is_marked) {
        let all = Permissions::from(statements.to_vec());
        for statement in statements.iter_mut().filter(|one| is_marked(one)) {
            statement.resources.retain(|collection| {
                let database = collection.as_ref().get(..2).unwrap_or_default();
                !all.allowed_to(database, &AccessAction::Bypass)
            });
        }
    }
}
