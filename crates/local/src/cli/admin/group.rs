//! The `admin group` commands, for permission groups.

use bonsaidb_core::admin::PermissionGroup;
use bonsaidb_core::connection::{AsyncStorageConnection, StorageConnection};
use bonsaidb_core::permissions::bonsai::{parse_action_name, parse_resource_name};
use bonsaidb_core::permissions::{ActionName, ResourceName, Statement};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_macros::twin;
use clap::{ArgGroup, Subcommand};

use super::action::check_spelling;
use super::resource::{resolve, resolve_async};
use crate::Result;
use crate::accounts::named;

/// Commands for groups.
#[derive(Subcommand, Debug)]
pub enum GroupCommand {
    /// List groups and their permissions
    List,
    /// Create a group, with the permissions of its members
    #[command(group(ArgGroup::new("allowed").required(true).args(["actions", "allow_all"])))]
    Create {
        /// The name of the new group
        name: String,
        /// An action, such as Database.Document.Get, or Database.Document for all document actions
        #[arg(long = "allow", value_name = "ACTION", value_parser = parse_action_name)]
        actions: Vec<ActionName>,
        /// A resource, such as bonsaidb.shop.orders; defaults to all
        #[arg(long = "on", value_name = "RESOURCE", value_parser = parse_resource_name)]
        resources: Vec<ResourceName<'static>>,
        /// Allow every action
        #[arg(long, conflicts_with = "actions")]
        allow_all: bool,
    },
    /// Add a permission to a group
    Allow {
        /// The name of the group
        name: String,
        /// The action, such as Database.Document.Get, or Database.Document for all document actions
        #[arg(value_parser = parse_action_name)]
        action: ActionName,
        /// The resource, such as bonsaidb.shop.orders, or * for all
        #[arg(value_parser = parse_resource_name)]
        resource: ResourceName<'static>,
    },
    /// Delete a group. Its members lose its permissions
    Delete {
        /// The name of the group
        name: String,
    },
}

#[twin(methods)]
impl GroupCommand {
    /// Runs the command, and prints its result.
    ///
    /// # Errors
    ///
    /// Those of reading and storing groups.
    pub async fn execute_async<SC: AsyncStorageConnection>(self, storage: &SC) -> Result<()> {
        let admin = storage.admin().await;
        match self {
            Self::List => {
                for group in PermissionGroup::all_async(&admin).query().await? {
                    println!("{}", group.contents.name);
                    for statement in &group.contents.statements {
                        println!("  {statement}");
                    }
                }
            }
            Self::Create {
                name,
                actions,
                resources,
                allow_all,
            } => {
                actions.iter().for_each(check_spelling);
                let mut typed = Vec::new();
                for resource in resources {
                    typed.push(resolve_async(resource, storage).await);
                }
                let mut statement = allowing(&actions, typed);
                if allow_all {
                    statement = statement.allowing_all();
                }
                let allowed = statement.to_string();
                let group = PermissionGroup::named(&name).with_group_ids([statement]);
                named::create_async(group, &admin).await?;
                println!("created group `{name}`, whose members may do {allowed}");
            }
            Self::Allow {
                name,
                action,
                resource,
            } => {
                check_spelling(&action);
                let mut group = named::find_async::<PermissionGroup>(&name, &admin).await?;
                let statement = Statement::for_resource(resolve_async(resource, storage).await)
                    .allowing(&action);
                let allowed = statement.to_string();
                group.contents.statements.push(statement);
                group.update_async(&admin).await?;
                println!("members of `{name}` may do {allowed}");
            }
            Self::Delete { name } => {
                named::delete_async::<PermissionGroup>(&name, &admin).await?;
                println!("deleted group `{name}`");
            }
        }
        Ok(())
    }
}

fn allowing(actions: &[ActionName], resources: Vec<ResourceName<'static>>) -> Statement {
    let statement = if resources.is_empty() {
        Statement::for_any()
    } else {
        Statement::for_resources(resources)
    };
    actions.iter().fold(statement, Statement::allowing)
}
