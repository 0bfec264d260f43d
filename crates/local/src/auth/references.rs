//! The cascading deletion of a user, role or group, which also removes the tokens and memberships that refer to it.
//!
//! A restore may reuse its id, and dangling references would then grant access to the new owner.

use bonsaidb_core::admin::{AuthenticationToken, PermissionGroup, Role, User};
#[cfg(feature = "async")]
use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_core::connection::{Connection, IdentityId};
use bonsaidb_core::document::CollectionDocument;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::Transaction;
use bonsaidb_core::{Error, Result};
use bonsaidb_macros::twin;

/// The most retries after write conflicts.
const RETRIES_MAX: u32 = 8;

/// Deletes a user, a role or a group, its tokens and its memberships, in one transaction.
///
/// # Errors
///
/// Those of reading and changing these documents.
#[twin(optional)]
pub async fn delete_with_references_async<C, A>(
    deleted: &CollectionDocument<C>,
    admin: &A,
) -> Result<()>
where
    C: SerializedCollection<PrimaryKey = u64>,
    A: AsyncConnection,
{
    let mut retries = 0..RETRIES_MAX;
    loop {
        let mut found = References::default();
        if !is::<C, User>() {
            found.users = super::staff::staff_async(admin, u32::MAX).await?;
        }
        if is::<C, PermissionGroup>() {
            found.roles = Role::all_async(admin).query().await?;
        } else {
            found.tokens = AuthenticationToken::all_async(admin).query().await?;
        }
        let transaction = found.deletion(deleted)?;
        match admin.apply_transaction(transaction).await {
            Err(error) if is_conflict(&error) && retries.next().is_some() => {}
            applied => return applied.map(drop),
        }
    }
}

/// The documents that may refer to the deleted one.
#[derive(Default)]
struct References {
    users: Vec<CollectionDocument<User>>,
    roles: Vec<CollectionDocument<Role>>,
    tokens: Vec<CollectionDocument<AuthenticationToken>>,
}

impl References {
    /// Returns the transaction that removes `deleted` and all references to it.
    fn deletion<C>(self, deleted: &CollectionDocument<C>) -> Result<Transaction>
    where
        C: SerializedCollection<PrimaryKey = u64>,
    {
        let id = deleted.header.id;
        let (is_user, is_role) = (is::<C, User>(), is::<C, Role>());
        let mut transaction = Transaction::new();
        deleted.delete_in_transaction(&mut transaction)?;
        for mut user in self.users {
            let User { roles, groups, .. } = &mut user.contents;
            if remove(if is_role { roles } else { groups }, id) {
                user.update_in_transaction(&mut transaction)?;
            }
        }
        for mut role in self.roles {
            if remove(&mut role.contents.groups, id) {
                role.update_in_transaction(&mut transaction)?;
            }
        }
        for token in self.tokens {
            let is_owned = match token.contents.identity {
                IdentityId::User(owner) => is_user && owner == id,
                IdentityId::Role(owner) => is_role && owner == id,
                _ => false,
            };
            if is_owned {
                token.delete_in_transaction(&mut transaction)?;
            }
        }
        Ok(transaction)
    }
}

fn is<C: Collection, Other: Collection>() -> bool {
    C::collection_name() == Other::collection_name()
}

const fn is_conflict(error: &Error) -> bool {
    matches!(
        error,
        Error::DocumentConflict(..) | Error::DocumentNotFound(..)
    )
}

/// Removes `id` from a list, and returns whether it was present.
fn remove(ids: &mut Vec<u64>, id: u64) -> bool {
    let before = ids.len();
    ids.retain(|present| *present != id);
    ids.len() < before
}
