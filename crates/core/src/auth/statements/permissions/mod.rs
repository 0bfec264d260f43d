//! `Permissions`: statements compiled into a trie, for allocation-free checks on every request.
//!
//! Invariant: statements are additive. An action is allowed exactly if at least one statement allows it, regardless of
//! their order.

mod allowed;
#[cfg(test)]
mod tests;
mod tree;

use std::fmt::{self, Debug};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use bonsaidb_collections::IteratorExt;
use serde::{Deserialize, Serialize};

use self::tree::Tree;
use super::{Action, Configuration, Identifier, PermissionDenied, ResourceName, Statement};

/// The permissions of a session: any number of [`Statement`]s. The default allows nothing.
///
/// An action on a resource is allowed if at least one statement
///
/// - names the resource itself or something above it, where [`Identifier::Any`] in the statement stands for any one
///   segment, so that [`ResourceName::any()`] covers every resource whose name is not empty; and
/// - allows all actions, or an action whose name is a prefix of this action's name.
///
/// Cloning is cheap. A check allocates nothing unless it denies, and takes time in proportion to the depth of
/// the names, not to the number of statements, as long as few of the statements use [`Identifier::Any`].
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(from = "Vec<Statement>", into = "Vec<Statement>")]
pub struct Permissions {
    tree: Arc<Tree>,
}

impl Permissions {
    /// Returns permissions that allow everything.
    pub fn allow_all() -> Self {
        Self::from(Statement::allow_all_for_any_resource())
    }

    /// Returns the union of `permissions`.
    ///
    /// If several of them configure the same key for the same resource, the last one is kept.
    pub fn merged<'a>(permissions: impl IntoIterator<Item = &'a Self>) -> Self {
        let all = permissions
            .into_iter()
            .flat_map(|one| one.tree.statements());
        Self::from(all.collect_vec())
    }

    /// Checks that `action` is allowed on the resource.
    ///
    /// # Errors
    ///
    /// [`PermissionDenied`] if it is not.
    pub fn check<'a, R: AsRef<[Identifier<'a>]>, P: Action>(
        &self,
        resource_name: R,
        action: &P,
    ) -> Result<(), PermissionDenied> {
        let resource = resource_name.as_ref();
        if self.tree.allows(resource, action) {
            return Ok(());
        }
        Err(PermissionDenied {
            resource: ResourceName::from(resource).to_owned(),
            action: action.name(),
        })
    }

    /// Returns whether `action` is allowed on the resource.
    pub fn allowed_to<'a, R: AsRef<[Identifier<'a>]>, P: Action>(
        &self,
        resource_name: R,
        action: &P,
    ) -> bool {
        self.tree.allows(resource_name.as_ref(), action)
    }

    /// Returns whether `action` is allowed on the resource or on something below it.
    pub fn allowed_within<'a, R: AsRef<[Identifier<'a>]>, P: Action>(
        &self,
        resource_name: R,
        action: &P,
    ) -> bool {
        self.tree.allows_within(resource_name.as_ref(), action)
    }

    /// Returns whether they include those of [`allow_all`](Self::allow_all). A check then needs no resource name.
    pub(crate) fn allow_everything(&self) -> bool {
        self.tree.allows_everything()
    }

    /// Returns whether `action` is allowed on any resource.
    #[cfg(feature = "access")]
    pub(crate) fn allowed_anywhere(&self, action: &impl Action) -> bool {
        self.tree.anywhere.allows(action)
    }

    /// Like [`allowed_to`](Self::allowed_to). A wildcard for the segment at `depth` counts only in a statement that allows all actions.
    pub(crate) fn allowed_by_name(
        &self,
        resource: &[Identifier<'_>],
        action: &impl Action,
        depth: usize,
    ) -> bool {
        self.tree.allows_by_name(resource, action, depth)
    }

    /// Returns the value that statements attach to the resource under `key`.
    ///
    /// The most specific resource wins: from the left, a named segment beats [`Identifier::Any`], and a longer name
    /// beats a shorter one. For the same resource, the last value wins.
    pub fn get<'a, R: AsRef<[Identifier<'a>]>>(
        &self,
        resource_name: R,
        key: &str,
    ) -> Option<&Configuration> {
        self.tree.configuration(resource_name.as_ref(), key)
    }
}

/// Compares the compiled statements per resource, ignoring their order.
impl PartialEq for Permissions {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.tree, &other.tree) || self.tree.by_resource() == other.tree.by_resource()
    }
}

impl Eq for Permissions {}

impl Hash for Permissions {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let hash = |statement: Statement| {
            let mut hasher = DefaultHasher::new();
            statement.resources.hash(&mut hasher);
            hasher.finish()
        };
        // A sum is independent of the order.
        let hashes = self.tree.statements().map(hash);
        hashes.fold(0, u64::wrapping_add).hash(state);
    }
}

impl Debug for Permissions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Permissions")?;
        f.debug_list().entries(self.tree.statements()).finish()
    }
}

impl From<Statement> for Permissions {
    fn from(statement: Statement) -> Self {
        Self::from(vec![statement])
    }
}

impl From<Vec<Statement>> for Permissions {
    fn from(statements: Vec<Statement>) -> Self {
        let tree = Arc::new(Tree::new(statements));
        Self { tree }
    }
}

impl From<Permissions> for Vec<Statement> {
    fn from(permissions: Permissions) -> Self {
        permissions.tree.statements().collect_vec()
    }
}
