//! The `admin can` command: checks a user's permission, and lists the statements that grant it.

use bonsaidb_core::connection::{AsyncStorageConnection, StorageConnection};
use bonsaidb_core::permissions::bonsai::{parse_action_name, parse_resource_name};
use bonsaidb_core::permissions::{ActionName, ResourceName};
use bonsaidb_macros::twin;
use clap::Args;

use crate::Result;
use crate::accounts::permissions;

/// Checks a user's permission.
#[derive(Args, Debug)]
pub struct Can {
    /// The name of the user
    username: String,
    /// The action, such as Database.Document.Get
    #[arg(value_parser = parse_action_name)]
    action: ActionName,
    /// The resource, such as bonsaidb.shop.orders.document.42
    #[arg(value_parser = parse_resource_name)]
    resource: ResourceName<'static>,
}

#[twin(methods)]
impl Can {
    /// Prints the statements that allow it.
    ///
    /// # Errors
    ///
    /// [`bonsaidb_core::Error::PermissionDenied`] if there are none, [`Error::NameNotFound`](crate::Error::NameNotFound).
    pub async fn execute_async<SC: AsyncStorageConnection>(self, storage: &SC) -> Result<()> {
        let verdict =
            permissions::check_async(&self.username, &self.action, self.resource, storage).await?;
        verdict.decision?;
        println!("yes");
        for grant in verdict.grants {
            let (group, allowed) = (&grant.group, &grant.statement);
            let by_role = grant.role.map(|role| format!(", by the role `{role}`"));
            let by_role = by_role.unwrap_or_default();
            println!("  the group `{group}` allows {allowed}{by_role}");
        }
        Ok(())
    }
}
