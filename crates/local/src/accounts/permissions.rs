//! The built-in actions, and the check of a user's permission with the statements that grant it.

use bonsaidb_core::admin::{Grant, User};
use bonsaidb_core::connection::{AsyncStorageConnection, HasSession, StorageConnection};
use bonsaidb_core::permissions::bonsai::BonsaiAction;
use bonsaidb_core::permissions::bonsai::EncryptionKeyAction::{Decrypt, Encrypt};
use bonsaidb_core::permissions::{Action, ActionName, ResourceName};
use bonsaidb_macros::twin;

use super::named;
use crate::Result;
use crate::auth::staff::list_end_users_action;

/// Returns the names of all built-in actions.
pub fn builtin_actions() -> impl Iterator<Item = ActionName> {
    let bypass = ActionName(vec!["Access".into(), "Bypass".into()]);
    let others = [
        list_end_users_action(),
        bypass,
        Encrypt.name(),
        Decrypt.name(),
    ];
    BonsaiAction::EVERY.iter().map(Action::name).chain(others)
}

/// The result of checking a user's permission.
#[derive(Debug)]
pub struct Verdict {
    /// The decision of a real session of the user.
    pub decision: bonsaidb_core::Result<()>,
    /// The statements that explain it.
    pub grants: Vec<Grant>,
}

/// Checks whether a user may do an action.
#[twin]
pub async fn check_async<SC: AsyncStorageConnection>(
    username: &str,
    action: &ActionName,
    resource: ResourceName<'static>,
    storage: &SC,
) -> Result<Verdict> {
    let resource = resource.with_typed_id_async(storage).await;
    let admin = storage.admin().await;
    let user = named::find_async::<User>(username, &admin).await?;
    let session = User::assume_identity_async(user.header.id, storage).await?;
    Ok(Verdict {
        grants: user
            .contents
            .grants_async(&resource, action, &admin)
            .await?,
        decision: session.check_permission(&resource, action),
    })
}
